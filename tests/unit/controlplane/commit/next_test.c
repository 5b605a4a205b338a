#include "tests/unit/controlplane/commit/rig.h"

#include "base/hash/random.h"

#define NODES       3
#define ENTRIES_MAX 4096
#define HISTORIES   (100 / TEST_SHARE)

struct logged {
    uint64_t ms;
    const char *method; // NULL: time alone
    json_t *arguments;
};

// Three nodes, each with its machine somewhere in the log, its own clock, and its data plane.
struct world {
    struct random random;
    struct logged log[ENTRIES_MAX];
    uint32_t entries;
    uint64_t ms;
    struct commit *machines[NODES];
    uint32_t applied[NODES];
    struct commit_node nodes[NODES];
    bool stopped[NODES];
};

static void append(struct world *world, const char *method, json_t *arguments)
{
    assert_true(world->entries < ENTRIES_MAX);
    world->log[world->entries++] = (struct logged){world->ms, method, arguments};
}

static void apply(struct world *world, uint32_t node, uint32_t most)
{
    struct commit *machine = world->machines[node];
    for (; most > 0 && world->applied[node] < world->entries; most--) {
        const struct logged *entry = &world->log[world->applied[node]++];
        if (entry->method)
            json_decref(command(machine, entry->ms, entry->method, json_incref(entry->arguments)));
        else
            commit_machine.advance(machine, (struct machine_time){.ms = entry->ms});
    }
}

// Does what a node is told to. False: nothing was to be done.
static bool act(struct world *world, uint32_t index)
{
    struct commit_node *node = &world->nodes[index];
    node->now_ms = world->ms + 1000000 * index;
    struct commit_task task = commit_next(world->machines[index], node);
    switch (task.step) {
    case COMMIT_REST:
        return false;
    case COMMIT_REPORT:
        append(world, "config.report",
               json_pack("{s:s,s:I}", "node", node->name, "revision", (json_int_t)task.revision));
        break;
    case COMMIT_JUDGE:
        append(world, "config.judge",
               json_pack("{s:s,s:I,s:b}", "node", node->name, "revision", (json_int_t)task.revision,
                         "accepted", random_below(&world->random, 8) > 0));
        break;
    case COMMIT_UNDO:
    case COMMIT_ACTIVATE:
        assert_true(task.step == COMMIT_ACTIVATE || node->cut_off);
        assert_true(commit_text(world->machines[index], task.revision).size > 0);
        node->runs = task.revision;
        node->since_ms = node->now_ms;
        break;
    }
    return true;
}

// Somebody commits, confirms or rolls back, by what one of the nodes knows.
static void operate(struct world *world)
{
    json_t *shown = commit_show(world->machines[random_below(&world->random, NODES)]);
    json_int_t active = json_integer_value(json_object_get(shown, "active"));
    uint64_t choice = random_below(&world->random, 12);
    json_decref(shown);
    if (choice < 4)
        append(world, "config.propose",
               json_pack("{s:I,s:s,s:s,s:i}", "base", active, "text", "text", "author", "ann",
                         "confirm_within_ms", active && choice < 2 ? 20000 : 0));
    else if (choice == 4)
        append(world, "config.confirm", json_pack("{s:I}", "revision", active));
    else if (choice == 5)
        append(world, "config.rollback",
               json_pack("{s:I,s:s}", "revision",
                         (json_int_t)random_below(&world->random, (uint64_t)active + 1), "author",
                         "bob"));
}

static void disturb(struct world *world)
{
    uint32_t node = (uint32_t)random_below(&world->random, NODES);
    switch (random_below(&world->random, 12)) {
    case 0:
        world->nodes[node].cut_off = !world->nodes[node].cut_off;
        break;
    case 1:
        world->stopped[node] = !world->stopped[node];
        break;
    case 2: { // starts again, from a snapshot
        json_t *state = commit_machine.save(world->machines[node]);
        commit_destroy(world->machines[node]);
        world->machines[node] = commit_create();
        assert_int_equal(commit_machine.load(world->machines[node], state), ERROR_NONE);
        json_decref(state);
        break;
    }
    default:
        break;
    }
}

// Lets all catch up, as long as anything is left to be done.
static void calm_down(struct world *world)
{
    bool busy = true;
    for (int turns = 0; busy; turns++) {
        assert_true(turns < 200);
        world->ms += 1000;
        append(world, NULL, NULL);
        busy = false;
        for (uint32_t i = 0; i < NODES; i++) {
            world->nodes[i].cut_off = world->stopped[i] = false;
            apply(world, i, UINT32_MAX);
            busy |= act(world, i) || commit_machine.ends_ms(world->machines[i]) != UINT64_MAX;
        }
    }
}

