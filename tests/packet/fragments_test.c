// Fragments in, packets out: every order, in each way of forwarding and of replies; what may not
// pass; floods.
#include <netinet/icmp6.h>
#include <netinet/in.h>
#include <netinet/ip_icmp.h>
#include <stdio.h>
#include <string.h>

#include "base/bytes/byteorder.h"
#include "tests/packet/outcomes.h"
#include "tests/packet/put.h"
#include "tests/packet/stage_configurations.h"
#include "tests/test.h"

#define PIECES    4
#define PIECE     1000 // bytes
#define L4_SIZE   (3 * PIECE + 200)
#define ORDERS    24
#define SENT_MOST 64

static uint32_t last_id;

static int open_rig(void **state)
{
    rig_open(&rig, configuration);
    meet_all_stations(&rig);
    return 0;
}

// A datagram (or, for services of TCP, a segment) that needs fragments.
static struct frame_spec datagram_to(const char *vip, uint16_t port)
{
    bool udp = port == 53;
    struct frame_spec spec = client_packet(vip, port, udp ? UDP : ACK);
    spec.payload_size = (uint16_t)(L4_SIZE - (udp ? 8 : 20));
    return spec;
}

// Cut into PIECES, under a new identification.
static void cut(struct frame_spec spec, struct frame *pieces)
{
    static struct frame whole;
    frame_build(&whole, &spec);
    last_id++;
    for (size_t i = 0; i < PIECES; i++)
        frame_fragment(&pieces[i], &whole, last_id, i * PIECE,
                       i + 1 < PIECES ? PIECE : L4_SIZE - (PIECES - 1) * PIECE);
}

// The `number`th order of the pieces.
static void order_of(size_t number, size_t *order)
{
    size_t left[PIECES];
    for (size_t i = 0; i < PIECES; i++)
        left[i] = i;
    for (size_t i = 0, choices = PIECES; i < PIECES; i++, choices--) {
        size_t chosen = number % choices;
        number /= choices;
        order[i] = left[chosen];
        left[chosen] = left[choices - 1];
    }
}

static struct sent outs[PIECES];
static const struct frame *sent[SENT_MOST];
static size_t sent_count;

// Puts frames in, one at a time or together, and gathers what is sent out of `port`.
static void put_in(uint16_t port, const struct frame *frames, const size_t *order, bool together,
                   uint32_t out_port)
{
    static struct frame in_order[PIECES];
    sent_count = 0;
    for (size_t i = 0; i < PIECES; i++)
        in_order[i] = frames[order[i]];
    for (size_t i = 0; i < (together ? 1 : PIECES); i++) {
        rig_burst(&rig, port, &in_order[i], together ? PIECES : 1, &outs[i]);
        for (uint32_t p = 0; p < outs[i].count; p++) {
            assert_int_equal(outs[i].packets[p].port, out_port);
            sent[sent_count++] = &outs[i].packets[p].frame;
        }
    }
}

static uint64_t all_drops(void)
{
    uint64_t drops = 0;
    for (uint32_t reason = 0; reason < DROP_REASONS; reason++)
        drops += rig_drops(&rig, (enum drop_reason)reason);
    return drops;
}

static void assert_arrives(struct frame_spec expected, size_t skip)
{
    static struct frame whole;
    for (size_t i = 0; i < sent_count; i++) {
        assert_memory_equal(sent[i]->bytes, expected.destination_mac, 6);
        assert_memory_equal(sent[i]->bytes + 6, expected.source_mac, 6);
    }
    assert_true(frame_put_together(sent, sent_count, skip, &whole));
    assert_frame_is(&whole, expected);
    // Nothing is left, and nothing was dropped.
    assert_int_equal(all_drops(), 0);
    assert_int_equal(fragments_datagrams(rig.stage.fragments), 0);
    assert_int_equal(fragments_waiting(rig.stage.fragments), 0);
}

