// Which member a new flow gets: clients that stay with theirs, and members that warm up.
#include <netinet/in.h>
#include <stdio.h>
#include <string.h>

#include "dataplane/packet/wire/parse.h"
#include "tests/packet/one_rig.h"
#include "tests/test.h"

#define SECOND  "{name: b, address: 10.2.0.12}"
#define MEMBERS "{name: a, address: 10.2.0.11}, " SECOND
#define THIRD   ", {name: c, address: 10.2.0.13}"

#define CONFIGURATION(pool, members)                                             \
    "node: {name: test, cores: [0], flows: {per-worker: 8192}}\n"                \
    "ports:\n"                                                                   \
    "  - {name: front, device: net_null0, addresses: [10.1.0.1/16]}\n"           \
    "  - {name: back, device: net_null1, addresses: [10.2.0.1/24]}\n"            \
    "pools: [{name: p, forward: direct, " pool ", members: [" members "]},\n"    \
    "        {name: q, forward: direct, " pool ", members: [" members "]}]\n"    \
    "vips: [{name: v, address: 10.1.0.100, port: 80, protocol: tcp, pool: p},\n" \
    "       {name: w, address: 10.1.0.101, port: 80, protocol: tcp, pool: q}]\n"

static uint16_t next_port;
static uint8_t syn_or_rst = WIRE_TCP_SYN;

static void open_with(const char *yaml)
{
    rig_open(&rig, yaml);
    meet_numbered_members(3);
}

// The member, 1 to 3, to which a segment of a client's last connection goes; 0: it was dropped.
static int send_from(const char *client, const char *vip, uint8_t flags)
{
    return member_reached(to_front(client, next_port, vip, 80, flags));
}

// The same of his next one.
static int connect_from(const char *client, const char *vip)
{
    next_port++;
    return send_from(client, vip, syn_or_rst);
}

static void assert_stays(const char *client, int member, int times)
{
    for (int i = 0; i < times; i++)
        assert_int_equal(connect_from(client, "10.1.0.100"), member);
}

static void without_affinity_flows_of_a_client_spread(void **state)
{
    open_with(CONFIGURATION("balancer: maglev", MEMBERS));
    int got[4] = {0};
    for (int i = 0; i < 100; i++)
        got[connect_from("10.1.0.10", "10.1.0.100")]++;
    assert_in_range(got[1], 25, 75);
    assert_in_range(got[2], 25, 75);
    rig_close(&rig);
}

#define STICKY  "affinity: {timeout: 10s, prefix-ipv4: 24}, balancer: "
#define IN_TURN STICKY "round-robin"

static void a_client_stays_with_its_member(void **state)
{
    open_with(CONFIGURATION(IN_TURN, MEMBERS));
    int first = connect_from("10.1.1.10", "10.1.0.100");
    int second = connect_from("10.1.2.10", "10.1.0.100");
    assert_true(first != second); // in turn
    assert_stays("10.1.1.10", first, 5);
    assert_stays("10.1.1.99", first, 5); // of the same /24
    assert_stays("10.1.2.10", second, 5);
    // Another pool remembers for itself: there its turn has just begun.
    assert_int_equal(connect_from("10.1.2.10", "10.1.0.101"), first);
    rig_close(&rig);
}

static void a_client_is_forgotten_after_its_time_without_a_new_flow(void **state)
{
    open_with(CONFIGURATION(IN_TURN, MEMBERS));
    int first = connect_from("10.1.1.10", "10.1.0.100");
    rig_at(&rig, 9999);
    assert_stays("10.1.1.10", first, 1); // begins its time anew
    rig_at(&rig, 19998);
    assert_stays("10.1.1.10", first, 1);
    rig_at(&rig, 29998);
    assert_int_equal(connect_from("10.1.1.10", "10.1.0.100"), 3 - first); // whose turn it is
    rig_close(&rig);
}

