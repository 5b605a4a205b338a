// VIPs that route by QUIC connection ID. Each test runs for both IP versions.
#include <stdio.h>

#include "base/config/features/quic_lb/quic_lb.h"
#include "base/hash/random.h"
#include "tests/packet/one_rig.h"
#include "tests/packet/outcomes.h"

#define KEY "key: 000102030405060708090a0b0c0d0e0f"
// Plain, single-pass, and four-pass with a short and with a long server ID.
#define FORMATS                                                       \
    "quic-lb: [{config-id: 0}, {config-id: 1, " KEY "}, "             \
    "{config-id: 2, server-id-length: 1, nonce-length: 4, " KEY "}, " \
    "{config-id: 6, server-id-length: 15, nonce-length: 4, " KEY "}]"
#define FORMAT_COUNT 4
#define VIP_SLOT     1
#define CID_SIZE     20
#define PAYLOAD      48

enum header {
    SHORT,
    LONG
};

static const struct addresses {
    const char *client, *moved, *vip, *servers[3];
} versions[] = {
    {"10.1.0.10", "192.0.2.7", "10.1.0.100", {"10.2.0.11", "10.2.0.12", "10.2.0.13"}},
    {"fd00:1::10", "2001:db8::7", "fd00:1::100", {"fd00:2::11", "fd00:2::12", "fd00:2::13"}},
};
static const struct addresses *at;
static struct sent sent;

static const char *yaml(const char *forward, const char *vip_keys, const char *more)
{
    static char text[2048];
    snprintf(text, sizeof(text),
             "node: {name: test, cores: [0, 1], flows: {per-worker: 1024}}\nports:\n"
             "  - {name: front, device: net_null0, addresses: [10.1.0.1/24, 'fd00:1::1/64']}\n"
             "  - {name: back, device: net_null1, addresses: [10.2.0.1/24, 'fd00:2::1/64']}\n"
             "pools: [{name: p, forward: %s, members: [{name: a, address: '%s'},\n"
             "  {name: b, address: '%s', quic-server-id: b}, {name: c, address: '%s'}]}]\n"
             "vips: [{name: v, address: '%s', port: 443, protocol: udp, pool: p, %s},\n"
             "  {name: w, address: '%s', port: 53, protocol: udp, pool: p}]\n%s",
             forward, at->servers[0], at->servers[1], at->servers[2], at->vip, vip_keys, at->vip,
             more);
    return text;
}

static void meet_servers(struct stage_rig *of)
{
    for (uint8_t i = 0; i < 3; i++)
        rig_neighbour(of, BACK, at->servers[i], (uint8_t[]){2, 0, 0, 0, 1, (uint8_t)('a' + i)});
}

static void open_rig(const char *text)
{
    rig_open(&rig, text);
    meet_servers(&rig);
}

// Returns a datagram whose connection ID has a format of the VIP and names a server. With server 0,
// the ID has no format.
static struct frame_spec datagram(enum header header, uint32_t format, char server, uint16_t port)
{
    static uint8_t payload[PAYLOAD];
    struct random random = random_from_seed(port);
    uint8_t nonce[PAYLOAD];
    for (size_t i = 0; i < PAYLOAD; i++)
        payload[i] = nonce[i] = (uint8_t)random_next(&random);
    payload[0] = header == LONG ? 0xc0 : 0x40;
    payload[5] = CID_SIZE;
    uint8_t *cid = payload + (header == LONG ? 6 : 1);
    cid[0] = 0xff;
    if (server) {
        struct quic_lb lb;
        config_quic_lb_prepare(&rig.config->vips[0].quic_lbs[format], &lb);
        const union quic_lb_server_id id = config_quic_lb_server_id(
            lb.server_id_size, server == 'b' ? "b" : NULL, (char[]){server, '\0'});
        quic_lb_encode(&lb, &id, nonce, cid, CID_SIZE);
    }
    return (struct frame_spec){.destination_mac = front_mac,
                               .source = at->client,
                               .destination = at->vip,
                               .protocol = IPPROTO_UDP,
                               .source_port = port,
                               .destination_port = 443,
                               .payload = payload,
                               .payload_size = PAYLOAD};
}

static char server_at(struct stage_rig *of, struct frame_spec spec)
{
    const struct outcome outcome = rig_put(of, FRONT, spec);
    assert_int_equal(outcome.kind, OUTCOME_SENT);
    return (char)outcome.frame.bytes[5];
}

static char server_of(struct frame_spec spec)
{
    return server_at(&rig, spec);
}

static uint64_t unroutable(enum header header)
{
    return rig.stage.counters.quic_unroutable[2 * VIP_SLOT + header];
}

