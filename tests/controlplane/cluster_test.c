// Members of a cluster with their disks, their clocks and the network between them, in one process.
// A seed decides what happens to them; what Raft promises must hold through all of it.
//
//   SEEDS=100000 cluster_test 'what*'   more of it
//   SEED=17 cluster_test 'what*'        one seed again
#include <stdlib.h>

#include "tests/controlplane/service.h"
#include "tests/seeds.h"
#include "tests/test.h"

#define STEPS          400u
#define STEP_MS_MAX    12u
#define CLOCK_MS_MAX   400u
#define PATIENCE_MS    20000u
#define SEEDS_FLAWED   3000u // in which a flaw should be seen
#define LARGE_COMMANDS 1500u // 100 KB

static bool is_well(const struct simulation *simulation)
{
    return simulation->judge.why[0] == '\0';
}

static bool by_chance(struct simulation *simulation, uint32_t one_in)
{
    return random_below(&simulation->random, one_in) == 0;
}

static struct actor *anybody(struct simulation *simulation)
{
    return &simulation->actors[random_below(&simulation->random, NETWORK_MEMBERS)];
}

// To an address that differs from its own in the case of a letter: the network finds it there, too.
static enum error move(struct replica *leader, const struct member *member)
{
    char address[8];
    snprintf(address, sizeof(address), "%s", member->address);
    address[0] ^= 'm' ^ 'M';
    return replica_move(leader, member->id, address);
}

// Who is no voter gets a bit nearer to it; now and then somebody leaves.
static void change_members(struct simulation *simulation)
{
    struct actor *leader = simulation_leader(simulation), *other = anybody(simulation);
    struct membership membership;
    if (!leader)
        return;
    replica_members(leader->replica, &membership);
    const struct member *member = membership_find(&membership, other->id);
    enum error error;
    if (!member)
        error = replica_add(leader->replica, other->id, other->address);
    else if (by_chance(simulation, 3))
        error = membership.count > 2 ? replica_remove(leader->replica, other->id) : ERROR_REFUSED;
    else if (by_chance(simulation, 4))
        error = replica_assign(leader->replica, other->id, MEMBER_STANDBY);
    else if (by_chance(simulation, 4))
        error = move(leader->replica, member);
    else
        error = replica_assign(leader->replica, other->id, MEMBER_VOTER);
    simulation->changes += !error;
}

// Who has most to lose from a cut of the power.
static struct actor *somebody_writing(struct simulation *simulation)
{
    struct actor *actor = anybody(simulation);
    for (uint32_t i = 0; i < NETWORK_MEMBERS && !actor->disk.begin; i++)
        actor = &simulation->actors[actor->id % NETWORK_MEMBERS];
    return actor;
}

// Some are back at once, in time for the same election.
static void crash(struct actor *actor)
{
    if (actor->replica)
        simulation_crash(actor);
    if (!actor->replica && by_chance(actor->simulation, 2))
        simulation_start(actor);
}

// Nobody hears it, and it does not notice how long.
static void leave_alone(struct simulation *simulation, struct actor *actor)
{
    network_split(&simulation->network, 1u << actor->id);
    if (by_chance(simulation, 2))
        actor->clock_ms -= CLOCK_MS_MAX;
}

static void suffer(struct simulation *simulation)
{
    struct actor *actor = anybody(simulation);
    switch (random_below(&simulation->random, 10)) {
    case 0:
    case 1:
        network_split(&simulation->network, random_next(&simulation->random));
        break;
    case 2:
    case 3:
        network_heal(&simulation->network);
        break;
    case 4:
        crash(somebody_writing(simulation));
        break;
    case 8:
        for (uint32_t i = 0; i < NETWORK_MEMBERS; i++)
            if (by_chance(simulation, 2))
                crash(&simulation->actors[i]);
        break;
    case 9:
        if (simulation_leader(simulation))
            leave_alone(simulation, simulation_leader(simulation));
        break;
    case 5:
        actor->clock_ms +=
            (int64_t)random_below(&simulation->random, 2 * CLOCK_MS_MAX) - (int64_t)CLOCK_MS_MAX;
        break;
    case 6:
        actor->disk_ms_max = by_chance(simulation, 2) ? 5 : 200;
        break;
    case 7:
        simulation->network.loss = by_chance(simulation, 2) ? 0 : 20;
        simulation->network.delay_ms_max = by_chance(simulation, 2) ? 10 : 60;
        simulation->network.bytes_per_ms = by_chance(simulation, 4) ? 20 : 0;
        break;
    }
}

