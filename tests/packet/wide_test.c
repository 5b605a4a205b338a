// VIPs with a port range or per-packet scheduling. Each test runs for both IP versions.
#include <stdio.h>

#include "base/bytes/byteorder.h"
#include "tests/packet/one_rig.h"
#include "tests/packet/outcomes.h"

#define PAYLOAD 16 // of datagrams

struct addresses {
    const char *client, *vip, *a, *b, *local;
};

static const struct addresses versions[] = {
    {"10.1.0.10", "10.1.0.100", "10.2.0.11", "10.2.0.12", "10.2.0.200"},
    {"fd00:1::10", "fd00:1::100", "fd00:2::11", "fd00:2::12", "fd00:2::200"},
};
static const char *const modes[] = {"nat", "fullnat", "direct", "ipip", "gre", "gue"};
static const uint8_t a_mac[6] = {2, 0, 0, 0, 1, 'a'};
static const uint8_t b_mac[6] = {2, 0, 0, 0, 1, 'b'};

static const struct addresses *at;
static const char *mode;
static struct sent sent;

// What a test changes in the configuration. NULL stands for nothing, or for the default.
static struct settings {
    const char *cores, *balancer, *pool_keys, *member_keys, *more;
} settings;

static bool is_two_way(void)
{
    return strstr(mode, "nat") != NULL;
}

static bool is_fullnat(void)
{
    return strcmp(mode, "fullnat") == 0;
}

// `vips` has the keys of each VIP but its name, address and pool, and ends with NULL.
static const char *yaml(const char *const *vips)
{
    static char text[4096];
    FILE *out = fmemopen(text, sizeof(text), "w");
    const char *keys = settings.member_keys ? settings.member_keys : "";
    fprintf(out,
            "node: {name: test, cores: [%s], flows: {per-worker: 1024}}\nports:\n"
            "  - {name: front, device: net_null0, addresses: [10.1.0.1/24, 'fd00:1::1/64']}\n"
            "  - {name: back, device: net_null1, addresses: [10.2.0.1/24, 'fd00:2::1/64'],\n"
            "     punt: {interface: punt1} %s}\n"
            "pools: [{name: p, forward: %s, balancer: %s, %s members:\n"
            "  [{name: a, address: '%s', %s}, {name: b, address: '%s', %s}]}]\n%s\nvips:\n",
            settings.cores ? settings.cores : "0",
            is_fullnat() ? ", local-addresses: [10.2.0.200, 'fd00:2::200']" : "", mode,
            settings.balancer ? settings.balancer : "round-robin",
            settings.pool_keys ? settings.pool_keys : "", at->a, keys, at->b, keys,
            settings.more ? settings.more : "");
    for (int i = 0; vips[i]; i++)
        fprintf(out, "  - {name: v%d, address: '%s', pool: p, %s}\n", i, at->vip, vips[i]);
    fclose(out);
    return text;
}
#define YAML(...) yaml((const char *const[]){__VA_ARGS__, NULL})

#define TCP_RANGE  "port: 1000-2000, protocol: tcp"
#define UDP_RANGE  "port: 1000-2000, protocol: udp"
#define PER_PACKET "port: 53, protocol: udp, scheduling: per-packet"

static void open_worker(struct stage_rig *opened, const char *text, uint32_t worker)
{
    rig_open_worker(opened, text, worker, NULL);
    rig_neighbour(opened, FRONT, at->client, client_mac);
    rig_neighbour(opened, BACK, at->a, a_mac);
    rig_neighbour(opened, BACK, at->b, b_mac);
}

static void open_rig(const char *text)
{
    open_worker(&rig, text, 0);
}

static struct frame_spec to_vip(uint16_t port, uint8_t flags)
{
    struct frame_spec spec = to_front(at->client, CLIENT_PORT, at->vip, port, flags);
    spec.source_mac = client_mac;
    spec.payload_size = flags == UDP ? PAYLOAD : 0;
    return spec;
}

// A packet as a server receives it.
struct arrived {
    char server;
    uint16_t source_port, port;
};

// GUE over IPv6 has a zero UDP checksum if the inner packet is ICMP (wire/tunnel.h).
static bool is_gue6_without_checksum(const struct frame *frame)
{
    const uint8_t *udp = frame->bytes + FRAME_IPV6_L4, *inner = udp + WIRE_UDP_SIZE + 4;
    return strcmp(mode, "gue") == 0 && at != versions && load_be16(udp + 6) == 0 &&
           inner[6] == IPPROTO_ICMPV6;
}

