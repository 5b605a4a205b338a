// Flows that move from one node to another: the copy must forward exactly as the original does.
#include <netinet/in.h>

#include "base/bytes/byteorder.h"
#include "tests/packet/outcomes.h"
#include "tests/packet/ways.h"

#define MIN_AGE_MS 100U
#define TIMEOUT_MS 60000U

static struct stage_rig old, new, other; // `other` is the second worker of `new`
static struct sync_orders orders;

struct setup {
    const char *pool, *vip; // more keys
    bool v6, nat64, range, hashes;
};
static struct setup setup;

static const struct setup setups[] = {
    {.pool = "forward: nat"},
    {.pool = "forward: nat", .v6 = true},
    {.pool = "forward: nat", .vip = ", syn-proxy: always"},
    {.pool = "forward: fullnat"},
    {.pool = "forward: fullnat", .v6 = true},
    {.pool = "forward: fullnat", .nat64 = true},
    {.pool = "forward: fullnat", .vip = ", syn-proxy: always"},
    {.pool = "forward: fullnat, client-address: proxy-v2"},
    {.pool = "forward: direct"},
    {.pool = "forward: direct", .v6 = true},
    {.pool = "forward: gre"},
    {.pool = "forward: nat", .range = true},
    {.pool = "forward: fullnat", .range = true},
    {.pool = "forward: direct", .range = true},
    {.pool = "forward: static-nat"},
};
static const struct setup fullnat = {.pool = "forward: fullnat"};

static const char *configuration(const char *cores, const char *more)
{
    static char yaml[2048];
    const char *servers = setup.v6 ? "fd00:2::" : "10.2.0.";
    const char *vip = setup.v6 || setup.nat64 ? "fd00:1::100" : "10.1.0.100";
    CHECK(snprintf(yaml, sizeof(yaml),
                   "node: {name: t, cores: %s,%s\n"
                   "  flows: {per-worker: 1024, tcp-established: 60s}}\n" FULLNAT_PORTS
                   "pools: [{name: p, %s, balancer: %s, members: [\n"
                   "  {name: a, address: '%s11'}, {name: b, address: '%s12'}]}]\n"
                   "vips:\n"
                   "- {name: t, address: '%s', port: %s, protocol: tcp, pool: p%s}\n"
                   "- {name: u, address: '%s', port: 80, protocol: udp, pool: p}\n%s",
                   cores, setup.hashes ? " hash-seed: 1," : "", setup.pool,
                   setup.hashes ? "maglev" : "round-robin", servers, servers, vip,
                   setup.range ? "70-90" : "80", setup.vip ? setup.vip : "", vip, more) > 0);
    return yaml;
}

static void open_node(struct stage_rig *rig, const char *cores, uint32_t worker,
                      const struct steer *steer)
{
    rig_open_worker(rig, configuration(cores, ""), worker, steer);
    assert_int_equal(flow_sync_enable(&rig->stage), ERROR_NONE);
    rig_neighbours(rig, FRONT, client_mac, "10.1.0.10", "fd00:1::10");
    rig_neighbour(rig, BACK, setup.v6 ? "fd00:2::11" : "10.2.0.11", member_mac);
    rig_neighbour(rig, BACK, setup.v6 ? "fd00:2::12" : "10.2.0.12",
                  (const uint8_t[]){2, 0, 0, 0, 3, 2});
}

static void open_pair(struct setup with)
{
    setup = with;
    orders =
        (struct sync_orders){.min_age_ms = MIN_AGE_MS, .has_peers = true, .role = SYNC_ROLE_SHARED};
    open_node(&old, "0", 0, NULL);
    open_node(&new, "0", 0, NULL);
}

static int close_pair(void **state)
{
    rig_close(&old);
    rig_close(&new);
    return 0;
}

// A connection, as far as its packets need it.
struct connection {
    uint16_t port;
    uint32_t client_sees; // the server's next sequence number, as the client knows it
    char server[IP_TEXT_SIZE], peer[IP_TEXT_SIZE];
    uint16_t peer_port;
};

static struct sent sent;

static void put(struct stage_rig *rig, uint16_t port, struct frame_spec spec, uint8_t flags)
{
    spec.protocol = flags == UDP ? IPPROTO_UDP : IPPROTO_TCP;
    spec.tcp_flags = flags;
    spec.tcp_numbers = spec.dont_fragment = true;
    rig_put_burst(rig, port, spec, &sent);
}