static const struct service {
    const char *vip;
    uint16_t port;
    const char *member; // with NAT
    uint32_t out_port;
    size_t outer_size;
} services[] = {
    {"10.1.0.100", 53, "10.2.0.11", BACK, 0},   {"10.1.0.100", 80, "10.2.0.11", BACK, 0},
    {"fd00:1::100", 80, "fd00:2::11", BACK, 0}, {"10.1.0.101", 80, NULL, FRONT, 0},
    {"10.1.0.102", 80, NULL, BACK, 20},         {"10.1.0.103", 80, NULL, BACK, 40},
};

static void in_every_order_they_reach_the_member(void **state)
{
    static struct frame pieces[PIECES];
    for (size_t s = 0; s < sizeof(services) / sizeof(services[0]); s++) {
        const struct service *service = &services[s];
        struct frame_spec request = datagram_to(service->vip, service->port);
        struct frame_spec expected = request;
        expected.destination_mac = member_mac;
        expected.source_mac = service->out_port == FRONT ? front_mac : back_mac;
        expected.ttl = 63;
        if (service->member) {
            expected.destination = service->member;
            expected.destination_port = 8080;
        }
        for (size_t number = 0; number < 2 * ORDERS; number++) {
            size_t order[PIECES];
            order_of(number / 2, order);
            cut(request, pieces);
            put_in(FRONT, pieces, order, number % 2, service->out_port);
            assert_int_equal(sent_count, PIECES);
            assert_arrives(expected, service->outer_size);
        }
    }
}

static struct frame_spec ping_to(const char *address, uint8_t type)
{
    struct frame_spec ping = datagram_to(address, 80);
    ping.protocol = strchr(address, ':') ? IPPROTO_ICMPV6 : IPPROTO_ICMP;
    ping.icmp_type = type;
    ping.icmp_rest = 0x12340001;
    ping.payload_size = L4_SIZE - 8;
    return ping;
}

// Virtual addresses and our own: nobody else would answer.
static void in_every_order_a_large_ping_is_answered(void **state)
{
    static struct frame pieces[PIECES];
    static const char *const addresses[] = {"10.1.0.100", "10.1.0.1", "fd00:1::100", "fd00:1::1"};
    for (size_t a = 0; a < sizeof(addresses) / sizeof(addresses[0]); a++) {
        bool v6 = strchr(addresses[a], ':');
        struct frame_spec request = ping_to(addresses[a], v6 ? ICMP6_ECHO_REQUEST : ICMP_ECHO);
        struct frame_spec expected = request;
        expected.icmp_type = v6 ? ICMP6_ECHO_REPLY : ICMP_ECHOREPLY;
        expected.destination_mac = client_mac;
        expected.source_mac = front_mac;
        expected.source = request.destination;
        expected.destination = request.source;
        for (size_t number = 0; number < 2 * ORDERS; number++) {
            size_t order[PIECES];
            order_of(number / 2, order);
            cut(request, pieces);
            put_in(FRONT, pieces, order, number % 2, FRONT);
            assert_int_equal(sent_count, PIECES);
            assert_arrives(expected, 0);
            rig_at(&rig, rig.stage.now_ms + 100); // answers have a limit
        }
    }
}

static void in_every_order_a_reply_reaches_the_client(void **state)
{
    static struct frame pieces[PIECES];
    for (size_t s = 0; s < 3; s++) {
        const struct service *service = &services[s];
        size_t in_turn[PIECES] = {0, 1, 2, 3};
        struct frame_spec request = datagram_to(service->vip, service->port);
        cut(request, pieces);
        put_in(FRONT, pieces, in_turn, false, BACK);
        struct frame_spec reply = request;
        reply.destination_mac = back_mac;
        reply.source_mac = member_mac;
        reply.source = service->member;
        reply.source_port = 8080;
        reply.destination = request.source;
        reply.destination_port = request.source_port;
        struct frame_spec expected = reply;
        expected.destination_mac = client_mac;
        expected.source_mac = front_mac;
        expected.source = service->vip;
        expected.source_port = service->port;
        expected.ttl = 63;
        for (size_t number = 0; number < 2 * ORDERS; number++) {
            size_t order[PIECES];
            order_of(number / 2, order);
            cut(reply, pieces);
            put_in(BACK, pieces, order, number % 2, FRONT);
            assert_arrives(expected, 0);
        }
    }
    // The first VIP's replies. fast_path_test.c holds the fast path to the same counts.
    const uint64_t *counted = &rig.stage.counters.vip_replies[2];
    assert_int_equal(counted[0], 2 * ORDERS * PIECES);
    assert_int_equal(counted[1], 2 * ORDERS * (L4_SIZE + PIECES * FRAME_IPV4_L4));
    assert_true(rig.stage.counters.member_replies[3] >= counted[1]);
}

