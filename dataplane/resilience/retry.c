#include "dataplane/resilience/retry.h"

#include "base/backoff.h"
#include "dataplane/resilience/deadline.h"

// Checks whether the request itself can be repeated.
static enum retry_verdict check_request(const struct retry_facts *facts,
                                        const struct retry_limits *limits)
{
    if (!outcome_is_failure(facts->outcome))
        return RETRY_NOT_NEEDED;
    if (facts->answered)
        return RETRY_NOT_POSSIBLE;
    if (facts->sent && !facts->idempotent)
        return RETRY_NOT_SAFE;
    if (!facts->kept)
        return RETRY_NOT_KEPT;
    if (facts->sent && facts->client_closed)
        return RETRY_NOT_WANTED;
    if (facts->sent && facts->outcome == OUTCOME_TIMEOUT && !limits->after_timeout)
        return RETRY_TIMED_OUT;
    return RETRY_AGAIN;
}

enum retry_verdict retry_decide(const struct retry_facts *facts, const struct retry_limits *limits,
                                struct budget *budget, const struct budget_limits *budget_limits,
                                struct random *random, uint64_t now_ns, uint64_t *at_ns)
{
    enum retry_verdict verdict = check_request(facts, limits);
    if (verdict)
        return verdict;
    if (limits->tries == 1 || facts->tries >= limits->tries)
        return RETRY_NO_TRIES;
    uint64_t delay_ns = 0;
    if (facts->sent)
        delay_ns =
            backoff_full_jitter(limits->delay_ns, limits->delay_ns_max, facts->tries, random);
    if (delay_ns >= deadline_left(facts->deadline_ns, now_ns))
        return RETRY_NO_TIME;
    if (facts->sent && !budget_retry(budget, budget_limits, now_ns))
        return RETRY_NO_BUDGET;
    *at_ns = now_ns + delay_ns;
    return RETRY_AGAIN;
}
