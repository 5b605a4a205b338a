// Members that are told who the client is by the TOA option: which segments carry it, where it
// stands, and what has no room for it. Segments are compared with the tests' own frames.
#include <netinet/in.h>
#include <string.h>

#include "base/bytes/byteorder.h"
#include "dataplane/packet/wire/parse.h"
#include "tests/packet/one_rig.h"
#include "tests/packet/outcomes.h"
#include "tests/packet/ways.h"
#include "tests/test.h"

static const char configuration[] = FULLNAT_ALL_WAYS("toa");

#define CLIENT_ISN 1000u
#define MEMBER_ISN 0xffffffffu // what is acknowledged is 0

// Byte for byte: kind, size, port, address.
static const uint8_t option_v4[] = {254, 8, 0x9c, 0x40, 10, 1, 0, 10};
static const uint8_t option_v6[] = {254, 20, 0x9c, 0x40, 0xfd, 0, 0, 1, 0, 0,
                                    0,   0,  0,    0,    0,    0, 0, 0, 0, 0x10};

static struct span option_of(const struct way *way)
{
    return is_v6(way->client) ? span_of(option_v6, sizeof(option_v6))
                              : span_of(option_v4, sizeof(option_v4));
}

static int open_rig(void **state)
{
    rig_open(&rig, configuration);
    meet_stations();
    return 0;
}

static struct frame_spec says(struct frame_spec spec, uint8_t flags, uint32_t sequence,
                              uint32_t acknowledged)
{
    spec.dont_fragment = true;
    return with_tcp(spec, flags, sequence, acknowledged);
}

static struct frame_spec from_client(const struct way *way, uint8_t flags, uint32_t sequence,
                                     uint32_t acknowledged)
{
    return says(from_client_of(way), flags, sequence, acknowledged);
}

static struct frame_spec from_member(const struct way *way, uint16_t port, uint8_t flags,
                                     uint32_t sequence, uint32_t acknowledged)
{
    return says(from_member_of(way, port), flags, sequence, acknowledged);
}

// What came of a client's segment is that, with those options.
static void assert_at_member(const struct outcome *outcome, const struct way *way, uint16_t port,
                             struct frame_spec segment, struct span options)
{
    bool crosses = is_v6(way->client) != is_v6(way->member);
    segment = as_at_member(way, segment, port);
    segment.tcp_options = options;
    if (crosses) {
        segment.ipv4_id = ipv4_id_of(&outcome->frame);
        segment.dont_fragment = segment.payload_size > 1220;
    }
    assert_frame(outcome, BACK, segment);
}

static struct span no_options(void)
{
    return span_of("", 0);
}

// As far as the member's SYN-ACK. Returns the local port.
static uint16_t open_connection(const struct way *way)
{
    struct frame_spec syn = from_client(way, SYN, CLIENT_ISN, 0);
    struct outcome outcome = rig_put(&rig, FRONT, syn);
    assert_int_equal(outcome.kind, OUTCOME_SENT);
    uint16_t port = load_be16(outcome.frame.bytes + l4_offset(way->member));
    assert_at_member(&outcome, way, port, syn, no_options());
    outcome = rig_put(&rig, BACK, from_member(way, port, SYN | ACK, MEMBER_ISN, CLIENT_ISN + 1));
    assert_int_equal(outcome.kind, OUTCOME_SENT);
    return port;
}

