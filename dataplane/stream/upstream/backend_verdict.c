// Changes the verdicts that all workers share: breakers and ejection, with their log messages and
// gauges.
#include "base/log.h"
#include "dataplane/resilience/defaults.h"
#include "dataplane/stream/upstream/backend_priv.h"

// Packs the reason and the start of the outage for the statistics segment; 0 if the server is not
// `out`. A failed trial continues the outage of the `previous` value.
static uint64_t standing_of(uint64_t previous, bool out, uint32_t reason)
{
    const uint64_t since_ms = previous ? standing_unpack(previous).since_ms : clock_realtime_ms();
    const struct standing standing = {.reason = (uint8_t)reason, .since_ms = since_ms};
    return out ? standing_pack(standing) : 0;
}

struct ejection_member *server_member(const struct server *server)
{
    const struct shared_backend *backend = server->backend->shared;
    return server->shared->revision == backend->revision
               ? &backend->roster.ejection.members[server->shared->index]
               : NULL;
}

// Every request reads this cache line, so only a change is stored.
static void publish(struct shared_breaker *breaker, const struct breaker_limits *limits,
                    const struct ejection_member *member)
{
    const struct breaker *core = &breaker->core;
    const struct breaker_verdict old = breaker->verdict;
    const struct breaker_verdict verdict = {
        .ticket = core->ticket,
        .state = core->state,
        .is_ejected = member && member->ejected,
        .has_failed = core->errors_in_row > 0,
        .needs_reports = core->state != BREAKER_CLOSED || core->errors_in_row > 0 ||
                         (member && member->errors_in_row > 0),
    };
    uint64_t admits_ns = breaker_admits(core, limits, 0) ? 0 : core->at_ns;
    if (breaker->admits_ns != admits_ns)
        breaker->admits_ns = admits_ns;
    if (memcmp(&old, &verdict, sizeof(old)) != 0)
        breaker->verdict = verdict;
}

void server_publish(const struct server *server)
{
    publish(&server->shared->breaker, server_breaker_limits(server), server_member(server));
}

void server_show(const struct server *server)
{
    const struct backend *backend = server->backend;
    const struct shared_server *shared = server->shared;
    if (shared->revision != backend->shared->current)
        return;
    struct server_counts *gauges = &backend->node->gauges.servers[shared->slot];
    stats_set(&gauges->ejected, shared->ejected);
    stats_set(&gauges->opened, shared->breaker.opened);
    stats_set(&gauges->out,
              shared->ejected || shared->breaker.opened ? backend->node->worker_count : 0);
}

static void announce(const struct server *server, const char *event, const char *reason)
{
    static struct log_limit limit = LOG_LIMIT(10, NANOSECONDS_PER_SECOND);
    log_limited(&limit, LOG_WARNING, event, LOG_STRING("backend", server->backend->config->name),
                LOG_STRING("server", server->config->name), LOG_STRING("reason", reason));
    server_publish(server);
    server_show(server);
}

void backend_report_ejection(struct server *server, enum ejection_reason reason)
{
    if (reason == EJECTION_UNCHANGED)
        return;
    bool ejected = reason != EJECTION_OVER && reason != EJECTION_WELL;
    stats_add(&server_counts(server)->ejections, ejected);
    server->shared->ejected = standing_of(server->shared->ejected, ejected, reason);
    announce(server, ejected ? "server ejected" : "server readmitted",
             ejection_reason_text(reason));
    server->backend->shared->changes++;
}

void backend_report_breaker(struct server *server, enum breaker_reason reason)
{
    static const char *const events[] = {
        [BREAKER_CLOSED] = "server circuit breaker closed",
        [BREAKER_OPEN] = "server circuit breaker opened",
        [BREAKER_HALF_OPEN] = "server circuit breaker half-open",
    };
    if (reason == BREAKER_UNCHANGED)
        return;
    struct shared_backend *backend = server->backend->shared;
    struct shared_breaker *breaker = &server->shared->breaker;
    enum breaker_state state = (enum breaker_state)breaker->core.state;
    stats_add(&server_counts(server)->openings, state == BREAKER_OPEN);
    breaker->opened = standing_of(breaker->opened, state != BREAKER_CLOSED, reason);
    if (state == BREAKER_CLOSED)
        backend_return(server, backend->now_ns);
    else if (state == BREAKER_HALF_OPEN) // a trial on a dead connection would say nothing
        server->shared->doubted_ns = backend->now_ns;
    announce(server, events[state], breaker_reason_text(reason));
    backend->changes += state != BREAKER_HALF_OPEN;
}

