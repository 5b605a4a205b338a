// Whom a packet from a member's address and port is for: nobody, if others sent it in the member's
// name, or if it is about a connection that had its local port before.
#include <netinet/in.h>
#include <string.h>

#include "base/bytes/byteorder.h"
#include "tests/packet/one_rig.h"
#include "tests/packet/outcomes.h"
#include "tests/packet/ways.h"
#include "tests/test.h"

#define SIDE 2

// Which port leads to a member behind a router.
#define CONFIGURATION(back_routes, side_routes)                                                   \
    "node: {name: test, cores: 0, flows: {per-worker: 4096}}\n"                                   \
    "ports:\n"                                                                                    \
    "  - {name: front, device: net_null0, addresses: [10.1.0.1/24, fd00:1::1/64],\n"              \
    "     gateway: 10.1.0.254}\n"                                                                 \
    "  - {name: back, device: net_null1, addresses: [10.2.0.1/24, fd00:2::1/64],\n"               \
    "     local-addresses: [10.2.0.200, 'fd00:2::200'], routes: " back_routes "}\n"               \
    "  - {name: side, device: net_null2, addresses: [10.3.0.1/24],\n"                             \
    "     local-addresses: [10.3.0.200], routes: " side_routes "}\n"                              \
    "pools:\n"                                                                                    \
    "  - {name: p4, forward: fullnat, members: [{name: m, address: 10.2.0.11, port: 8080}]}\n"    \
    "  - {name: p6, forward: fullnat, members: [{name: m, address: 'fd00:2::11', port: 8080}]}\n" \
    "  - {name: n4, forward: nat, members: [{name: m, address: 10.2.0.11, port: 8080}]}\n"        \
    "  - {name: r4, forward: fullnat, members: [{name: m, address: 192.0.2.11, port: 8080}]}\n"   \
    "vips:\n"                                                                                     \
    "  - {name: p4, address: 10.1.0.100, port: 80, protocol: tcp, pool: p4}\n"                    \
    "  - {name: p6, address: 'fd00:1::100', port: 80, protocol: tcp, pool: p6}\n"                 \
    "  - {name: p64, address: 'fd00:1::101', port: 80, protocol: tcp, pool: p4}\n"                \
    "  - {name: n4, address: 10.1.0.102, port: 80, protocol: tcp, pool: n4}\n"                    \
    "  - {name: r4, address: 10.1.0.103, port: 80, protocol: tcp, pool: r4}\n"                    \
    "  - {name: u4, address: 10.1.0.100, port: 80, protocol: udp, pool: p4}\n"

#define ROUTE(via) "[{to: 192.0.2.0/24, via: " via "}]"

static const char by_back[] = CONFIGURATION(ROUTE("10.2.0.254"), "[]");
static const char by_side[] = CONFIGURATION("[]", ROUTE("10.3.0.254"));

static const struct way nat_way = {"10.1.0.102", "10.1.0.10", "10.2.0.11", "10.1.0.10"};
static const struct way routed_way = {"10.1.0.103", "10.1.0.10", "192.0.2.11", "10.2.0.200"};

static int open_rig(void **state)
{
    rig_open(&rig, by_back);
    meet_stations();
    rig_neighbour(&rig, BACK, "10.2.0.254", member_mac);
    rig_neighbour(&rig, SIDE, "10.3.0.254", member_mac);
    return 0;
}

static struct outcome client_says(const struct way *way, uint8_t flags)
{
    struct frame_spec spec = from_client_of(way);
    spec.tcp_flags = flags;
    spec.protocol = flags ? IPPROTO_TCP : IPPROTO_UDP;
    return rig_put(&rig, FRONT, spec);
}

// The port that the member sees.
static uint16_t begin(const struct way *way, uint8_t flags)
{
    struct outcome outcome = client_says(way, flags);
    assert_int_equal(outcome.kind, OUTCOME_SENT);
    return load_be16(outcome.frame.bytes + l4_offset(way->member));
}

#define MEMBER_ISN   0x01020304u // which frames acknowledge that say no numbers
#define MEMBER_HEARD 0xfffffff0u

