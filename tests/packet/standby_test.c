// Which server new flows get over time: affinity with open connections and with two workers,
// failover without failback, and fallback servers.
#include <stdio.h>

#include "tests/packet/one_rig.h"
#include "tests/test.h"

#define A "{name: a, address: 10.2.0.11}, "
#define B "{name: b, address: 10.2.0.12}, "
#define C "{name: c, address: 10.2.0.13}, "
#define Y "{name: y, address: 10.2.0.35, fallback: on}, "
#define Z "{name: z, address: 10.2.0.36, fallback: on}, "

#define CLIENT  "10.1.0.10"
#define NOBODY  '-'
#define IN_TURN "forward: direct, balancer: round-robin, affinity: {timeout: 10s}"
#define STAYING "forward: direct, balancer: failover, failback: off"

static uint16_t last_port;
static uint32_t table_size = 8192;

static const char *yaml(const char *pool_keys, const char *members)
{
    static char text[2048];
    snprintf(text, sizeof(text),
             "node: {name: test, cores: [0], flows: {per-worker: %u, udp: 30s}}\nports:\n"
             "  - {name: front, device: net_null0, addresses: [10.1.0.1/16]}\n"
             "  - {name: back, device: net_null1, addresses: [10.2.0.1/24]}\n"
             "pools: [{name: p, %s, health: {check: tcp}, members: [%s]}]\n"
             "vips: [{name: tcp, address: 10.1.0.100, port: 80, protocol: tcp, pool: p},\n"
             "       {name: udp, address: 10.1.0.100, port: 80, protocol: udp, pool: p}]\n",
             table_size, pool_keys, members);
    return text;
}

// The last byte of a server's MAC address is its name.
static void open_one(struct stage_rig *one, const char *pool_keys, const char *members)
{
    rig_open(one, yaml(pool_keys, members));
    rig_neighbour(one, FRONT, CLIENT, client_mac);
    for (const char *name = "abcyz"; *name; name++) {
        char address[IP_TEXT_SIZE];
        snprintf(address, sizeof(address), "10.2.0.%d", 11 + *name - 'a');
        rig_neighbour(one, BACK, address, (const uint8_t[]){2, 0, 0, 0, 1, (uint8_t)*name});
    }
}

static struct frame_spec from_client(const char *client, uint16_t port, uint8_t flags)
{
    struct frame_spec spec = to_front(client, port, "10.1.0.100", 80, flags);
    return with_tcp(spec, flags, 1000 + (flags != SYN), 7001);
}

static int server_at(struct stage_rig *one, const char *client, uint16_t port, uint8_t flags)
{
    struct outcome outcome = rig_put(one, FRONT, from_client(client, port, flags));
    return outcome.kind == OUTCOME_SENT ? outcome.frame.bytes[5] : NOBODY;
}

static int server_of(uint16_t port, uint8_t flags)
{
    return server_at(&rig, CLIENT, port, flags);
}

static int next_server(void)
{
    return server_of(++last_port, SYN);
}

static void from_a(uint16_t port, uint8_t flags)
{
    struct frame_spec spec = from_client("10.2.0.11", 80, flags);
    spec.destination_mac = back_mac;
    spec.destination = CLIENT;
    spec.destination_port = port;
    spec.tcp_sequence = 7000 + !(flags & SYN);
    spec.tcp_acknowledged = 1001;
    assert_int_equal(rig_put(&rig, BACK, spec).kind, OUTCOME_SENT);
}

// Returns the client's port.
static uint16_t establish(int server)
{
    assert_int_equal(next_server(), server);
    if (rig.tables->pools[0]->forward == CONFIG_FORWARD_NAT)
        from_a(last_port, SYN | ACK);
    assert_int_equal(server_of(last_port, ACK), server);
    return last_port;
}

// Runs the worker's scans. Returns the number of packets that they send.
static uint32_t pass_ms(uint32_t ms)
{
    static struct sent sent;
    for (uint32_t end_ms = rig.stage.now_ms + ms; rig.stage.now_ms != end_ms;)
        rig_advance_ms(&rig, RTE_MIN(end_ms - rig.stage.now_ms, 7U));
    rig_burst(&rig, FRONT, NULL, 0, &sent);
    return sent.count;
}

