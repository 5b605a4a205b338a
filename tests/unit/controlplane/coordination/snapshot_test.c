// One machine lives, another is saved and loaded now and then: whatever chance says to both, they
// give the same answers for ever.
#include "tests/unit/controlplane/coordination/table.h"

#include <stdbool.h>

#include "base/hash/random.h"

struct argument_of {
    const char *name;
    uint32_t of_ten; // how often it is given
};

static const struct {
    const char *method;
    struct argument_of arguments[6];
} sayings[] = {
    {"key.put", {{"key", 10}, {"value", 10}, {"lease", 5}, {"revision", 2}}},
    {"key.put", {{"key", 10}, {"value", 10}, {"lock", 10}, {"token", 10}}},
    {"key.delete", {{"key", 10}, {"revision", 2}}},
    {"lease.grant", {{"ttl_ms", 10}}},
    {"lease.renew", {{"lease", 10}}},
    {"lease.revoke", {{"lease", 3}}},
    {"lock.acquire", {{"lock", 10}, {"lease", 10}, {"value", 5}, {"wait", 8}}},
    {"lock.acquire", {{"lock", 10}, {"lease", 10}, {"value", 5}, {"wait", 8}}},
    {"lock.release", {{"lock", 10}, {"lease", 10}}},
    {"key.get", {{"key", 10}}},
    {"key.list", {{"prefix", 5}, {"after", 5}, {"limit", 5}}},
    {"key.watch", {{"since", 10}, {"prefix", 5}, {"limit", 5}}},
    {"lease.get", {{"lease", 10}}},
    {"lease.list", {{"since", 3}, {"limit", 5}}},
    {"lock.get", {{"lock", 10}}},
    {"lock.list", {{"prefix", 5}, {"after", 5}, {"limit", 5}}},
    {"lock.watch", {{"since", 10}, {"lock", 5}, {"limit", 5}}},
};
#define SEEDS   (8 / TEST_SHARE)
#define SAYINGS (sizeof(sayings) / sizeof(sayings[0]))

// One of the last few numbers.
static json_t *number_near(struct random *random, uint64_t last)
{
    uint64_t back = random_below(random, 8);
    return json_integer((json_int_t)(last > back ? last - back : 1));
}

// One that is there, mostly.
static json_t *lease_by_chance(struct random *random, const struct coordination *coordination)
{
    struct tree_walk walk;
    const struct lease wanted = {.number = random_below(random, coordination->numbers + 2)};
    const struct lease *lease = tree_seek(&coordination->leases, &wanted, &walk);
    return json_integer(lease ? (json_int_t)lease->number : 1);
}

static json_t *value_by_chance(struct random *random, const char *name,
                               const struct coordination *coordination)
{
    static const char *const names[] = {"a", "ab", "b", "b/1", "b/2", "\xc3\xa9"};
    if (strcmp(name, "lease") == 0)
        return lease_by_chance(random, coordination);
    if (strcmp(name, "since") == 0 || strcmp(name, "revision") == 0 || strcmp(name, "token") == 0)
        return number_near(random, coordination->revision);
    if (strcmp(name, "limit") == 0)
        return json_integer(1 + (json_int_t)random_below(random, 4));
    if (strcmp(name, "ttl_ms") == 0)
        return json_integer(LEASE_TTL_MS_MIN + (json_int_t)random_below(random, 9000));
    if (strcmp(name, "wait") == 0)
        return json_true();
    return json_string(names[random_below(random, sizeof(names) / sizeof(names[0]))]);
}

static json_t *arguments_by_chance(struct random *random, const struct argument_of *wanted,
                                   const struct coordination *coordination)
{
    json_t *arguments = json_object();
    for (; wanted->name; wanted++) {
        if (random_below(random, 10) < wanted->of_ten)
            json_object_set_new(arguments, wanted->name,
                                value_by_chance(random, wanted->name, coordination));
    }
    return arguments;
}

// As a snapshot is: written, and read by a member that had another state.
static void reload(struct table *table)
{
    json_t *state = coordination_machine.save(table->coordination);
    char *text = json_dumps(state, 0);
    json_decref(state);
    state = json_loads(text, 0, NULL);
    free(text);
    struct table other;
    table_open(&other);
    table_say(&other, "key.put", "{'key': 'another', 'value': ''}", "{'at':1}");
    assert_int_equal(coordination_machine.load(other.coordination, state), ERROR_NONE);
    json_decref(state);
    table_close(table);
    table->coordination = other.coordination;
}

static void time_passes(struct random *random, struct table *one, struct table *other)
{
    uint64_t ends_ms = coordination_machine.ends_ms(one->coordination);
    assert_true(ends_ms == coordination_machine.ends_ms(other->coordination));
    uint64_t ms = random_below(random, 4) ? random_below(random, 300) : ends_ms - one->at.ms;
    if (ends_ms == UINT64_MAX)
        ms = random_below(random, 100000);
    table_jump(one, ms);
    table_jump(other, ms);
}

static void assert_same_state(const struct table *one, const struct table *other)
{
    json_t *state = coordination_machine.save(one->coordination);
    json_t *other_state = coordination_machine.save(other->coordination);
    assert_true(json_equal(state, other_state));
    json_decref(state);
    json_decref(other_state);
}