// Pieces that do not fit a tunnel are fragmented once more.
static void full_sized_fragments_fit_a_tunnel_in_smaller_ones(void **state)
{
    static struct frame whole, pieces[PIECES];
    struct frame_spec request = datagram_to("10.1.0.102", 80);
    frame_build(&whole, &request);
    frame_fragment(&pieces[0], &whole, 7, 0, 1480);
    frame_fragment(&pieces[1], &whole, 7, 1480, 1480);
    frame_fragment(&pieces[2], &whole, 7, 2960, L4_SIZE - 2960);
    sent_count = 0;
    for (int i = 2; i >= 0; i--) {
        rig_burst(&rig, FRONT, &pieces[i], 1, &outs[i]);
        for (uint32_t p = 0; p < outs[i].count; p++)
            sent[sent_count++] = &outs[i].packets[p].frame;
    }
    assert_int_equal(sent_count, 5);
    for (size_t i = 0; i < sent_count; i++)
        assert_true(sent[i]->size <= FRAME_IP_AT + 1500);
    request.destination_mac = member_mac;
    request.source_mac = back_mac;
    request.ttl = 63;
    assert_arrives(request, 20);
}

static void a_fragment_in_the_place_of_another_is_dropped(void **state)
{
    static struct frame whole, pieces[PIECES], overlap;
    for (int v6 = 0; v6 < 2; v6++) {
        struct frame_spec request = datagram_to(v6 ? "fd00:1::100" : "10.1.0.100", 80);
        frame_build(&whole, &request);
        // The same once more, which changes nothing for the others.
        cut(request, pieces);
        assert_int_equal(put_frame(FRONT, &pieces[0]).kind, OUTCOME_SENT);
        assert_int_equal(put_frame(FRONT, &pieces[1]).kind, OUTCOME_SENT);
        assert_dropped(put_frame(FRONT, &pieces[1]), DROP_FRAGMENT_OVERLAP);
        assert_dropped(put_frame(FRONT, &pieces[0]), DROP_FRAGMENT_OVERLAP);
        assert_int_equal(put_frame(FRONT, &pieces[2]).kind, OUTCOME_SENT);
        assert_int_equal(put_frame(FRONT, &pieces[3]).kind, OUTCOME_SENT);
        // Over the end of another one: nothing more of the datagram passes.
        static const size_t offsets[] = {PIECE - 8, 2 * PIECE + 192, 8 * 40};
        for (size_t i = 0; i < sizeof(offsets) / sizeof(offsets[0]); i++) {
            cut(request, pieces);
            assert_int_equal(put_frame(FRONT, &pieces[0]).kind, OUTCOME_SENT);
            assert_int_equal(put_frame(FRONT, &pieces[3]).kind, OUTCOME_SENT);
            bool last = i == 1; // past the end that was told
            frame_fragment(&overlap, &whole, last_id, offsets[i], last ? PIECE : 16);
            assert_dropped(put_frame(FRONT, &overlap), DROP_FRAGMENT_OVERLAP);
            assert_dropped(put_frame(FRONT, &pieces[1]), DROP_FRAGMENT_OVERLAP);
        }
        // Also what waits.
        cut(request, pieces);
        assert_int_equal(put_frame(FRONT, &pieces[1]).kind, OUTCOME_WAITS);
        frame_fragment(&overlap, &whole, last_id, PIECE + 8, 16);
        uint64_t before = rig_drops(&rig, DROP_FRAGMENT_OVERLAP);
        static struct sent none;
        rig_burst(&rig, FRONT, &overlap, 1, &none);
        assert_int_equal(rig_drops(&rig, DROP_FRAGMENT_OVERLAP) - before, 2);
        assert_dropped(put_frame(FRONT, &pieces[0]), DROP_FRAGMENT_OVERLAP);
        rig_at(&rig, rig.stage.now_ms + 2000);
    }
}

