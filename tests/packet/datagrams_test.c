// Members that are told by the PROXY protocol whose datagram they have: every one has the header in
// front of its data, in every version, whole and in fragments, and what has no room for it is split
// or told so. Answers go back as they are.
#include <netinet/in.h>
#include <string.h>

#include "base/bytes/byteorder.h"
#include "tests/packet/one_rig.h"
#include "tests/packet/outcomes.h"
#include "tests/packet/ways.h"
#include "tests/test.h"

#define CONFIGURATION(back_mtu)                                                      \
    "node: {name: test, cores: 0, flows: {per-worker: 4096}}\n"                      \
    "ports:\n"                                                                       \
    "  - {name: front, device: net_null0, addresses: [10.1.0.1/24, fd00:1::1/64]}\n" \
    "  - {name: back, device: net_null1, mtu: " back_mtu ",\n"                       \
    "     addresses: [10.2.0.1/24, fd00:2::1/64],\n"                                 \
    "     local-addresses: [10.2.0.200, 'fd00:2::200']}\n"                           \
    "pools:\n"                                                                       \
    "  - {name: p4, forward: fullnat, client-address: proxy-v2,\n"                   \
    "     members: [{name: m, address: 10.2.0.11, port: 8080}]}\n"                   \
    "  - {name: p6, forward: fullnat, client-address: proxy-v2,\n"                   \
    "     members: [{name: m, address: 'fd00:2::11', port: 8080}]}\n"                \
    "vips:\n"                                                                        \
    "  - {name: u4, address: 10.1.0.100, port: 80, protocol: udp, pool: p4}\n"       \
    "  - {name: u6, address: 'fd00:1::100', port: 80, protocol: udp, pool: p6}\n"    \
    "  - {name: u64, address: 'fd00:1::101', port: 80, protocol: udp, pool: p4}\n"

#define LARGEST 8000

// Byte for byte: the signature, PROXY over UDP, the size of the rest, addresses and ports, and what
// makes it a multiple of eight bytes.
static const uint8_t header_v4[] = {
    0x0d, 0x0a, 0x0d, 0x0a, 0x00, 0x0d, 0x0a, 0x51, 0x55, 0x49, 0x54, 0x0a, 0x21, 0x12, 0x00, 0x0c,
    10,   1,    0,    10,   10,   1,    0,    100,  0x9c, 0x40, 0x00, 0x50, 0x04, 0x00, 0x01, 0x00};
static const uint8_t header_v6[] = {
    0x0d, 0x0a, 0x0d, 0x0a, 0x00, 0x0d, 0x0a, 0x51, 0x55, 0x49, 0x54, 0x0a, 0x21, 0x22,
    0x00, 0x24, 0xfd, 0,    0,    1,    0,    0,    0,    0,    0,    0,    0,    0,
    0,    0,    0,    0x10, 0xfd, 0,    0,    1,    0,    0,    0,    0,    0,    0,
    0,    0,    0,    0,    0x01, 0x00, 0x9c, 0x40, 0x00, 0x50, 0x04, 0x00, 0x01, 0x00};

// Writes what a member must find in front of the data; returns its size.
static uint16_t header_of(const struct way *way, bool fragments, uint8_t *out)
{
    bool v6 = is_v6(way->client);
    uint16_t size = (uint16_t)((v6 ? 52 : 28) + (fragments ? 4 : 0));
    memcpy(out, v6 ? header_v6 : header_v4, size);
    out[15] = (uint8_t)(size - 16);
    if (v6)
        out[47] = way->vip[strlen(way->vip) - 1] == '1'; // fd00:1::101
    return size;
}

static int open_rig(void **state)
{
    rig_open(&rig, CONFIGURATION("1500"));
    meet_stations();
    return 0;
}

static void reopen(const char *yaml)
{
    rig_close(&rig);
    rig_open(&rig, yaml);
    meet_stations();
}

static uint8_t data[LARGEST];

static int make_data(void **state)
{
    for (size_t i = 0; i < sizeof(data); i++)
        data[i] = (uint8_t)(i * 7 + i / 256);
    rig_start_dpdk();
    return 0;
}