static struct arrived arrived_of(const struct frame *frame, uint8_t flags)
{
    const uint8_t *l4 =
        frame->bytes + frame->size - (flags == UDP ? WIRE_UDP_SIZE + PAYLOAD : WIRE_TCP_SIZE);
    if (!is_gue6_without_checksum(frame) && !frame_checksums_are_right(frame->bytes, frame->size))
        fail_msg("wrong checksum with %s at %s", mode, at->vip);
    return (struct arrived){(char)frame->bytes[5], load_be16(l4), load_be16(l4 + 2)};
}

static struct arrived send_to(uint16_t port, uint8_t flags)
{
    const struct outcome outcome = rig_put(&rig, FRONT, to_vip(port, flags));
    assert_int_equal(outcome.kind, OUTCOME_SENT);
    assert_int_equal(outcome.port, BACK);
    return arrived_of(&outcome.frame, flags);
}

static struct frame_spec reply_to(struct arrived request, uint8_t flags)
{
    struct frame_spec spec = to_vip(request.source_port, flags);
    spec.destination_mac = back_mac;
    spec.source_mac = request.server == 'a' ? a_mac : b_mac;
    spec.source = request.server == 'a' ? at->a : at->b;
    spec.destination = is_fullnat() ? at->local : at->client;
    spec.source_port = request.port;
    return spec;
}

static struct frame_spec at_client(uint16_t vip_port, uint8_t flags)
{
    struct frame_spec spec = to_vip(CLIENT_PORT, flags);
    spec.destination_mac = client_mac;
    spec.source_mac = front_mac;
    spec.source = at->vip;
    spec.destination = at->client;
    spec.source_port = vip_port;
    spec.ttl = 63;
    return spec;
}

static void assert_reply(struct arrived request, uint16_t vip_port, uint8_t flags)
{
    if (!is_two_way())
        return;
    const struct outcome outcome = rig_put(&rig, BACK, reply_to(request, flags));
    assert_frame(&outcome, FRONT, at_client(vip_port, flags));
}

static struct arrived connect_to(uint16_t port)
{
    const struct arrived syn = send_to(port, SYN);
    assert_reply(syn, port, SYN | ACK);
    rig_at(&rig, rig.stage.now_ms + 10);
    assert_int_equal(send_to(port, ACK).server, syn.server);
    return syn;
}

static void assert_connected(struct arrived syn, uint16_t port)
{
    for (int i = 0; i < 2; i++) { // the first reply of an ordinary flow opens the fast path
        const struct arrived again = send_to(port, ACK);
        assert_int_equal(again.server, syn.server);
        assert_int_equal(again.source_port, syn.source_port);
        assert_reply(syn, port, ACK);
    }
}

static void pass_ms(uint32_t ms)
{
    for (uint32_t i = 0; i < ms; i++) {
        rig_advance_ms(&rig, 1);
        rules_recheck(&rig.stage);
    }
    rig_burst(&rig, FRONT, NULL, 0, &sent);
}

static void assert_all_expire(void)
{
    rig_at(&rig, rig.stage.now_ms + 1000000);
    rig_sweep(&rig);
    assert_int_equal(flow_table_used(rig.stage.flows), 0);
    assert_int_equal(flow_table_on_probation(rig.stage.flows, PROBATION_TCP), 0);
    assert_int_equal(rig.stage.counters.local_ports[1], 0);
}

// An ICMP error from the receiver of a packet.
static struct outcome put_error(uint16_t port, struct frame_spec about)
{
    const bool v4 = at == versions;
    struct frame_spec error = icmp_error_about(about, about.destination, v4 ? 3 : 1, v4 ? 3 : 4, 0);
    error.destination_mac = port == FRONT ? front_mac : back_mac;
    return rig_put(&rig, port, error);
}

static void one_source_port_reaches_several_ports_of_a_range(void)
{
    open_rig(YAML(TCP_RANGE, UDP_RANGE));
    static const uint16_t ports[] = {1000, 1001, 2000};
    struct arrived syns[3];
    for (int i = 0; i < 3; i++) {
        syns[i] = connect_to(ports[i]);
        assert_int_equal(syns[i].port, ports[i]);
        assert_int_equal(syns[i].server, "aba"[i]);
    }
    for (int i = 0; i < 3; i++) {
        assert_connected(syns[i], ports[i]);
        assert_reply(send_to(ports[i], UDP), ports[i], UDP);
    }
    assert_int_equal(rig.stage.counters.vips[1].flows, 3);
    static const uint16_t outside[] = {0, 999, 2001};
    for (int i = 0; i < 3; i++)
        assert_int_equal(rig_put(&rig, FRONT, to_vip(outside[i], SYN)).kind, OUTCOME_DROPPED);
    assert_all_expire();
}