// Reads the table, because a new flow would renew the entry.
static bool is_remembered(void)
{
    struct ip_address client;
    assert_int_equal(ip_parse(CLIENT, &client), ERROR_NONE);
    uint64_t hash = client_hash(rig.stage.owner_key, &client, rig.tables->pools[0]);
    return affinity_find(rig.stage.affinities, hash, rig.stage.now_ms) != AFFINITY_NONE;
}

static void assert_remembered_for(uint32_t ms)
{
    for (uint32_t passed = 0; passed < ms; passed += 100) {
        assert_true(is_remembered());
        pass_ms(100);
    }
}

static void two_workers_give_a_client_one_server(void **state)
{
    static const char *const balancers[] = {"round-robin", "weighted-round-robin",
                                            "least-connections", "two-choices"};
    static struct stage_rig other;
    for (size_t b = 0; b < RTE_DIM(balancers); b++) {
        char keys[128], client[IP_TEXT_SIZE];
        snprintf(keys, sizeof(keys), "forward: direct, balancer: %s, affinity: {timeout: 10s}",
                 balancers[b]);
        open_one(&rig, keys, A B C);
        open_one(&other, keys, A B C);
        struct affinity_table *own = other.stage.affinities;
        other.stage.affinities = rig.stage.affinities;
        uint32_t used = 0;
        for (int i = 1; i <= 60; i++) {
            snprintf(client, sizeof(client), "10.1.1.%d", i);
            int first = server_at(i % 4 ? &rig : &other, client, 1024, SYN);
            assert_int_equal(server_at(i % 4 ? &other : &rig, client, 1025, SYN), first);
            used |= 1U << (first - 'a');
        }
        assert_int_equal(used, 7);
        other.stage.affinities = own;
        rig_close(&other);
        rig_close(&rig);
    }
}

static void the_timeout_counts_from_the_end_of_the_last_connection(void **state)
{
    static const char *const pools[] = {
        IN_TURN, "forward: nat, balancer: round-robin, affinity: {timeout: 10s}"};
    for (size_t p = 0; p < RTE_DIM(pools); p++) {
        open_one(&rig, pools[p], A B);
        const uint16_t ports[] = {establish('a'), establish('a')};
        for (size_t i = 0; i < RTE_DIM(ports); i++) {
            assert_remembered_for(61300); // without a packet
            server_of(ports[i], FIN | ACK);
            if (p == 1)
                from_a(ports[i], FIN | ACK);
        }
        assert_remembered_for(10000);
        assert_false(is_remembered());
        assert_int_equal(next_server(), 'b');
        rig_close(&rig);
    }
}

static void the_timeout_of_a_udp_flow_comes_first(void **state)
{
    open_one(&rig, IN_TURN, A B);
    server_of(53, UDP);
    pass_ms(2000);
    server_of(53, UDP);
    assert_remembered_for(30000 + 10000);
    assert_false(is_remembered());
    rig_close(&rig);
}

static void a_handshake_keeps_no_affinity_alive(void **state)
{
    open_one(&rig, "forward: direct, affinity: {timeout: 1s}", A B);
    next_server();
    assert_remembered_for(1000);
    assert_false(is_remembered());
    assert_int_equal(rig.stage.counters.vips[1].flows, 1);
    rig_close(&rig);
}

static void a_reload_of_the_timeout_loses_no_open_connection(void **state)
{
    open_one(&rig, "forward: direct, balancer: round-robin", A B);
    establish('a');
    rig_reload(&rig, yaml("forward: direct, affinity: {timeout: 1s}", A B));
    pass_ms(500);
    assert_remembered_for(3000);
    rig_reload(&rig, yaml("forward: direct, affinity: {timeout: 1h}", A B));
    assert_remembered_for(70000);
    rig_close(&rig);
}