static void all_that_ends_the_handshake_carries_it(void **state)
{
    for (size_t i = 0; i < FULLNAT_WAYS; i++) {
        const struct way *way = &fullnat_ways[i];
        uint16_t port = open_connection(way);
        // The acknowledgement, lost or not, data, and a FIN that comes with them.
        struct frame_spec segments[] = {
            from_client(way, ACK, CLIENT_ISN + 1, MEMBER_ISN + 1),
            from_client(way, ACK, CLIENT_ISN + 1, MEMBER_ISN + 1),
            from_client(way, ACK, CLIENT_ISN + 1, MEMBER_ISN + 1),
            from_client(way, ACK | FIN, CLIENT_ISN + 101, MEMBER_ISN + 1),
        };
        segments[2].payload_size = segments[3].payload_size = 100;
        segments[1].padding_size = 6;
        for (size_t s = 0; s < 4; s++) {
            struct outcome outcome = rig_put(&rig, FRONT, segments[s]);
            assert_at_member(&outcome, way, port, segments[s], option_of(way));
        }
        // A RST makes no connection, nor does what acknowledges something else.
        struct frame_spec other = from_client(way, ACK, CLIENT_ISN + 1, MEMBER_ISN + 2);
        struct outcome outcome = rig_put(&rig, FRONT, other);
        assert_at_member(&outcome, way, port, other, no_options());
        other = from_client(way, RST | ACK, CLIENT_ISN + 1, MEMBER_ISN + 1);
        outcome = rig_put(&rig, FRONT, other);
        assert_at_member(&outcome, way, port, other, no_options());
    }
    assert_int_equal(*rig.stage.counters.client_options, 4 * FULLNAT_WAYS);
    assert_int_equal(*rig.stage.counters.client_options_omitted, 0);
}

// As soon as it sends data, or takes some, the member has the connection; segments are like any
// other's then.
static void a_member_that_has_it_is_told_no_more(void **state)
{
    for (size_t i = 0; i < 3 * FULLNAT_WAYS; i++) {
        const struct way *way = &fullnat_ways[i % FULLNAT_WAYS];
        close_rig(state);
        open_rig(state);
        uint16_t port = open_connection(way);
        rig_put(&rig, FRONT, from_client(way, ACK, CLIENT_ISN + 1, MEMBER_ISN + 1));
        // A SYN-ACK that comes again changes nothing.
        rig_put(&rig, BACK, from_member(way, port, SYN | ACK, MEMBER_ISN, CLIENT_ISN + 1));
        struct frame_spec again = from_client(way, ACK, CLIENT_ISN + 1, MEMBER_ISN + 1);
        struct outcome outcome = rig_put(&rig, FRONT, again);
        assert_at_member(&outcome, way, port, again, option_of(way));
        struct frame_spec says = from_member(way, port, ACK, MEMBER_ISN + 1, CLIENT_ISN + 1);
        if (i < FULLNAT_WAYS)
            says.payload_size = 1;
        else if (i < 2 * FULLNAT_WAYS)
            says.tcp_flags |= FIN;
        else
            says.tcp_acknowledged++;
        rig_put(&rig, BACK, says);
        outcome = rig_put(&rig, FRONT, again);
        assert_at_member(&outcome, way, port, again, no_options());
    }
}

// A client whose segment is out of the member's window is told by an acknowledgement, without that
// there is a connection: that is made of his next one, with an option of his own in it.
static void who_is_told_to_come_again_is_told_of_again(void **state)
{
    static const uint8_t forged[] = {254, 8, 0, 22, 192, 168, 7, 7};
    for (size_t i = 0; i < FULLNAT_WAYS; i++) {
        const struct way *way = &fullnat_ways[i];
        uint16_t port = open_connection(way);
        struct frame_spec out = from_client(way, ACK, CLIENT_ISN + 0x10000000, MEMBER_ISN + 1);
        out.payload_size = 1;
        rig_put(&rig, FRONT, out);
        rig_put(&rig, BACK, from_member(way, port, ACK, MEMBER_ISN + 1, CLIENT_ISN + 1));
        struct frame_spec segment = from_client(way, ACK, CLIENT_ISN + 1, MEMBER_ISN + 1);
        segment.tcp_options = span_of(forged, sizeof(forged));
        uint8_t expected[28];
        struct span option = option_of(way);
        memcpy(expected, option.data, option.size);
        memset(expected + option.size, 1, sizeof(forged));
        struct outcome outcome = rig_put(&rig, FRONT, segment);
        assert_at_member(&outcome, way, port, segment,
                         span_of(expected, option.size + sizeof(forged)));
    }
}

