#include "dataplane/resilience/breaker.h"

#include "tests/test.h"

#define MS 1000000ull

// Traces: one character a request or a wait.
//   . success   x error   t timeout   s slow success   a abandoned   A abandoned when it was slow
//   b begins and does not end   = a second   > until the breaker is half-open
struct trace {
    struct breaker_limits limits;
    const char *trace;
    enum breaker_state state;   // at the end
    enum breaker_reason reason; // of the last change
    uint32_t changes;
};

#define WITH(...)                                                                             \
    {                                                                                         \
        .window_ns = 1000 * MS, .requests_min = 5, .slow_ns = 100 * MS, .open_ns = 1000 * MS, \
        .open_ns_max = 8000 * MS, .trials = 2, .extra_trial_ns = 1000 * MS, __VA_ARGS__       \
    }

struct run {
    struct breaker breaker;
    uint32_t pending;
    struct breaker_limits limits;
    struct random random;
    uint64_t now_ns;
    enum breaker_reason reason;
    uint32_t changes;
};

static struct run run_from(const struct breaker_limits *limits)
{
    return (struct run){.limits = *limits, .random = random_from_seed(5), .now_ns = 50000 * MS};
}

static void note(struct run *run, enum breaker_reason reason)
{
    if (reason != BREAKER_UNCHANGED) {
        run->reason = reason;
        run->changes++;
    }
}

static uint32_t begins(struct run *run)
{
    uint32_t ticket;
    note(run, breaker_begin(&run->breaker, &run->limits, ++run->pending, &run->random, run->now_ns,
                            &ticket));
    return ticket;
}

static void ends(struct run *run, uint32_t ticket, enum outcome outcome, uint64_t elapsed_ms)
{
    run->pending--;
    note(run, breaker_end(&run->breaker, &run->limits, &run->random, ticket, outcome,
                          elapsed_ms * MS, run->now_ns));
}

static bool admits(const struct run *run)
{
    return breaker_admits(&run->breaker, &run->limits, run->now_ns);
}

static void step(struct run *run, char what)
{
    static const struct {
        char what;
        enum outcome outcome;
        uint64_t elapsed_ms;
    } requests[] = {
        {'.', OUTCOME_SUCCESS, 1},   {'x', OUTCOME_ERROR, 1},     {'t', OUTCOME_TIMEOUT, 99},
        {'s', OUTCOME_SUCCESS, 100}, {'a', OUTCOME_ABANDONED, 1}, {'A', OUTCOME_ABANDONED, 100},
    };
    if (what == '=')
        run->now_ns += 1000 * MS;
    if (what == '>')
        run->now_ns = run->breaker.at_ns;
    if (what == 'b')
        begins(run);
    for (size_t i = 0; i < sizeof(requests) / sizeof(requests[0]); i++) {
        if (requests[i].what == what)
            ends(run, begins(run), requests[i].outcome, requests[i].elapsed_ms);
    }
}

static void walk(struct run *run, const char *trace)
{
    for (; *trace; trace++)
        step(run, *trace);
}

static void trips_by_what_it_is_told_to(void **state)
{
    static const struct trace traces[] = {
        {WITH(.errors_in_row = 0), "xxxxxxxxxxxxxxssssss", BREAKER_CLOSED, BREAKER_UNCHANGED, 0},
        {WITH(.errors_in_row = 3), "xx.xx.xx.", BREAKER_CLOSED, BREAKER_UNCHANGED, 0},
        {WITH(.errors_in_row = 3), "xx.xtx", BREAKER_OPEN, BREAKER_ERRORS_IN_ROW, 1},
        {WITH(.errors_in_row = 3), "xxaAx", BREAKER_OPEN, BREAKER_ERRORS_IN_ROW, 1},
        {WITH(.error_percent = 50), "xxxx", BREAKER_CLOSED, BREAKER_UNCHANGED, 0},
        {WITH(.error_percent = 50), "xxxxx", BREAKER_OPEN, BREAKER_ERROR_RATE, 1},
        {WITH(.error_percent = 50), "...x.x.x.x", BREAKER_CLOSED, BREAKER_UNCHANGED, 0},
        {WITH(.error_percent = 50), "..x.x.xx", BREAKER_OPEN, BREAKER_ERROR_RATE, 1},
        // What clients left early counts neither way.
        {WITH(.error_percent = 50), "xxaaaaxx", BREAKER_CLOSED, BREAKER_UNCHANGED, 0},
        // What is older than the window is forgotten.
        {WITH(.error_percent = 50), "xxxx==x", BREAKER_CLOSED, BREAKER_UNCHANGED, 0},
        {WITH(.slow_percent = 50), "ssss", BREAKER_CLOSED, BREAKER_UNCHANGED, 0},
        {WITH(.slow_percent = 50), "..sss", BREAKER_OPEN, BREAKER_SLOW_RATE, 1},
        {WITH(.slow_percent = 50), "..AAA", BREAKER_OPEN, BREAKER_SLOW_RATE, 1},
        {WITH(.pending = 3), "bbb", BREAKER_CLOSED, BREAKER_UNCHANGED, 0},
        {WITH(.pending = 3), "bbb...", BREAKER_OPEN, BREAKER_PENDING, 1},
        // After a rest as many trials as it takes.
        {WITH(.errors_in_row = 1), "x>.", BREAKER_HALF_OPEN, BREAKER_RESTED, 2},
        {WITH(.errors_in_row = 1), "x>..", BREAKER_CLOSED, BREAKER_TRIALS_SUCCEEDED, 3},
        {WITH(.errors_in_row = 1), "x>.x", BREAKER_OPEN, BREAKER_TRIAL_FAILED, 3},
        {WITH(.errors_in_row = 1), "x>.aaa", BREAKER_HALF_OPEN, BREAKER_RESTED, 2},
        {WITH(.slow_percent = 50), "sssss>.s", BREAKER_OPEN, BREAKER_TRIAL_FAILED, 3},
        // Closed again, it starts from nothing.
        {WITH(.errors_in_row = 2), "xx>..x", BREAKER_CLOSED, BREAKER_TRIALS_SUCCEEDED, 3},
    };
    for (size_t i = 0; i < sizeof(traces) / sizeof(traces[0]); i++) {
        struct run run = run_from(&traces[i].limits);
        walk(&run, traces[i].trace);
        if (run.breaker.state != traces[i].state || run.reason != traces[i].reason ||
            run.changes != traces[i].changes)
            fail_msg("%s: state %u by \"%s\", %u changes", traces[i].trace, run.breaker.state,
                     breaker_reason_text(run.reason), run.changes);
    }
}

