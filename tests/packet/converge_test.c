// Nodes with different histories must agree again, and must leave live connections alone meanwhile.
// The first tests are single stories. The last two are seeded simulations: SEED=n repeats one run,
// and SEEDS=n makes more.
#include <netinet/in.h>
#include <stdlib.h>

#include "base/byteorder.h"
#include "tests/packet/outcomes.h"
#include "tests/packet/stations.h"
#include "tests/packet/sync_rig.h"

enum {
    SYN = WIRE_TCP_SYN,
    ACK = WIRE_TCP_ACK,
    FIN = WIRE_TCP_FIN,
};

#define STEP_MS         10U
#define CONVERGE_MS     10000U
#define CONNECTIONS_MAX 16384U
#define FIRST_PORT      20000U
#define SERVERS         3U
#define FLOWS_MAX       16384U

// What a reload can change.
struct variant {
    const char *forward;
    uint32_t removed_server; // from 1; 0: none
    bool lacks_second_vip, has_other_local, denies;
};

// A packet as its server gets it.
struct arrival {
    uint8_t server; // from 1; 0: the packet was not forwarded
    uint8_t addresses[8], ports[4];
};

struct connection {
    bool is_open;
    bool may_be_reset; // its server was down on the node that carried it
    uint32_t node, vip;
    struct arrival arrival;
};

static struct sync_rig rig;
static bool is_pair; // VRRP; otherwise ECMP
static struct stage_rig workers[SYNC_RIG_NODES][SYNC_RIG_WORKERS];
static struct variant variants[SYNC_RIG_NODES];
static uint32_t down_servers[SYNC_RIG_NODES];
static struct connection connections[CONNECTIONS_MAX];
static uint32_t connection_count, probes, table_size;

static struct saved {
    uint32_t count, saved_ms;
    struct flow_record records[FLOWS_MAX];
} saved[SYNC_RIG_NODES];

static uint32_t below(uint32_t bound)
{
    return (uint32_t)random_below(&rig.random, bound);
}

static uint32_t worker_count(uint32_t node)
{
    return 1 + node % 2;
}

static const char *configuration(uint32_t node)
{
    static char yaml[2048];
    static const char *const servers[] = {"{name: s1, address: 10.2.0.11},",
                                          "{name: s2, address: 10.2.0.12},",
                                          "{name: s3, address: 10.2.0.13},"};
    const struct variant *variant = &variants[node];
    const char *listed[SERVERS];
    for (uint32_t i = 0; i < SERVERS; i++)
        listed[i] = variant->removed_server == i + 1 ? "" : servers[i];
    CHECK(snprintf(yaml, sizeof(yaml),
                   "node: {name: t, cores: 0-%u, flows: {per-worker: %u, tcp-established: 15m}}\n"
                   "ports:\n"
                   "- {name: front, device: net_null0, addresses: 10.1.0.1/24}\n"
                   "- {name: back, device: net_null1, addresses: 10.2.0.1/24,\n"
                   "   local-addresses: [10.2.0.%u]}\n"
                   "pools: [{name: p, forward: %s, balancer: round-robin,\n"
                   "  reset-connections: down, members: [%s%s%s]}]\n"
                   "vips:\n"
                   "- {name: a, address: 10.1.0.100, port: 80, protocol: tcp, pool: p}\n%s%s",
                   worker_count(node) - 1, table_size,
                   200 + (is_pair ? 0 : node) + (variant->has_other_local ? 10 : 0),
                   variant->forward, listed[0], listed[1], listed[2],
                   variant->lacks_second_vip
                       ? ""
                       : "- {name: b, address: 10.1.0.101, port: 80, protocol: tcp, pool: p}\n",
                   variant->denies ? "access: [{name: no, action: deny}]\n" : "") > 0);
    return yaml;
}

static void reload(uint32_t node, struct variant variant)
{
    variants[node] = variant;
    workers[node]->wall_ms = random_next(&rig.random) >> 32;
    rig_reload(workers[node], configuration(node));
    sync_rig_share_tables(&rig.nodes[node]);
}