// In front of the client's own options, of which one of this kind is taken out.
static void the_clients_own_options_stand_behind(void **state)
{
    static const uint8_t stamps[] = {1, 1, 8, 10, 1, 2, 3, 4, 5, 6, 7, 8};
    static const uint8_t forged[] = {254, 8,  0, 80, 192, 0, 2, 1, 1, 1,
                                     8,   10, 1, 2,  3,   4, 5, 6, 7, 8};
    static const uint8_t blanked[] = {1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 8, 10, 1, 2, 3, 4, 5, 6, 7, 8};
    static const struct {
        struct span told, arrives;
    } rows[] = {{{stamps, sizeof(stamps)}, {stamps, sizeof(stamps)}},
                {{forged, sizeof(forged)}, {blanked, sizeof(blanked)}}};
    for (size_t i = 0; i < FULLNAT_WAYS * 2; i++) {
        const struct way *way = &fullnat_ways[i / 2];
        uint8_t expected[40];
        struct span option = option_of(way), told = rows[i % 2].told, arrives = rows[i % 2].arrives;
        memcpy(expected, option.data, option.size);
        memcpy(expected + option.size, arrives.data, arrives.size);
        uint16_t port = open_connection(way);
        struct frame_spec segment = from_client(way, ACK, CLIENT_ISN + 1, MEMBER_ISN + 1);
        segment.tcp_options = told;
        segment.payload_size = 33;
        struct outcome outcome = rig_put(&rig, FRONT, segment);
        assert_at_member(&outcome, way, port, segment,
                         span_of(expected, option.size + arrives.size));
        // In a SYN, too, and where there is no room for ours.
        segment = from_client(way, SYN, CLIENT_ISN, 0);
        segment.tcp_options = told;
        outcome = rig_put(&rig, FRONT, segment);
        assert_at_member(&outcome, way, port, segment, arrives);
    }
}

// The most options that a header has: SACK blocks, and the timestamps that alone have to stay.
static void full_headers_make_room(void **state)
{
    static const uint8_t full[40] = {5, 26, 0, 0, 0, 0, 0, 0,  0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0,
                                     0, 0,  0, 0, 0, 0, 8, 10, 1, 2, 3, 4, 5, 6, 7, 8, 1, 1, 1, 1};
    static const uint8_t unreadable[40] = {77}; // and nothing to keep
    for (size_t i = 0; i < FULLNAT_WAYS * 2; i++) {
        const struct way *way = &fullnat_ways[i / 2];
        bool stamps = i & 1;
        struct span option = option_of(way);
        uint16_t port = open_connection(way);
        struct frame_spec segment = from_client(way, ACK, CLIENT_ISN + 1, MEMBER_ISN + 1);
        segment.tcp_options = span_of(stamps ? full : unreadable, 40);
        segment.payload_size = 33;
        uint8_t expected[40];
        memcpy(expected, option.data, option.size);
        memset(expected + option.size, 1, 2);
        memcpy(expected + option.size + 2, full + 26, 10);
        struct outcome outcome = rig_put(&rig, FRONT, segment);
        assert_at_member(&outcome, way, port, segment,
                         span_of(expected, option.size + (stamps ? 12 : 0)));
    }
    assert_int_equal(*rig.stage.counters.client_options_omitted, 0);
}

static struct outcome nth(const struct sent *sent, uint32_t index)
{
    assert_in_range(index, 0, sent->count - 1);
    return (struct outcome){.kind = OUTCOME_SENT,
                            .port = sent->packets[index].port,
                            .frame = sent->packets[index].frame};
}