void backend_report_overall(struct backend *backend, enum breaker_reason reason)
{
    static struct log_limit limit = LOG_LIMIT(10, NANOSECONDS_PER_SECOND);
    static const char *const events[] = {
        [BREAKER_CLOSED] = "backend circuit breaker closed",
        [BREAKER_OPEN] = "backend circuit breaker opened",
        [BREAKER_HALF_OPEN] = "backend circuit breaker half-open",
    };
    struct shared_breaker *breaker = &backend->shared->breaker;
    publish(breaker, &backend->overall_limits, NULL);
    if (reason == BREAKER_UNCHANGED)
        return;
    enum breaker_state state = (enum breaker_state)breaker->core.state;
    log_limited(&limit, LOG_WARNING, events[state], LOG_STRING("backend", backend->config->name),
                LOG_STRING("reason", breaker_reason_text(reason)));
    stats_add(&backend->counts->openings, state == BREAKER_OPEN);
    breaker->opened = standing_of(breaker->opened, state != BREAKER_CLOSED, reason);
    if (backend->shared->current && backend->shared->has_breaker)
        stats_set(&backend->node->gauges.backends[backend->slot].opened, breaker->opened);
}

// Takes the lock, and returns how many successes the workers have counted since the last call.
// While every success is reported, the cells do not change and are not read.
static uint64_t lock_breaker(const struct backend *backend, struct shared_breaker *breaker,
                             const struct breaker_limits *limits, const struct event_count *first,
                             size_t cell_size, uint64_t *now_ns)
{
    struct event_sum sum = {0};
    if (!verdict_of(breaker).needs_reports)
        sum = cells_sum(backend->node, first, cell_size);
    *now_ns = shared_lock(backend->shared, *now_ns);
    const struct window_events events = event_sum_take(&breaker->successes, sum, *now_ns);
    breaker_add_successes(&breaker->core, limits, &events, *now_ns);
    return events.count;
}

uint64_t server_lock(const struct server *server, uint64_t now_ns)
{
    const struct backend *backend = server->backend;
    struct shared_server *shared = server->shared;
    uint64_t successes = lock_breaker(backend, &shared->breaker, &backend->breaker,
                                      &shared->cells->successes, sizeof(*shared->cells), &now_ns);
    if (server_member(server))
        ejection_add_successes(&backend->shared->roster.ejection, shared->index,
                               (uint32_t)successes);
    return now_ns;
}

void server_unlock(const struct server *server)
{
    server_publish(server);
    shared_unlock(server->backend->shared);
}

uint64_t backend_lock_breaker(const struct backend *backend, uint64_t now_ns)
{
    struct shared_backend *shared = backend->shared;
    lock_breaker(backend, &shared->breaker, &backend->overall_limits, &shared->cells->successes,
                 sizeof(*shared->cells), &now_ns);
    return now_ns;
}

uint64_t backend_lock_budget(const struct backend *backend, uint64_t now_ns)
{
    struct shared_backend *shared = backend->shared;
    struct event_sum sum =
        cells_sum(backend->node, &shared->cells->requests, sizeof(*shared->cells));
    now_ns = shared_lock(shared, now_ns);
    const struct window_events requests = event_sum_take(&shared->requests, sum, now_ns);
    budget_add_requests(&shared->budget, &backend->budget_limits, &requests, now_ns);
    return now_ns;
}

void backend_return(struct server *server, uint64_t now_ns)
{
    const struct backend *backend = server->backend;
    uint64_t whole_ns = backend->config->slow_start_ns;
    server->shared->returned_ns = now_ns;
    if (whole_ns > 0)
        stats_set(&backend->node->gauges.servers[server->slot].warm_ms,
                  (clock_realtime_ns() + whole_ns) / NANOSECONDS_PER_MILLISECOND);
}