static struct frame_spec member_says(const struct way *way, uint16_t port, uint8_t flags)
{
    struct frame_spec spec = from_member_of(way, port);
    spec.protocol = flags ? IPPROTO_TCP : IPPROTO_UDP;
    return with_tcp(spec, flags, flags & SYN ? MEMBER_ISN : MEMBER_ISN + 1, MEMBER_HEARD);
}

// The same from a machine among the clients.
static struct outcome forge(struct frame_spec spec)
{
    spec.destination_mac = front_mac;
    spec.source_mac = client_mac;
    return rig_put(&rig, FRONT, spec);
}

// With an option that says nothing, it walks the stages.
static struct frame_spec generally(struct frame_spec spec)
{
    return is_v6(spec.destination) ? spec : with_ip_options(spec);
}

static uint64_t flows_earned(void)
{
    uint64_t sum = 0;
    for (uint32_t slot = 0; slot < rig.tables->service_limit; slot++)
        sum += rig.stage.counters.vip_flows_earned[slot];
    return sum;
}

static void nobody_answers_in_a_members_name(void **state)
{
    const struct way *ways[] = {&fullnat_ways[0], &fullnat_ways[1], &fullnat_ways[2], &nat_way};
    for (size_t i = 0; i < sizeof(ways) / sizeof(ways[0]); i++) {
        const struct way *way = ways[i];
        uint16_t port = begin(way, SYN);
        port = way == &nat_way ? CLIENT_PORT : port;
        // A handshake that no member knows of.
        assert_dropped(forge(member_says(way, port, SYN | ACK)), DROP_MEMBER_PORT);
        assert_dropped(forge(generally(member_says(way, port, SYN | ACK))), DROP_MEMBER_PORT);
        client_says(way, ACK);
        assert_int_equal(flows_earned(), i);
        // The member's own.
        assert_int_equal(rig_put(&rig, BACK, member_says(way, port, SYN | ACK)).kind, OUTCOME_SENT);
        client_says(way, ACK);
        assert_int_equal(rig_put(&rig, BACK, member_says(way, port, ACK)).kind, OUTCOME_SENT);
        assert_dropped(forge(member_says(way, port, ACK)), DROP_MEMBER_PORT);
        assert_dropped(forge(member_says(way, port, RST)), DROP_MEMBER_PORT);
        // A connection that has seen no RST is as it was.
        assert_int_equal(rig_put(&rig, BACK, member_says(way, port, ACK)).kind, OUTCOME_SENT);
    }
}

static void nor_with_datagrams_and_their_fragments(void **state)
{
    const struct way *way = &fullnat_ways[0];
    uint16_t port = begin(way, 0);
    struct frame_spec spec = member_says(way, port, 0);
    spec.payload_size = 100;
    assert_dropped(forge(spec), DROP_MEMBER_PORT);
    static struct frame whole, piece;
    struct outcome outcome;
    frame_build(&whole, &spec);
    frame_fragment(&piece, &whole, 7, 0, 40);
    rig_packet(&rig, BACK, &piece, &outcome);
    assert_int_equal(outcome.kind, OUTCOME_SENT);
    frame_fragment(&piece, &whole, 7, 40, 68);
    memcpy(piece.bytes, front_mac, sizeof(front_mac));
    rig_packet(&rig, FRONT, &piece, &outcome);
    assert_dropped(outcome, DROP_FRAGMENT);
    memcpy(piece.bytes, back_mac, sizeof(back_mac));
    rig_packet(&rig, BACK, &piece, &outcome);
    assert_int_equal(outcome.kind, OUTCOME_SENT);
}

// Flows go on where another port leads to the member now: it still answers the address it knows.
static void a_member_may_be_led_to_by_another_port(void **state)
{
    uint16_t port = begin(&routed_way, SYN);
    assert_int_equal(rig_put(&rig, BACK, member_says(&routed_way, port, SYN | ACK)).kind,
                     OUTCOME_SENT);
    rig_reload(&rig, by_side);
    assert_int_equal(client_says(&routed_way, ACK).port, SIDE);
    for (uint16_t from = BACK; from <= SIDE; from++) {
        struct frame_spec spec = member_says(&routed_way, port, ACK);
        spec.destination_mac = (const uint8_t[]){2, 0, 0, 0, 0, (uint8_t)from};
        struct outcome outcome = rig_put(&rig, from, spec);
        assert_int_equal(outcome.kind, OUTCOME_SENT);
        assert_int_equal(outcome.port, FRONT);
    }
    assert_dropped(forge(member_says(&routed_way, port, ACK)), DROP_MEMBER_PORT);
}