static void allow_resets(uint32_t node)
{
    for (struct connection *each = connections; each < connections + connection_count; each++)
        each->may_be_reset |= each->node == node && each->arrival.server == down_servers[node];
}

static void set_down(uint32_t node, uint32_t server)
{
    static const char *const names[] = {"", "p/s1 ", "p/s2 ", "p/s3 "};
    down_servers[node] = server;
    allow_resets(node);
    rig_down(workers[node], names[server]);
    sync_rig_share_tables(&rig.nodes[node]);
}

static void restore(uint32_t node)
{
    struct sync_node *into = &rig.nodes[node];
    struct stage *first = &workers[node]->stage;
    for (uint32_t i = 0; i < saved[node].count; i++) {
        struct sync_import import = {.origin = SYNC_ORIGIN_SAVED, .record = saved[node].records[i]};
        struct sync_route route;
        if (import.record.ttl_ms <= rig.now_ms - saved[node].saved_ms)
            continue;
        import.record.ttl_ms -= rig.now_ms - saved[node].saved_ms;
        if (flow_sync_invite(first->tables, &first->sync.servers, &import.record, &into->guests))
            sync_rig_publish(into);
        if (!flow_sync_route(first->tables, first->owner_key, &import.record, &route))
            continue;
        import.home = route.home;
        flow_sync_import(&workers[node][route.home].stage, &import, table_size);
        if (route.owner != route.home)
            flow_sync_import(&workers[node][route.owner].stage, &import, 0);
    }
    into->guests_until_ms = rig.now_ms + CONVERGE_MS;
    saved[node].count = 0;
}

static void start(uint32_t node, bool is_upgrade)
{
    for (uint32_t i = 0; i < worker_count(node); i++)
        rig_open_worker(&workers[node][i], configuration(node), i, NULL);
    rig_neighbour(workers[node], FRONT, "10.1.0.10", client_mac);
    rig_neighbour(workers[node], BACK, "10.2.0.11", (const uint8_t[]){2, 0, 0, 0, 3, 1});
    rig_neighbour(workers[node], BACK, "10.2.0.12", (const uint8_t[]){2, 0, 0, 0, 3, 2});
    rig_neighbour(workers[node], BACK, "10.2.0.13", (const uint8_t[]){2, 0, 0, 0, 3, 3});
    // As on a real node, the ports of a local address begin elsewhere after each start.
    struct tables *tables = workers[node]->tables;
    for (uint32_t i = 0; i < worker_count(node); i++)
        local_ports_start_at(tables->locals[1].ports, i, random_next(&rig.random) >> 32);
    down_servers[node] = 0;
    sync_rig_attach(&rig, node, workers[node], worker_count(node));
    restore(node);
    sync_rig_start(&rig, node, is_upgrade);
}

static void keep_record(void *context, const struct flow_record *record)
{
    struct saved *into = context;
    assert_true(into->count < FLOWS_MAX);
    into->records[into->count++] = *record;
}

static void export_all(uint32_t node, struct saved *into)
{
    into->count = 0;
    into->saved_ms = rig.now_ms;
    for (uint32_t i = 0; i < worker_count(node); i++)
        flow_sync_export_all(&workers[node][i].stage, keep_record, into);
}

static void crash(uint32_t node)
{
    sync_rig_stop(&rig, node);
    for (uint32_t i = worker_count(node); i-- > 0;)
        rig_close(&workers[node][i]);
}

static void stop(uint32_t node)
{
    export_all(node, &saved[node]);
    crash(node);
}

static void open_group(uint32_t node_count, bool as_pair, const char *forward, uint64_t seed)
{
    sync_rig_init(&rig, node_count, seed);
    is_pair = as_pair;
    connection_count = probes = 0;
    table_size = table_size ? table_size : 4096;
    for (uint32_t node = 0; node < node_count; node++) {
        variants[node] = (struct variant){.forward = forward};
        saved[node].count = 0;
        rig.nodes[node].role = !is_pair ? SYNC_ROLE_SHARED
                               : node   ? SYNC_ROLE_PASSIVE
                                        : SYNC_ROLE_ACTIVE;
        start(node, false);
    }
}