static void a_server_with_a_port_gets_the_whole_range_there(void)
{
    settings.member_keys = "port: 8080";
    open_rig(YAML("port: any, protocol: tcp"));
    const struct arrived low = connect_to(1), high = connect_to(65535);
    assert_int_equal(low.port, 8080);
    assert_int_equal(high.port, 8080);
    assert_connected(low, 1);
    assert_connected(high, 65535);
    if (is_fullnat())
        assert_connected(connect_to(2), 2);
    else // server a would see the same addresses and ports twice
        assert_dropped(rig_put(&rig, FRONT, to_vip(2, SYN)), DROP_FLOW_CONFLICT);
    assert_all_expire();
}

static void a_single_port_takes_precedence_until_it_is_removed(void)
{
    settings.balancer = "failover";
    open_rig(YAML(TCP_RANGE, "port: 1500, protocol: tcp"));
    const struct arrived single = connect_to(1500);
    assert_int_equal(rig.stage.counters.vips[2].flows, 1);
    rig_reload(&rig, YAML(TCP_RANGE));
    assert_connected(single, 1500);
    assert_int_equal(rig.stage.counters.vips[1].flows, 0);

    struct frame_spec other = to_vip(1500, SYN);
    other.source_port++;
    struct outcome outcome = rig_put(&rig, FRONT, other);
    if (outcome.kind == OUTCOME_DROPPED) { // it drew the local port of the older connection
        assert_true(is_fullnat());
        outcome = rig_put(&rig, FRONT, other);
    }
    assert_int_equal(outcome.kind, OUTCOME_SENT);
    assert_int_equal(rig.stage.counters.vips[1].flows, 1);
    if (!is_two_way())
        return;
    const struct arrived syn = arrived_of(&outcome.frame, SYN);
    assert_int_not_equal(syn.source_port, single.source_port);
    struct frame_spec expected = at_client(1500, SYN | ACK);
    expected.destination_port++;
    outcome = rig_put(&rig, BACK, reply_to(syn, SYN | ACK));
    assert_frame(&outcome, FRONT, expected);
}

static void connections_outlive_a_change_of_the_range(void)
{
    open_rig(YAML(TCP_RANGE));
    const struct arrived first = connect_to(1000), second = connect_to(1900);
    for (int i = 0; i < 3; i++)
        rig_reload(&rig, YAML("port: 1500-2500, protocol: tcp"));
    assert_connected(second, 1900);
    assert_connected(first, 1000);
    assert_int_equal(rig.stage.counters.vips[2].flows, 0);
    assert_dropped(rig_put(&rig, FRONT, to_vip(1001, SYN)), DROP_NO_SERVICE);
    connect_to(1901);
    assert_int_equal(rig.stage.counters.vips[2].flows, 1);
}

static void affinity_covers_all_ports_and_lasts_while_one_is_connected(void)
{
    settings.pool_keys = "affinity: {timeout: 1s},";
    open_rig(YAML(TCP_RANGE, UDP_RANGE));
    const struct arrived first = connect_to(1000);
    assert_int_equal(first.server, 'a');
    assert_int_equal(connect_to(1001).server, 'a');
    assert_int_equal(send_to(1002, UDP).server, 'a');
    for (int i = 0; i < 3000; i++) {
        pass_ms(1);
        clients_turn(&rig.stage);
    }
    assert_int_equal(connect_to(1003).server, 'a');
    assert_connected(first, 1000);
    assert_all_expire();
    assert_int_equal(connect_to(1004).server, 'b');
}

static void icmp_errors_find_the_flow_of_their_port(void)
{
    open_rig(YAML(TCP_RANGE));
    const struct arrived syns[] = {connect_to(1000), connect_to(1001)};
    for (uint16_t i = 0; i < 2; i++) {
        struct outcome outcome = put_error(FRONT, at_client(1000 + i, ACK));
        assert_int_equal(outcome.kind, OUTCOME_SENT);
        struct arrived quoted = arrived_of(&outcome.frame, ACK);
        assert_int_equal(quoted.server, syns[i].server);
        assert_int_equal(quoted.source_port, 1000 + i);
        if (!is_two_way())
            continue;
        const struct frame_spec reply = reply_to(syns[i], ACK);
        struct frame_spec request = to_vip(1000 + i, ACK);
        request.source = reply.destination;
        request.source_port = reply.destination_port;
        request.destination = reply.source;
        outcome = put_error(BACK, request);
        assert_int_equal(outcome.kind, OUTCOME_SENT);
        quoted = arrived_of(&outcome.frame, ACK);
        assert_int_equal(quoted.source_port, CLIENT_PORT);
        assert_int_equal(quoted.port, 1000 + i);
    }
}