static struct frame_spec request_of(const struct way *way, uint16_t size)
{
    struct frame_spec request = from_client_of(way);
    request.protocol = IPPROTO_UDP;
    request.payload = data;
    request.payload_size = size;
    return request;
}

// As the member must get it.
static struct frame_spec at_member(const struct way *way, struct frame_spec request, uint16_t port,
                                   bool fragments)
{
    static uint8_t told[LARGEST + 56];
    uint16_t size = header_of(way, fragments, told);
    memcpy(told + size, request.payload, request.payload_size);
    request.payload = told;
    request.payload_size = (uint16_t)(request.payload_size + size);
    if (is_v6(way->client) != is_v6(way->member)) // extensions are left behind
        request.extension_count = 0;
    return as_at_member(way, request, port);
}

// The local port that a datagram has at its member.
static uint16_t port_in(const struct way *way, const struct frame *frame)
{
    const uint8_t *ip = frame->bytes + FRAME_IP_AT;
    size_t size = is_v6(way->member) ? (ip[6] == IPPROTO_DSTOPTS ? 48 : 40) : (ip[0] & 15) * 4u;
    return load_be16(ip + size);
}

static void assert_told(const struct way *way, const struct outcome *outcome,
                        struct frame_spec request)
{
    assert_int_equal(outcome->kind, OUTCOME_SENT);
    struct frame_spec expected = at_member(way, request, port_in(way, &outcome->frame), false);
    if (!is_v6(way->member)) // it may be fragmented, and has a number of ours
        expected.ipv4_id = ipv4_id_of(&outcome->frame);
    assert_frame(outcome, BACK, expected);
}

// With options that say nothing: such a packet walks the general stages.
static struct frame_spec generally(struct frame_spec spec)
{
    spec.padding_size = 6;
    return with_ip_options(spec);
}

static void every_datagram_has_the_header(void **state)
{
    for (size_t i = 0; i < FULLNAT_WAYS * 2; i++) {
        const struct way *way = &fullnat_ways[i / 2];
        struct outcome outcome;
        for (uint16_t size = 0; size < 130; size++) {
            struct frame_spec request = request_of(way, size);
            request.udp_without_checksum = size % 5 == 0 && !is_v6(way->client);
            request = i & 1 ? generally(request) : request;
            outcome = rig_put(&rig, FRONT, request);
            assert_told(way, &outcome, request);
        }
        struct frame_spec answer = from_member_of(way, port_in(way, &outcome.frame));
        answer.protocol = IPPROTO_UDP;
        answer.payload_size = 100;
        outcome = rig_put(&rig, BACK, answer);
        struct frame_spec expected = from_client_of(way);
        expected.protocol = IPPROTO_UDP;
        expected.payload_size = 100;
        expected.destination_mac = client_mac;
        expected.source_mac = front_mac;
        expected.source = way->vip;
        expected.destination = way->client;
        expected.source_port = 80;
        expected.destination_port = CLIENT_PORT;
        expected.ttl = 63;
        assert_frame(&outcome, FRONT, expected);
    }
    assert_int_equal(*rig.stage.counters.introductions, 130 * FULLNAT_WAYS * 2);
}

// One that a client writes itself is its data.
static void a_forged_header_stands_behind(void **state)
{
    for (size_t i = 0; i < FULLNAT_WAYS; i++) {
        const struct way *way = &fullnat_ways[i];
        struct frame_spec request = request_of(way, sizeof(header_v4));
        request.payload = header_v4;
        struct outcome outcome = rig_put(&rig, FRONT, request);
        assert_told(way, &outcome, request);
    }
}

