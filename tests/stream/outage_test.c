// The failure matrix: default settings against every failure pattern, request rate, balancer and
// listener protocol, with all but one of the servers broken. It runs with 1 and with 64 workers.
// SEED selects another seed. The test prints the worst result of each pattern and rate.
#include "tests/stream/outage.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/log.h"
#include "tests/test.h"

#define COUNT(array) (sizeof(array) / sizeof((array)[0]))

static const char *const balancers[] = {"two-choices",          "least-requests", "round-robin",
                                        "weighted-round-robin", "maglev",         "ring"};

static const struct {
    uint32_t servers, broken;
} shapes[] = {{2, 1}, {3, 2}, {10, 9}};

// Slow traffic needs a long fault to produce enough requests.
static const struct {
    uint32_t rate, duration_s;
} loads[] = {{1, 600}, {10, 160}, {1000, 1}};

struct expectation {
    const char *name;
    bool tcp;      // the pattern exists for TCP listeners, and Weir can see it
    bool lossless; // no request may fail; otherwise, only the first ones and the breaker's trials
    uint32_t detection_s; // until the first failure shows
};

static const struct expectation expectations[OUTAGE_PATTERNS] = {
    [OUTAGE_REFUSED] = {"refused", true, true, 0},
    [OUTAGE_BLACK_HOLED] = {"black-holed", true, true, 0},
    [OUTAGE_FLAPPING] = {"flapping", true, true, 0},
    [OUTAGE_ROLLING] = {"rolling restart", true, true, 0},
    [OUTAGE_SLOW] = {"slow", true, true, 0},
    [OUTAGE_RESET] = {"reset", true, false, 0},
    [OUTAGE_STATUS_503] = {"503", false, false, 0},
    [OUTAGE_STATUS_500] = {"500", false, false, 0},
    [OUTAGE_HANGING] = {"hanging", false, false, 60},
    [OUTAGE_GIVEN_UP] = {"hanging, given up", false, false, 5},
    [OUTAGE_BAD_URL] = {"one URL gets 503", false, true, 0},
    [OUTAGE_LONG_POLLS] = {"long polls", true, true, 0},
};

static uint64_t seed = 1;
static uint32_t workers;

// Returns true if the first failures show within the first half of the fault.
static bool is_detected(const struct outage *outage)
{
    return outage->duration_s > 2 * expectations[outage->pattern].detection_s;
}

static const char *find_violation(const struct outage *outage, const struct outage_result *result)
{
    const struct expectation *expected = &expectations[outage->pattern];
    bool by_hash = strcmp(outage->balancer, "maglev") == 0 || strcmp(outage->balancer, "ring") == 0;
    bool servers_work = outage->pattern == OUTAGE_BAD_URL || outage->pattern == OUTAGE_LONG_POLLS ||
                        outage->pattern == OUTAGE_SLOW;
    // Without health checks, only a request can show that a server has recovered. Open periods
    // double seven times and then last at least 32 s. The count does not depend on the rate.
    uint32_t trials = 7 + outage->duration_s / 2 / 32;
    if (result->failed_outside > 0)
        return "requests failed while all servers worked";
    if (expected->lossless && result->failed > 0)
        return "requests failed";
    if (is_detected(outage) && result->late_failed > outage->broken * trials)
        return "too many requests failed after the fault was known";
    if (result->repeated_on_same > 0)
        return "a server received a request twice";
    if (result->repeated > 0 && outage->pattern != OUTAGE_RESET)
        return "a request ran twice";
    if (by_hash && servers_work && result->moved > 0)
        return "a client was moved to another server";
    if (outage->duration_s >= 150 && result->servers_used_after < outage->servers)
        return "a server that has recovered gets no requests";
    return NULL;
}