static struct frame_spec client_spec(const struct connection *connection, uint8_t flags)
{
    const bool v6 = setup.v6 || setup.nat64;
    return (struct frame_spec){.destination_mac = front_mac,
                               .source_mac = client_mac,
                               .source = v6 ? "fd00:1::10" : "10.1.0.10",
                               .destination = v6 ? "fd00:1::100" : "10.1.0.100",
                               .source_port = connection->port,
                               .destination_port = 80,
                               .tcp_sequence = flags == SYN ? 1000 : 1001,
                               .tcp_acknowledged = connection->client_sees};
}

static void client_sends(struct stage_rig *rig, const struct connection *connection, uint8_t flags)
{
    put(rig, FRONT, client_spec(connection, flags), flags);
}

static void server_sends(struct stage_rig *rig, const struct connection *connection, uint8_t flags)
{
    put(rig, BACK,
        (struct frame_spec){.destination_mac = back_mac,
                            .source_mac = member_mac,
                            .source = connection->server,
                            .destination = connection->peer,
                            .source_port = 80,
                            .destination_port = connection->peer_port,
                            .payload_size = flags == ACK ? 10 : 0,
                            .tcp_sequence = flags & SYN ? 5000 : 5001,
                            .tcp_acknowledged =
                                flags & SYN || !strstr(setup.pool, "proxy") ? 1001 : 1029},
        flags);
}

static bool is_two_way(void)
{
    return strstr(setup.pool, "nat") && !strstr(setup.pool, "static");
}

static const uint8_t *sent_transport(void)
{
    return l4_header(&sent.packets[0].frame);
}

static void note_server(struct connection *connection)
{
    assert_int_equal(sent.count, 1);
    const uint8_t *ip = sent.packets[0].frame.bytes + FRAME_IP_AT;
    for (size_t side = 0; side < 2; side++) {
        struct ip_address address = {.bytes = {[10] = 0xff, [11] = 0xff}};
        if (ip[0] >> 4 == 4)
            memcpy(address.bytes + 12, ip + 12 + 4 * side, 4);
        else
            memcpy(address.bytes, ip + 8 + 16 * side, 16);
        ip_format(&address, side ? connection->server : connection->peer);
    }
    connection->peer_port = load_be16(sent_transport());
}

static struct connection connect_at(struct stage_rig *rig, uint16_t port)
{
    struct connection connection = {.port = port, .client_sees = 5001};
    client_sends(rig, &connection, SYN);
    if (setup.vip) {
        connection.client_sees = load_be32(sent_transport() + 4) + 1;
        client_sends(rig, &connection, ACK);
    }
    note_server(&connection);
    if (is_two_way())
        server_sends(rig, &connection, SYN | ACK);
    client_sends(rig, &connection, ACK);
    if (is_two_way())
        server_sends(rig, &connection, ACK);
    return connection;
}

// Moves what `from` has exported to `to`, through the encoding. Returns the number of records.
static uint32_t deliver(struct stage_rig *from, struct stage_rig *to)
{
    uint32_t count = 0;
    for (struct sync_export export; mailbox_receive(from->stage.flow_sync->exports, &export);
         count++) {
        uint8_t bytes[FLOW_RECORD_SIZE_MAX];
        struct cursor cursor = cursor_of(span_of(bytes, flow_record_encode(&export.record, bytes)));
        struct sync_import import = {.origin = SYNC_ORIGIN_FIRST};
        struct sync_route route;
        assert_true(flow_record_decode(&cursor, &import.record));
        if (import.record.kind == FLOW_RECORD_QUERY || import.record.kind == FLOW_RECORD_MOVED) {
            flow_sync_execute(&to->stage, &(struct sync_command){SYNC_IMPORT, .import = import}, 1);
            continue;
        }
        if (!flow_sync_route(to->tables, to->stage.owner_key, &import, &route))
            continue;
        import.home = route.home;
        flow_sync_import(route.home ? &other.stage : &to->stage, &import, 1000);
        if (route.owner != route.home)
            flow_sync_import(route.owner ? &other.stage : &to->stage, &import, 1000);
    }
    return count;
}

// Lets time pass on both nodes. Returns the number of records that they have exchanged.
static uint32_t pass_ms(uint32_t ms)
{
    uint32_t count = 0;
    for (uint32_t step = 0; step < ms / 10; step++) {
        rig_at(&old, old.stage.now_ms + 10);
        rig_at(&new, new.stage.now_ms + 10);
        flow_sync_turn(&old.stage, orders, false);
        flow_sync_turn(&new.stage, orders, false);
        count += deliver(&old, &new) + deliver(&new, &old);
    }
    return count;
}