// The largest that a client may send whole, of which it is told where it sends more.
static void who_leaves_no_room_is_told(void **state)
{
    static const uint32_t mtus[] = {1468, 1444, 1464};
    for (size_t i = 0; i < FULLNAT_WAYS; i++) {
        const struct way *way = &fullnat_ways[i];
        bool v6 = is_v6(way->client);
        uint16_t headers = v6 ? 48 : 28;
        struct frame_spec request = request_of(way, (uint16_t)(mtus[i] - headers));
        request.dont_fragment = true;
        struct outcome outcome = rig_put(&rig, FRONT, request);
        assert_int_equal(outcome.kind, OUTCOME_SENT);
        request.payload_size = (uint16_t)(request.payload_size + 5); // 4: a whole one needs less
        outcome = rig_put(&rig, FRONT, request);
        assert_dropped(outcome, DROP_MTU);
        assert_true(outcome.answered);
        const uint8_t *icmp = outcome.frame.bytes + l4_offset(way->client);
        assert_int_equal(icmp[0], v6 ? 2 : 3);
        assert_int_equal(load_be32(icmp + 4), mtus[i]);
        // The error is about what the client sent.
        static struct frame frame;
        frame_build(&frame, &request);
        assert_memory_equal(icmp + 8, frame.bytes + FRAME_IP_AT, 100);
    }
}

// Fragments in, all that comes of them, put together as the member would.
static void assert_arrives(const struct way *way, const struct frame *frames, uint32_t count,
                           struct frame_spec request, bool fragments)
{
    static struct sent sent;
    static struct frame whole;
    const struct frame *parts[2 * STAGE_BURST];
    rig_burst(&rig, FRONT, frames, count, &sent);
    assert_in_range(sent.count, 1, 2 * STAGE_BURST);
    uint16_t port = 0;
    for (uint32_t i = 0; i < sent.count; i++) {
        const struct frame *part = parts[i] = &sent.packets[i].frame;
        assert_int_equal(sent.packets[i].port, BACK);
        assert_in_range(part->size - FRAME_IP_AT, 1, rig.ports[BACK].mtu);
    }
    assert_true(frame_put_together(parts, sent.count, 0, &whole));
    port = port_in(way, &whole);
    struct frame_spec expected = at_member(way, request, port, fragments);
    assert_frame_is(&whole, expected);
}

static void what_may_be_split_is(void **state)
{
    static struct frame frame;
    const struct way *way = &fullnat_ways[0];
    for (uint16_t size = 1445; size <= 1472; size++) {
        struct frame_spec request = request_of(way, size);
        frame_build(&frame, &request);
        assert_arrives(way, &frame, 1, request, false);
    }
    // An IPv6 host sends 1280 bytes whatever it is told, and IPv4 may split them.
    reopen(CONFIGURATION("1300"));
    way = &fullnat_ways[2];
    struct frame_spec request = request_of(way, 1232);
    frame_build(&frame, &request);
    assert_arrives(way, &frame, 1, request, false);
    assert_int_equal(*rig.stage.counters.split, 1);
}

static void reverse(struct frame *frames, uint32_t count)
{
    static struct frame kept;
    for (uint32_t i = 0; i < count / 2; i++) {
        kept = frames[i];
        frames[i] = frames[count - 1 - i];
        frames[count - 1 - i] = kept;
    }
}

// The first one has the header, and the others make room; in any order, and of IPv4 so large that
// the first one is split.
static void fragments_have_one_header(void **state)
{
    static struct frame whole, fragments[STAGE_BURST];
    for (size_t i = 0; i < FULLNAT_WAYS * 4; i++) {
        const struct way *way = &fullnat_ways[i / 4];
        struct frame_spec request = request_of(way, 4000);
        request.udp_without_checksum = !is_v6(way->client) && i & 1;
        frame_build(&whole, &request);
        size_t size = is_v6(way->client) ? 1392 : 1480;
        uint32_t count = frame_cut(fragments, &whole, 70 + (uint32_t)i, i & 1 ? size : 8 * 31);
        if (i & 2)
            reverse(fragments, count);
        assert_arrives(way, fragments, count, request, true);
    }
}

// IPv6 routers split nothing: who fragments by the MTU of his own link is told what fits here.
static void a_first_fragment_that_leaves_no_room_is_told(void **state)
{
    static struct frame whole, fragments[4];
    const struct way *way = &fullnat_ways[1];
    struct frame_spec request = request_of(way, 4000);
    frame_build(&whole, &request);
    frame_cut(fragments, &whole, 7, 1448);
    struct outcome outcome;
    rig_packet(&rig, FRONT, &fragments[0], &outcome);
    assert_dropped(outcome, DROP_MTU);
    assert_true(outcome.answered);
    assert_int_equal(load_be32(outcome.frame.bytes + FRAME_IPV6_L4 + 4), 1444);
    for (uint32_t i = 1; i < 3; i++) {
        rig_packet(&rig, FRONT, &fragments[i], &outcome);
        assert_dropped(outcome, DROP_MTU);
    }
}