static void check_history(uint64_t seed)
{
    static const char *const names[NODES] = {"a", "b", "c"};
    struct world world = {.random = random_from_seed(seed)};
    for (uint32_t i = 0; i < NODES; i++) {
        world.machines[i] = commit_create();
        world.nodes[i].name = names[i];
    }
    for (int step = 0; step < 100; step++) {
        world.ms += random_below(&world.random, 3000);
        append(&world, NULL, NULL);
        operate(&world);
        disturb(&world);
        for (uint32_t i = 0; i < NODES; i++) {
            if (world.stopped[i])
                continue;
            if (!world.nodes[i].cut_off)
                apply(&world, i, (uint32_t)random_below(&world.random, 12));
            // Who is cut off is told nothing that takes the others.
            act(&world, i);
        }
    }
    calm_down(&world);
    char *first = saved(world.machines[0]);
    json_t *shown = commit_show(world.machines[0]);
    uint64_t active = (uint64_t)json_integer_value(json_object_get(shown, "active"));
    for (uint32_t i = 0; i < NODES; i++) {
        char *state = saved(world.machines[i]);
        if (strcmp(state, first) != 0 || world.nodes[i].runs != active)
            fail_msg("seed %lu: node %s runs %lu, %lu is active", seed, names[i],
                     world.nodes[i].runs, active);
        free(state);
        commit_destroy(world.machines[i]);
    }
    json_decref(shown);
    free(first);
    for (uint32_t i = 0; i < world.entries; i++)
        json_decref(world.log[i].arguments);
}

static void nodes_run_one_revision_once_all_is_quiet(void **state)
{
    for (uint64_t seed = 1; seed <= HISTORIES; seed++)
        check_history(seed);
}

static struct commit_task next(const struct commit *commit, struct commit_node node)
{
    node.name = "a";
    return commit_next(commit, &node);
}

#define assert_task(task, expected_step, expected_revision)      \
    do {                                                         \
        struct commit_task told_task = (task);                   \
        assert_int_equal(told_task.step, expected_step);         \
        assert_int_equal(told_task.revision, expected_revision); \
    } while (0)

static void a_node_that_is_cut_off_ends_a_trial_by_itself(void **state)
{
    struct commit *commit = commit_create();
    assert_task(next(commit, (struct commit_node){.cut_off = true}), COMMIT_REST, 0);
    assert_task(next(commit, (struct commit_node){.runs = 0}), COMMIT_REPORT, 0);
    report(commit, 0, "a", 0);
    propose(commit, 0, 0, "one", 0);
    assert_task(next(commit, (struct commit_node){.runs = 0}), COMMIT_JUDGE, 1);
    judge(commit, 0, 1, "a", true);
    assert_task(next(commit, (struct commit_node){.runs = 0}), COMMIT_ACTIVATE, 1);
    assert_task(next(commit, (struct commit_node){.cut_off = true}), COMMIT_ACTIVATE, 1);
    // A data plane that does not take it is not asked again, but the cluster hears of it.
    assert_task(next(commit, (struct commit_node){.refused = 1}), COMMIT_REPORT, 0);
    report(commit, 0, "a", 1);
    assert_task(next(commit, (struct commit_node){.runs = 1}), COMMIT_REST, 0);

    propose(commit, 0, 1, "two", 5000);
    judge(commit, 0, 2, "a", true);
    struct commit_node alone = {.runs = 2, .since_ms = 70, .now_ms = 5069, .cut_off = true};
    assert_task(next(commit, alone), COMMIT_REST, 0);
    alone.now_ms++;
    assert_task(next(commit, alone), COMMIT_UNDO, 1);
    alone.runs = 1;
    assert_task(next(commit, alone), COMMIT_REST, 0);
    alone.runs = 2;
    // It heard of the confirmation, but began anew with a snapshot from before that.
    alone.stays = true;
    assert_task(next(commit, alone), COMMIT_REST, 0);
    assert_false(commit_stays(commit, 1));
    assert_false(commit_stays(commit, 2));
    told(commit, 0, "config.confirm", json_pack("{s:i}", "revision", 2));
    assert_true(commit_stays(commit, 2));
    commit_destroy(commit);
}

// After a start it has the state of its last snapshot, until it hears what was agreed on since.
static void a_node_that_is_cut_off_goes_back_to_nothing_older(void **state)
{
    struct commit *commit = commit_create();
    report(commit, 0, "a", 0);
    propose(commit, 0, 0, "one", 0);
    judge(commit, 0, 1, "a", true);
    assert_task(next(commit, (struct commit_node){.runs = 2, .cut_off = true}), COMMIT_REST, 0);
    // But for a trial, which it has noted.
    struct commit_node alone = {
        .runs = 3, .before = 2, .trial_ms = 50, .now_ms = 49, .cut_off = true};
    assert_task(next(commit, alone), COMMIT_REST, 0);
    alone.now_ms++;
    assert_task(next(commit, alone), COMMIT_UNDO, 2);
    alone.stays = true;
    assert_task(next(commit, alone), COMMIT_REST, 0);
    commit_destroy(commit);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_node_that_is_cut_off_ends_a_trial_by_itself),
        cmocka_unit_test(a_node_that_is_cut_off_goes_back_to_nothing_older),
        cmocka_unit_test(nodes_run_one_revision_once_all_is_quiet),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
