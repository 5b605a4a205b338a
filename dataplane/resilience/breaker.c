#include "dataplane/resilience/breaker.h"

#include "base/backoff.h"

#define EXTRA_TRIAL_FACTOR_MAX 64u

_Static_assert(sizeof(struct breaker) <= 64, "a breaker is one cache line");

// The window's counts.
enum {
    REQUESTS,
    ERRORS,
    SLOW,
};

const char *breaker_reason_text(enum breaker_reason reason)
{
    static const char *const texts[] = {
#define BREAKER_TEXT(name, text) [name] = (text),
        BREAKER_REASON_LIST(BREAKER_TEXT)
#undef BREAKER_TEXT
    };
    return texts[reason];
}

// What was known counts for nothing in another state, and old tickets neither.
static void enter(struct breaker *breaker, enum breaker_state state, uint64_t at_ns)
{
    breaker->state = (uint8_t)state;
    breaker->at_ns = at_ns;
    breaker->ticket++;
    breaker->errors_in_row = 0;
    breaker->trials = breaker->trials_succeeded = 0;
    breaker->window = (struct window){.began_ns = 0};
}

static enum breaker_reason trip(struct breaker *breaker, const struct breaker_limits *limits,
                                struct random *random, uint64_t now_ns, enum breaker_reason reason)
{
    if (breaker->state == BREAKER_CLOSED && now_ns - breaker->at_ns >= limits->open_ns_max)
        breaker->openings = 0;
    if (breaker->openings < UINT8_MAX)
        breaker->openings++;
    uint64_t rest_ns =
        backoff_half_jitter(limits->open_ns, limits->open_ns_max, breaker->openings, random);
    enter(breaker, BREAKER_OPEN, now_ns + rest_ns);
    return reason;
}

static void begin_trial(struct breaker *breaker, const struct breaker_limits *limits,
                        uint64_t now_ns)
{
    // A request that the caller sends without admission must not delay the next trial.
    bool admitted = breaker_admits(breaker, limits, now_ns);
    if (breaker->trials < UINT16_MAX)
        breaker->trials++;
    if (!admitted)
        return;
    uint32_t extra = breaker->trials > limits->trials ? breaker->trials - limits->trials : 0;
    breaker->at_ns =
        now_ns + backoff_limit(limits->extra_trial_ns,
                               EXTRA_TRIAL_FACTOR_MAX * limits->extra_trial_ns, extra + 1);
}

enum breaker_reason breaker_reconnected(struct breaker *breaker, uint64_t now_ns)
{
    if (breaker->state == BREAKER_CLOSED)
        return BREAKER_UNCHANGED;
    enter(breaker, BREAKER_CLOSED, now_ns);
    return BREAKER_RECONNECTED;
}

enum breaker_reason breaker_revoke_trial(struct breaker *breaker,
                                         const struct breaker_limits *limits, struct random *random,
                                         uint64_t now_ns)
{
    if (breaker->state == BREAKER_OPEN)
        return BREAKER_UNCHANGED;
    return trip(breaker, limits, random, now_ns, BREAKER_TRIAL_FAILED);
}

enum breaker_reason breaker_begin(struct breaker *breaker, const struct breaker_limits *limits,
                                  uint32_t pending, struct random *random, uint64_t now_ns,
                                  uint32_t *ticket)
{
    enum breaker_reason reason = BREAKER_UNCHANGED;
    if (breaker->state == BREAKER_OPEN && now_ns >= breaker->at_ns) {
        enter(breaker, BREAKER_HALF_OPEN, now_ns);
        reason = BREAKER_RESTED;
    }
    *ticket = breaker->ticket;
    if (breaker->state == BREAKER_HALF_OPEN)
        begin_trial(breaker, limits, now_ns);
    if (breaker->state == BREAKER_CLOSED && limits->pending > 0 && pending > limits->pending)
        return trip(breaker, limits, random, now_ns, BREAKER_PENDING);
    return reason;
}