static int close_group(void **state)
{
    for (uint32_t node = 0; node < rig.node_count; node++) {
        if (rig.nodes[node].group)
            crash(node);
    }
    sync_rig_fini(&rig);
    table_size = 0;
    return 0;
}

// Follows a packet through the hand-offs between a node's workers.
static struct arrival put(uint32_t node, uint16_t port, struct frame_spec spec, uint8_t flags)
{
    static struct frame frame;
    static struct outcome outcome;
    static struct sent sent;
    spec.protocol = IPPROTO_TCP;
    spec.tcp_flags = flags;
    spec.tcp_numbers = spec.dont_fragment = true;
    frame_build(&frame, &spec);
    const uint16_t client_port = port == FRONT ? spec.source_port : spec.destination_port;
    struct stage_rig *worker = &workers[node][client_port % worker_count(node)];
    struct arrival arrival = {.server = 0};
    if (worker_count(node) == 1) { // a connection that was ended gets two RSTs
        rig_burst(worker, port, &frame, 1, &sent);
        outcome.kind = sent.count == 1 ? OUTCOME_SENT : OUTCOME_DROPPED;
        outcome.port = sent.packets[0].port;
        outcome.frame = sent.packets[0].frame;
    } else {
        rig_packet(worker, port, &frame, &outcome);
    }
    for (int hop = 0; hop < 3 && outcome.kind == OUTCOME_HANDED; hop++)
        rig_handed(&workers[node][outcome.worker], HANDOFF_PROCESS, 0, port, &frame, &outcome);
    if (outcome.kind != OUTCOME_SENT || outcome.port == port)
        return arrival;
    arrival.server = outcome.frame.bytes[5];
    memcpy(arrival.addresses, outcome.frame.bytes + FRAME_IP_AT + 12, sizeof(arrival.addresses));
    memcpy(arrival.ports, outcome.frame.bytes + FRAME_IPV4_L4, sizeof(arrival.ports));
    return arrival;
}

static struct arrival client_sends(const struct connection *connection, uint8_t flags)
{
    return put(
        connection->node, FRONT,
        (struct frame_spec){.destination_mac = front_mac,
                            .source_mac = client_mac,
                            .source = "10.1.0.10",
                            .destination = connection->vip ? "10.1.0.101" : "10.1.0.100",
                            .source_port = (uint16_t)(FIRST_PORT + (connection - connections)),
                            .destination_port = 80,
                            .tcp_sequence = flags == SYN ? 1000 : 1001,
                            .tcp_acknowledged = 5001},
        flags);
}

// Returns false if the reply does not reach the client. With DSR it does not pass the node.
static bool server_sends(const struct connection *connection, uint8_t flags)
{
    const struct arrival *arrival = &connection->arrival;
    if (arrival->addresses[5] == 1)
        return true;
    char server[IP_TEXT_SIZE], peer[IP_TEXT_SIZE];
    const struct ip_address from = ip_from_v4(arrival->addresses + 4);
    const struct ip_address to = ip_from_v4(arrival->addresses);
    const struct frame_spec spec = {.destination_mac = back_mac,
                                    .source_mac = member_mac,
                                    .source = ip_format(&from, server),
                                    .destination = ip_format(&to, peer),
                                    .source_port = 80,
                                    .destination_port = load_be16(arrival->ports),
                                    .tcp_sequence = flags & SYN ? 5000 : 5001,
                                    .tcp_acknowledged = 1001};
    return put(connection->node, BACK, spec, flags).server != 0;
}

static bool works(const struct connection *connection)
{
    const struct arrival arrival = client_sends(connection, ACK);
    return memcmp(&arrival, &connection->arrival, sizeof(arrival)) == 0 &&
           server_sends(connection, ACK);
}

static bool is_live(const struct connection *connection)
{
    return connection->is_open && !connection->may_be_reset;
}

static void use(const struct connection *connection)
{
    if (is_live(connection) && !works(connection))
        fail_msg("at %u ms, connection %td to server %u broke on node %u", rig.now_ms,
                 connection - connections, connection->arrival.server, connection->node);
}

static void use_all(void)
{
    for (uint32_t i = 0; i < connection_count; i++)
        use(&connections[i]);
}