static void assert_same_forwarding(struct stage_rig *copy, const struct connection *connection,
                                   void (*sends)(struct stage_rig *, const struct connection *,
                                                 uint8_t),
                                   uint8_t flags)
{
    static struct frame expected;
    sends(&old, connection, flags);
    assert_int_equal(sent.count, 1);
    expected = sent.packets[0].frame;
    sends(copy, connection, flags);
    assert_int_equal(sent.count, 1);
    assert_int_equal(sent.packets[0].frame.size, expected.size);
    // NAT64 gives each packet an IPv4 identification of its own.
    const size_t from = setup.nat64 ? FRAME_IP_AT + 12 : 0;
    assert_memory_equal(sent.packets[0].frame.bytes + from, expected.bytes + from,
                        expected.size - from);
}

static void assert_continues(const struct connection *connection, uint8_t flags)
{
    assert_same_forwarding(&new, connection, client_sends, flags);
    if (is_two_way())
        assert_same_forwarding(&new, connection, server_sends, flags);
}

static uint64_t active_flows(const struct stage_rig *rig)
{
    return rig->stage.counters.members[1].flows + rig->stage.counters.members[2].flows;
}

static void test_every_mode_continues_on_the_copy(void **state)
{
    for (size_t i = 0; i < RTE_DIM(setups); i++) {
        struct connection connections[8];
        open_pair(setups[i]);
        for (size_t c = 0; c < RTE_DIM(connections); c++)
            connections[c] = connect_at(&old, (uint16_t)(40000 + c));
        assert_int_equal(pass_ms(MIN_AGE_MS), 0);
        assert_int_equal(pass_ms(5 * MIN_AGE_MS), RTE_DIM(connections));
        assert_int_equal(active_flows(&new), RTE_DIM(connections));
        for (size_t c = 0; c < RTE_DIM(connections); c++)
            assert_continues(&connections[c], ACK);
        close_pair(NULL);
    }
}

static void test_finished_flows_give_way_to_copies_and_open_ones_do_not(void **state)
{
    for (size_t i = 0; i < 4; i++) {
        const bool closes = i % 2;
        open_pair((struct setup){.pool = i < 2 ? "forward: nat" : "forward: direct"});
        const uint32_t own = is_two_way() ? 400 : 800, copies = own / 2;
        for (uint32_t c = 0; c < own; c++) {
            const struct connection connection = connect_at(&new, (uint16_t)(30000 + c));
            if (closes)
                client_sends(&new, &connection, FIN | ACK);
            if (closes && is_two_way())
                server_sends(&new, &connection, FIN | ACK);
        }
        for (uint32_t c = 0; c < copies; c++)
            connect_at(&old, (uint16_t)(40000 + c));
        pass_ms(20 * MIN_AGE_MS);
        assert_int_equal(active_flows(&new), closes ? copies : own + copies / 2); // 1000 entries
        assert_int_equal(new.stage.flow_sync->no_room > 0, !closes);
        assert_int_equal(new.stage.flow_sync->unmatched, 0);
        close_pair(NULL);
    }
}

static void test_udp_continues_on_the_copy(void **state)
{
    open_pair(fullnat);
    struct connection stream = {.port = 40000}, query = {.port = 40001};
    client_sends(&old, &query, UDP);
    note_server(&query);
    server_sends(&old, &query, UDP);
    client_sends(&old, &stream, UDP);
    note_server(&stream);
    server_sends(&old, &stream, UDP);
    client_sends(&old, &stream, UDP);
    client_sends(&new, &stream, UDP); // selects the other server
    assert_int_equal(pass_ms(5 * MIN_AGE_MS), 1);
    assert_continues(&stream, UDP);
}

static void test_floods_and_short_connections_are_not_sent(void **state)
{
    open_pair(fullnat);
    for (uint16_t i = 0; i < 50; i++) {
        client_sends(&old, &(struct connection){.port = 30000 + i}, SYN);
        const struct connection connection = connect_at(&old, 40000 + i);
        assert_int_equal(pass_ms(MIN_AGE_MS / 2), 0);
        client_sends(&old, &connection, FIN | ACK);
        server_sends(&old, &connection, FIN | ACK);
    }
    assert_int_equal(pass_ms(5 * MIN_AGE_MS), 0);
    connect_at(&old, 50000);
    orders.hurry = true;
    assert_int_equal(pass_ms(MIN_AGE_MS), 1);
}