static void step(struct simulation *simulation)
{
    struct actor *leader = simulation_leader(simulation), *actor = anybody(simulation);
    simulation_pass(simulation, random_below(&simulation->random, STEP_MS_MAX));
    if (leader && leader->replica && by_chance(simulation, 2))
        simulation_submit(leader);
    if (actor->replica && by_chance(simulation, 2))
        simulation_submit(actor);
    if (actor->replica && by_chance(simulation, 2))
        simulation_read(actor);
    if (!actor->replica && by_chance(simulation, 5))
        simulation_start(actor);
    if (simulation->service)
        service_step(simulation);
    if (by_chance(simulation, 15))
        suffer(simulation);
    if (by_chance(simulation, 20))
        change_members(simulation);
    if (leader && leader->replica && by_chance(simulation, 50))
        replica_transfer(leader->replica, actor->id);
}

static void heal(struct simulation *simulation)
{
    network_heal(&simulation->network);
    simulation->network.loss = simulation->network.bytes_per_ms = 0;
    simulation->network.delay_ms_max = 10;
    simulation->now_ms += CLOCK_MS_MAX * STEPS; // no clock stands still any more
    for (uint32_t i = 0; i < NETWORK_MEMBERS; i++) {
        struct actor *actor = &simulation->actors[i];
        actor->clock_ms = 0;
        actor->disk_ms_max = 5;
        if (!actor->replica)
            simulation_start(actor);
    }
}

// Whether all who should have what is agreed on do, and something new was.
static bool is_together(struct simulation *simulation, uint64_t count)
{
    struct actor *leader = simulation_leader(simulation);
    struct membership membership;
    if (!leader || simulation->judge.told <= count)
        return false;
    replica_members(leader->replica, &membership);
    for (uint32_t i = 0; i < membership.count; i++) {
        const struct member *member = &membership.members[i];
        if (member->role != MEMBER_SPARE &&
            simulation->actors[member->id - 1].state.count != simulation->judge.count)
            return false;
    }
    return true;
}

static void end(struct simulation *simulation)
{
    heal(simulation);
    uint64_t count = simulation->judge.count;
    for (uint32_t ms = 0; ms < PATIENCE_MS && is_well(simulation); ms += 10) {
        struct actor *leader = simulation_leader(simulation);
        if (leader && ms % 500 == 0)
            simulation_submit(leader);
        simulation_pass(simulation, 10);
        if (is_together(simulation, count))
            return;
    }
    judge_accuse(&simulation->judge, "they do not come together");
}

static void run(struct simulation *simulation, uint64_t seed, enum flaw flaw)
{
    simulation_init(simulation, seed, flaw, seed % 4 == 0 ? 0 : 2 + seed % 4);
    for (uint32_t i = 0; i < STEPS && is_well(simulation); i++)
        step(simulation);
    if (is_well(simulation))
        end(simulation);
}

static void what_raft_promises_holds(void **state)
{
    static struct simulation simulation;
    uint64_t first = seeds_first(), count = seeds_count(1000 / TEST_SHARE);
    uint64_t commands = 0, reads = 0, snapshots = 0, crashes = 0, changes = 0;
    for (uint64_t seed = first; seed < first + count; seed++) {
        run(&simulation, seed, FLAW_NONE);
        if (!is_well(&simulation))
            fail_msg("SEED=%lu: %s", seed, simulation.judge.why);
        commands += simulation.judge.count;
        reads += simulation.reads;
        snapshots += simulation.snapshots;
        crashes += simulation.crashes;
        changes += simulation.changes;
        simulation_fini(&simulation);
    }
    print_message("%lu runs: %lu commands, %lu reads, %lu snapshots, %lu crashes, %lu changes\n",
                  count, commands, reads, snapshots, crashes, changes);
}

static void a_seed_is_always_the_same_run(void **state)
{
    static struct simulation runs[2];
    for (uint64_t seed = 1; seed <= 5; seed++) {
        for (uint32_t i = 0; i < 2; i++) {
            run(&runs[i], seed, FLAW_NONE);
            simulation_fini(&runs[i]);
        }
        assert_int_equal(runs[0].random.state[0], runs[1].random.state[0]);
        assert_int_equal(runs[0].judge.count, runs[1].judge.count);
    }
}

static void a_flaw_is_seen(enum flaw flaw)
{
    static struct simulation simulation;
    for (uint64_t seed = 1; seed <= SEEDS_FLAWED; seed++) {
        run(&simulation, seed, flaw);
        bool is_seen = !is_well(&simulation);
        if (is_seen)
            print_message("SEED=%lu: %s\n", seed, simulation.judge.why);
        simulation_fini(&simulation);
        if (is_seen)
            return;
    }
    fail_msg("it is not seen");
}

static void votes_that_are_sent_before_they_last_are_seen(void **state)
{
    a_flaw_is_seen(FLAW_VOTE_EARLY);
}

static void entries_that_are_acknowledged_before_they_last_are_seen(void **state)
{
    a_flaw_is_seen(FLAW_APPEND_EARLY);
}