// A first fragment whose header continues in the next one, and the next one that would overwrite
// its flags.
static void tiny_first_fragments_are_dropped(void **state)
{
    static struct frame whole, tiny;
    struct frame_spec request = datagram_to("10.1.0.100", 80);
    frame_build(&whole, &request);
    frame_fragment(&tiny, &whole, 1, 0, 16);
    assert_dropped(put_frame(FRONT, &tiny), DROP_TCP_MALFORMED);
    frame_fragment(&tiny, &whole, 1, 8, 16);
    assert_dropped(put_frame(FRONT, &tiny), DROP_IPV4_MALFORMED);
}

static void what_becomes_of_the_first_becomes_of_the_others(void **state)
{
    static struct frame pieces[PIECES];
    static const struct {
        const char *vip;
        uint16_t port;
        enum drop_reason reason;
    } rows[] = {{"10.1.0.100", 81, DROP_NO_SERVICE}, {"10.1.0.105", 80, DROP_NO_MEMBER}};
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        cut(datagram_to(rows[i].vip, rows[i].port), pieces);
        assert_dropped(put_frame(FRONT, &pieces[0]), rows[i].reason);
        for (size_t p = 1; p < PIECES; p++)
            assert_dropped(put_frame(FRONT, &pieces[p]), rows[i].reason);
    }
    // Neither TCP nor UDP, nor a request for an echo.
    cut(ping_to("10.1.0.100", ICMP_TIMESTAMP), pieces);
    assert_dropped(put_frame(FRONT, &pieces[0]), DROP_FRAGMENT);
    assert_dropped(put_frame(FRONT, &pieces[1]), DROP_FRAGMENT);
    // A member's own affairs are the kernel's, and those to the port's own address.
    struct frame_spec own = datagram_to("10.1.0.10", 53);
    own.destination_mac = back_mac;
    own.source = "10.2.0.11";
    cut(own, pieces);
    assert_dropped(put_frame(BACK, &pieces[0]), DROP_TRANSIT);
    assert_dropped(put_frame(BACK, &pieces[1]), DROP_TRANSIT);
    cut(datagram_to("10.1.0.1", 53), pieces);
    assert_int_equal(put_frame(FRONT, &pieces[1]).kind, OUTCOME_PUNTED);
}

static void what_waits_too_long_is_dropped(void **state)
{
    static struct frame pieces[PIECES];
    cut(datagram_to("10.1.0.100", 53), pieces);
    assert_int_equal(put_frame(FRONT, &pieces[1]).kind, OUTCOME_WAITS);
    rig_at(&rig, 999);
    stage_expire(&rig.stage);
    assert_int_equal(rig_drops(&rig, DROP_FRAGMENT_TIMEOUT), 0);
    assert_int_equal(*rig.stage.counters.fragment_datagrams, 1);
    assert_int_equal(*rig.stage.counters.fragments_waiting, 1);
    assert_int_equal(put_frame(FRONT, &pieces[2]).kind, OUTCOME_WAITS);
    rig_at(&rig, 1000);
    stage_expire(&rig.stage);
    assert_int_equal(rig_drops(&rig, DROP_FRAGMENT_TIMEOUT), 2);
    assert_int_equal(*rig.stage.counters.fragment_datagrams, 0);
    assert_int_equal(*rig.stage.counters.fragments_waiting, 0);
    // The first is for itself then, and remembered for a second.
    assert_int_equal(put_frame(FRONT, &pieces[0]).kind, OUTCOME_SENT);
    rig_at(&rig, 1999);
    assert_int_equal(put_frame(FRONT, &pieces[1]).kind, OUTCOME_SENT);
    rig_at(&rig, 2000);
    assert_int_equal(put_frame(FRONT, &pieces[2]).kind, OUTCOME_WAITS);
    assert_int_equal(fragments_datagrams(rig.stage.fragments), 1);
}