static void lets_nobody_through_but_trials(void **state)
{
    const struct breaker_limits limits = WITH(.errors_in_row = 1);
    struct run run = run_from(&limits);
    assert_true(admits(&run));
    walk(&run, "x");
    assert_false(admits(&run));
    run.now_ns = run.breaker.at_ns - 1;
    assert_false(admits(&run));
    run.now_ns++;
    assert_true(admits(&run));
    uint32_t first = begins(&run);
    assert_true(admits(&run));
    uint32_t second = begins(&run);
    assert_false(admits(&run)); // two trials are under way
    ends(&run, first, OUTCOME_ABANDONED, 1);
    assert_true(admits(&run)); // another one may try instead
    uint32_t third = begins(&run);
    ends(&run, second, OUTCOME_SUCCESS, 1);
    assert_int_equal(run.breaker.state, BREAKER_HALF_OPEN);
    ends(&run, third, OUTCOME_SUCCESS, 1);
    assert_int_equal(run.breaker.state, BREAKER_CLOSED);
}

static void what_began_before_a_change_tells_nothing_after_it(void **state)
{
    const struct breaker_limits limits = WITH(.errors_in_row = 1);
    struct run run = run_from(&limits);
    uint32_t old[4];
    for (int i = 0; i < 4; i++)
        old[i] = begins(&run);
    walk(&run, "x");
    ends(&run, old[0], OUTCOME_ERROR, 1);
    assert_int_equal(run.changes, 1);
    walk(&run, ">.");
    ends(&run, old[1], OUTCOME_TIMEOUT, 5000);
    assert_int_equal(run.breaker.state, BREAKER_HALF_OPEN);
    ends(&run, old[2], OUTCOME_SUCCESS, 5000);
    assert_int_equal(run.breaker.state, BREAKER_HALF_OPEN);
    walk(&run, ".");
    assert_int_equal(run.breaker.state, BREAKER_CLOSED);
    ends(&run, old[3], OUTCOME_TIMEOUT, 5000);
    assert_int_equal(run.breaker.state, BREAKER_CLOSED);
}

static void rests_longer_each_time_and_starts_over_after_a_long_while(void **state)
{
    const struct breaker_limits limits = WITH(.errors_in_row = 1);
    struct run run = run_from(&limits);
    static const uint64_t rests_ms[] = {1000, 2000, 4000, 8000, 8000, 8000};
    walk(&run, "x");
    for (size_t i = 0; i < sizeof(rests_ms) / sizeof(rests_ms[0]); i++) {
        assert_in_range(run.breaker.at_ns - run.now_ns, rests_ms[i] / 2 * MS, rests_ms[i] * MS);
        walk(&run, i % 2 ? ">x" : ">..x"); // a trial fails, or it closes for a moment
    }
    walk(&run, ">..");
    run.now_ns += limits.open_ns_max;
    walk(&run, "x");
    assert_in_range(run.breaker.at_ns - run.now_ns, 500 * MS, 1000 * MS);
}

static void breakers_of_many_workers_do_not_try_at_once(void **state)
{
    const struct breaker_limits limits = WITH(.errors_in_row = 1);
    struct run run = run_from(&limits);
    uint64_t least = UINT64_MAX, most = 0;
    for (int i = 0; i < 100; i++) {
        run.breaker = (struct breaker){0};
        walk(&run, "x");
        uint64_t rest_ns = run.breaker.at_ns - run.now_ns;
        least = rest_ns < least ? rest_ns : least;
        most = rest_ns > most ? rest_ns : most;
    }
    assert_in_range(least, 500 * MS, 520 * MS);
    assert_in_range(most, 980 * MS, 1000 * MS);
}

static void long_trials_do_not_keep_it_half_open(void **state)
{
    const struct breaker_limits limits = WITH(.errors_in_row = 1);
    struct run run = run_from(&limits);
    step(&run, 'x');
    step(&run, '>');
    begins(&run);
    begins(&run);
    assert_false(admits(&run));
    step(&run, '=');
    assert_true(admits(&run));
    begins(&run); // does not end either, so the next one comes after two seconds
    step(&run, '=');
    assert_false(admits(&run));
    step(&run, '=');
    for (int i = 0; i < 2; i++) {
        assert_true(admits(&run));
        ends(&run, begins(&run), OUTCOME_SUCCESS, 1);
    }
    assert_int_equal(run.breaker.state, BREAKER_CLOSED);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(long_trials_do_not_keep_it_half_open),
        cmocka_unit_test(trips_by_what_it_is_told_to),
        cmocka_unit_test(lets_nobody_through_but_trials),
        cmocka_unit_test(what_began_before_a_change_tells_nothing_after_it),
        cmocka_unit_test(rests_longer_each_time_and_starts_over_after_a_long_while),
        cmocka_unit_test(breakers_of_many_workers_do_not_try_at_once),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