static void the_id_selects_the_server_from_any_address(void)
{
    static const char *const modes[] = {"direct", "ipip", "gre", "gue", "static-nat"};
    for (size_t mode = 0; mode < RTE_DIM(modes); mode++) {
        if (mode > 0)
            rig_close(&rig);
        open_rig(yaml(modes[mode], FORMATS, ""));
        for (uint32_t i = 0; i < FORMAT_COUNT * 3 * 2 * 2; i++) {
            const char server = (char)('a' + i / 4 % 3);
            struct frame_spec spec = datagram(i % 2, i / 12, server, (uint16_t)(1000 + i));
            spec.source = i / 2 % 2 ? at->moved : at->client;
            assert_int_equal(server_of(spec), server);
        }
        const struct counters *counters = &rig.stage.counters;
        assert_int_equal(flow_table_used(rig.stage.flows), 0);
        assert_int_equal(counters->vips[VIP_SLOT].packets, 48);
        assert_int_equal(counters->members[1].packets, 16);
        assert_int_equal(counters->vips[VIP_SLOT].bytes, 3 * counters->members[1].bytes);
        assert_memory_equal(&counters->quic_routed[VIP_SLOT * QUIC_LB_CONFIGS],
                            ((uint64_t[]){12, 12, 12, 0, 0, 0, 12}),
                            QUIC_LB_CONFIGS * sizeof(uint64_t));
        assert_int_equal(unroutable(SHORT) + unroutable(LONG), 0);
    }
}

static void unroutable_ids_get_one_server_on_every_balancer(void)
{
    static struct stage_rig other;
    open_rig(yaml("direct, balancer: round-robin", FORMATS, ""));
    rig_open_worker(&other, yaml("direct, balancer: round-robin", FORMATS, ""), 1, NULL);
    meet_servers(&other);
    uint32_t used = 0;
    for (uint16_t port = 1000; port < 1030; port++) {
        const char server = server_of(datagram(LONG, 0, 0, port));
        used |= 1U << (server - 'a');
        assert_int_equal(server_at(&other, datagram(LONG, 0, 0, port)), server);
        assert_int_equal(server_of(datagram(SHORT, 1, 'z', port)), server);
        struct frame_spec spec = datagram(SHORT, 0, 'a', port);
        ((uint8_t *)(uintptr_t)spec.payload)[1] = 3 << 5; // an unknown config ID
        assert_int_equal(server_of(spec), server);
        spec = datagram(SHORT, 0, 'a', port);
        spec.payload_size = port - 1000 + 4; // too short for the ID and a tag, by one at the end
        assert_int_equal(server_of(spec), server);
    }
    rig_close(&other);
    assert_int_equal(used, 7);
    assert_int_equal(unroutable(LONG), 30);
    assert_int_equal(unroutable(SHORT), 90);
    assert_int_equal(flow_table_used(rig.stage.flows), 0);
}

static void a_mixed_burst_is_sorted_out(void)
{
    static struct frame frames[STAGE_BURST];
    open_rig(yaml("direct", FORMATS, ""));
    struct random random = random_from_seed(1);
    for (int round = 0; round < 20; round++) {
        char expected[STAGE_BURST];
        for (uint8_t i = 0; i < STAGE_BURST; i++) {
            const uint32_t kind = (uint32_t)random_below(&random, round % 2 ? 8 : 1);
            const char server = (char)('a' + random_below(&random, 3));
            struct frame_spec spec =
                datagram(kind == 7, (kind + (uint32_t)round / 2) % FORMAT_COUNT,
                         kind == 6 ? 'z' : server, 0x1000 + i);
            spec.destination_port = kind == 5 ? 53 : 443;
            expected[i] = kind == 5 || kind == 6 ? server_of(spec) : server;
            frame_build(&frames[i], &spec);
        }
        rig_burst(&rig, FRONT, frames, STAGE_BURST, &sent);
        assert_int_equal(sent.count, STAGE_BURST);
        for (uint32_t i = 0; i < STAGE_BURST; i++) {
            const struct frame *frame = &sent.packets[i].frame;
            const uint8_t index = frame->bytes[frame->size - PAYLOAD - WIRE_UDP_SIZE + 1];
            assert_int_equal(frame->bytes[5], expected[index]);
            expected[index] = 0;
        }
    }
}

static void drained_and_dead_servers_keep_their_connections(void)
{
    open_rig(yaml("direct", FORMATS, ""));
    rig_drain(&rig, "p/a");
    rig_down(&rig, "p/b ");
    for (uint16_t port = 1000; port < 1010; port++) {
        assert_int_equal(server_of(datagram(LONG, 0, 0, port)), 'c');
        assert_int_equal(server_of(datagram(SHORT, 1, 'a', port)), 'a');
        assert_int_equal(server_of(datagram(LONG, 1, 'a', port)), 'a');
        assert_int_equal(server_of(datagram(SHORT, 1, 'b', port)), 'b');
        assert_int_equal(server_of(datagram(LONG, 1, 'b', port)), 'c');
    }
    static struct frame frame;
    const struct frame_spec spec = datagram(SHORT, 1, 'b', 1000);
    frame_build(&frame, &spec);
    struct outcome outcome;
    rig_pieces(&rig, FRONT, &frame, 64, &outcome); // takes the general path
    assert_int_equal(outcome.kind, OUTCOME_SENT);
    assert_int_equal(outcome.frame.bytes[5], 'b');
    rig_reload(&rig, yaml("direct, panic: 0", FORMATS, ""));
    rig_down(&rig, "p/b p/c ");
    assert_dropped(rig_put(&rig, FRONT, datagram(LONG, 0, 0, 1000)), DROP_NO_MEMBER);
}

