// Each algorithm against a plain model of it, under seeded random traffic.
#include "base/hash/random.h"
#include "base/os/clock.h"
#include "dataplane/limit/algorithm.h"
#include "tests/test.h"

#define MS    NANOSECONDS_PER_MILLISECOND
#define S     NANOSECONDS_PER_SECOND
#define STEPS 4000

struct model {
    struct limit_policy policy;
    int64_t level_ms; // buckets: the content, in the time that it takes to drain
    uint64_t last_ms;
    uint64_t start_ms; // windows
    uint64_t current;
};

// Returns the delay in milliseconds, or -1 for a refusal.
typedef int64_t model_function(struct model *model, uint32_t cost, uint64_t now_ms);

// Returns the milliseconds of one unit.
static int64_t drain(struct model *model, uint64_t now_ms)
{
    model->level_ms -= (int64_t)(now_ms - model->last_ms);
    model->level_ms = model->level_ms < 0 ? 0 : model->level_ms;
    model->last_ms = now_ms;
    return (int64_t)(model->policy.period_ns / MS / model->policy.count);
}

static int64_t token_bucket(struct model *model, uint32_t cost, uint64_t now_ms)
{
    int64_t unit_ms = drain(model, now_ms);
    int64_t tokens_ms = (model->policy.burst * unit_ms) - model->level_ms;
    if (tokens_ms + (unit_ms < 200 ? unit_ms / 4 : 50) < cost * unit_ms)
        return -1;
    model->level_ms += cost * unit_ms;
    return 0;
}

static int64_t leaky_bucket(struct model *model, uint32_t cost, uint64_t now_ms)
{
    int64_t unit_ms = drain(model, now_ms);
    int64_t delay_ms = model->level_ms + unit_ms - (model->policy.burst * unit_ms);
    if (delay_ms > (int64_t)(model->policy.max_delay_ns / MS))
        return -1;
    model->level_ms += cost * unit_ms;
    return delay_ms > 0 ? delay_ms : 0;
}

static int64_t fixed_window(struct model *model, uint32_t cost, uint64_t now_ms)
{
    if (model->current == 0 || now_ms >= model->start_ms + (model->policy.period_ns / MS)) {
        model->start_ms = now_ms;
        model->current = 0;
    }
    if (model->current + cost > model->policy.count)
        return -1;
    model->current += cost;
    return 0;
}

// What a refusal promises: a retry after its wait passes.
static void check_retry(const struct limit_policy *policy, uint64_t state, uint32_t cost,
                        uint64_t at_ns)
{
    struct limit_decision retry;
    policy->algorithm->take(policy, state, cost, at_ns, &retry);
    assert_true(retry.allowed);
}

static void compare(const struct limit_algorithm *algorithm, model_function *reference)
{
    static const uint32_t counts[] = {5, 10, 25, 50};
    static const uint64_t periods_s[] = {1, 60, 3600, 86400};
    for (uint64_t seed = 0; seed < 64; seed++) {
        struct random random = random_from_seed(seed);
        struct model model = {.policy = limit_policy_complete((struct limit_policy){
                                  .algorithm = algorithm,
                                  .count = counts[seed % 4],
                                  .burst = 3 + (uint32_t)random_below(&random, 40),
                                  .period_ns = periods_s[seed / 4 % 4] * S,
                                  .max_delay_ns = random_below(&random, 5000) * MS})};
        uint64_t unit_ms = model.policy.interval_ns / MS;
        uint64_t now_ms = ((UINT64_C(1) << 24) - 30) * 1000; // the sliding window's clock wraps
        uint64_t state = 0;
        uint32_t refused = 0;
        for (uint32_t step = 0; step < STEPS; step++) {
            now_ms += random_below(&random, random_below(&random, 300) ? unit_ms : 150 * unit_ms);
            uint32_t cost = 1 + (uint32_t)random_below(&random, 3);
            struct limit_decision decision;
            uint64_t next = algorithm->take(&model.policy, state, cost, now_ms * MS, &decision);
            assert_int_equal(decision.allowed ? (int64_t)(decision.wait_ns / MS) : -1,
                             reference(&model, cost, now_ms));
            if (decision.allowed)
                state = next;
            else
                check_retry(&model.policy, state, cost, (now_ms * MS) + decision.wait_ns);
            refused += !decision.allowed;
        }
        assert_in_range(refused, STEPS / 20, STEPS - (STEPS / 20));
    }
}

static void the_algorithms_match_their_models(void **unused)
{
    compare(&limit_token_bucket, token_bucket);
    compare(&limit_leaky_bucket, leaky_bucket);
    compare(&limit_fixed_window, fixed_window);
}

// Returns the units of a log that are younger than `span_ns`.
static uint64_t units_within(const uint64_t *times_ns, const uint32_t *costs, uint32_t count,
                             uint64_t now_ns, uint64_t span_ns)
{
    uint64_t units = 0;
    for (; count > 0 && now_ns - times_ns[count - 1] < span_ns; count--)
        units += costs[count - 1];
    return units;
}