static void a_change_of_configuration_does_not_stop_them(void **state)
{
    static struct frame pieces[PIECES];
    cut(datagram_to("10.1.0.100", 53), pieces);
    assert_int_equal(put_frame(FRONT, &pieces[0]).kind, OUTCOME_SENT);
    assert_int_equal(put_frame(FRONT, &pieces[1]).kind, OUTCOME_SENT);
    static const char another_member[] =
        "node: {name: test, cores: [0], flows: {per-worker: 1024}}\n" IPV4_PORTS
        "pools: [{name: other, members: [{address: 10.2.0.12}]}]\n"
        "vips: [{name: natu, address: 10.1.0.100, port: 53, protocol: udp, pool: other}]\n";
    rig_reload(&rig, another_member);
    struct outcome outcome = put_frame(FRONT, &pieces[2]);
    assert_int_equal(outcome.kind, OUTCOME_SENT);
    assert_int_equal(outcome.frame.bytes[FRAME_IP_AT + 19], 11);
    // Once the flow is over, nothing keeps the member.
    flow_sweep(rig.stage.flows, flow_table_buckets(rig.stage.flows), 1u << 30);
    for (int i = 0; i < 3; i++)
        rig_reload(&rig, another_member);
    assert_dropped(put_frame(FRONT, &pieces[3]), DROP_NO_MEMBER);
}

#define TWO_PORTS       "node: {name: test, cores: [0], flows: {per-worker: 1024}}\n" IPV4_PORTS
#define POOL_OF(member) "pools: [{name: p, members: [" member "]}]\n"
#define VIP_AT(port) \
    "vips: [{name: v, address: 10.1.0.100, port: " port ", protocol: udp, pool: p}]\n"
#define FIRST_ONE  "{address: 10.2.0.11}"
#define SECOND_ONE "{address: 10.2.0.12}"

// A slot that is free again is the next one's. Fragments of a datagram to whom had it before go
// nowhere: not to who has it now.
static void who_gets_a_slot_gets_no_fragments_of_the_last_one(void **state)
{
    static const struct {
        const char *between, *after;
    } changes[] = {
        {TWO_PORTS POOL_OF("") VIP_AT("53"), TWO_PORTS POOL_OF(SECOND_ONE) VIP_AT("53")},
        {TWO_PORTS POOL_OF(FIRST_ONE), TWO_PORTS POOL_OF(FIRST_ONE) VIP_AT("54")},
    };
    for (size_t i = 0; i < sizeof(changes) / sizeof(changes[0]); i++) {
        for (int reload = 0; reload < 3; reload++)
            rig_reload(&rig, TWO_PORTS); // every slot is free
        static const char before[] = TWO_PORTS POOL_OF(FIRST_ONE) VIP_AT("53");
        static struct frame pieces[PIECES];
        rig_reload(&rig, before);
        cut(datagram_to("10.1.0.100", 53), pieces);
        assert_int_equal(put_frame(FRONT, &pieces[0]).kind, OUTCOME_SENT);
        rig_reload(&rig, before); // they are the same ones' still
        assert_int_equal(put_frame(FRONT, &pieces[1]).kind, OUTCOME_SENT);
        flow_sweep(rig.stage.flows, flow_table_buckets(rig.stage.flows), 1u << 30);
        for (int reload = 0; reload < 3; reload++)
            rig_reload(&rig, changes[i].between);
        rig_reload(&rig, changes[i].after);
        assert_int_equal(rig.tables->member_limit, 2); // both are in slot 1 again
        assert_int_equal(rig.tables->service_limit, 2);
        assert_dropped(put_frame(FRONT, &pieces[2]), DROP_NO_MEMBER);
    }
}