static void a_table_too_large_for_the_timeout_loses_no_open_connection(void **state)
{
    table_size = 1U << 20;
    open_one(&rig, "forward: direct, balancer: round-robin, affinity: {timeout: 1s}", A B);
    table_size = 8192;
    establish('a');
    assert_remembered_for(20000);
    rig_close(&rig);
}

static void an_old_connection_does_not_bring_its_client_back(void **state)
{
    open_one(&rig, IN_TURN, A B);
    const uint16_t old = establish('a');
    rig_drain(&rig, "p/a");
    assert_int_equal(next_server(), 'b');
    rig_drain(&rig, NULL);
    pass_ms(30000);
    assert_int_equal(server_of(old, FIN | ACK), 'a');
    assert_int_equal(next_server(), 'b');
    rig_close(&rig);
}

struct step {
    const char *down, *drained;
    int server;
};

static void follow(const char *pool_keys, const char *members, const struct step *steps)
{
    open_one(&rig, pool_keys, members);
    for (const struct step *step = steps; step->server; step++) {
        rig.drained = step->drained;
        rig_down(&rig, step->down);
        for (int reloads = 0; reloads < 2; reloads++) {
            int server = next_server();
            if (server != step->server)
                fail_msg("%s, step %td: server %c", pool_keys, step - steps, server);
            rig_reload(&rig, yaml(pool_keys, members));
        }
    }
    rig_close(&rig);
}

static void failover_fails_back_by_default(void **state)
{
    follow("forward: direct, balancer: failover", A B,
           (const struct step[]){{"p/a ", NULL, 'b'}, {NULL, NULL, 'a'}, {0}});
}

static void without_failback_the_current_server_stays(void **state)
{
    static const struct step steps[] = {
        {NULL, NULL, 'a'},   {"p/a ", NULL, 'b'},
        {NULL, NULL, 'b'},   {"p/a p/b p/c ", NULL, 'b'}, // panic
        {NULL, NULL, 'b'},   {"p/a p/b ", NULL, 'c'},
        {"p/a ", NULL, 'c'}, {NULL, "p/b", 'c'},
        {NULL, "p/c", 'a'},                            // the operator fails back
        {NULL, NULL, 'a'},   {"p/b p/c ", "p/a", 'b'}, // panic, without the drained one
        {NULL, NULL, 'a'},   {0},
    };
    follow(STAYING, A B C, steps);
    follow(STAYING ", affinity: {timeout: 1h}", A B C, steps);
}

static void without_failback_a_reload_moves_only_away_from_a_removed_server(void **state)
{
    open_one(&rig, STAYING, B C);
    rig_reload(&rig, yaml(STAYING, A C "{name: renamed, address: 10.2.0.12}"));
    assert_int_equal(next_server(), 'b');
    rig_reload(&rig, yaml(STAYING, C A));
    assert_int_equal(next_server(), 'c');
    rig_reload(&rig, yaml(STAYING, B A C));
    assert_int_equal(next_server(), 'c');
    rig_reload(&rig, yaml("forward: direct, balancer: failover", B A C));
    assert_int_equal(next_server(), 'b');
    rig_close(&rig);
}

static void a_fallback_server_is_the_last_resort_of_every_balancer(void **state)
{
    static const char *const balancers[] = {"maglev",      "ring",
                                            "source-hash", "round-robin",
                                            "two-choices", "weighted-round-robin",
                                            "failover",    "least-connections"};
    static const struct step steps[] = {
        {"p/a ", NULL, 'b'},      {"p/a p/b ", NULL, 'z'},
        {"p/a ", "p/b", 'z'},     {"p/b ", NULL, 'a'},
        {"p/a p/z ", "p/b", 'a'}, // panic
        {"p/a p/b ", "p/a", 'z'}, {0},
    };
    for (size_t b = 0; b < RTE_DIM(balancers); b++) {
        char keys[128];
        snprintf(keys, sizeof(keys), "forward: direct, balancer: %s", balancers[b]);
        follow(keys, Z A B, steps);
    }
}