// The exact log of what has passed bounds each decision from both sides.
static void a_sliding_window_refuses_only_above_its_rate(void **unused)
{
    static const uint32_t quotas[][2] = {{1, 20},  {2, 20},   {5, 12},   {10, 10},    {50, 6},
                                         {100, 5}, {1000, 4}, {8191, 3}, {1000000, 2}}; // slots
    static uint64_t times_ns[STEPS];
    static uint32_t costs[STEPS];
    for (uint64_t seed = 0; seed < 36; seed++) {
        struct random random = random_from_seed(seed);
        uint32_t count = quotas[seed % 9][0];
        uint64_t period_ns = seed % 2 ? S : 3600 * S;
        uint64_t certain_ns = period_ns - (period_ns / quotas[seed % 9][1]) - (period_ns / 900);
        const struct limit_policy policy = limit_policy_complete((struct limit_policy){
            .algorithm = &limit_sliding_window, .count = count, .period_ns = period_ns});
        uint64_t now_ns = ((UINT64_C(1) << 24) - 3000) * (period_ns / 960); // the clock wraps
        uint64_t state = 0;
        uint32_t passed = 0;
        for (uint32_t step = 0; step < STEPS; step++) {
            now_ns += random_below(&random, period_ns / (random_below(&random, 20) ? 20 : 1));
            uint32_t cost = 1 + (uint32_t)random_below(&random, (count / 4) + 1);
            struct limit_decision decision;
            uint64_t next = limit_sliding_window.take(&policy, state, cost, now_ns, &decision);
            if (!decision.allowed) {
                assert_true(units_within(times_ns, costs, passed, now_ns, period_ns) + cost >
                            count);
                assert_in_range(decision.wait_ns, 1, period_ns);
                check_retry(&policy, state, cost, now_ns + decision.wait_ns);
                continue;
            }
            assert_true(units_within(times_ns, costs, passed, now_ns, certain_ns) + cost <= count);
            state = next;
            times_ns[passed] = now_ns;
            costs[passed++] = cost;
        }
        assert_in_range(passed, STEPS / 50, STEPS - (STEPS / 50));
    }
}

static struct limit_decision take_counted(uint64_t *state, uint32_t cost, uint64_t now_ns)
{
    const struct limit_policy policy = {.count = 10, .period_ns = 10 * S};
    struct limit_decision decision;
    *state = limit_sliding_counter.take(&policy, *state, cost, now_ns, &decision);
    return decision;
}

static void a_sliding_counter_refuses_until_the_client_slows_down(void **unused)
{
    const uint64_t start_ns = ((UINT64_C(1) << 24) - 1500) * 10 * MS; // the clock wraps
    uint64_t state = 0;
    for (uint64_t i = 0; i < 100; i++) { // twice the rate
        uint64_t now_ns = start_ns + (i * 500 * MS);
        struct limit_decision decision = take_counted(&state, 1, now_ns);
        assert_int_equal(decision.allowed, i < 10);
        if (decision.allowed)
            continue;
        now_ns += decision.wait_ns;
        assert_false(take_counted(&(uint64_t){state}, 1, now_ns - (10 * MS)).allowed);
        assert_true(take_counted(&(uint64_t){state}, 1, now_ns).allowed);
    }
    // A quarter of the last period's 20 requests still counts.
    assert_int_equal(take_counted(&state, 1, start_ns + (57500 * MS)).remaining, 4);
    assert_int_equal(take_counted(&state, 1, start_ns + (70 * S)).remaining, 9);
    assert_false(take_counted(&state, 1U << 20, start_ns + (70 * S)).allowed);
    assert_false(take_counted(&state, 1, start_ns + (70 * S)).allowed);
}

// Every other unit is taken by a thread whose clock lags.
static void a_hundred_pass_at_once_and_a_refund_makes_room_for_one(void **unused)
{
    const struct limit_algorithm *const algorithms[] = {&limit_token_bucket, &limit_fixed_window,
                                                        &limit_sliding_window, &limit_concurrent};
    for (size_t i = 0; i < COUNT_OF(algorithms); i++) {
        const struct limit_policy policy = limit_policy_complete((struct limit_policy){
            .algorithm = algorithms[i], .count = 100, .burst = 100, .period_ns = 60 * S});
        struct limit_decision decision;
        uint64_t state = 0;
        for (uint32_t used = 1; used <= 100; used++) {
            state =
                algorithms[i]->take(&policy, state, 1, (7 * S) - (used % 2 ? 0 : MS), &decision);
            assert_true(decision.allowed);
            assert_int_equal(decision.remaining, 100 - used);
        }
        algorithms[i]->take(&policy, state, 1, 7 * S, &decision);
        assert_false(decision.allowed);
        state = algorithms[i]->refund(&policy, state, 1, state);
        algorithms[i]->take(&policy, state, 1, 7 * S, &decision);
        assert_true(decision.allowed);
        assert_int_equal(decision.remaining, 0);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_algorithms_match_their_models),
        cmocka_unit_test(a_sliding_window_refuses_only_above_its_rate),
        cmocka_unit_test(a_sliding_counter_refuses_until_the_client_slows_down),
        cmocka_unit_test(a_hundred_pass_at_once_and_a_refund_makes_room_for_one),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