// Returns the fraction of requests that failed in the second half of the fault, or -1 if the fault
// is too short to be detected.
static double check(const struct outage *outage)
{
    const struct outage_result result = outage_run(outage);
    const char *violation = find_violation(outage, &result);
    if (violation)
        fail_msg("%s: %s, %s, %s, %u of %u broken, %u per second, SEED=%" PRIu64
                 ": %u of %u failed, %u of %u late",
                 violation, expectations[outage->pattern].name, outage->balancer,
                 outage->tcp ? "tcp" : "http", outage->broken, outage->servers, outage->rate, seed,
                 result.failed, result.requests, result.late_failed, result.late_requests);
    return is_detected(outage) ? (double)result.late_failed / result.late_requests : -1;
}

static double check_balancers(struct outage outage)
{
    double worst = -1;
    for (size_t i = 0; i < COUNT(balancers) * (expectations[outage.pattern].tcp ? 2 : 1); i++) {
        outage.balancer = balancers[i % COUNT(balancers)];
        outage.tcp = i >= COUNT(balancers);
        double failed = check(&outage);
        worst = failed > worst ? failed : worst;
    }
    return worst;
}

static void default_settings_survive_partial_failures(void **state)
{
    for (uint32_t pattern = 0; pattern < OUTAGE_PATTERNS; pattern++) {
        for (size_t s = 0; s < COUNT(shapes); s++) {
            printf("%-18s %u of %2u:", expectations[pattern].name, shapes[s].broken,
                   shapes[s].servers);
            for (size_t l = 0; l < COUNT(loads); l++) {
                double worst =
                    check_balancers((struct outage){.pattern = (enum outage_pattern)pattern,
                                                    .workers = workers,
                                                    .servers = shapes[s].servers,
                                                    .broken = shapes[s].broken,
                                                    .rate = loads[l].rate,
                                                    .duration_s = loads[l].duration_s,
                                                    .seed = seed});
                if (worst >= 0)
                    printf(" %5.1f %% at %u/s", 100 * worst, loads[l].rate);
            }
            printf("\n");
        }
    }
}

static void the_default_balancer_follows_weights_under_light_load(void **state)
{
    const struct outage_result result = outage_run(&(struct outage){.balancer = balancers[0],
                                                                    .workers = workers,
                                                                    .servers = 3,
                                                                    .weighted = true,
                                                                    .rate = 10,
                                                                    .duration_s = 300,
                                                                    .seed = seed});
    for (uint32_t i = 0; i < 3; i++)
        assert_in_range(result.served[i], 850 * (i + 1), 1150 * (i + 1));
}

// One of four weighted servers is broken or slow for a minute. A run has 800 requests.
static void shares_and_failures_are_those_of_one_worker(void **state)
{
    for (size_t i = 0; i < OUTAGE_PATTERNS * COUNT(balancers); i++) {
        struct outage outage = {.pattern = (enum outage_pattern)(i / COUNT(balancers)),
                                .balancer = balancers[i % COUNT(balancers)],
                                .workers = 1,
                                .servers = 4,
                                .broken = 1,
                                .weighted = true,
                                .rate = 5,
                                .duration_s = 60,
                                .seed = seed};
        const struct outage_result one = outage_run(&outage);
        outage.workers = 64;
        const struct outage_result many = outage_run(&outage);
        for (uint32_t s = 0; s < outage.servers; s++) {
            if (abs((int)many.served[s] - (int)one.served[s]) > 25 || many.failed > one.failed + 2)
                fail_msg("%s, %s: server %u served %u and %u; %u and %u failed",
                         expectations[outage.pattern].name, outage.balancer, s, one.served[s],
                         many.served[s], one.failed, many.failed);
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(default_settings_survive_partial_failures),
        cmocka_unit_test(the_default_balancer_follows_weights_under_light_load),
    };
    const char *text = getenv("SEED");
    if (text)
        seed = strtoull(text, NULL, 10);
    log_configure(LOG_ERROR, false, STDERR_FILENO);
    const struct CMUnitTest comparisons[] = {
        cmocka_unit_test(shares_and_failures_are_those_of_one_worker)};
    int failed = cmocka_run_group_tests(comparisons, NULL, NULL);
    for (workers = 1; workers <= 64; workers *= 64)
        failed += cmocka_run_group_tests(tests, NULL, NULL);
    return failed;
}