static void connect_at(uint32_t node, uint32_t count)
{
    for (; count > 0 && connection_count < CONNECTIONS_MAX; count--) {
        struct connection *connection = &connections[connection_count];
        *connection = (struct connection){
            .node = node, .vip = variants[node].lacks_second_vip ? 0 : connection_count / 2 % 2};
        connection_count++;
        connection->arrival = client_sends(connection, SYN);
        assert_int_not_equal(connection->arrival.server, 0);
        assert_true(server_sends(connection, SYN | ACK));
        connection->is_open = true;
        use(connection);
    }
}

static void disconnect(struct connection *connection)
{
    if (!is_live(connection))
        return;
    assert_int_not_equal(client_sends(connection, FIN | ACK).server, 0);
    assert_true(server_sends(connection, FIN | ACK));
    connection->is_open = false;
}

// Without a packet, a node sends only the probes that end connections.
static void check_own_packets(struct stage_rig *worker)
{
    static struct sent sent;
    stage_expire(&worker->stage);
    rig_burst(worker, FRONT, NULL, 0, &sent);
    for (uint32_t i = 0; i < sent.count; i++, probes++) {
        const uint32_t index =
            load_be16(sent.packets[i].frame.bytes + FRAME_IPV4_L4 + 2) - FIRST_PORT;
        assert_true(index < connection_count);
        if (is_live(&connections[index]))
            fail_msg("at %u ms, a node ended connection %u, which node %u carries", rig.now_ms,
                     index, connections[index].node);
    }
}

static void pass_ms(uint32_t ms)
{
    for (const uint32_t end_ms = rig.now_ms + ms; rig.now_ms < end_ms;) {
        sync_rig_step(&rig, STEP_MS);
        for (uint32_t node = 0; node < rig.node_count; node++) {
            for (uint32_t i = 0; rig.nodes[node].group && i < worker_count(node); i++) {
                struct stage *stage = &workers[node][i].stage;
                check_own_packets(&workers[node][i]);
                flow_sweep(stage->flows, 16, rig.now_ms);
                rules_recheck(stage);
            }
        }
    }
}

// Sets `servers[i]` to the last byte of the server of connection i, if the node has its flow.
static uint32_t read_table(uint32_t node, uint8_t servers[static CONNECTIONS_MAX])
{
    static struct saved table;
    uint32_t count = 0;
    export_all(node, &table);
    memset(servers, 0, CONNECTIONS_MAX);
    for (const struct flow_record *flow = table.records; flow < table.records + table.count;
         flow++) {
        if (!flow_is_earned((enum flow_state)flow->state))
            continue;
        servers[rte_be_to_cpu_16(flow->client_port) - FIRST_PORT] = flow->server.bytes[15];
        count++;
    }
    return count;
}

static uint32_t count_flows(uint32_t node)
{
    uint8_t servers[CONNECTIONS_MAX];
    return read_table(node, servers);
}

// Reads the flow tables themselves, so it does not depend on what the nodes believe.
static void assert_equal_tables(void)
{
    uint8_t first[CONNECTIONS_MAX], other[CONNECTIONS_MAX];
    read_table(0, first);
    for (uint32_t node = 0; node < rig.node_count; node++) {
        read_table(node, other);
        for (uint32_t i = 0; i < connection_count; i++) {
            const bool is_needed = is_live(&connections[i]);
            if (other[i] != (is_needed ? 10 + connections[i].arrival.server : first[i]))
                fail_msg("at %u ms, connection %u (%s) has server %u on node %u, and %u on node 0",
                         rig.now_ms, i, is_needed ? "live" : "ended", other[i], node, first[i]);
        }
    }
}

static void assert_converges(void)
{
    pass_ms(CONVERGE_MS);
    assert_equal_tables();
    assert_true(sync_rig_is_synchronized(&rig));
}

static void cut(uint32_t a, uint32_t b, bool is_cut)
{
    rig.is_cut[a][b] = rig.is_cut[b][a] = is_cut;
}

