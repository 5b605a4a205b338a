// Feeds the outcome of each attempt to the latency estimate, the breakers and ejection.
#include "base/check.h"
#include "dataplane/resilience/defaults.h"
#include "dataplane/stream/upstream/backend_priv.h"

// A connection failure within this time is a refusal. "No route to host" can take seconds.
#define REFUSAL_NS (100 * RESILIENCE_MS)

// Clients usually give up long before `timeout`. If a client leaves after this long, and the server
// has responded to nobody in that time, the breaker counts a timeout.
#define SILENCE_NS (1000 * RESILIENCE_MS)

// A server that has served nothing for this long, while others have, is the cause of its 500s.
#define LEFT_BEHIND_NS (10000 * RESILIENCE_MS)

// A trial succeeds when the response or the tunnel begins, unless that breaks off within this time.
#define EARLY_FAILURE_NS (1000 * RESILIENCE_MS)

// A failure is sampled as no faster than the backend's successes, up to this latency.
#define FAILURE_LATENCY_NS_MAX (250 * RESILIENCE_MS)

void backend_leave(struct attempt *attempt, struct random *random, uint64_t now_ns)
{
    struct backend *backend = attempt->within;
    if (!backend)
        return;
    attempt->within = NULL;
    backend_report_overall(backend, breaker_end(&backend->overall, &backend->overall_limits, random,
                                                attempt->pass, attempt->outcome, attempt->waited_ns,
                                                now_ns));
}

// Returns what an outcome counts as for the server. A failure that the request causes says nothing
// about the server, like a request that its client abandons.
static enum outcome attribute(const struct attempt *attempt, enum outcome outcome, uint64_t now_ns)
{
    const struct server *server = attempt->server;
    struct backend *backend = server->backend;
    if (!attempt->connected || attempt->path == 0 || outcome == OUTCOME_ABANDONED)
        return outcome;
    // A single server with `panic: 0` is configured to fail fast, whatever the cause.
    if (backend->server_count == 1 && backend->config->panic == 0)
        return outcome;
    if (outcome == OUTCOME_SUCCESS) {
        blame_record_success(&backend->blame, attempt->path, now_ns);
        blame_record_success(&backend->blame, attempt->url, now_ns);
        return outcome;
    }
    bool counts = blame_record_failure(&backend->blame, attempt->path, server->served_ns, now_ns);
    if (attempt->url != attempt->path)
        counts &= blame_record_failure(&backend->blame, attempt->url, server->served_ns, now_ns);
    if (!counts)
        return OUTCOME_ABANDONED;
    // Bad input often causes a 500, so the breaker needs evidence that the server is the cause.
    bool is_broken = blame_is_servable(&backend->blame, attempt->url, now_ns) ||
                     backend->served_ns > server->served_ns + LEFT_BEHIND_NS;
    return outcome == OUTCOME_FAULT && is_broken ? OUTCOME_ERROR : outcome;
}

static void sample_latency(const struct attempt *attempt, enum outcome outcome, uint64_t now_ns)
{
    struct server *server = attempt->server;
    struct backend *backend = server->backend;
    uint64_t elapsed_ns = attempt->waited_ns;
    if (outcome == OUTCOME_SUCCESS)
        backend->typical_ns =
            elapsed_ns < FAILURE_LATENCY_NS_MAX ? elapsed_ns : FAILURE_LATENCY_NS_MAX;
    else if (outcome_is_failure(outcome) && elapsed_ns < backend->typical_ns)
        elapsed_ns = backend->typical_ns;
    latency_sample(&server->latency, LATENCY_HALF_LIFE_NS, outcome, elapsed_ns, now_ns);
}

static void breaker_changed(struct server *server, enum breaker_reason reason, uint64_t now_ns)
{
    if (reason == BREAKER_UNCHANGED)
        return;
    backend_report_breaker(server, reason);
    if (server->breaker.state == BREAKER_CLOSED)
        backend_return(server, now_ns);
    backend_share_groups(server->backend, now_ns);
}

// If the breaker is open because connections failed, this connection is the successful trial.
// Waiting for a response instead would leave the server unused for as long as a long poll lasts.
void backend_connected(struct attempt *attempt, uint64_t now_ns)
{
    struct server *server = attempt->server;
    attempt->connected = true;
    if (server->reachability == SERVER_REACHABLE)
        return;
    server->reachability = SERVER_REACHABLE;
    breaker_changed(server, breaker_reconnected(&server->breaker, now_ns), now_ns);
}

static void feed_breaker(struct attempt *attempt, enum outcome outcome, struct random *random,
                         uint64_t now_ns)
{
    struct server *server = attempt->server;
    attempt->judged = true;
    enum breaker_reason reason =
        breaker_end(&server->breaker, server_breaker_limits(server), random, attempt->ticket,
                    outcome, attempt->waited_ns, now_ns);
    if (reason != BREAKER_UNCHANGED)
        server->hangs = outcome == OUTCOME_TIMEOUT;
    breaker_changed(server, reason, now_ns);
}