static void a_client_is_placed_by_its_hash_first_and_stays_when_members_change(void **state)
{
    open_with(CONFIGURATION(STICKY "maglev", MEMBERS));
    int had[64];
    char client[IP_TEXT_SIZE];
    int got[4] = {0};
    for (int i = 0; i < 64; i++) {
        snprintf(client, sizeof(client), "10.1.%d.7", 128 + i);
        had[i] = connect_from(client, "10.1.0.100");
        got[had[i]]++;
        assert_stays(client, had[i], 2);
    }
    assert_in_range(got[1], 16, 48);
    rig_reload(&rig, CONFIGURATION(STICKY "maglev", MEMBERS THIRD));
    for (int i = 0; i < 64; i++) {
        snprintf(client, sizeof(client), "10.1.%d.8", 128 + i);
        assert_stays(client, had[i], 1);
    }
    memset(got, 0, sizeof(got));
    for (int i = 0; i < 64; i++) {
        snprintf(client, sizeof(client), "10.1.%d.8", 64 + i);
        got[connect_from(client, "10.1.0.100")]++;
    }
    assert_true(got[3] > 8); // those that are new go by the new members
    rig_close(&rig);
}

static void a_client_of_a_drained_member_gets_another_and_stays_there(void **state)
{
    open_with(CONFIGURATION(STICKY "maglev", MEMBERS));
    int first = connect_from("10.1.1.10", "10.1.0.100");
    rig_drain(&rig, first == 1 ? "p/a" : "p/b");
    assert_stays("10.1.1.10", 3 - first, 3);
    rig_drain(&rig, NULL);
    assert_stays("10.1.1.10", 3 - first, 3);
    rig_close(&rig);
}

// How many of 1600 connections member b gets.
static int share_of_b(void)
{
    int got = 0;
    for (int i = 0; i < 1600; i++)
        got += connect_from("10.1.0.10", "10.1.0.100") == 2;
    return got;
}

static void assert_near(int got, int expected)
{
    assert_in_range(got, expected - expected / 6 - 12, expected + expected / 6 + 12);
}

static void a_member_that_returns_warms_up_in_steps(void **state)
{
    static const char *const pools[] = {
        CONFIGURATION("slow-start: 16s, balancer: weighted-round-robin", MEMBERS),
        CONFIGURATION("slow-start: 16s, balancer: maglev", MEMBERS),
        CONFIGURATION("slow-start: 16s, balancer: two-choices", MEMBERS),
    };
    for (size_t i = 0; i < sizeof(pools) / sizeof(pools[0]); i++) {
        open_with(pools[i]);
        assert_near(share_of_b(), 800); // at the start all are warm
        assert_true(rig.tables->next_share_ns == 0);
        rig_close(&rig);

        open_with(pools[i]);
        rig_drain(&rig, "p/b");
        rig_drain(&rig, NULL);
        static const struct {
            uint32_t at_ms;
            int sixteenths;
        } steps[] = {{0, 1}, {999, 1}, {1000, 2}, {7500, 8}, {14999, 15}};
        for (size_t s = 0; s < sizeof(steps) / sizeof(steps[0]); s++) {
            rig_at(&rig, steps[s].at_ms);
            rig_drain(&rig, NULL); // compiles as it is now
            const struct tables_pool *pool = rig.tables->pools[0];
            assert_int_equal(pool->weights[1].held_back, 16 - steps[s].sixteenths);
            assert_int_equal(pool->weights[0].held_back, 0);
            uint64_t begin_ns = rig.now_ns - steps[s].at_ms * 1000000ull;
            assert_true(rig.tables->next_share_ns ==
                        begin_ns + (uint64_t)steps[s].sixteenths * 1000000000u);
        }
        assert_near(share_of_b(), 1600 * 15 / 31);
        rig_at(&rig, 15000);
        rig_drain(&rig, NULL);
        assert_int_equal(rig.tables->pools[0]->weights[1].held_back, 0);
        assert_true(rig.tables->next_share_ns == 0);
        rig_close(&rig);
    }
}

// A client that only ends connections has none: it is not remembered, pushes nobody out, and takes
// no turn.
static void what_ends_a_connection_takes_no_place(void **state)
{
    open_with(CONFIGURATION(IN_TURN, MEMBERS));
    assert_int_equal(connect_from("10.1.1.10", "10.1.0.100"), 1);
    syn_or_rst = WIRE_TCP_RST;
    int resets = 0; // by hash, so to either
    char client[IP_TEXT_SIZE];
    for (int i = 0; i < 32; i++) {
        snprintf(client, sizeof(client), "10.1.%d.10", 2 + i);
        resets += connect_from(client, "10.1.0.100") == 2;
    }
    assert_in_range(resets, 4, 28);
    syn_or_rst = WIRE_TCP_SYN;
    for (int i = 0; i < 32; i++) {
        snprintf(client, sizeof(client), "10.1.%d.10", 2 + i);
        assert_int_equal(connect_from(client, "10.1.0.100"), 2 - i % 2);
    }
    rig_close(&rig);
}