static void a_flood_of_later_fragments_keeps_nobody_out_who_comes_in_order(void **state)
{
    static struct frame pieces[PIECES], flood[PIECES];
    struct frame_spec attack = datagram_to("10.1.0.100", 53);
    attack.source = "203.0.113.6";
    uint32_t waiting = 0;
    uint16_t taken = 0;
    while (rig_drops(&rig, DROP_FRAGMENT_HELD_FULL) == 0 && taken < 200) {
        cut(attack, flood);
        waiting += put_frame(FRONT, &flood[1]).kind == OUTCOME_WAITS;
        taken++;
    }
    // The rig has fewer buffers than places to wait: the unit test fills those.
    assert_int_equal(waiting, 200);
    cut(datagram_to("10.1.0.100", 53), pieces);
    for (size_t p = 0; p < PIECES; p++)
        assert_int_equal(put_frame(FRONT, &pieces[p]).kind, OUTCOME_SENT);
    rig_at(&rig, 1000);
    stage_expire(&rig.stage);
    assert_int_equal(rig_drops(&rig, DROP_FRAGMENT_TIMEOUT), 200);
}

static void a_flood_of_first_fragments_costs_established_flows_nothing(void **state)
{
    static struct frame pieces[PIECES], frame;
    struct frame_spec established = datagram_to("10.1.0.101", 80);
    established.payload_size = 10;
    established.tcp_flags = SYN;
    frame_build(&frame, &established);
    assert_int_equal(put_frame(FRONT, &frame).kind, OUTCOME_SENT);
    for (int i = 0; i < 3000; i++) {
        struct frame_spec attack = datagram_to("10.1.0.101", 80);
        char source[16];
        snprintf(source, sizeof(source), "203.0.%d.%d", i / 200, 1 + i % 200);
        attack.source = source;
        cut(attack, pieces);
        put_frame(FRONT, &pieces[0]);
    }
    assert_int_equal(fragments_datagrams(rig.stage.fragments), FRAGMENTS_DATAGRAMS);
    assert_int_equal(*rig.stage.counters.fragments_evicted, 3000 - FRAGMENTS_DATAGRAMS);
    assert_int_equal(put_frame(FRONT, &frame).kind, OUTCOME_SENT);
    cut(datagram_to("10.1.0.101", 80), pieces);
    for (size_t p = 0; p < PIECES; p++)
        assert_int_equal(put_frame(FRONT, &pieces[p]).kind, OUTCOME_SENT);
}

// IPv4: only the first of a datagram's fragments is answered.
static void a_later_fragment_is_not_answered(void **state)
{
    static struct frame pieces[PIECES];
    struct frame_spec request = datagram_to("10.1.0.100", 53);
    request.ttl = 1;
    cut(request, pieces);
    struct outcome outcome = put_frame(FRONT, &pieces[0]);
    assert_dropped(outcome, DROP_TTL);
    assert_true(outcome.answered);
    outcome = put_frame(FRONT, &pieces[1]);
    assert_dropped(outcome, DROP_TTL);
    assert_false(outcome.answered);
}