// A full segment goes as two, either of which tells: the first has as many bytes as the option.
static void full_segments_make_room(void **state)
{
    static struct sent sent;
    static uint8_t data[1500];
    for (size_t i = 0; i < sizeof(data); i++)
        data[i] = (uint8_t)(i * 11 + i / 256);
    for (size_t i = 0; i < 2; i++) { // the third way takes 20 bytes more behind us
        const struct way *way = &fullnat_ways[i];
        uint16_t port = open_connection(way);
        uint16_t size = (uint16_t)option_of(way).size, full = is_v6(way->member) ? 1440 : 1460;
        struct frame_spec segment = from_client(way, ACK | FIN, CLIENT_ISN + 1, MEMBER_ISN + 1);
        segment.payload = data;
        segment.payload_size = (uint16_t)(full - size);
        struct outcome outcome = rig_put(&rig, FRONT, segment);
        assert_at_member(&outcome, way, port, segment, option_of(way));
        for (uint16_t more = 1; more <= size; more++) {
            segment.payload_size = (uint16_t)(full - size + more);
            rig_put_burst(&rig, FRONT, segment, &sent);
            assert_int_equal(sent.count, 2);
            struct frame_spec part = segment;
            part.payload_size = size;
            part.tcp_flags = ACK | 8; // PSH
            outcome = nth(&sent, 0);
            assert_at_member(&outcome, way, port, part, option_of(way));
            part = segment;
            part.payload = data + size;
            part.payload_size = (uint16_t)(segment.payload_size - size);
            part.tcp_sequence += size;
            outcome = nth(&sent, 1);
            assert_at_member(&outcome, way, port, part, option_of(way));
        }
        assert_int_equal(*rig.stage.counters.client_options_omitted, i);
        // Where urgent data ends is counted from the segment's beginning.
        segment.tcp_flags = ACK | WIRE_TCP_URG;
        segment.tcp_urgent = 1;
        outcome = rig_put(&rig, FRONT, segment);
        assert_at_member(&outcome, way, port, segment, no_options());
        assert_int_equal(*rig.stage.counters.client_options_omitted, i + 1);
    }
}

// Fast Open's data would make a connection before anything can tell of the client, and what
// Multipath TCP agrees upon would fill the header.
static void syns_are_plain(void **state)
{
    static const uint8_t asks[] = {2, 4, 5, 0xb4, 34, 10, 1, 2, 3, 4,
                                   5, 6, 7, 8,    30, 4,  1, 1, 1, 1};
    static const uint8_t plain[] = {2, 4, 5, 0xb4, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1};
    for (size_t i = 0; i < FULLNAT_WAYS; i++) {
        const struct way *way = &fullnat_ways[i];
        struct frame_spec syn = from_client(way, SYN, CLIENT_ISN, 0);
        syn.tcp_options = span_of(asks, sizeof(asks));
        syn.payload_size = 100;
        struct outcome outcome = rig_put(&rig, FRONT, syn);
        assert_int_equal(outcome.kind, OUTCOME_SENT);
        uint16_t port = load_be16(outcome.frame.bytes + l4_offset(way->member));
        syn.payload_size = 0;
        uint8_t expected[sizeof(plain)];
        memcpy(expected, plain, sizeof(plain));
        if (is_v6(way->client) != is_v6(way->member))
            expected[3] = 0xa0; // what fits the way back
        assert_at_member(&outcome, way, port, syn, span_of(expected, sizeof(expected)));
    }
}

// A connection anew on the same ports has numbers of its own.
static void another_connection_is_told_of_anew(void **state)
{
    const struct way *way = &fullnat_ways[0];
    uint16_t port = open_connection(way);
    rig_put(&rig, FRONT, from_client(way, ACK, CLIENT_ISN + 1, MEMBER_ISN + 1));
    rig_put(&rig, BACK, from_member(way, port, SYN | ACK, 7000, CLIENT_ISN + 1));
    struct frame_spec segment = from_client(way, ACK, CLIENT_ISN + 1, 7001);
    struct outcome outcome = rig_put(&rig, FRONT, segment);
    assert_at_member(&outcome, way, port, segment, option_of(way));
    segment = from_client(way, ACK, CLIENT_ISN + 1, MEMBER_ISN + 1);
    outcome = rig_put(&rig, FRONT, segment);
    assert_at_member(&outcome, way, port, segment, no_options());
}

int main(void)
{
#define RIG_TEST(name) cmocka_unit_test_setup_teardown(name, open_rig, close_rig)
    const struct CMUnitTest tests[] = {
        RIG_TEST(all_that_ends_the_handshake_carries_it),
        RIG_TEST(a_member_that_has_it_is_told_no_more),
        RIG_TEST(who_is_told_to_come_again_is_told_of_again),
        RIG_TEST(the_clients_own_options_stand_behind),
        RIG_TEST(full_headers_make_room),
        RIG_TEST(full_segments_make_room),
        RIG_TEST(syns_are_plain),
        RIG_TEST(another_connection_is_told_of_anew),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