static void feed_ejection(struct server *server, enum outcome outcome, uint64_t now_ns)
{
    struct backend *backend = server->backend;
    // The breaker notices within seconds that a restarted server is back; ejection takes minutes.
    if (outcome == OUTCOME_REFUSED && backend->breaker.errors_in_row > 0)
        return;
    enum ejection_reason reason = ejection_end(&backend->ejection, &ejection_limits_default,
                                               server_index(server), outcome, now_ns);
    if (reason == EJECTION_UNCHANGED)
        return;
    backend_report_ejection(server, reason);
    backend_share_groups(backend, now_ns);
}

void backend_answered(struct attempt *attempt, enum outcome outcome, struct random *random,
                      uint64_t now_ns)
{
    struct server *server = attempt->server;
    attempt->answered = true;
    attempt->waited_ns = now_ns - attempt->asked_ns;
    attempt->outcome = outcome;
    attempt->counted = attribute(attempt, outcome, now_ns);
    server->responded_ns = now_ns;
    if (outcome == OUTCOME_SUCCESS)
        server->served_ns = server->backend->served_ns = now_ns;
    latency_end_wait(&server->latency, true);
    sample_latency(attempt, attempt->counted, now_ns);
    // A trial ends with the response header: the body or the tunnel may last for days.
    if (server->breaker.state == BREAKER_HALF_OPEN)
        feed_breaker(attempt, attempt->counted, random, now_ns);
    // A server that succeeds as the last resort need not wait for the end of its open period.
    else if (outcome == OUTCOME_SUCCESS && server->backend->panics)
        breaker_try(&server->breaker, now_ns);
    backend_leave(attempt, random, now_ns);
}

// Remembers a failure before the response, so that the retry avoids this server.
static void record_failure(struct attempt *attempt, uint64_t now_ns)
{
    struct server *server = attempt->server;
    if (attempt->connected) {
        CHECK(attempt->runs < ATTEMPT_RUNS_MAX);
        attempt->ran_on[attempt->runs++] = server;
        attempt->search_ns = now_ns;
        return;
    }
    server->connect_failed_ns = now_ns;
    server->reachability =
        now_ns - attempt->began_ns < REFUSAL_NS ? SERVER_REFUSING : SERVER_UNREACHABLE;
}

// Ends an attempt that got no response. Returns what it counts as for the server.
static enum outcome end_unanswered(struct attempt *attempt, enum outcome outcome,
                                   struct random *random, uint64_t now_ns)
{
    struct server *server = attempt->server;
    attempt->waited_ns = attempt->shortage ? 0 : now_ns - attempt->asked_ns;
    if (attempt->shortage == REFUSAL_NO_PORTS) // the search goes on with the other servers
        server->connect_failed_ns = now_ns;
    if (outcome_is_failure(outcome))
        record_failure(attempt, now_ns);
    enum outcome counted = attribute(attempt, outcome, now_ns);
    latency_end_wait(&server->latency, false);
    if (!attempt->shortage)
        sample_latency(attempt, counted, now_ns);
    bool silent = outcome == OUTCOME_ABANDONED && attempt->waited_ns >= SILENCE_NS &&
                  server->responded_ns < attempt->asked_ns;
    feed_breaker(attempt, silent ? attribute(attempt, OUTCOME_TIMEOUT, now_ns) : counted, random,
                 now_ns);
    return counted;
}

void backend_end(struct attempt *attempt, enum outcome outcome, struct random *random,
                 uint64_t now_ns)
{
    struct server *server = attempt->server;
    struct backend *backend = server->backend;
    enum outcome counted = outcome;
    if (!attempt->answered)
        counted = end_unanswered(attempt, outcome, random, now_ns);
    else if (outcome == attempt->outcome)
        counted = attempt->counted;
    else if (outcome_is_failure(outcome)) // in the middle of the response
        sample_latency(attempt, outcome, now_ns);
    if (!attempt->judged)
        feed_breaker(attempt, counted, random, now_ns);
    else if (attempt->answered && attempt->counted == OUTCOME_SUCCESS &&
             outcome_is_failure(outcome) && now_ns - attempt->began_ns < EARLY_FAILURE_NS)
        breaker_changed(
            server,
            breaker_revoke_trial(&server->breaker, server_breaker_limits(server), random, now_ns),
            now_ns);
    attempt->outcome = outcome;
    attempt->server = NULL;
    *attempt->at = attempt->next;
    if (attempt->next)
        attempt->next->at = attempt->at;
    latency_end(&server->latency);
    server->group->outstanding--;
    stats_add(&server_counts(server)->active, UINT64_MAX);
    stats_add(&backend->counters->server_requests[server->slot][outcome], 1);
    if (outcome == OUTCOME_SUCCESS)
        histogram_add(&backend->counters->server_whole[server->slot].sum_ns,
                      now_ns - attempt->began_ns);
    feed_ejection(server, counted, now_ns);
}

enum retry_verdict backend_retry(struct backend *backend, const struct attempt *attempt,
                                 struct retry_facts *facts, struct random *random, uint64_t now_ns,
                                 uint64_t *at_ns)
{
    facts->tries = attempt->runs;
    facts->sent = attempt->connected;
    return retry_decide(facts, &backend->retry, &backend->budget, &backend->budget_limits, random,
                        now_ns, at_ns);
}
