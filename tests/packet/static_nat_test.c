// Static NAT: one-way flows to the servers, and replies that are translated without a flow.
#include <netinet/in.h>
#include <stdio.h>

#include "base/bytes/byteorder.h"
#include "tests/packet/one_rig.h"
#include "tests/packet/outcomes.h"
#include "tests/packet/ways.h"

#define SERVER "{name: m, address: 10.2.0.11, port: 8080}"

static const struct way ways[] = {
    {"10.1.0.100", "10.1.0.10", "10.2.0.11", "10.1.0.10"},
    {"fd00:1::100", "fd00:1::10", "fd00:2::11", "fd00:1::10"},
};
#define EACH_WAY(way) for (const struct way *way = ways; way < ways + RTE_DIM(ways); way++)

static const uint8_t router_mac[6] = {2, 0, 0, 0, 1, 3};

// The arguments describe the IPv4 pool.
static const char *yaml(const char *cores, const char *forward, const char *server, const char *vip)
{
    static char text[2048];
    snprintf(text, sizeof(text),
             "node: {name: test, cores: %s, flows: {per-worker: 4096}}\nports:\n"
             "  - {name: front, device: net_null0, addresses: [10.1.0.1/24, 'fd00:1::1/64'],\n"
             "     gateway: 10.1.0.254}\n"
             "  - {name: back, device: net_null1, addresses: [10.2.0.1/24, 'fd00:2::1/64'],\n"
             "     punt: {interface: weir-back}}\n"
             "pools:\n"
             "  - {name: p4, forward: %s, members: [%s]}\n"
             "  - {name: p6, forward: static-nat, members: [{address: 'fd00:2::11', port: 8080}]}\n"
             "vips:\n"
             "  - {name: t4, address: %s, port: 80, protocol: tcp, pool: p4}\n"
             "  - {name: u4, address: 10.1.0.100, port: 53, protocol: udp, pool: p4}\n"
             "  - {name: t6, address: 'fd00:1::100', port: 80, protocol: tcp, pool: p6}\n",
             cores, forward, server, vip);
    return text;
}

static void open_with(const char *cores, const char *forward)
{
    rig_open(&rig, yaml(cores, forward, SERVER, "10.1.0.100"));
    meet_stations();
    rig_neighbour(&rig, FRONT, "10.1.0.254", router_mac);
}

static struct frame_spec request(const struct way *way, uint8_t flags)
{
    struct frame_spec spec = from_client_of(way);
    spec.tcp_flags = flags;
    return spec;
}

static struct frame_spec reply(const struct way *way)
{
    return from_member_of(way, CLIENT_PORT);
}

static struct frame_spec at_server(const struct way *way, struct frame_spec spec)
{
    spec.destination_mac = member_mac;
    spec.source_mac = back_mac;
    spec.destination = way->member;
    spec.destination_port = MEMBER_PORT;
    spec.ttl = 63;
    return spec;
}

static struct frame_spec at_client(const struct way *way, struct frame_spec spec)
{
    spec.destination_mac = client_mac;
    spec.source_mac = front_mac;
    spec.source = way->vip;
    spec.source_port = spec.protocol == IPPROTO_UDP ? 53 : 80;
    spec.ttl = 63;
    return spec;
}

static void assert_reaches_server(const struct way *way, struct frame_spec spec)
{
    const struct outcome outcome = rig_put(&rig, FRONT, spec);
    assert_frame(&outcome, BACK, at_server(way, spec));
}

static void assert_reaches_client(const struct way *way, struct frame_spec spec)
{
    const struct outcome outcome = rig_put(&rig, BACK, spec);
    assert_frame(&outcome, FRONT, at_client(way, spec));
}

static void a_flow_is_one_entry_on_any_worker(void **state)
{
    open_with("[0, 1, 2, 3]", "static-nat");
    EACH_WAY(way)
    {
        for (uint16_t port = 1000; port < 1016; port++) {
            struct frame_spec spec = request(way, SYN);
            spec.source_port = port;
            assert_reaches_server(way, port % 2 ? spec : with_ip_options(spec));
            spec.tcp_flags = ACK;
            assert_reaches_server(way, spec);
            assert_reaches_server(way, with_ip_options(spec));
        }
    }
    assert_int_equal(flow_table_used(rig.stage.flows), 32);
    assert_int_equal(flow_table_two_way(rig.stage.flows), 0);
}

static void any_worker_translates_a_reply_without_a_flow(void **state)
{
    open_with("[0, 1, 2, 3]", "static-nat");
    EACH_WAY(way)
    {
        for (uint16_t port = 1000; port < 1016; port++) {
            assert_reaches_client(way, from_member_of(way, port));
            assert_reaches_client(way, with_ip_options(from_member_of(way, port)));
        }
    }
    struct frame_spec datagram = reply(ways);
    datagram.protocol = IPPROTO_UDP;
    datagram.payload_size = 40;
    assert_reaches_client(ways, datagram);
    assert_int_equal(flow_table_used(rig.stage.flows), 0);
}