// A datagram of 65,535 bytes has no room for more, nor has a fragment at the end of one.
static void what_no_length_can_say_is_dropped(void **state)
{
    static struct frame whole, fragment;
    for (size_t i = 0; i < FULLNAT_WAYS; i++) {
        const struct way *way = &fullnat_ways[i];
        struct frame_spec request = request_of(way, 4000);
        frame_build(&whole, &request);
        for (uint32_t fits = 0; fits < 2; fits++) {
            struct outcome outcome;
            bool v6 = is_v6(way->client);
            uint32_t header_size = v6 ? 56 : 32, around = is_v6(way->member) ? 48 : 20;
            uint32_t most = 65535 - around - header_size;
            frame_fragment(&fragment, &whole, 900 + fits, 0, 800);
            store_be16(fragment.bytes + l4_offset(way->client) + (v6 ? 12 : 4),
                       (uint16_t)(most + 1 - fits));
            rig_packet(&rig, FRONT, &fragment, &outcome);
            if (!fits) {
                assert_dropped(outcome, DROP_MTU);
                continue;
            }
            assert_int_equal(outcome.kind, OUTCOME_SENT);
            frame_fragment(&fragment, &whole, 900 + fits, 800, 800);
            uint32_t at = (most - 792) & ~7u;
            uint8_t *field = fragment.bytes + (v6 ? FRAME_IPV6_L4 + 2 : FRAME_IP_AT + 6);
            store_be16(field, (uint16_t)(v6 ? at | 1 : at / 8 | 0x2000));
            frame_fix_checksums(&fragment);
            rig_packet(&rig, FRONT, &fragment, &outcome);
            assert_dropped(outcome, DROP_MTU);
        }
    }
}

// What a router behind us says of the way is less for the client by the header that comes to it.
static void a_client_leaves_room_on_the_whole_way(void **state)
{
    static const uint32_t lowered[] = {1368, 1344, 1364};
    static struct frame about;
    for (size_t i = 0; i < FULLNAT_WAYS; i++) {
        const struct way *way = &fullnat_ways[i];
        bool v6 = is_v6(way->member);
        struct frame_spec request = request_of(way, 1350);
        struct outcome outcome = rig_put(&rig, FRONT, request);
        assert_int_equal(outcome.kind, OUTCOME_SENT);
        about = outcome.frame;
        struct frame_spec error = from_member_of(way, 0);
        error.source = v6 ? "2001:db8::1" : "192.0.2.1";
        error.protocol = v6 ? IPPROTO_ICMPV6 : IPPROTO_ICMP;
        error.icmp_type = v6 ? 2 : 3;
        error.icmp_code = v6 ? 0 : 4;
        error.icmp_rest = 1400;
        error.payload = about.bytes + FRAME_IP_AT;
        error.payload_size = 500;
        outcome = rig_put(&rig, BACK, error);
        assert_int_equal(outcome.kind, OUTCOME_SENT);
        assert_int_equal(outcome.port, FRONT);
        assert_true(frame_checksums_are_right(outcome.frame.bytes, outcome.frame.size));
        assert_int_equal(load_be32(outcome.frame.bytes + l4_offset(way->client) + 4), lowered[i]);
    }
}

int main(void)
{
#define RIG_TEST(name) cmocka_unit_test_setup_teardown(name, open_rig, close_rig)
    const struct CMUnitTest tests[] = {
        RIG_TEST(every_datagram_has_the_header),
        RIG_TEST(a_forged_header_stands_behind),
        RIG_TEST(who_leaves_no_room_is_told),
        RIG_TEST(what_may_be_split_is),
        RIG_TEST(fragments_have_one_header),
        RIG_TEST(a_first_fragment_that_leaves_no_room_is_told),
        RIG_TEST(what_no_length_can_say_is_dropped),
        RIG_TEST(a_client_leaves_room_on_the_whole_way),
    };
    return cmocka_run_group_tests(tests, make_data, NULL);
}