// The member is told what a host tells that has no such connection, with the number it waits for.
static void assert_is_reset(const struct outcome *outcome, const struct way *way, uint16_t port)
{
    static struct frame expected;
    const struct frame_spec reset = {
        .destination_mac = member_mac,
        .source_mac = back_mac,
        .source = way->local,
        .destination = way->member,
        .source_port = port,
        .destination_port = MEMBER_PORT,
        .tcp_flags = RST,
        .tcp_numbers = true,
        .tcp_sequence = MEMBER_HEARD,
    };
    assert_true(outcome->answered);
    assert_int_equal(outcome->port, BACK);
    assert_true(frame_checksums_are_right(outcome->frame.bytes, outcome->frame.size));
    frame_build(&expected, &reset);
    size_t ip_size = is_v6(way->member) ? 40 : 20, tcp_at = FRAME_IP_AT + ip_size;
    assert_int_equal(outcome->frame.size, expected.size);
    assert_memory_equal(outcome->frame.bytes, expected.bytes, FRAME_IP_AT);
    assert_memory_equal(outcome->frame.bytes + tcp_at, expected.bytes + tcp_at,
                        14); // to the window
}

// The port had another client's connection before, which the member still has: open, half closed
// or in TIME-WAIT.
static void a_new_client_hears_nothing_of_the_last_one(void **state)
{
    static const uint8_t says[] = {ACK, FIN | ACK};
    for (size_t i = 0; i < FULLNAT_WAYS; i++) {
        const struct way *way = &fullnat_ways[i];
        uint16_t port = begin(way, SYN);
        for (size_t s = 0; s < 2 * sizeof(says); s++) {
            struct frame_spec spec = member_says(way, port, says[s / 2]);
            spec.payload_size = 200;
            struct outcome outcome = rig_put(&rig, BACK, s % 2 ? generally(spec) : spec);
            assert_dropped(outcome, DROP_LEFT_OVER);
            assert_is_reset(&outcome, way, port);
        }
        // His next SYN is from the same port, and answered.
        assert_int_equal(begin(way, SYN), port);
        assert_int_equal(rig_put(&rig, BACK, member_says(way, port, SYN | ACK)).kind, OUTCOME_SENT);
        assert_int_equal(client_says(way, ACK).kind, OUTCOME_SENT);
        assert_int_equal(rig_put(&rig, BACK, member_says(way, port, ACK)).kind, OUTCOME_SENT);
    }
    // A member that refuses him says so.
    uint16_t port = begin(&routed_way, SYN);
    assert_int_equal(rig_put(&rig, BACK, member_says(&routed_way, port, RST | ACK)).kind,
                     OUTCOME_SENT);
}

// A router on the way to the member cannot deliver a SYN: that is no answer of the member.
static void an_error_makes_nobody_believed(void **state)
{
    const struct way *way = &fullnat_ways[0];
    struct outcome outcome = client_says(way, SYN);
    const struct frame syn = outcome.frame;
    uint16_t port = load_be16(syn.bytes + FRAME_IPV4_L4);
    outcome = rig_put(&rig, BACK,
                      (struct frame_spec){.destination_mac = back_mac,
                                          .source_mac = member_mac,
                                          .source = "10.2.0.254",
                                          .destination = way->local,
                                          .protocol = IPPROTO_ICMP,
                                          .icmp_type = 3,
                                          .icmp_code = 1,
                                          .payload = syn.bytes + FRAME_IP_AT,
                                          .payload_size = (uint16_t)(syn.size - FRAME_IP_AT)});
    assert_int_equal(outcome.kind, OUTCOME_SENT);
    assert_int_equal(outcome.port, FRONT);
    assert_dropped(rig_put(&rig, BACK, member_says(way, port, ACK)), DROP_LEFT_OVER);
}