// Sends a datagram in two fragments, the last one first. Returns the last byte of their MAC.
static char put_fragments(uint16_t port, struct frame_spec spec, uint32_t id)
{
    static struct frame whole, fragments[2];
    spec.payload_size = 100;
    frame_build(&whole, &spec);
    frame_fragment(&fragments[0], &whole, id, 64, 44);
    frame_fragment(&fragments[1], &whole, id, 0, 64);
    rig_burst(&rig, port, fragments, 2, &sent);
    assert_int_equal(sent.count, 2);
    assert_int_equal(sent.packets[0].frame.bytes[5], sent.packets[1].frame.bytes[5]);
    if (is_two_way()) {
        const struct frame *pieces[] = {&sent.packets[0].frame, &sent.packets[1].frame};
        assert_true(frame_put_together(pieces, 2, 0, &whole));
        assert_true(frame_checksums_are_right(whole.bytes, whole.size));
    }
    return (char)sent.packets[0].frame.bytes[5];
}

static void fragments_follow_their_first(void)
{
    open_rig(YAML(UDP_RANGE, PER_PACKET));
    assert_int_equal(put_fragments(FRONT, to_vip(1000, UDP), 1), 'a');
    assert_int_equal(put_fragments(FRONT, to_vip(1001, UDP), 2), 'b');
    assert_int_equal(put_fragments(FRONT, to_vip(53, UDP), 3), 'a');
    assert_int_equal(put_fragments(FRONT, to_vip(53, UDP), 4), 'b');
    if (is_two_way())
        assert_int_equal(put_fragments(BACK, reply_to(send_to(1001, UDP), UDP), 5), client_mac[5]);
}

static void access_rules_see_the_port(void)
{
    open_rig(YAML(TCP_RANGE));
    const struct arrived allowed = connect_to(1000);
    connect_to(1001);
    settings.more = "access: [{name: r, action: deny, protocol: tcp, ports: 1001-1002}]";
    rig_reload(&rig, YAML(TCP_RANGE));
    pass_ms(50);
    assert_dropped(rig_put(&rig, FRONT, to_vip(1001, ACK)), DROP_ACCESS);
    assert_dropped(rig_put(&rig, FRONT, to_vip(1002, SYN)), DROP_ACCESS);
    assert_connected(allowed, 1000);
}

static void limits_count_all_ports_together(void)
{
    settings.more = "rate-limits: [{name: c, key: address, algorithm: concurrent,\n"
                    "               max-concurrent: 2},\n"
                    "              {name: p, key: address, unit: packets, rate: 3/h}]";
    open_rig(YAML(TCP_RANGE ", rate-limits: [c]", PER_PACKET ", rate-limits: [p]"));
    connect_to(1000);
    connect_to(1001);
    pass_ms(50);
    assert_dropped(rig_put(&rig, FRONT, to_vip(1002, SYN)), DROP_LIMIT_CONCURRENT);
    for (int i = 0; i < 3; i++)
        send_to(53, UDP);
    assert_dropped(rig_put(&rig, FRONT, to_vip(53, UDP)), DROP_LIMIT_PACKETS);
}

static void an_ended_connection_is_reset_from_its_port(void)
{
    open_rig(YAML(TCP_RANGE));
    const struct arrived kept = connect_to(1000);
    connect_to(1001);
    flow_end_begin(&rig.stage, &(struct flow_selector){.member = "b"});
    pass_ms(50);
    assert_int_equal(sent.count, 1);
    assert_int_equal(arrived_of(&sent.packets[0].frame, ACK).source_port, 1001);
    rig_put_burst(&rig, FRONT, to_vip(1001, ACK), &sent);
    assert_int_equal(sent.count, 2);
    assert_int_equal(arrived_of(&sent.packets[0].frame, RST).source_port, 1001);
    assert_int_equal(arrived_of(&sent.packets[1].frame, RST).port, 1001);
    assert_connected(kept, 1000);
}