static void test_copy_follows_the_original_to_its_end(void **state)
{
    open_pair(fullnat);
    const struct connection connection = connect_at(&old, 40000);
    uint32_t records = 0;
    for (uint32_t ms = 0; ms < 2 * TIMEOUT_MS; ms += 1000) {
        client_sends(&old, &connection, ACK);
        records += pass_ms(1000);
    }
    assert_in_range(records, 7, 9);
    assert_int_equal(pass_ms(TIMEOUT_MS - 2000), 0);
    assert_continues(&connection, ACK);
    // Each node sees one direction.
    client_sends(&new, &connection, FIN | ACK);
    server_sends(&old, &connection, FIN | ACK);
    pass_ms(5 * MIN_AGE_MS);
    assert_int_equal(active_flows(&old) + active_flows(&new), 0);
    assert_int_equal(pass_ms(TIMEOUT_MS), 0);
    rig_sweep(&new);
    assert_int_equal(new.stage.counters.local_ports[1], 0);
}

static void test_copied_port_is_not_given_out_again(void **state)
{
    open_pair(fullnat);
    const struct connection copied = connect_at(&old, 40000);
    pass_ms(5 * MIN_AGE_MS);
    const struct connection fresh = connect_at(&new, 40001);
    assert_string_equal(fresh.server, copied.server);
    assert_int_not_equal(fresh.peer_port, copied.peer_port);
    assert_continues(&copied, ACK);
}

// Checks that the new node still translates a connection that it opened.
static void assert_stays(const struct connection *local)
{
    struct connection now = *local;
    client_sends(&new, &now, ACK);
    note_server(&now);
    assert_string_equal(now.server, local->server);
    assert_int_equal(now.peer_port, local->peer_port);
}

static void test_local_connection_is_not_displaced(void **state)
{
    open_pair(fullnat);
    connect_at(&old, 39999);
    connect_at(&old, 40000);
    const struct connection local = connect_at(&new, 40000);
    pass_ms(5 * MIN_AGE_MS);
    assert_stays(&local);
}

// Opens a connection that the peer does not hear of.
static struct connection connect_unnoticed(struct stage_rig *rig, uint8_t last_flags)
{
    orders.has_peers = false;
    const struct connection connection = connect_at(rig, 40000);
    client_sends(rig, &connection, last_flags);
    pass_ms(2000);
    orders.has_peers = true;
    return connection;
}

static void test_half_closed_flow_gives_way_to_a_later_connection(void **state)
{
    open_pair((struct setup){.pool = "forward: fullnat", .vip = ", syn-proxy: always"});
    connect_unnoticed(&new, FIN | ACK); // the server's FIN passed a node that then stopped
    connect_at(&old, 39999);
    const struct connection later = connect_at(&old, 40000);
    pass_ms(5 * MIN_AGE_MS);
    assert_continues(&later, ACK);
}

static void test_half_closed_flow_outlasts_an_earlier_connection(void **state)
{
    open_pair(fullnat);
    connect_at(&old, 39999); // so that the nodes select different servers
    connect_unnoticed(&old, ACK);
    const struct connection later = connect_unnoticed(&new, FIN | ACK);
    orders.tables++;
    assert_int_not_equal(pass_ms(5 * MIN_AGE_MS), 0);
    assert_stays(&later);
}

static void test_young_connection_is_fetched(void **state)
{
    for (size_t i = 0; i < RTE_DIM(setups); i++) {
        open_pair(setups[i]);
        pass_ms(10);
        connect_at(&old, 39999);
        const struct connection connection = connect_at(&old, 40000);
        client_sends(&new, &connection, ACK);
        assert_int_equal(sent.count, 0);
        assert_int_equal(rig_drops(&new, DROP_SYNC_PENDING), 1);
        assert_int_equal(deliver(&new, &old), 1);
        assert_int_equal(deliver(&old, &new), 1);
        assert_continues(&connection, ACK);
        close_pair(NULL);
    }
}

static void test_starting_node_does_not_guess(void **state)
{
    for (size_t i = 0; i < RTE_DIM(setups); i++) {
        open_pair(setups[i]);
        new.stage.sync.is_fetching = true;
        const struct connection connection = connect_at(&old, 40000);
        client_sends(&new, &connection, ACK);
        client_sends(&new, &connection, UDP);
        assert_int_equal(rig_drops(&new, DROP_SYNC_PENDING), 2);
        assert_int_equal(flow_table_used(new.stage.flows), 0);
        close_pair(NULL);
    }
}