static void move_all(uint32_t from, uint32_t to)
{
    for (uint32_t i = 0; i < connection_count; i++)
        connections[i].node = connections[i].node == from ? to : connections[i].node;
    allow_resets(to);
    if (is_pair) {
        rig.nodes[from].role = SYNC_ROLE_PASSIVE;
        rig.nodes[to].role = SYNC_ROLE_ACTIVE;
    }
}

static void open_busy_pair(const char *forward, uint32_t count)
{
    open_group(2, true, forward, 1);
    pass_ms(500);
    connect_at(0, count);
    assert_converges();
}

static const struct sync_peer *peer_of(uint32_t node)
{
    return rig.nodes[node].group->peers[1 - node];
}

static void test_late_link_gets_the_idle_connections(void **state)
{
    for (int is_earlier = 0; is_earlier < 2; is_earlier++) {
        open_busy_pair("fullnat", 40);
        crash(0);
        move_all(0, 1);
        cut(0, 1, true);
        rig.nodes[0].is_earlier_release = is_earlier;
        start(0, false);
        pass_ms(3000);
        cut(0, 1, false);
        pass_ms(2000);
        assert_equal_tables();
        assert_int_equal(sync_peer_state(peer_of(1)), SYNC_STATE_SYNCHRONIZED);
        move_all(1, 0);
        use_all();
        close_group(NULL);
    }
}

static void test_skipped_flows_are_counted_and_repaired(void **state)
{
    open_busy_pair("nat", 40);
    reload(1, (struct variant){"nat", .denies = true});
    pass_ms(5000);
    assert_int_equal(count_flows(1), 0);
    assert_int_equal(peer_of(0)->missing, 40);
    assert_int_equal(peer_of(1)->comparison.peer_missing, 40);
    assert_int_equal(sync_peer_state(peer_of(0)), SYNC_STATE_REPAIRING);
    assert_int_equal(sync_peer_state(peer_of(1)), SYNC_STATE_REPAIRING);
    reload(1, (struct variant){.forward = "nat"});
    assert_converges();
}

static void test_peer_that_takes_nothing_gets_a_sample_until_it_reloads(void **state)
{
    table_size = 4 * FLOWS_MAX;
    open_group(2, true, "nat", 1);
    reload(1, (struct variant){"nat", .denies = true});
    connect_at(0, 16000);
    pass_ms(CONVERGE_MS);
    const uint64_t sent = rig.nodes[0].group->sent;
    const uint32_t rounds = rig.nodes[1].group->table.number;
    pass_ms(CONVERGE_MS);
    assert_in_range((rig.nodes[0].group->sent - sent) / (rig.nodes[1].group->table.number - rounds),
                    3000, 5000);
    assert_int_equal(peer_of(0)->missing, 16000);
    reload(1, (struct variant){.forward = "nat"});
    pass_ms(2500);
    assert_equal_tables();
}

static void test_busy_nodes_stay_synchronized_without_repairs(void **state)
{
    open_busy_pair("fullnat", 300);
    const uint64_t sent = rig.nodes[0].group->sent;
    for (uint32_t i = 0; i < 1000; i++) {
        connect_at(0, 1);
        disconnect(&connections[i]);
        pass_ms(STEP_MS);
        assert_true(sync_rig_is_synchronized(&rig));
    }
    assert_in_range(rig.nodes[0].group->sent - sent, 1700, 2000); // beginnings and ends
    assert_int_equal(rig.nodes[1].group->sent, 0);
}

static void test_connection_that_ended_during_a_split_is_deleted(void **state)
{
    open_busy_pair("fullnat", 40);
    cut(0, 1, true);
    for (uint32_t i = 0; i < 30; i++)
        disconnect(&connections[i]);
    pass_ms(workers[0]->tables->timeouts_ms[FLOW_TCP_CLOSING] + 1000);
    cut(0, 1, false);
    assert_converges();
    assert_int_equal(count_flows(0), 10);
}