static void a_flood_on_all_ports_evicts_only_its_own_flows(void)
{
    open_rig(YAML("port: any, protocol: tcp"));
    const struct arrived established = connect_to(1);
    for (uint16_t port = 2; port < 3000; port++)
        assert_int_equal(send_to(port, SYN).port, port);
    assert_true(*rig.stage.counters.probation_evictions > 2000);
    assert_connected(established, 1);
    assert_all_expire();
}

static void the_syn_proxy_connects_to_the_port(void)
{
    open_rig(YAML(TCP_RANGE ", syn-proxy: always"));
    const size_t l4 = at == versions ? FRAME_IPV4_L4 : FRAME_IPV6_L4;
    for (uint16_t port = 1000; port < 1003; port++) {
        struct frame_spec spec = to_vip(port, SYN);
        spec.tcp_numbers = true;
        struct outcome outcome = rig_put(&rig, FRONT, spec);
        assert_int_equal(outcome.port, FRONT);
        assert_int_equal(load_be16(outcome.frame.bytes + l4), port);
        spec.tcp_flags = ACK;
        spec.tcp_sequence = 1;
        spec.tcp_acknowledged = load_be32(outcome.frame.bytes + l4 + 4) + 1;
        outcome = rig_put(&rig, FRONT, spec);
        assert_int_equal(outcome.port, BACK);
        const uint8_t *syn = outcome.frame.bytes + l4;
        assert_int_equal(load_be16(syn + 2), port);
        spec = reply_to((struct arrived){(char)outcome.frame.bytes[5], load_be16(syn), port},
                        SYN | ACK);
        spec.tcp_numbers = true;
        spec.tcp_acknowledged = 1;
        rig_put_burst(&rig, BACK, spec, &sent);
        assert_int_equal(sent.count, 2); // a window update, and the server's ACK
        assert_int_equal(load_be16(sent.packets[0].frame.bytes + l4), port);
    }
    assert_int_equal(flow_table_two_way(rig.stage.flows), 3);
}

static void other_packets_of_a_server_are_no_replies(void)
{
    open_rig(YAML(UDP_RANGE));
    struct arrived request = send_to(1000, UDP);
    request.port++;
    assert_int_equal(rig_put(&rig, BACK, reply_to(request, UDP)).kind, OUTCOME_DROPPED);
    // For the port's own address, and for another one that the kernel may have.
    static const char *const kernels[][2] = {{"10.2.0.1", "10.2.0.2"}, {"fd00:2::1", "fd00:2::2"}};
    for (int i = 0; i < 2; i++) {
        struct frame_spec spec = reply_to(request, UDP);
        spec.destination = kernels[at - versions][i];
        assert_int_equal(rig_put(&rig, BACK, spec).kind, OUTCOME_PUNTED);
    }
}

// Puts a packet in at one worker, and follows it to its owner.
static struct outcome put_at(struct stage_rig **workers, uint32_t worker, uint16_t port,
                             struct frame_spec spec)
{
    struct outcome outcome = rig_put(workers[worker], port, spec);
    for (int i = 0; i < 2 && outcome.kind == OUTCOME_HANDED; i++) {
        static struct frame frame;
        frame = outcome.frame;
        rig_handed(workers[outcome.worker], HANDOFF_PROCESS, 0, port, &frame, &outcome);
    }
    if (outcome.kind != OUTCOME_SENT)
        fail_msg("%s with %s at %s, port %u", drop_name(outcome.reason), mode, at->vip, port);
    return outcome;
}

static void replies_find_their_worker(void)
{
    static struct stage_rig second;
    struct stage_rig *workers[] = {&rig, &second};
    settings.cores = "0, 1";
    for (uint32_t w = 0; w < 2; w++)
        open_worker(workers[w], YAML(UDP_RANGE, PER_PACKET), w);
    for (uint16_t i = 0; i < 64; i++) {
        const uint16_t port = i & 4 ? 53 : 1000 + i;
        struct frame_spec spec = to_vip(port, UDP), expected = at_client(port, UDP);
        expected.destination_port = spec.source_port += i;
        struct outcome outcome = put_at(workers, i & 1, FRONT, spec);
        outcome = put_at(workers, i >> 1 & 1, BACK, reply_to(arrived_of(&outcome.frame, UDP), UDP));
        assert_frame(&outcome, FRONT, expected);
    }
    assert_true(flow_table_used(rig.stage.flows) > 0 && flow_table_used(second.stage.flows) > 0);
    rig_close(&second);
}