// Nor does who goes on with a connection that we have forgotten hear of another: the member of the
// new port is to say that it knows nothing of it.
static void nor_does_one_whose_flow_was_forgotten(void **state)
{
    const struct way *way = &fullnat_ways[0];
    uint16_t port = begin(way, ACK);
    struct outcome outcome = rig_put(&rig, BACK, member_says(way, port, ACK));
    assert_dropped(outcome, DROP_LEFT_OVER);
    assert_is_reset(&outcome, way, port);
    assert_int_equal(begin(way, ACK), port);
    assert_int_equal(rig_put(&rig, BACK, member_says(way, port, RST)).kind, OUTCOME_SENT);
}

static void a_nat_client_on_its_servers_network_is_reported(void **state)
{
    static const struct {
        struct way way;
        bool answered, reported;
    } table[] = {
        {{"10.1.0.102", "10.2.0.50", "10.2.0.11", "10.2.0.50"}, false, true},
        {{"10.1.0.102", "10.2.0.51", "10.2.0.11", "10.2.0.51"}, true, false},
        {{"10.1.0.102", "10.1.0.10", "10.2.0.11", "10.1.0.10"}, false, false},
        {{"10.1.0.100", "10.2.0.50", "10.2.0.11", "10.2.0.200"}, false, false}, // FullNAT
    };
    for (uint32_t i = 0; i < RTE_DIM(table); i++) {
        const struct way *way = &table[i].way;
        rig_at(&rig, 2000 * i);
        uint16_t port = begin(way, SYN);
        assert_false(client_says(way, SYN).learned);
        if (table[i].answered)
            rig_put(&rig, BACK, member_says(way, port, SYN | ACK));
        rig_at(&rig, 2000 * i + 1000);
        struct outcome again = client_says(way, SYN);
        assert_int_equal(again.kind, OUTCOME_SENT);
        assert_int_equal(again.learned && again.news.hairpin_member, table[i].reported);
        assert_false(client_says(way, SYN).learned);
    }
    // The first client's flow is reported once more when it expires.
    struct news_message news;
    rig_at(&rig, 60000);
    rig_sweep(&rig);
    assert_true(mailbox_receive(rig.stage.news, &news));
    char client[IP_TEXT_SIZE];
    assert_string_equal(ip_format(&news.address, client), "10.2.0.50");
}

static void a_hairpin_is_reported_just_before_the_clock_wraps(void **state)
{
    const struct way way = {"10.1.0.102", "10.2.0.50", "10.2.0.11", "10.2.0.50"};
    rig_at(&rig, UINT32_MAX - 2000);
    begin(&way, SYN);
    rig_at(&rig, UINT32_MAX - 1000);
    assert_true(client_says(&way, SYN).learned);
    rig_at(&rig, UINT32_MAX - 100);
    assert_false(client_says(&way, SYN).learned);
}

static void each_syn_and_its_first_reply_count_once(void **state)
{
    const struct counters *counters = &rig.stage.counters;
    const uint16_t port = begin(&nat_way, SYN);
    uint32_t slot = 1;
    while (counters->vips[slot].flows_created == 0)
        slot++;
    begin(&nat_way, SYN);
    assert_int_equal(counters->vip_nat_syns[slot], 1);
    assert_int_equal(counters->vip_nat_replies[slot], 0);
    for (int i = 0; i < 2; i++)
        rig_put(&rig, BACK, member_says(&nat_way, port, SYN | ACK));
    assert_int_equal(counters->vip_nat_replies[slot], 1);
}

int main(void)
{
#define RIG_TEST(name) cmocka_unit_test_setup_teardown(name, open_rig, close_rig)
    const struct CMUnitTest tests[] = {
        RIG_TEST(nobody_answers_in_a_members_name),
        RIG_TEST(nor_with_datagrams_and_their_fragments),
        RIG_TEST(a_member_may_be_led_to_by_another_port),
        RIG_TEST(a_new_client_hears_nothing_of_the_last_one),
        RIG_TEST(a_nat_client_on_its_servers_network_is_reported),
        RIG_TEST(a_hairpin_is_reported_just_before_the_clock_wraps),
        RIG_TEST(each_syn_and_its_first_reply_count_once),
        RIG_TEST(an_error_makes_nobody_believed),
        RIG_TEST(nor_does_one_whose_flow_was_forgotten),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