static void test_saved_flows_that_have_ended_do_not_return(void **state)
{
    open_busy_pair("fullnat", 40);
    move_all(0, 1);
    pass_ms(500);
    stop(0);
    for (uint32_t i = 0; i < 30; i++)
        disconnect(&connections[i]);
    pass_ms(workers[1]->tables->timeouts_ms[FLOW_TCP_CLOSING] + 1000);
    start(0, false);
    assert_int_equal(count_flows(0), 40);
    while (rig.nodes[0].group->is_starting)
        pass_ms(STEP_MS);
    move_all(1, 0); // as preemption does
    assert_converges();
    assert_int_equal(count_flows(1), 10);
}

static void test_saved_flows_that_the_peer_never_had_are_kept(void **state)
{
    open_busy_pair("fullnat", 10);
    cut(0, 1, true);
    connect_at(0, 30);
    move_all(0, 1);
    pass_ms(2000);
    stop(0);
    cut(0, 1, false);
    start(0, false);
    assert_converges();
    assert_int_equal(count_flows(1), 40);
}

// The second node is a standby that was active, and then one that never had the packets.
static void test_only_the_carrier_ends_a_connection(void **state)
{
    for (int as_pair = 0; as_pair < 2; as_pair++) {
        open_group(2, as_pair, "fullnat", 1);
        pass_ms(500);
        connect_at(0, 30);
        assert_converges();
        move_all(0, 1);
        if (!is_pair)
            use_all();
        pass_ms(2000);
        set_down(0, 1);
        assert_converges();
        assert_int_equal(probes, 0);
        move_all(1, 0);
        for (uint32_t i = 0; !is_pair && i < connection_count; i++)
            assert_true(works(&connections[i]));
        assert_converges();
        assert_int_equal(probes, 10);
        assert_int_equal(count_flows(1), 20);
        close_group(NULL);
    }
}

// An earlier release ends its copies. Here the standby believes for a moment that it is active.
static void test_active_node_ignores_a_peer_that_ends_its_connections(void **state)
{
    open_busy_pair("fullnat", 30);
    rig.nodes[1].role = SYNC_ROLE_ACTIVE;
    rig_down(workers[1], "p/s1 ");
    sync_rig_share_tables(&rig.nodes[1]);
    for (uint32_t i = 0; i < connection_count; i++)
        connections[i].may_be_reset = true;
    pass_ms(2000);
    assert_int_equal(probes, 10);
    rig.nodes[1].role = SYNC_ROLE_PASSIVE;
    for (uint32_t i = 0; i < connection_count; i++)
        connections[i].may_be_reset = false;
    assert_converges();
    use_all();
}

static void test_flows_of_removed_entries_are_copied_and_restored(void **state)
{
    static const struct variant changes[] = {
        {"fullnat", .removed_server = 2},     {"fullnat", .lacks_second_vip = true},
        {"fullnat", .has_other_local = true}, {"nat", .removed_server = 1},
        {"direct", .lacks_second_vip = true},
    };
    static const char *const forwards[] = {"fullnat", "nat", "direct"};
    for (size_t i = 0; i < RTE_DIM(changes) * RTE_DIM(forwards); i++) {
        open_group(2, true, forwards[i % RTE_DIM(forwards)], 1);
        crash(1);
        connect_at(0, 24);
        reload(0, changes[i / RTE_DIM(forwards)]);
        stop(0);
        start(0, true);
        use_all();
        variants[1] = variants[0];
        start(1, false);
        pass_ms(1000);
        assert_true(sync_rig_is_synchronized(&rig));
        rig.nodes[1].guests.count = 0;
        sync_rig_publish(&rig.nodes[1]);
        sync_rig_publish(&rig.nodes[1]);
        move_all(0, 1);
        use_all();
        close_group(NULL);
    }
}

static void test_guests_leave_with_their_flows(void **state)
{
    open_group(2, true, "fullnat", 1);
    reload(1, (struct variant){"fullnat", .removed_server = 1});
    sync_rig_publish(&rig.nodes[1]);
    assert_false(workers[1]->tables->has_removed_members);
    connect_at(0, 6);
    assert_converges();
    assert_true(workers[1]->tables->has_removed_members);
    for (uint32_t i = 0; i < connection_count; i++)
        disconnect(&connections[i]);
    pass_ms(workers[1]->tables->timeouts_ms[FLOW_TCP_CLOSING] + 5000);
    sync_rig_publish(&rig.nodes[1]);
    assert_false(workers[1]->tables->has_removed_members);
}