static void panic_applies_within_the_servers_in_use(void **state)
{
    follow("forward: direct, panic: 0", A Z,
           (const struct step[]){{"p/a ", NULL, 'z'}, {"p/a p/z ", NULL, NOBODY}, {0}});
    follow("forward: direct", A Y Z,
           (const struct step[]){{"p/a p/y ", NULL, 'z'}, {"p/a p/z ", NULL, 'y'}, {0}});
    follow("forward: direct", A Z,
           (const struct step[]){{"p/z ", "p/a", 'z'}, {"p/a ", "p/z", 'a'}, {0}});
    open_one(&rig, "forward: direct, balancer: round-robin, panic: 60", A B Z);
    rig_down(&rig, "p/a ");
    assert_int_equal(next_server() + next_server(), 'a' + 'b');
    rig_close(&rig);
}

static void the_current_server_outlasts_the_fallback(void **state)
{
    follow(STAYING, A B Z,
           (const struct step[]){
               {"p/a ", NULL, 'b'}, {"p/a p/b ", NULL, 'z'}, {NULL, NULL, 'b'}, {0}});
}

static void a_client_returns_from_the_fallback_to_its_own_server(void **state)
{
    open_one(&rig, IN_TURN, A B C Y Z);
    server_at(&rig, "10.1.0.99", 1024, SYN);
    assert_int_equal(next_server(), 'b');
    rig_down(&rig, "p/a p/b p/c ");
    const int fallback = next_server();
    assert_in_range(fallback, 'y', 'z');
    const uint16_t port = establish(fallback);
    pass_ms(30000);
    rig_down(&rig, NULL);
    assert_int_equal(pass_ms(1000), 0);
    assert_int_equal(next_server(), 'b');
    assert_int_equal(server_of(port, ACK), fallback);
    rig_close(&rig);
}

static void flows_leave_a_fallback_server_as_if_it_were_removed(void **state)
{
    static const struct {
        const char *keys;
        uint32_t resets_of_a, resets_of_z;
    } rows[] = {
        {"forward: direct", 0, 0},
        {"forward: direct, reset-connections: down", 1, 0},
        {"forward: direct, reset-connections: down-or-removed", 1, 1},
    };
    for (size_t i = 0; i < RTE_DIM(rows); i++) {
        open_one(&rig, rows[i].keys, A Z);
        establish('a');
        server_of(53, UDP);
        pass_ms(2000);
        assert_int_equal(server_of(53, UDP), 'a');
        rig_down(&rig, "p/a ");
        assert_int_equal(pass_ms(2000), rows[i].resets_of_a);
        assert_int_equal(server_of(53, UDP), 'z');
        const uint16_t port = establish('z');
        assert_int_equal(pass_ms(2000), 0);
        assert_int_equal(server_of(53, UDP), 'z');
        rig_down(&rig, NULL);
        assert_int_equal(pass_ms(2000), rows[i].resets_of_z);
        assert_int_equal(server_of(53, UDP), 'a');
        if (!rows[i].resets_of_z)
            assert_int_equal(server_of(port, ACK), 'z');
        rig_close(&rig);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(two_workers_give_a_client_one_server),
        cmocka_unit_test(the_timeout_counts_from_the_end_of_the_last_connection),
        cmocka_unit_test(the_timeout_of_a_udp_flow_comes_first),
        cmocka_unit_test(a_handshake_keeps_no_affinity_alive),
        cmocka_unit_test(a_reload_of_the_timeout_loses_no_open_connection),
        cmocka_unit_test(a_table_too_large_for_the_timeout_loses_no_open_connection),
        cmocka_unit_test(an_old_connection_does_not_bring_its_client_back),
        cmocka_unit_test(failover_fails_back_by_default),
        cmocka_unit_test(without_failback_the_current_server_stays),
        cmocka_unit_test(without_failback_a_reload_moves_only_away_from_a_removed_server),
        cmocka_unit_test(a_fallback_server_is_the_last_resort_of_every_balancer),
        cmocka_unit_test(panic_applies_within_the_servers_in_use),
        cmocka_unit_test(the_current_server_outlasts_the_fallback),
        cmocka_unit_test(a_client_returns_from_the_fallback_to_its_own_server),
        cmocka_unit_test(flows_leave_a_fallback_server_as_if_it_were_removed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