static enum breaker_reason end_trial(struct breaker *breaker, const struct breaker_limits *limits,
                                     struct random *random, enum outcome outcome, bool slow,
                                     uint64_t now_ns)
{
    if (outcome_is_failure(outcome) || slow)
        return trip(breaker, limits, random, now_ns, BREAKER_TRIAL_FAILED);
    if (outcome == OUTCOME_ABANDONED) {
        breaker->trials--; // another one may try instead
        return BREAKER_UNCHANGED;
    }
    if (++breaker->trials_succeeded < limits->trials) {
        // The trials that are still in flight may be long polls: let another request try.
        if (breaker->trials > limits->trials)
            breaker->at_ns = now_ns;
        return BREAKER_UNCHANGED;
    }
    enter(breaker, BREAKER_CLOSED, now_ns);
    return BREAKER_TRIALS_SUCCEEDED;
}

static bool is_rate_reached(const struct breaker *breaker, const struct breaker_limits *limits,
                            uint32_t count, uint32_t percent, uint64_t now_ns)
{
    uint64_t requests = window_sum(&breaker->window, REQUESTS, limits->window_ns, now_ns);
    return percent > 0 && requests >= limits->requests_min &&
           window_sum(&breaker->window, count, limits->window_ns, now_ns) * 100 >=
               requests * percent;
}

// Rates are looked at only when something was bad: they do not rise otherwise.
static enum breaker_reason judge(struct breaker *breaker, const struct breaker_limits *limits,
                                 enum outcome outcome, bool slow, uint64_t now_ns)
{
    bool failed = outcome_is_failure(outcome);
    window_advance(&breaker->window, limits->window_ns, now_ns);
    breaker->window.current[REQUESTS]++;
    breaker->window.current[ERRORS] += failed;
    breaker->window.current[SLOW] += slow;
    if (outcome == OUTCOME_SUCCESS)
        breaker->errors_in_row = 0;
    breaker->errors_in_row += failed;
    if (failed && limits->errors_in_row > 0 && breaker->errors_in_row >= limits->errors_in_row)
        return BREAKER_ERRORS_IN_ROW;
    if (failed && is_rate_reached(breaker, limits, ERRORS, limits->error_percent, now_ns))
        return BREAKER_ERROR_RATE;
    if (slow && is_rate_reached(breaker, limits, SLOW, limits->slow_percent, now_ns))
        return BREAKER_SLOW_RATE;
    return BREAKER_UNCHANGED;
}

enum breaker_reason breaker_end(struct breaker *breaker, const struct breaker_limits *limits,
                                struct random *random, uint32_t ticket, enum outcome outcome,
                                uint64_t elapsed_ns, uint64_t now_ns)
{
    if (ticket != breaker->ticket || breaker->state == BREAKER_OPEN)
        return BREAKER_UNCHANGED;
    if (outcome == OUTCOME_FAULT)
        outcome = OUTCOME_SUCCESS;
    // A client that left a request that was slow by then tells as much as one that stayed.
    bool slow = breaker_is_slow(limits, elapsed_ns);
    if (breaker->state == BREAKER_HALF_OPEN)
        return end_trial(breaker, limits, random, outcome, slow, now_ns);
    if (outcome == OUTCOME_ABANDONED && !slow)
        return BREAKER_UNCHANGED;
    enum breaker_reason reason = judge(breaker, limits, outcome, slow, now_ns);
    return reason ? trip(breaker, limits, random, now_ns, reason) : BREAKER_UNCHANGED;
}

void breaker_add_successes(struct breaker *breaker, const struct breaker_limits *limits,
                           const struct window_events *successes, uint64_t now_ns)
{
    if (breaker->state != BREAKER_CLOSED || successes->count == 0)
        return;
    window_add(&breaker->window, REQUESTS, limits->window_ns, successes, now_ns);
    breaker->errors_in_row = 0;
}