static void older_flows_keep_their_servers(void)
{
    open_rig(yaml("direct, balancer: round-robin", "", ""));
    for (uint16_t i = 0; i < 9; i++)
        assert_int_equal(server_of(datagram(SHORT, 0, 0, 1000 + i)), 'a' + i % 3);
    rig_reload(&rig, yaml("direct, balancer: round-robin", FORMATS, ""));
    for (uint16_t i = 0; i < 9; i++) {
        assert_int_equal(server_of(datagram(SHORT, 0, 0, 1000 + i)), 'a' + i % 3);
        assert_int_equal(server_of(datagram(SHORT, 0, 'c', 1000 + i)), 'c');
    }
    assert_int_equal(unroutable(SHORT), 0);
}

static void rules_and_limits_apply_to_every_packet(void)
{
    open_rig(yaml("direct", FORMATS ", rate-limits: [l]",
                  "access: [{name: no, action: deny, protocol: udp, source-ports: [1001]},\n"
                  "  {name: yes, action: allow}]\n"
                  "rate-limits: [{name: l, unit: packets, rate: 6/d}]"));
    for (enum header header = SHORT; header <= LONG; header++) {
        struct frame_spec spec = datagram(header, 1, 'a', 1000);
        assert_int_equal(server_of(spec), 'a');
        spec.source_port = 1001;
        assert_dropped(rig_put(&rig, FRONT, spec), DROP_ACCESS);
        spec.source = at->vip;
        spec.source_port = 1000;
        assert_dropped(rig_put(&rig, FRONT, spec), DROP_IP_ADDRESS);
    }
    assert_int_equal(rig.stage.counters.access_packets[1], 2);
    assert_int_equal(rig.stage.counters.access_packets[2], 2);
    for (int i = 0; i < 2; i++)
        rig_put(&rig, FRONT, datagram(SHORT, 1, 'a', 1000));
    assert_dropped(rig_put(&rig, FRONT, datagram(SHORT, 1, 'a', 1000)), DROP_LIMIT_PACKETS);
}

// An error quotes a server's packet, which has no server ID.
static void icmp_errors_go_where_the_handshake_went(void)
{
    static struct frame error;
    open_rig(yaml("direct, balancer: round-robin", FORMATS, ""));
    for (uint16_t port = 1000; port < 1010; port++) {
        const struct frame_spec reply = {.source = at->vip,
                                         .destination = at->client,
                                         .protocol = IPPROTO_UDP,
                                         .source_port = 443,
                                         .destination_port = port};
        struct frame_spec spec = icmp_error_about(reply, at->moved, at == versions ? 3 : 1, 0, 0);
        spec.destination_mac = front_mac;
        frame_build(&error, &spec);
        struct outcome outcome;
        rig_handed(&rig, HANDOFF_SEARCH, 1, FRONT, &error, &outcome);
        assert_int_equal(outcome.kind, OUTCOME_SENT);
        assert_int_equal(outcome.frame.bytes[5], server_of(datagram(LONG, 0, 0, port)));
    }
}

static void a_removed_vip_routes_nothing(void)
{
    open_rig(yaml("direct", FORMATS, ""));
    const struct frame_spec spec = datagram(SHORT, 1, 'a', 1000);
    char *text = strdup(yaml("direct", FORMATS, ""));
    strstr(text, "port: 443")[strlen("port: ")] = '5';
    rig_reload(&rig, text);
    free(text);
    assert_dropped(rig_put(&rig, FRONT, spec), DROP_NO_SERVICE);
}

static void for_both_versions(void **state)
{
    void (*const *test)(void) = *state;
    for (at = versions; at < versions + RTE_DIM(versions); at++) {
        if (at != versions)
            rig_close(&rig);
        (*test)();
    }
}

#define BOTH(test)                                                    \
    {                                                                 \
        #test, for_both_versions, NULL, close_rig, (void (*[])(void)) \
        {                                                             \
            test                                                      \
        }                                                             \
    }

int main(void)
{
    const struct CMUnitTest tests[] = {
        BOTH(the_id_selects_the_server_from_any_address),
        BOTH(unroutable_ids_get_one_server_on_every_balancer),
        BOTH(a_mixed_burst_is_sorted_out),
        BOTH(drained_and_dead_servers_keep_their_connections),
        BOTH(older_flows_keep_their_servers),
        BOTH(rules_and_limits_apply_to_every_packet),
        BOTH(icmp_errors_go_where_the_handshake_went),
        BOTH(a_removed_vip_routes_nothing),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