// More clients than there is room for, all of whom are served.
static void fill_affinities(void)
{
    char client[IP_TEXT_SIZE];
    for (int i = 0; i < 4096; i++) {
        snprintf(client, sizeof(client), "10.%d.%d.10", 16 + i / 256, i % 256);
        assert_int_not_equal(connect_from(client, "10.1.0.100"), 0);
        send_from(client, "10.1.0.100", WIRE_TCP_ACK);
    }
    assert_true(*rig.stage.counters.affinities_evicted > 2048);
}

// Whom there is no room to remember until one of his connections is complete.
static void first_connections_of_a_client_agree_where_there_is_no_room_for_him(void **state)
{
    static const char *const pools[] = {CONFIGURATION(IN_TURN, MEMBERS),
                                        CONFIGURATION(STICKY "least-connections", MEMBERS)};
    for (size_t p = 0; p < sizeof(pools) / sizeof(pools[0]); p++) {
        open_with(pools[p]);
        fill_affinities();
        int got[4] = {0};
        char client[IP_TEXT_SIZE];
        for (int i = 0; i < 32; i++) {
            snprintf(client, sizeof(client), "10.1.%d.10", 1 + i);
            int first = connect_from(client, "10.1.0.100");
            assert_stays(client, first, 5);
            got[first]++;
        }
        assert_in_range(got[1], 8, 24);
        rig_close(&rig);
    }
}

static void a_cold_member_gets_a_sixteenth_of_its_share(void **state)
{
    open_with(CONFIGURATION("slow-start: 16s", MEMBERS));
    rig_reload(&rig, CONFIGURATION("slow-start: 16s", "{name: a, address: 10.2.0.11}"));
    rig_reload(&rig, CONFIGURATION("slow-start: 16s", MEMBERS));
    assert_near(share_of_b(), 1600 / 17);
    // One that goes while it warms up begins anew when it returns.
    rig_at(&rig, 8000);
    rig_drain(&rig, "p/b");
    rig_drain(&rig, NULL);
    assert_int_equal(rig.tables->pools[0]->weights[1].held_back, 15);
    // Without slow start it has its share at once.
    rig_reload(&rig, CONFIGURATION("balancer: maglev", MEMBERS));
    assert_near(share_of_b(), 800);
    rig_close(&rig);
}

// Which members clients with these addresses get by a new connection.
#define CLIENTS 256
static void connect_all(int *members)
{
    char client[IP_TEXT_SIZE];
    for (int i = 0; i < CLIENTS; i++) {
        snprintf(client, sizeof(client), "10.1.7.%d", i);
        next_port = 999;
        members[i] = connect_from(client, "10.1.0.101");
    }
}

static void a_member_that_is_down_gets_nothing_new_and_returns_slowly(void **state)
{
    open_with(CONFIGURATION("slow-start: 16s, balancer: maglev", MEMBERS THIRD));
    while (connect_from("10.1.0.10", "10.1.0.100") != 2)
        ;
    rig_down(&rig, "p/b ");
    assert_int_equal(send_from("10.1.0.10", "10.1.0.100", WIRE_TCP_ACK), 2);
    assert_int_equal(share_of_b(), 0);
    rig_down(&rig, NULL);
    assert_near(share_of_b(), 1600 / 33);
    rig_close(&rig);
}

static void only_flows_of_who_is_down_go_elsewhere(void **state)
{
    int before[CLIENTS], after[CLIENTS], moved = 0;
    open_with(CONFIGURATION("balancer: ring", MEMBERS THIRD));
    connect_all(before);
    rig_close(&rig);
    open_with(CONFIGURATION("balancer: ring", MEMBERS THIRD)); // knows none of those flows
    rig_down(&rig, "q/b ");
    connect_all(after);
    for (int i = 0; i < CLIENTS; i++) {
        assert_true(before[i] == 2 ? after[i] != 2 : after[i] == before[i]);
        moved += before[i] == 2;
    }
    assert_true(moved > 0);
    rig_close(&rig);
}