static void queries_of_one_socket_go_to_several_servers_at_once(void)
{
    settings.member_keys = is_two_way() ? "port: 5353" : NULL;
    open_rig(YAML(PER_PACKET));
    static struct frame queries[6];
    const struct frame_spec spec = to_vip(53, UDP);
    for (int i = 0; i < 6; i++)
        frame_build(&queries[i], &spec);
    rig_burst(&rig, FRONT, queries, 6, &sent);
    assert_int_equal(sent.count, 6);
    for (int i = 5; i >= 0; i--) {
        const struct arrived query = arrived_of(&sent.packets[i].frame, UDP);
        assert_int_equal(query.server, "ab"[i % 2]);
        assert_reply(query, 53, UDP);
    }
    assert_int_equal(flow_table_used(rig.stage.flows), is_two_way() ? 4 : 0);
    assert_int_equal(*rig.stage.counters.untracked, 0);
    assert_int_equal(put_error(FRONT, at_client(53, UDP)).kind, OUTCOME_SENT);
    rig_drain(&rig, "p/a");
    for (int i = 0; i < 2; i++)
        assert_int_equal(send_to(53, UDP).server, 'b');
    assert_all_expire();
}

static void hash_balancers_spread_the_packets_of_one_socket(void)
{
    settings.balancer = at == versions ? "maglev" : "ring";
    open_rig(YAML("port: any, protocol: udp, scheduling: per-packet"));
    int at_a = 0;
    for (int i = 0; i < 400; i++) {
        const struct arrived query = send_to(53, UDP);
        at_a += query.server == 'a';
        assert_reply(query, 53, UDP);
    }
    assert_in_range(at_a, 100, 300); // ten standard deviations
}

static void a_reload_changes_the_scheduling(void)
{
    open_rig(YAML(PER_PACKET));
    assert_int_equal(send_to(53, UDP).server, 'a');
    const struct arrived pending = send_to(53, UDP);
    rig_reload(&rig, YAML("port: 53, protocol: udp"));
    for (int i = 0; i < 2; i++)
        assert_int_equal(send_to(53, UDP).server, 'a');
    assert_reply(pending, 53, UDP);
    rig_reload(&rig, YAML(PER_PACKET));
    assert_all_expire();
    assert_int_equal(send_to(53, UDP).server, 'b');
    assert_int_equal(send_to(53, UDP).server, 'a');
}

struct in_modes {
    void (*test)(void);
    size_t count; // the first ones of `modes`
};

static void run_in_modes(void **state)
{
    const struct in_modes *run = *state;
    for (at = versions; at < versions + 2; at++) {
        for (size_t i = 0; i < run->count; i++) {
            mode = modes[i];
            settings = (struct settings){.cores = NULL};
            run->test();
            rig_close(&rig);
        }
    }
}

// clang-format off
#define IN_MODES(test, count) {#test, run_in_modes, NULL, NULL, &(struct in_modes){test, count}}
// clang-format on
#define IN_EVERY_MODE(test) IN_MODES(test, RTE_DIM(modes))
#define WITH_ANY_NAT(test)  IN_MODES(test, 2)

int main(void)
{
    const struct CMUnitTest tests[] = {
        IN_EVERY_MODE(one_source_port_reaches_several_ports_of_a_range),
        WITH_ANY_NAT(a_server_with_a_port_gets_the_whole_range_there),
        IN_EVERY_MODE(a_single_port_takes_precedence_until_it_is_removed),
        IN_EVERY_MODE(connections_outlive_a_change_of_the_range),
        IN_EVERY_MODE(affinity_covers_all_ports_and_lasts_while_one_is_connected),
        IN_EVERY_MODE(icmp_errors_find_the_flow_of_their_port),
        IN_EVERY_MODE(fragments_follow_their_first),
        IN_EVERY_MODE(access_rules_see_the_port),
        IN_EVERY_MODE(limits_count_all_ports_together),
        IN_EVERY_MODE(an_ended_connection_is_reset_from_its_port),
        IN_MODES(a_flood_on_all_ports_evicts_only_its_own_flows, 3),
        WITH_ANY_NAT(the_syn_proxy_connects_to_the_port),
        WITH_ANY_NAT(other_packets_of_a_server_are_no_replies),
        WITH_ANY_NAT(replies_find_their_worker),
        IN_EVERY_MODE(queries_of_one_socket_go_to_several_servers_at_once),
        IN_MODES(hash_balancers_spread_the_packets_of_one_socket, 3),
        IN_MODES(a_reload_changes_the_scheduling, 3),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