// The second node has two workers, and a peer's records reach only one of them.
static void test_one_way_flow_is_not_duplicated(void **state)
{
    for (int is_split = 0; is_split < 2; is_split++) {
        open_group(2, true, "direct", 1);
        move_all(0, 1);
        pass_ms(500);
        connect_at(1, 40);
        assert_converges();
        move_all(1, 0);
        cut(0, 1, is_split);
        pass_ms(2000);
        if (is_split)
            use_all();
        stop(0);
        start(0, true);
        pass_ms(2000);
        cut(0, 1, false);
        assert_converges();
        if (!is_split)
            assert_int_equal(count_flows(1), 40);
        for (uint32_t i = 0; i < 20; i++)
            disconnect(&connections[i]);
        pass_ms(5000);
        move_all(0, 1);
        for (uint32_t i = 20; i < 40; i++)
            disconnect(&connections[i]);
        assert_converges();
        assert_int_equal(count_flows(0) + count_flows(1), 0);
        close_group(NULL);
    }
}

static void test_end_of_a_connection_spares_the_next_one_on_its_ports(void **state)
{
    open_busy_pair("nat", 1);
    cut(0, 1, true);
    disconnect(&connections[0]);
    move_all(0, 1);
    pass_ms(2000);
    connections[0].is_open = true; // the copy takes it for the same connection
    use_all();
    cut(0, 1, false);
    assert_converges();
    assert_int_equal(count_flows(0), 1);
}

// In a crowded table, new entries displace others.
static void test_displaced_copy_stays_a_copy(void **state)
{
    table_size = 1024;
    open_group(2, false, "direct", 1);
    pass_ms(500);
    for (uint32_t i = 0; i < 8; i++) {
        connect_at(1, 100);
        pass_ms(2000);
    }
    assert_converges();
    assert_int_equal(rig.nodes[0].group->sent, 0);
    set_down(0, 1);
    pass_ms(2000);
    use_all();
}

static uint32_t pick_carrier(void)
{
    for (;;) {
        const uint32_t node = below(rig.node_count);
        if (rig.nodes[node].group && rig.nodes[node].role != SYNC_ROLE_PASSIVE)
            return node;
    }
}

static void run_traffic(uint32_t ms)
{
    for (uint32_t step = 0; step < ms / STEP_MS; step++) {
        const uint32_t node = pick_carrier();
        if (below(8) == 0 && !rig.nodes[node].group->is_starting)
            connect_at(node, 1);
        // A third of the connections stay idle.
        const uint32_t index = connection_count > 0 ? below(connection_count) : 0;
        if (index % 3 != 0 && below(6) == 0)
            disconnect(&connections[index]);
        else if (index % 3 != 0)
            use(&connections[index]);
        pass_ms(STEP_MS);
    }
}

static struct variant random_variant(void)
{
    static const char *const forwards[] = {"fullnat", "nat", "direct"};
    return (struct variant){.forward = forwards[below(RTE_DIM(forwards))],
                            .removed_server = below(SERVERS + 1),
                            .lacks_second_vip = below(3) == 0,
                            .has_other_local = below(3) == 0};
}

// The connections that the other node lacks are lost, as they would be in a real crash.
static void fail_over(uint32_t from, uint32_t to)
{
    uint8_t servers[CONNECTIONS_MAX];
    read_table(to, servers);
    for (uint32_t i = 0; i < connection_count; i++)
        connections[i].is_open &= connections[i].node != from || servers[i] != 0;
    if (rig.nodes[from].role != SYNC_ROLE_PASSIVE)
        move_all(from, to);
}

static uint32_t count_running(void)
{
    uint32_t count = 0;
    for (uint32_t node = 0; node < rig.node_count; node++)
        count += rig.nodes[node].group != NULL;
    return count;
}