static void test_unknown_connection_is_picked_up_after_the_wait(void **state)
{
    open_pair(fullnat);
    const struct connection unknown = {.port = 40000};
    pass_ms(10);
    client_sends(&new, &unknown, ACK);
    pass_ms(200);
    client_sends(&new, &unknown, ACK);
    assert_int_equal(rig_drops(&new, DROP_SYNC_PENDING), 2);
    pass_ms(400);
    client_sends(&new, &unknown, ACK);
    assert_int_equal(sent.count, 1);
    orders.has_peers = false;
    pass_ms(10);
    client_sends(&new, &(struct connection){.port = 40001}, ACK);
    assert_int_equal(sent.count, 1);
}

static void test_whole_table_and_access_rules(void **state)
{
    open_pair(fullnat);
    orders.has_peers = false;
    const struct connection connection = connect_at(&old, 40000);
    assert_int_equal(pass_ms(5 * MIN_AGE_MS), 0);
    orders.has_peers = true;
    rig_reload(&new, configuration("0", "access: [{name: no, action: deny}]\n"));
    orders.tables++;
    assert_int_equal(pass_ms(10), 3); // the flow, and the end of both tables
    assert_int_equal(active_flows(&new), 0);
    rig_reload(&new, configuration("0", ""));
    orders.tables++;
    pass_ms(10);
    assert_continues(&connection, ACK);
}

static void test_affinity_of_short_connections_is_sent_once(void **state)
{
    open_pair((struct setup){.pool = "forward: fullnat, affinity: {timeout: 60s}"});
    pass_ms(10);
    struct frame_spec spoofed = client_spec(&(struct connection){.port = 1}, SYN);
    spoofed.source = "10.1.0.77";
    put(&old, FRONT, spoofed, SYN); // takes the first server's turn
    struct connection connection;
    for (uint16_t port = 40000; port < 40010; port++) {
        connection = connect_at(&old, port);
        client_sends(&old, &connection, FIN | ACK);
        server_sends(&old, &connection, FIN | ACK);
    }
    assert_int_equal(pass_ms(5 * MIN_AGE_MS), 1);
    assert_string_equal(connect_at(&new, 50000).server, connection.server);
    // A node that starts gets it with the whole table.
    rig_close(&new);
    open_node(&new, "0", 0, NULL);
    orders.tables++;
    pass_ms(10);
    assert_string_equal(connect_at(&new, 50001).server, connection.server);
}

// Follows the hand-offs of a client's packet from a worker of `new`.
static void client_sends_to_two(struct stage_rig *rig, const struct connection *connection,
                                uint8_t flags)
{
    if (rig == &old) {
        client_sends(rig, connection, flags);
        return;
    }
    static struct frame frame;
    static struct outcome outcome;
    struct frame_spec spec = client_spec(connection, flags);
    spec.protocol = flags == UDP ? IPPROTO_UDP : IPPROTO_TCP;
    spec.tcp_numbers = spec.dont_fragment = true;
    frame_build(&frame, &spec);
    rig_packet(rig, FRONT, &frame, &outcome);
    for (int hop = 0; hop < 2 && outcome.kind == OUTCOME_HANDED; hop++)
        rig_handed(outcome.worker ? &other : &new, HANDOFF_PROCESS, 0, FRONT, &frame, &outcome);
    sent.count = outcome.kind == OUTCOME_SENT;
    sent.packets[0].frame = outcome.frame;
}

static void check_two_workers(struct setup with, const struct steer *steer)
{
    struct connection connections[32];
    open_pair(with);
    rig_close(&new);
    open_node(&new, "0-1", 0, steer);
    open_node(&other, "0-1", 1, steer);
    for (size_t c = 0; c < RTE_DIM(connections); c++) {
        connections[c] = connect_at(&old, (uint16_t)(40000 + c));
        client_sends(&old, &connections[c], UDP);
    }
    pass_ms(2000);
    for (size_t c = 0; c < RTE_DIM(connections); c++) {
        struct connection udp = connections[c];
        client_sends(&old, &udp, UDP);
        note_server(&udp);
        if (is_two_way())
            server_sends(&old, &udp, UDP);
        client_sends(&old, &udp, UDP);
    }
    pass_ms(5 * MIN_AGE_MS);
    assert_int_equal(active_flows(&new) + active_flows(&other), 2 * RTE_DIM(connections));
    for (size_t c = 0; c < 2 * RTE_DIM(connections); c++) {
        struct stage_rig *first = c % 2 ? &other : &new;
        assert_same_forwarding(first, &connections[c / 2], client_sends_to_two, ACK);
        assert_same_forwarding(first, &connections[c / 2], client_sends_to_two, UDP);
    }
    assert_int_equal(active_flows(&new) + active_flows(&other), 2 * RTE_DIM(connections));
    rig_close(&other);
    close_pair(NULL);
}