// As if none were down: with all of their share at once, but without who was drained.
static void where_too_few_are_up_all_are_used(void **state)
{
    open_with(CONFIGURATION("slow-start: 16s, balancer: maglev", MEMBERS));
    rig_down(&rig, "p/b ");
    assert_int_equal(share_of_b(), 0); // half of them is enough
    rig_down(&rig, "p/a p/b ");
    assert_near(share_of_b(), 800);
    assert_true(rig.tables->next_share_ns == 0);
    rig_drain(&rig, "p/b");
    assert_int_equal(share_of_b(), 0);
    rig_drain(&rig, "p/a");
    assert_int_equal(share_of_b(), 1600);
    rig_close(&rig);
}

// Bit N is set if member N got a new flow; bit 0 if one was dropped.
static uint32_t members_in_use(void)
{
    uint32_t used = 0;
    for (int i = 0; i < 200; i++) {
        next_port++;
        used |= 1u << send_from("10.1.0.2", "10.1.0.100", WIRE_TCP_SYN);
    }
    return used;
}

static void the_panic_threshold_decides_about_dead_members(void **state)
{
    static const struct {
        const char *configuration, *down;
        uint32_t used;
    } rows[] = {
        {CONFIGURATION("balancer: maglev", MEMBERS THIRD), "p/a p/b ", 0x8},
        {CONFIGURATION("balancer: round-robin", MEMBERS THIRD), "p/a p/b ", 0x8},
        {CONFIGURATION("balancer: failover", MEMBERS THIRD), "p/a p/b ", 0x8},
        {CONFIGURATION("balancer: failover, panic: 50", MEMBERS THIRD), "p/a p/b ", 0x8},
        {CONFIGURATION("balancer: maglev, panic: 50", MEMBERS THIRD), "p/a p/b ", 0xe},
        {CONFIGURATION("balancer: maglev", MEMBERS THIRD), "p/a p/b p/c ", 0xe},
        {CONFIGURATION("balancer: failover", MEMBERS THIRD), "p/a p/b p/c ", 0x2},
        {CONFIGURATION("balancer: maglev, panic: 0", MEMBERS THIRD), "p/a p/b p/c ", 0x1},
    };
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        open_with(rows[i].configuration);
        rig_down(&rig, rows[i].down);
        assert_int_equal(members_in_use(), rows[i].used);
        rig_close(&rig);
    }
}

// Packets of several flows that all begin in one burst, so many of each; a packet's source port
// says which flow it is of.
static void begin_in_a_burst(uint32_t flows, uint32_t packets_each)
{
    static struct frame frames[STAGE_BURST];
    static struct sent sent;
    uint32_t count = 0;
    assert_true(flows * packets_each <= STAGE_BURST);
    for (uint32_t i = 0; i < flows * packets_each; i++) {
        uint16_t port = (uint16_t)(next_port + 1 + i / packets_each);
        struct frame_spec spec = to_front("10.1.0.10", port, "10.1.0.100", 80, SYN);
        frame_build(&frames[count++], &spec);
    }
    next_port = (uint16_t)(next_port + flows);
    rig_burst(&rig, 0, frames, count, &sent);
    assert_int_equal(sent.count, count);
}

// However many packets of new flows come together: in turn, and by load, each flow counts once.
static void flows_that_begin_together_spread_as_if_one_by_one(void **state)
{
    static const char *const pools[] = {
        CONFIGURATION("balancer: round-robin", MEMBERS),
        CONFIGURATION("balancer: weighted-round-robin", MEMBERS),
        CONFIGURATION("balancer: least-connections", MEMBERS),
    };
    static const struct {
        uint32_t flows, packets_each;
    } bursts[] = {{32, 1}, {16, 2}, {1, 2}, {1, 2}, {8, 4}};
    for (size_t i = 0; i < sizeof(pools) / sizeof(pools[0]); i++) {
        open_with(pools[i]);
        for (size_t b = 0; b < sizeof(bursts) / sizeof(bursts[0]); b++)
            begin_in_a_burst(bursts[b].flows, bursts[b].packets_each);
        const struct tables_pool *pool = rig.tables->pools[0];
        for (uint32_t m = 0; m < 2; m++)
            assert_int_equal(rig.stage.counters.members[pool->members[m]].flows, 29);
        rig_close(&rig);
    }
}

// Each flow is the first of its worker.
static void workers_take_their_turns_from_one_sequence(void **state)
{
    open_with(CONFIGURATION("balancer: round-robin", MEMBERS));
    int first = connect_from("10.1.1.10", "10.1.0.100");
    rig.stage.cursors[rig.tables->pools[0]->slot].turns = (struct balance_turns){.end = 0};
    assert_int_not_equal(connect_from("10.1.2.10", "10.1.0.100"), first);
    rig_close(&rig);
}

