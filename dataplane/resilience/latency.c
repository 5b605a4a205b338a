#include "dataplane/resilience/latency.h"

#include <math.h>

#include "base/check.h"

// Of a member that has requests and no answer yet: an hour each.
#define UNKNOWN_COST_NS 3600000000000u
// Of 16 requests or so the share of failures tells.
#define FAILURE_WEIGHT (1.0f / 16)
// A member costs at most so many times its latency for its failures.
#define FAILURE_FACTOR_MAX 100.0f

#define COST_NS_MAX   1e18f
#define SAMPLE_NS_MIN 1000u // keeps a known average apart from 0, which means unknown
#define DOUBLINGS_MAX 24u

// What is left of something known at updated_ns.
static float faded(const struct latency *latency, uint64_t half_life_ns, uint64_t now_ns)
{
    return exp2f(-(float)(now_ns - latency->updated_ns) / (float)half_life_ns);
}

void latency_end_wait(struct latency *latency, bool responded)
{
    DCHECK(latency->awaiting > 0);
    latency->awaiting--;
    if (responded)
        latency->unanswered = 0;
    else if (latency->unanswered > latency->awaiting)
        latency->unanswered = latency->awaiting;
}

void latency_end(struct latency *latency)
{
    DCHECK(latency->outstanding > latency->awaiting);
    latency->outstanding--;
}

void latency_sample(struct latency *latency, uint64_t half_life_ns, enum outcome outcome,
                    uint64_t elapsed_ns, uint64_t now_ns)
{
    float elapsed = (float)(elapsed_ns > SAMPLE_NS_MIN ? elapsed_ns : SAMPLE_NS_MIN);
    if (outcome == OUTCOME_ABANDONED && elapsed <= latency->average_ns)
        return;
    float left = faded(latency, half_life_ns, now_ns);
    if (elapsed > latency->average_ns)
        latency->average_ns = elapsed;
    else if (outcome == OUTCOME_SUCCESS)
        latency->average_ns = latency->average_ns * left + elapsed * (1 - left);
    latency->failures *= left;
    if (outcome != OUTCOME_ABANDONED)
        latency->failures +=
            ((outcome_is_failure(outcome) ? 1 : 0) - latency->failures) * FAILURE_WEIGHT;
    latency->updated_ns = now_ns;
}

uint64_t latency_cost(const struct latency *latency, uint64_t half_life_ns, uint64_t now_ns)
{
    if (latency->average_ns == 0)
        return latency->awaiting * UNKNOWN_COST_NS;
    float left = faded(latency, half_life_ns, now_ns);
    float average = latency->average_ns * left;
    if (latency->unanswered > 0) {
        uint32_t doublings =
            latency->unanswered < DOUBLINGS_MAX ? latency->unanswered : DOUBLINGS_MAX;
        float most = latency->average_ns * (float)(1u << doublings);
        float silence = (float)(now_ns - latency->silent_ns);
        silence = silence < most ? silence : most;
        average = average > silence ? average : silence;
    }
    // Tunnels keep their weight however long ago the last sample was taken.
    average = average > 1 ? average : 1;
    float successes = 1 - latency->failures * left;
    if (successes < 1 / FAILURE_FACTOR_MAX)
        successes = 1 / FAILURE_FACTOR_MAX;
    return (uint64_t)fminf(average * (float)(latency->outstanding + 1) / successes, COST_NS_MAX);
}

void latency_merge(struct latency *sum, const struct latency *part, uint64_t responded_ns,
                   uint64_t now_ns)
{
    sum->outstanding += part->outstanding;
    sum->awaiting += part->awaiting;
    if (part->unanswered > 0 && part->silent_ns >= responded_ns) {
        sum->unanswered += part->unanswered;
        sum->silent_ns = part->silent_ns < sum->silent_ns ? part->silent_ns : sum->silent_ns;
    }
    if (part->updated_ns <= sum->updated_ns)
        return;
    sum->updated_ns = part->updated_ns < now_ns ? part->updated_ns : now_ns;
    sum->average_ns = part->average_ns;
    sum->failures = part->failures;
}

void latency_adopt(struct latency *latency, const struct latency *sum, uint64_t responded_ns)
{
    latency->updated_ns = sum->updated_ns;
    latency->average_ns = sum->average_ns;
    latency->failures = sum->failures;
    if (latency->silent_ns < responded_ns)
        latency->unanswered = 0;
}