// All fragments of a datagram go to one worker, and from there to the flow's owner.
static void with_several_workers_they_gather(void **state)
{
    rig_close(&rig);
    rig_open(&rig, two_workers);
    rig_neighbour(&rig, FRONT, "10.1.0.10", client_mac);
    rig_neighbours(&rig, BACK, member_mac, "10.2.0.11", "10.2.0.12");
    static struct frame pieces[PIECES];
    uint32_t gathered_here = 0, owned_here = 0;
    for (uint16_t port = 1000; port < 1064; port++) {
        struct frame_spec request = datagram_to("10.1.0.100", 80);
        request.source_port = port;
        cut(request, pieces);
        struct outcome first = put_frame(FRONT, &pieces[0]);
        if (first.kind == OUTCOME_HANDED && fragments_datagrams(rig.stage.fragments) == 0) {
            // Gathered elsewhere, all of them.
            for (size_t p = 1; p < PIECES; p++)
                assert_int_equal(put_frame(FRONT, &pieces[p]).kind, OUTCOME_HANDED);
            // What comes from there is for a flow of ours, and stays.
            struct outcome handed;
            rig_handed(&rig, HANDOFF_PROCESS, 0, FRONT, &pieces[1], &handed);
            assert_int_equal(handed.kind, OUTCOME_WAITS);
            struct handoff_message message = {
                .packet = rig_mbuf(&rig, &pieces[0]), .port = FRONT, .type = HANDOFF_PROCESS};
            stage_receive_handed(&rig.stage, &message, 1);
            rig_burst(&rig, FRONT, NULL, 0, &outs[0]);
            assert_int_equal(outs[0].count, 2);
            for (size_t p = 2; p < PIECES; p++) {
                rig_handed(&rig, HANDOFF_PROCESS, 0, FRONT, &pieces[p], &handed);
                assert_int_equal(handed.kind, OUTCOME_SENT);
            }
        } else {
            gathered_here++;
            owned_here += first.kind == OUTCOME_SENT;
            for (size_t p = 1; p < PIECES; p++)
                assert_int_equal(put_frame(FRONT, &pieces[p]).kind, first.kind);
            // It makes no difference who brought them here.
            cut(request, pieces);
            while (put_frame(FRONT, &pieces[1]).kind != OUTCOME_WAITS)
                cut(request, pieces);
            struct outcome handed;
            rig_handed(&rig, HANDOFF_PROCESS, 0, FRONT, &pieces[2], &handed);
            assert_int_equal(handed.kind, OUTCOME_WAITS);
            rig_advance_ms(&rig, 1000);
        }
        assert_int_equal(fragments_datagrams(rig.stage.fragments), 0);
    }
    assert_in_range(gathered_here, 16, 48);
    assert_in_range(owned_here, 4, gathered_here - 4);
}

static struct stage_rig workers[8];

// Delivers all hand-offs. Returns a bit for each server that got one of the `packets`.
static uint32_t servers_reached(uint32_t count, uint32_t packets)
{
    for (uint32_t turn = 0; turn < count * (count + 2); turn++) {
        struct stage *stage = &workers[turn % count].stage;
        handoff_publish(stage);
        struct handoff_message message;
        for (uint32_t to = 0; to < count; to++) {
            while (to != stage->worker && mailbox_receive(stage->handoff[to], &message))
                stage_receive_handed(&workers[to].stage, &message, 1);
        }
    }
    uint32_t servers = 0;
    for (uint32_t w = 0; w < count; w++) {
        for (struct outbox *box = &workers[w].stage.outboxes[BACK]; box->count; packets--) {
            struct rte_mbuf *mbuf = box->packets[--box->count];
            servers |= 1U << rte_pktmbuf_mtod(mbuf, uint8_t *)[5];
            rte_pktmbuf_free(mbuf);
        }
        assert_int_equal(fragments_datagrams(workers[w].stage.fragments), 0);
    }
    assert_int_equal(packets, 0);
    return servers;
}

// Whole datagrams arrive on `queue`, and fragments on any queue in any order.
static uint32_t send_datagram(uint32_t count, uint32_t queue, uint16_t port, bool is_large)
{
    static struct frame pieces[PIECES];
    struct frame_spec spec = datagram_to("10.1.0.100", 53);
    spec.source_port = port;
    cut(spec, pieces);
    size_t order[PIECES];
    order_of(is_large ? last_id % ORDERS : 0, order);
    spec.payload_size = 10;
    if (!is_large)
        frame_build(&pieces[0], &spec);
    const uint32_t packets = is_large ? PIECES : 1;
    for (uint32_t p = 0; p < packets; p++) {
        struct stage_rig *worker = &workers[(queue + p) % count];
        stage_receive(&worker->stage, FRONT,
                      &(struct rte_mbuf *){rig_mbuf(worker, &pieces[order[p]])}, 1);
    }
    return servers_reached(count, packets);
}