// The last worker holds 1,000 flows of the first server.
static void loads_count_for_the_node_within_a_budget(void **state)
{
    static const char *const pools[] = {CONFIGURATION("balancer: least-connections", MEMBERS),
                                        CONFIGURATION("balancer: two-choices", MEMBERS)};
    for (size_t i = 0; i < RTE_DIM(pools); i++) {
        struct tally last[8] = {0};
        int quiet[3] = {0}, busy[3] = {0};
        open_with(pools[i]);
        last[rig.tables->pools[0]->members[0]].flows = 1000;
        rig.stage.flow_counts[63] = &last->flows;
        rig.tables->workers = 64;
        for (int flow = 0; flow < 256; flow++)
            (flow < 128 ? quiet : busy)[connect_from("10.1.1.10", "10.1.0.100")]++;
        assert_in_range(quiet[2], 120, 128);
        assert_in_range(busy[1], 112, 128);
        rig.stage.now_ms += 100;
        for (int flow = 0; flow < 128; flow++)
            quiet[connect_from("10.1.1.10", "10.1.0.100")]++;
        assert_in_range(quiet[2], 240, 256);
        rig_close(&rig);
    }
}

#define ONE_FULL(balancer)                                                \
    CONFIGURATION("rate-limits: [l], balancer: " balancer, MEMBERS THIRD) \
    "rate-limits: [{name: l, key: server, rate: 9999/h, overrides: [{key: a, rate: 1/h}]}]\n"

static void a_full_server_counts_as_absent(void **state)
{
    static const struct {
        const char *full, *absent;
        int differences; // of 200, at most
    } rows[] = {
        {ONE_FULL("ring"), CONFIGURATION("balancer: ring", SECOND THIRD), 1},
        {ONE_FULL("maglev"), CONFIGURATION("balancer: maglev", SECOND THIRD), 7},
        {ONE_FULL("round-robin"), NULL, 0},
        {ONE_FULL("least-connections"), NULL, 0},
    };
    for (size_t i = 0; i < RTE_DIM(rows); i++) {
        int servers[200], got[4] = {0}, differences = 0;
        open_with(rows[i].full);
        next_port = 0;
        for (size_t n = 0; n < RTE_DIM(servers); n++)
            got[servers[n] = connect_from("10.1.0.10", "10.1.0.100")]++;
        rig_close(&rig);
        assert_int_equal(got[1], 1);
        if (!rows[i].absent) {
            assert_in_range(got[2], 98, 101);
            continue;
        }
        open_with(rows[i].absent);
        next_port = 0;
        for (size_t n = 0; n < RTE_DIM(servers); n++)
            differences += servers[n] != connect_from("10.1.0.10", "10.1.0.100");
        rig_close(&rig);
        assert_in_range(differences, 1, rows[i].differences);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(loads_count_for_the_node_within_a_budget),
        cmocka_unit_test(workers_take_their_turns_from_one_sequence),
        cmocka_unit_test(a_full_server_counts_as_absent),
        cmocka_unit_test(without_affinity_flows_of_a_client_spread),
        cmocka_unit_test(a_client_stays_with_its_member),
        cmocka_unit_test(a_client_is_forgotten_after_its_time_without_a_new_flow),
        cmocka_unit_test(a_client_is_placed_by_its_hash_first_and_stays_when_members_change),
        cmocka_unit_test(a_client_of_a_drained_member_gets_another_and_stays_there),
        cmocka_unit_test(a_member_that_returns_warms_up_in_steps),
        cmocka_unit_test(flows_that_begin_together_spread_as_if_one_by_one),
        cmocka_unit_test(what_ends_a_connection_takes_no_place),
        cmocka_unit_test(first_connections_of_a_client_agree_where_there_is_no_room_for_him),
        cmocka_unit_test(a_cold_member_gets_a_sixteenth_of_its_share),
        cmocka_unit_test(a_member_that_is_down_gets_nothing_new_and_returns_slowly),
        cmocka_unit_test(only_flows_of_who_is_down_go_elsewhere),
        cmocka_unit_test(where_too_few_are_up_all_are_used),
        cmocka_unit_test(the_panic_threshold_decides_about_dead_members),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