static void a_loaded_machine_answers_as_the_one_that_was_saved(void **state)
{
    uint32_t done[SAYINGS] = {0};
    for (uint64_t seed = 0; seed < SEEDS; seed++) {
        struct random random = random_from_seed(seed);
        struct table one, other;
        table_open(&one);
        table_open(&other);
        for (uint32_t step = 0; step < 1000; step++) {
            if (random_below(&random, 4) == 0)
                time_passes(&random, &one, &other);
            if (random_below(&random, 50) == 0)
                reload(&other);
            uint64_t chosen = random_below(&random, SAYINGS);
            json_t *arguments =
                arguments_by_chance(&random, sayings[chosen].arguments, one.coordination);
            char *answer = table_hear(&one, sayings[chosen].method, arguments);
            char *same = table_hear(&other, sayings[chosen].method, arguments);
            assert_string_equal(answer, same);
            done[chosen] += answer[0] == '{';
            free(answer);
            free(same);
            json_decref(arguments);
        }
        assert_same_state(&one, &other);
        table_close(&one);
        table_close(&other);
    }
    // Chance that is refused everything shows nothing.
    for (size_t i = 0; i < SAYINGS; i++)
        assert_true(done[i] > 0);
}

static void open_with_some(struct table *t)
{
    table_open(t);
    table_say(t, "lease.grant", "{'ttl_ms': 5000}", "{'lease':1,'ttl_ms':5000,'left_ms':5000}");
    table_say(t, "lease.grant", "{'ttl_ms': 5000}", "{'lease':2,'ttl_ms':5000,'left_ms':5000}");
    table_say(t, "lock.acquire", "{'lock': 'l', 'lease': 1}", "{'at':1,'token':1}");
    table_say(t, "lock.acquire", "{'lock': 'l', 'lease': 2, 'wait': true}",
              "{'at':1,'waits':true}");
    table_say(t, "key.put", "{'key': 'a', 'value': 'x', 'lease': 1}", "{'at':2}");
    table_say(t, "key.put", "{'key': 'b', 'value': ''}", "{'at':3}");
    table_say(t, "key.delete", "{'key': 'b'}", "{'at':4}");
}

static void what_is_no_state_is_refused(void **state)
{
    struct table t;
    open_with_some(&t);
    json_t *saved = coordination_machine.save(t.coordination);
    char *before = json_dumps(saved, JSON_COMPACT);
    assert_string_equal(before,
                        "{\"revision\":4,\"numbers\":4,\"now_ms\":1000000,\"clock_ms\":1000,"
                        "\"leases\":[[1,5000,6000],[2,5000,6000]],\"keys\":[[\"a\",\"x\",2,1]],"
                        "\"claims\":[[\"l\",\"\",3,1,1],[\"l\",\"\",4,2,0]],"
                        "\"changes\":[[true,\"l\",\"\",1],[false,\"a\",\"x\",1],"
                        "[false,\"b\",\"\",0],[false,\"b\",null,0]]}");
    json_decref(saved);
    static const char *const replaced[][2] = {
        {"\"revision\":4", "\"revision\":3"},
        {"\"revision\":4", "\"revision\":-1"},
        {"\"numbers\":4", "\"numbers\":3"},
        {"\"clock_ms\":1000", "\"clock_ms\":6000"},
        {"\"clock_ms\":1000", "\"clock_ms\":\"1\""},
        {"[2,5000,6000]", "[1,5000,6000]"},
        {"[2,5000,6000]", "[2,5000]"},
        {"[2,5000,6000]", "2"},
        {"[[\"a\",\"x\",2,1]]", "[[\"a\",\"x\",2,1],[\"a\",\"x\",2,1]]"},
        {"[[\"a\",\"x\",2,1]]", "[[\"a\",\"x\",2,3]]"},
        {"[[\"a\",\"x\",2,1]]", "[[\"a\",\"x\",5,1]]"},
        {"[[\"a\",\"x\",2,1]]", "[[\"\",\"x\",2,1]]"},
        {"[[\"a\",\"x\",2,1]]", "{}"},
        {"3,1,1]", "3,1,0]"},
        {"4,2,0]", "4,2,2]"},
        {"4,2,0]", "4,1,0]"},
        {"4,2,0]", "2,2,0]"},
        {"4,2,0]", "4,3,0]"},
        {"null", "0"},
        {"\"keys\"", "\"kies\""},
    };
    for (size_t i = 0; i < sizeof(replaced) / sizeof(replaced[0]); i++) {
        const char *place = strstr(before, replaced[i][0]);
        assert_non_null(place);
        char *text = NULL;
        assert_true(asprintf(&text, "%.*s%s%s", (int)(place - before), before, replaced[i][1],
                             place + strlen(replaced[i][0])) > 0);
        json_t *wrong = json_loads(text, 0, NULL);
        assert_non_null(wrong);
        if (coordination_machine.load(t.coordination, wrong) != ERROR_INVALID)
            fail_msg("%s was taken", text);
        json_decref(wrong);
        free(text);
    }
    assert_int_equal(coordination_machine.load(t.coordination, NULL), ERROR_INVALID);
    saved = coordination_machine.save(t.coordination);
    char *after = json_dumps(saved, JSON_COMPACT);
    assert_string_equal(after, before);
    json_decref(saved);
    free(before);
    free(after);
    table_close(&t);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_loaded_machine_answers_as_the_one_that_was_saved),
        cmocka_unit_test(what_is_no_state_is_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