static void test_another_number_of_workers(void **state)
{
    static struct steer steer;
    uint8_t key[STEER_KEY_BYTES];
    for (size_t i = 0; i < sizeof(key); i++)
        key[i] = (uint8_t)(i * 37 + 11);
    steer_key_fit(key);
    steer_init(&steer, key, 128, 2);
    check_two_workers((struct setup){.pool = "forward: direct", .hashes = true}, NULL);
    check_two_workers(fullnat, NULL);
    check_two_workers(fullnat, &steer);
    check_two_workers((struct setup){.pool = "forward: nat"}, NULL);
    check_two_workers((struct setup){.pool = "forward: direct"}, NULL);
    check_two_workers((struct setup){.pool = "forward: direct"}, &steer);
}

// All connections begin at the first of two workers, which owns only some of them.
static void test_one_way_flow_that_moved_counts_once_and_ends(void **state)
{
    struct connection connections[32];
    open_pair((struct setup){.pool = "forward: static-nat", .hashes = true});
    rig_close(&new);
    open_node(&new, "0-1", 0, NULL);
    open_node(&other, "0-1", 1, NULL);
    for (size_t c = 0; c < RTE_DIM(connections); c++)
        connections[c] = connect_at(&new, (uint16_t)(40000 + c));
    pass_ms(5 * MIN_AGE_MS);
    for (size_t c = 0; c < RTE_DIM(connections); c++)
        client_sends(&old, &connections[c], ACK);
    pass_ms(5 * MIN_AGE_MS);
    assert_true(active_flows(&other) > 0);
    assert_int_equal(active_flows(&new) + active_flows(&other), RTE_DIM(connections));
    for (size_t c = 0; c < RTE_DIM(connections); c++)
        client_sends(&old, &connections[c], c % 2 ? FIN | ACK : WIRE_TCP_RST);
    pass_ms(5 * MIN_AGE_MS);
    assert_int_equal(active_flows(&old) + active_flows(&new) + active_flows(&other), 0);
    // These move, and half of them end, before they are sent.
    for (size_t c = 0; c < RTE_DIM(connections); c++) {
        connections[c] = connect_at(&new, (uint16_t)(50000 + c));
        client_sends(&old, &connections[c], ACK);
        client_sends(&old, &connections[c], c % 2 ? FIN | ACK : ACK);
    }
    pass_ms(5 * MIN_AGE_MS);
    assert_int_equal(active_flows(&new) + active_flows(&other), RTE_DIM(connections) / 2);
    rig_close(&other);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_every_mode_continues_on_the_copy),
        cmocka_unit_test(test_finished_flows_give_way_to_copies_and_open_ones_do_not),
        cmocka_unit_test_teardown(test_udp_continues_on_the_copy, close_pair),
        cmocka_unit_test_teardown(test_floods_and_short_connections_are_not_sent, close_pair),
        cmocka_unit_test_teardown(test_copy_follows_the_original_to_its_end, close_pair),
        cmocka_unit_test_teardown(test_copied_port_is_not_given_out_again, close_pair),
        cmocka_unit_test_teardown(test_local_connection_is_not_displaced, close_pair),
        cmocka_unit_test_teardown(test_half_closed_flow_gives_way_to_a_later_connection,
                                  close_pair),
        cmocka_unit_test_teardown(test_half_closed_flow_outlasts_an_earlier_connection, close_pair),
        cmocka_unit_test(test_young_connection_is_fetched),
        cmocka_unit_test(test_starting_node_does_not_guess),
        cmocka_unit_test_teardown(test_unknown_connection_is_picked_up_after_the_wait, close_pair),
        cmocka_unit_test_teardown(test_whole_table_and_access_rules, close_pair),
        cmocka_unit_test_teardown(test_affinity_of_short_connections_is_sent_once, close_pair),
        cmocka_unit_test(test_another_number_of_workers),
        cmocka_unit_test_teardown(test_one_way_flow_that_moved_counts_once_and_ends, close_pair),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