static void replies_follow_routes_and_neighbours(void **state)
{
    open_with("0", "static-nat");
    struct frame_spec far = reply(ways);
    far.destination = "192.0.2.7";
    assert_reaches_client(ways, reply(ways));
    assert_memory_equal(rig_put(&rig, BACK, far).frame.bytes, router_mac, 6);
    rig_neighbour(&rig, FRONT, "10.1.0.254", member_mac);
    assert_memory_equal(rig_put(&rig, BACK, far).frame.bytes, member_mac, 6);
    far.ttl = 1;
    assert_dropped(rig_put(&rig, BACK, far), DROP_TTL);
    far.ttl = 0;
    far.destination = "10.1.0.77";
    assert_int_equal(rig_put(&rig, BACK, far).kind, OUTCOME_HELD);
}

static void only_replies_to_clients_are_translated(void **state)
{
    open_with("0", "static-nat");
    struct frame_spec spec = reply(ways);
    spec.destination_mac = front_mac;
    assert_dropped(rig_put(&rig, FRONT, spec), DROP_MEMBER_PORT);
    spec = reply(ways);
    spec.destination = "10.2.0.1"; // a health check
    assert_int_equal(rig_put(&rig, BACK, spec).kind, OUTCOME_PUNTED);
    const char *const nobody[] = {"10.1.0.255", "224.0.0.5", "255.255.255.255", "10.1.0.100"};
    for (size_t i = 0; i < RTE_DIM(nobody); i++) {
        spec.destination = nobody[i];
        assert_int_equal(rig_put(&rig, BACK, spec).kind, OUTCOME_DROPPED);
    }
    spec = reply(ways);
    spec.source_port = 22;
    assert_dropped(rig_put(&rig, BACK, spec), DROP_TRANSIT);
}

static void replies_keep_their_order(void **state)
{
    open_with("0", "static-nat");
    static struct frame frames[6];
    static struct sent sent;
    for (size_t i = 0; i < RTE_DIM(frames); i++) {
        struct frame_spec spec = reply(ways);
        spec.ipv4_id = (uint16_t)i;
        spec = i % 3 == 1 ? with_ip_options(spec) : spec;
        frame_build(&frames[i], &spec);
    }
    rig_burst(&rig, BACK, frames, RTE_DIM(frames), &sent);
    assert_int_equal(sent.count, RTE_DIM(frames));
    for (uint32_t i = 0; i < sent.count; i++)
        assert_int_equal(load_be16(sent.packets[i].frame.bytes + FRAME_IP_AT + 4), i);
}

// Sends the fragments of a packet, the first one last.
static void assert_fragments_become(uint16_t port, struct frame_spec spec,
                                    struct frame_spec expected)
{
    static struct frame whole, cut[3], frames[3], result;
    static struct sent sent;
    spec.payload_size = expected.payload_size = 500;
    frame_build(&whole, &spec);
    assert_int_equal(frame_cut(cut, &whole, port + 1U, 200), 3);
    for (size_t i = 0; i < 3; i++)
        frames[i] = cut[2 - i];
    rig_burst(&rig, port, frames, 3, &sent);
    assert_int_equal(sent.count, 3);
    const struct frame *parts[] = {&sent.packets[0].frame, &sent.packets[1].frame,
                                   &sent.packets[2].frame};
    assert_true(frame_put_together(parts, 3, 0, &result));
    frame_build(&whole, &expected);
    const size_t addresses = FRAME_IP_AT + (is_v6(spec.source) ? 8 : 12);
    assert_int_equal(result.size, whole.size);
    assert_memory_equal(result.bytes + addresses, whole.bytes + addresses, whole.size - addresses);
}

static void fragments_pass_in_both_directions(void **state)
{
    open_with("0", "static-nat");
    EACH_WAY(way)
    {
        assert_fragments_become(BACK, reply(way), at_client(way, reply(way)));
        assert_fragments_become(FRONT, request(way, ACK), at_server(way, request(way, ACK)));
    }
}

// An ICMP error that quotes all of a packet. It is valid until the next call.
static struct frame_spec error_about(struct frame_spec about, const char *source,
                                     const uint8_t *mac)
{
    about.ttl = 9;
    struct frame_spec error = icmp_too_big(about, source, 1300);
    error.destination_mac = mac;
    return error;
}

static void icmp_errors_pass_without_a_flow(void **state)
{
    open_with("0", "static-nat");
    EACH_WAY(way)
    {
        struct frame_spec error = error_about(at_client(way, reply(way)), way->client, front_mac);
        struct outcome outcome = rig_put(&rig, FRONT, error);
        struct frame_spec expected = error_about(reply(way), way->client, member_mac);
        expected.source_mac = back_mac;
        expected.ttl = 63;
        assert_frame(&outcome, BACK, expected);

        error = error_about(at_server(way, request(way, SYN)), way->member, back_mac);
        outcome = rig_put(&rig, BACK, error);
        expected = error_about(request(way, SYN), way->vip, client_mac);
        expected.source_mac = front_mac;
        expected.ttl = 63;
        assert_frame(&outcome, FRONT, expected);
        error = error_about(at_server(way, request(way, SYN)), way->member, front_mac);
        assert_dropped(rig_put(&rig, FRONT, error), DROP_MEMBER_PORT);
    }
}