static void reads_that_ask_nobody_are_seen(void **state)
{
    a_flaw_is_seen(FLAW_READ_ALONE);
}

static void votes_that_are_forgotten_are_seen(void **state)
{
    a_flaw_is_seen(FLAW_VOTE_FORGOTTEN);
}

static void pass(struct simulation *simulation, uint32_t ms)
{
    for (uint32_t i = 0; i < ms; i += 2)
        simulation_pass(simulation, 2);
}

// Submits one entry that needs ten election timeouts to reach the followers. Returns the leader.
static struct actor *submit_over_slow_links(struct simulation *simulation, uint64_t seed,
                                            enum flaw flaw)
{
    simulation_init(simulation, seed, flaw, seed % 2 ? 5 : 3);
    pass(simulation, 2000);
    struct actor *leader = simulation_leader(simulation);
    assert_non_null(leader);
    simulation->network.bytes_per_ms = 100;
    for (uint32_t i = 0; i < LARGE_COMMANDS; i++)
        simulation_submit(leader);
    return leader;
}

static bool keeps_leader_over_slow_links(uint64_t seed, enum flaw flaw)
{
    static struct simulation simulation;
    struct actor *leader = submit_over_slow_links(&simulation, seed, flaw);
    uint64_t term = replica_term(leader->replica);
    pass(&simulation, 900);
    assert_int_equal(simulation.judge.count, 0);
    pass(&simulation, 600);
    bool keeps = is_well(&simulation) && simulation.judge.count == LARGE_COMMANDS &&
                 simulation_leader(&simulation) == leader && replica_term(leader->replica) == term;
    simulation_fini(&simulation);
    return keeps;
}

static void a_slow_entry_causes_no_election(void **state)
{
    for (uint64_t seed = 1; seed <= 10; seed++)
        assert_true(keeps_leader_over_slow_links(seed, FLAW_NONE));
    assert_false(keeps_leader_over_slow_links(1, FLAW_NO_PULSES));
}

static void a_leader_that_is_cut_off_during_a_slow_entry_is_replaced(void **state)
{
    static struct simulation simulation;
    for (uint64_t seed = 1; seed <= 10; seed++) {
        struct actor *leader = submit_over_slow_links(&simulation, seed, FLAW_NONE);
        pass(&simulation, 200);
        for (uint32_t i = 0; i < NETWORK_MEMBERS; i++) // the entry keeps flowing
            simulation.network.ways[leader->id - 1][i].is_cut = true;
        pass(&simulation, 700);
        assert_non_null(simulation_leader(&simulation));
        assert_ptr_not_equal(simulation_leader(&simulation), leader);
        assert_false(leader->replica->leads);
        simulation_fini(&simulation);
    }
}

// Runs with clients of keys and locks. False: one was not well, which is told.
static bool serve(uint64_t first, uint64_t count, enum flaw flaw)
{
    static struct service service;
    static struct simulation simulation;
    size_t requests = 0;
    simulation.service = &service;
    for (uint64_t seed = first; seed < first + count; seed++) {
        service_init(&service, seed);
        run(&simulation, seed, flaw);
        service_judge(&simulation);
        requests += service.clients.count;
        simulation_fini(&simulation);
        service_fini(&service);
        if (!is_well(&simulation)) {
            print_message("SEED=%lu: %s\n", seed, simulation.judge.why);
            return false;
        }
    }
    print_message("%lu runs: %zu requests\n", count, requests);
    return true;
}

static void keys_and_locks_are_linearizable(void **state)
{
    uint64_t count = seeds_count(100 / TEST_SHARE);
    assert_true(serve(seeds_first(), count, FLAW_NONE));
}

static void reads_without_a_read_index_are_seen(void **state)
{
    assert_false(serve(1, SEEDS_FLAWED, FLAW_READ_STALE));
}

static void retries_that_count_twice_are_seen(void **state)
{
    assert_false(serve(1, SEEDS_FLAWED, FLAW_RETRY_ANEW));
}

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(what_raft_promises_holds),
        cmocka_unit_test(a_seed_is_always_the_same_run),
        cmocka_unit_test(votes_that_are_sent_before_they_last_are_seen),
        cmocka_unit_test(entries_that_are_acknowledged_before_they_last_are_seen),
        cmocka_unit_test(reads_that_ask_nobody_are_seen),
        cmocka_unit_test(votes_that_are_forgotten_are_seen),
        cmocka_unit_test(a_slow_entry_causes_no_election),
        cmocka_unit_test(a_leader_that_is_cut_off_during_a_slow_entry_is_replaced),
        cmocka_unit_test(keys_and_locks_are_linearizable),
        cmocka_unit_test(reads_without_a_read_index_are_seen),
        cmocka_unit_test(retries_that_count_twice_are_seen),
    };
    if (argc > 1)
        cmocka_set_test_filter(argv[1]);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