static void disturb(void)
{
    const uint32_t node = below(rig.node_count);
    const uint32_t other = (node + 1 + below(rig.node_count - 1)) % rig.node_count;
    const uint32_t event = below(8);
    if (!rig.nodes[node].group) {
        start(node, false);
    } else if (event < 2) {
        rig.is_cut[node][other] = !rig.is_cut[node][other];
        rig.is_cut[other][node] = below(4) > 0 && rig.is_cut[node][other];
    } else if (event < 4) {
        reload(node, random_variant());
    } else if (event == 4) {
        set_down(node, below(SERVERS + 1));
    } else if (event == 5 && is_pair) {
        stop(node);
        start(node, true);
    } else if (count_running() == rig.node_count) {
        fail_over(node, other);
        workers[node][0].stage.sync.orders.role = SYNC_ROLE_PASSIVE; // a stop gives up the traffic
        workers[node][worker_count(node) - 1].stage.sync.orders.role = SYNC_ROLE_PASSIVE;
        if (below(2))
            stop(node);
        else
            crash(node);
    }
}

static void heal(void)
{
    const struct variant variant = random_variant();
    memset(rig.is_cut, 0, sizeof(rig.is_cut));
    rig.loss_percent = 1;
    rig.delay_ms_max = 20;
    for (uint32_t node = 0; node < rig.node_count; node++) {
        if (!rig.nodes[node].group)
            start(node, false);
        reload(node, variant);
        set_down(node, 0);
    }
}

static void simulate(uint32_t node_count, bool as_pair)
{
    const char *one = getenv("SEED"), *many = getenv("SEEDS");
    const uint64_t first = one ? strtoull(one, NULL, 10) : 1;
    const uint64_t count = one ? 1 : many ? strtoull(many, NULL, 10) : 8 / TEST_SHARE;
    for (uint64_t seed = first; seed < first + count; seed++) {
        print_message("seed %lu\n", seed);
        open_group(node_count, as_pair, "fullnat", seed);
        for (int episode = 0; episode < 3; episode++) {
            rig.loss_percent = below(20);
            rig.delay_ms_max = below(300);
            for (uint32_t events = 4 + below(12); events > 0; events--) {
                run_traffic(100 + below(2500));
                disturb();
            }
            heal();
            run_traffic(CONVERGE_MS / 2);
            pass_ms(CONVERGE_MS / 2);
            assert_equal_tables();
            assert_true(sync_rig_is_synchronized(&rig));
            const uint32_t from = pick_carrier();
            move_all(from, (from + 1) % node_count);
            use_all();
            pass_ms(2000);
        }
        close_group(NULL);
    }
}

static void test_pair_converges_after_anything(void **state)
{
    simulate(2, true);
}

static void test_three_nodes_converge_after_anything(void **state)
{
    simulate(3, false);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_late_link_gets_the_idle_connections),
        cmocka_unit_test_teardown(test_skipped_flows_are_counted_and_repaired, close_group),
        cmocka_unit_test_teardown(test_peer_that_takes_nothing_gets_a_sample_until_it_reloads,
                                  close_group),
        cmocka_unit_test_teardown(test_busy_nodes_stay_synchronized_without_repairs, close_group),
        cmocka_unit_test_teardown(test_connection_that_ended_during_a_split_is_deleted,
                                  close_group),
        cmocka_unit_test_teardown(test_saved_flows_that_have_ended_do_not_return, close_group),
        cmocka_unit_test_teardown(test_saved_flows_that_the_peer_never_had_are_kept, close_group),
        cmocka_unit_test(test_only_the_carrier_ends_a_connection),
        cmocka_unit_test_teardown(test_active_node_ignores_a_peer_that_ends_its_connections,
                                  close_group),
        cmocka_unit_test(test_flows_of_removed_entries_are_copied_and_restored),
        cmocka_unit_test_teardown(test_guests_leave_with_their_flows, close_group),
        cmocka_unit_test(test_one_way_flow_is_not_duplicated),
        cmocka_unit_test_teardown(test_end_of_a_connection_spares_the_next_one_on_its_ports,
                                  close_group),
        cmocka_unit_test_teardown(test_displaced_copy_stays_a_copy, close_group),
        cmocka_unit_test(test_pair_converges_after_anything),
        cmocka_unit_test(test_three_nodes_converge_after_anything),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