static void establish(void)
{
    struct frame_spec answer = reply(ways);
    answer.tcp_flags = SYN | ACK;
    assert_reaches_server(ways, request(ways, SYN));
    assert_reaches_client(ways, answer);
    assert_reaches_server(ways, request(ways, ACK));
}

// Ends all flows, and lets the tables forget what only they needed.
static void expire_flows(const char *configuration)
{
    rig_at(&rig, rig.stage.now_ms + 3600 * 1000);
    rig_sweep(&rig);
    rig_reload(&rig, configuration);
}

// Reloads twice, because the first reload keeps everything that has left the configuration.
static void assert_connection_survives(const char *configuration)
{
    for (int i = 0; i < 2; i++) {
        rig_reload(&rig, configuration);
        assert_reaches_server(ways, request(ways, ACK));
        assert_reaches_client(ways, reply(ways));
    }
    expire_flows(configuration);
}

static void a_removed_server_answers_until_its_flows_end(void **state)
{
    open_with("0", "static-nat");
    establish();
    assert_connection_survives(yaml("0", "static-nat", "{address: 10.2.0.12}", "10.1.0.100"));
    assert_dropped(rig_put(&rig, BACK, reply(ways)), DROP_TRANSIT);
}

static void a_moved_server_answers_from_its_new_vip(void **state)
{
    open_with("0", "static-nat");
    establish();
    rig_reload(&rig, yaml("0", "static-nat", SERVER, "10.1.0.101"));
    assert_reaches_client(&(struct way){.vip = "10.1.0.101"}, reply(ways));
}

static void connections_survive_a_switch_in_both_directions(void **state)
{
    open_with("0", "nat");
    establish();
    assert_connection_survives(yaml("0", "static-nat", SERVER, "10.1.0.100"));
    establish();
    assert_int_equal(flow_table_used(rig.stage.flows), 1);
    assert_connection_survives(yaml("0", "nat", SERVER, "10.1.0.100"));
    assert_dropped(rig_put(&rig, BACK, reply(ways)), DROP_NO_FLOW);
}

static void older_two_way_flows_still_get_their_replies(void **state)
{
    open_with("[0, 1, 2, 3]", "nat");
    rig_reload(&rig, yaml("[0, 1, 2, 3]", "static-nat", SERVER, "10.1.0.100"));
    uint32_t handed = 0;
    for (uint16_t port = 1000; port < 1032; port++) {
        struct outcome outcome = rig_put(&rig, BACK, from_member_of(ways, port));
        if (outcome.kind == OUTCOME_HANDED) {
            static struct frame frame;
            const struct frame_spec spec = from_member_of(ways, port);
            frame_build(&frame, &spec);
            rig_handed(&rig, HANDOFF_PROCESS, 0, BACK, &frame, &outcome);
            handed++;
        }
        assert_frame(&outcome, FRONT, at_client(ways, from_member_of(ways, port)));
    }
    assert_true(handed > 0);
}

static void flows_have_owners_behind_a_tap_device(void **state)
{
    char text[2048];
    const char *plain = yaml("[0, 1, 2, 3]", "static-nat", SERVER, "10.1.0.100");
    const char *device = strstr(plain, "net_null0");
    assert_true(snprintf(text, sizeof(text), "%.*snet_tap0%s", (int)(device - plain), plain,
                         device + strlen("net_null0")) > 0);
    rig_open(&rig, text);
    meet_stations();
    uint32_t handed = 0;
    for (uint16_t port = 1000; port < 1016; port++) {
        struct frame_spec spec = request(ways, SYN);
        spec.source_port = port;
        handed += rig_put(&rig, FRONT, spec).kind == OUTCOME_HANDED;
    }
    assert_in_range(handed, 1, 16);
}

int main(void)
{
#define RIG_TEST(name) cmocka_unit_test_teardown(name, close_rig)
    const struct CMUnitTest tests[] = {
        RIG_TEST(a_flow_is_one_entry_on_any_worker),
        RIG_TEST(any_worker_translates_a_reply_without_a_flow),
        RIG_TEST(replies_follow_routes_and_neighbours),
        RIG_TEST(only_replies_to_clients_are_translated),
        RIG_TEST(replies_keep_their_order),
        RIG_TEST(fragments_pass_in_both_directions),
        RIG_TEST(icmp_errors_pass_without_a_flow),
        RIG_TEST(a_removed_server_answers_until_its_flows_end),
        RIG_TEST(a_moved_server_answers_from_its_new_vip),
        RIG_TEST(connections_survive_a_switch_in_both_directions),
        RIG_TEST(flows_have_owners_behind_a_tap_device),
        RIG_TEST(older_two_way_flows_still_get_their_replies),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