static void mix_sizes(uint32_t count, bool has_rss)
{
    static struct steer steer;
    uint8_t key[STEER_KEY_BYTES] = "Any text will do as the key of the Toeplitz hash.";
    steer_key_fit(key);
    steer_init(&steer, key, 128, count);
    char yaml[1024];
    (void)snprintf(yaml, sizeof(yaml),
                   "node: {name: test, cores: [0-%u], flows: {per-worker: 1024}}\n" IPV4_PORTS
                   "pools: [{name: p, forward: direct, balancer: round-robin,\n"
                   "  members: [{address: 10.2.0.11}, {address: 10.2.0.12}]}]\n"
                   "vips: [{name: v, address: 10.1.0.100, port: 53, protocol: udp, pool: p}]\n",
                   count - 1);
    for (uint32_t w = 0; w < count; w++) {
        rig_open_worker(&workers[w], yaml, w, has_rss ? &steer : NULL);
        workers[w].ports[FRONT].steering = has_rss ? PORT_STEERING_RSS : PORT_STEERING_HANDOFF;
        rig_neighbour(&workers[w], BACK, "10.2.0.11", (const uint8_t[]){2, 0, 0, 0, 1, 1});
        rig_neighbour(&workers[w], BACK, "10.2.0.12", (const uint8_t[]){2, 0, 0, 0, 1, 2});
    }
    const struct ip_address client = ip_from_v4((uint8_t[]){10, 1, 0, 10});
    const uint32_t to_vip = steer_destination(&steer, &workers->config->vips->address, htons(53));
    uint32_t servers[64] = {0};
    for (uint32_t round = 0; round < 12; round++) {
        for (uint32_t w = 0; w < count; w++)
            rig_advance_ms(&workers[w], 25000);
        for (uint16_t port = 1; port < 64; port++) { // each has another pattern of sizes
            const uint32_t hash = steer_source(&steer, &client, htons(port)) ^ to_vip;
            servers[port] |= send_datagram(count, steer_worker_of_entry(&steer, hash), port,
                                           port >> round / 2 & 1);
            assert_int_equal(__builtin_popcount(servers[port]), 1);
        }
    }
    for (uint32_t w = 0; w < count; w++)
        rig_close(&workers[w]);
}

static void large_and_small_datagrams_share_a_one_way_flow(void **state)
{
    for (uint32_t count = 2; count <= RTE_DIM(workers); count += 3) {
        mix_sizes(count, true);
        mix_sizes(count, false);
    }
}

int main(void)
{
#define CASE(name) cmocka_unit_test_setup_teardown(name, open_rig, close_rig)
    const struct CMUnitTest tests[] = {
        CASE(in_every_order_they_reach_the_member),
        CASE(in_every_order_a_large_ping_is_answered),
        CASE(in_every_order_a_reply_reaches_the_client),
        CASE(full_sized_fragments_fit_a_tunnel_in_smaller_ones),
        CASE(a_fragment_in_the_place_of_another_is_dropped),
        CASE(tiny_first_fragments_are_dropped),
        CASE(what_becomes_of_the_first_becomes_of_the_others),
        CASE(what_waits_too_long_is_dropped),
        CASE(a_change_of_configuration_does_not_stop_them),
        CASE(who_gets_a_slot_gets_no_fragments_of_the_last_one),
        CASE(a_flood_of_later_fragments_keeps_nobody_out_who_comes_in_order),
        CASE(a_flood_of_first_fragments_costs_established_flows_nothing),
        CASE(a_later_fragment_is_not_answered),
        CASE(with_several_workers_they_gather),
        CASE(large_and_small_datagrams_share_a_one_way_flow),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
