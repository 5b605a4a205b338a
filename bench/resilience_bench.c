// What the policies of dataplane/resilience cost a successful request: the pick and the latency
// estimate. All servers are healthy, or half of their breakers are open.
#include "base/balance/costs.h"
#include "base/check.h"
#include "base/hash/random.h"
#include "bench/shim/shim.h"
#include "dataplane/resilience/breaker.h"
#include "dataplane/resilience/defaults.h"
#include "dataplane/resilience/latency.h"

#define REQUESTS    1024u
#define MEMBERS_MAX 1000u

// The defaults of the schema.
static const struct breaker_limits breaker_limits = {
    .errors_in_row = 10,
    .error_percent = 50,
    .window_ns = 10000 * RESILIENCE_MS,
    .requests_min = 20,
    .open_ns = 1000 * RESILIENCE_MS,
    .open_ns_max = 1000 * RESILIENCE_MS * BREAKER_OPEN_FACTOR,
    .trials = BREAKER_TRIALS,
    .extra_trial_ns = BREAKER_EXTRA_TRIAL_NS,
};

struct member {
    struct latency latency;
    struct breaker breaker;
};

struct pool {
    struct balance_costs costs; // first: the balancer asks by it
    struct member members[MEMBERS_MAX];
    struct balancer *balancer;
    struct random random;
    uint64_t now_ns;
};

static uint64_t cost_of(const struct balance_costs *costs, uint32_t index)
{
    const struct pool *pool = (const struct pool *)costs;
    const struct member *member = &pool->members[index];
    if (!breaker_admits(&member->breaker, &breaker_limits, pool->now_ns))
        return BALANCE_CLOSED;
    return latency_cost(&member->latency, LATENCY_HALF_LIFE_NS, pool->now_ns);
}

static void serve(struct pool *pool)
{
    const struct balance_request request = {.hash = random_next(&pool->random)};
    uint32_t index = balancer_pick_by_cost(pool->balancer, &request, &pool->costs);
    CHECK(index != BALANCE_NONE);
    struct member *member = &pool->members[index];
    latency_begin(&member->latency, pool->now_ns);
    uint64_t elapsed_ns = RESILIENCE_MS + (request.hash & 0xffff);
    latency_end_wait(&member->latency, true);
    latency_end(&member->latency);
    latency_sample(&member->latency, LATENCY_HALF_LIFE_NS, OUTCOME_SUCCESS, elapsed_ns,
                   pool->now_ns);
}

static void run(struct bench_state *state, uint32_t members, uint32_t open)
{
    static struct pool pool;
    static struct balance_member weights[MEMBERS_MAX];
    pool = (struct pool){.costs = {.of = cost_of, .members = members},
                         .random = random_from_seed(1),
                         .now_ns = RESILIENCE_MS * 1000000};
    for (uint32_t i = 0; i < members; i++) {
        weights[i] = (struct balance_member){.id = i, .weight = 1};
        if (i < open)
            pool.members[i].breaker = (struct breaker){.state = BREAKER_OPEN, .at_ns = UINT64_MAX};
    }
    CHECK(!balance_two_choices.create(weights, members, (struct balance_params){.key = {.k0 = 1}},
                                      &pool.balancer));
    while (bench_next(state)) {
        for (uint32_t i = 0; i < REQUESTS; i++) {
            pool.now_ns += 10000;
            serve(&pool);
        }
    }
    bench_items(state, REQUESTS, "request");
    balancer_destroy(pool.balancer);
}

static void all_well(struct bench_state *state, int64_t members)
{
    run(state, (uint32_t)members, 0);
}

static void half_open(struct bench_state *state, int64_t members)
{
    run(state, (uint32_t)members, (uint32_t)members / 2);
}

int main(int argc, char **argv)
{
    bench_add("resilience_request", all_well, 10);
    bench_add("resilience_request", all_well, MEMBERS_MAX);
    bench_add("resilience_request_half_open", half_open, 10);
    return bench_main(argc, argv);
}
