// The state of a backend's servers: health check results, ejection reviews, priority shares and
// panic, with the log messages and statistics that report changes.
#include "base/clock.h"
#include "base/log.h"
#include "dataplane/balance/panic.h"
#include "dataplane/resilience/defaults.h"
#include "dataplane/stream/upstream/backend_priv.h"

static bool is_usable(const struct server *server, uint64_t now_ns)
{
    const struct backend *backend = server->backend;
    return ejection_admits(&backend->ejection, server_index(server)) &&
           breaker_admits(&server->breaker, server_breaker_limits(server), now_ns);
}

// A backend panics if each of its priority groups is below the threshold.
static bool has_too_few(struct backend *backend, uint64_t now_ns)
{
    bool few = false;
    for (uint32_t g = 0; g < backend->group_count; g++) {
        const struct backend_group *group = &backend->groups[g];
        uint32_t enabled = 0, healthy = 0;
        for (uint32_t i = 0; i < group->count; i++) {
            struct server *server = &backend->servers[group->servers[i]];
            if (!server_is_enabled(server, now_ns))
                continue;
            enabled++;
            healthy += server->breaker.state == BREAKER_CLOSED &&
                       ejection_admits(&backend->ejection, group->servers[i]);
        }
        if (enabled > 0 && !balance_panics(healthy, enabled, backend->panic_percent))
            return false;
        few |= enabled > 0;
    }
    return few;
}

void backend_update_panic(struct backend *backend, uint64_t now_ns)
{
    backend->panics = has_too_few(backend, now_ns);
    if (backend->current)
        stats_set(backend->panicking, backend->panics);
}

void backend_share_groups(struct backend *backend, uint64_t now_ns)
{
    struct balance_group groups[BALANCE_GROUPS_MAX];
    for (uint32_t g = 0; g < backend->group_count; g++) {
        struct backend_group *group = &backend->groups[g];
        groups[g] = (struct balance_group){.members = group->count};
        group->weight = 0;
        for (uint32_t i = 0; i < group->count; i++) {
            struct server *server = &backend->servers[group->servers[i]];
            if (!is_usable(server, now_ns))
                continue;
            groups[g].healthy++;
            group->weight += server_is_enabled(server, now_ns) ? server->config->weight : 0;
        }
    }
    if (backend->group_count > 0)
        backend->shares =
            balance_groups_share(groups, backend->group_count, BALANCE_OVERPROVISIONING);
    backend_update_panic(backend, now_ns);
}

// Packs the reason and the current time for the statistics segment; 0 if the server is not `out`.
static uint64_t standing_of(bool out, uint32_t reason)
{
    const struct standing standing = {.reason = (uint8_t)reason, .since_ms = clock_realtime_ms()};
    return out ? standing_pack(standing) : 0;
}

static void count_out(const struct server *server)
{
    struct server_counts *counts = server_counts(server);
    stats_set(&counts->out, counts->ejected || counts->opened);
}

static void log_server(const struct server *server, const char *event, const char *reason)
{
    static struct log_limit limit = LOG_LIMIT(10, NANOSECONDS_PER_SECOND);
    log_limited(&limit, LOG_WARNING, event, LOG_STRING("backend", server->backend->config->name),
                LOG_STRING("server", server->config->name), LOG_STRING("reason", reason));
}

void backend_return(struct server *server, uint64_t now_ns)
{
    uint64_t whole_ns = server->backend->config->slow_start_ns;
    server->returned_ns = now_ns;
    if (whole_ns > 0)
        stats_set(&server_counts(server)->warm_ms,
                  (clock_realtime_ns() + whole_ns) / NANOSECONDS_PER_MILLISECOND);
}

void backend_report_ejection(struct server *server, enum ejection_reason reason)
{
    bool ejected = server_member(server)->ejected;
    log_server(server, ejected ? "server ejected" : "server readmitted",
               ejection_reason_text(reason));
    stats_add(&server_counts(server)->ejections, ejected);
    server->ejected = standing_of(ejected, reason);
    if (!server->backend->current)
        return;
    stats_set(&server_counts(server)->ejected, server->ejected);
    count_out(server);
}

void backend_report_breaker(struct server *server, enum breaker_reason reason)
{
    static const char *const events[] = {
        [BREAKER_CLOSED] = "server circuit breaker closed",
        [BREAKER_OPEN] = "server circuit breaker opened",
        [BREAKER_HALF_OPEN] = "server circuit breaker half-open",
    };
    enum breaker_state state = (enum breaker_state)server->breaker.state;
    log_server(server, events[state], breaker_reason_text(reason));
    stats_add(&server_counts(server)->openings, state == BREAKER_OPEN);
    server->opened = standing_of(state != BREAKER_CLOSED, reason);
    if (!server->backend->current)
        return;
    stats_set(&server_counts(server)->opened, server->opened);
    count_out(server);
}

void backend_report_overall(struct backend *backend, enum breaker_reason reason)
{
    static struct log_limit limit = LOG_LIMIT(10, NANOSECONDS_PER_SECOND);
    static const char *const events[] = {
        [BREAKER_CLOSED] = "backend circuit breaker closed",
        [BREAKER_OPEN] = "backend circuit breaker opened",
        [BREAKER_HALF_OPEN] = "backend circuit breaker half-open",
    };
    if (reason == BREAKER_UNCHANGED)
        return;
    enum breaker_state state = (enum breaker_state)backend->overall.state;
    log_limited(&limit, LOG_WARNING, events[state], LOG_STRING("backend", backend->config->name),
                LOG_STRING("reason", breaker_reason_text(reason)));
    stats_add(&backend->counts->openings, state == BREAKER_OPEN);
    backend->opened = standing_of(state != BREAKER_CLOSED, reason);
    if (backend->current)
        stats_set(&backend->counts->opened, backend->opened);
}

static void review_ejections(struct backend *backend, uint64_t now_ns)
{
    ejection_review(&backend->ejection, &ejection_limits_default, now_ns, backend->reasons);
    for (uint32_t i = 0; i < backend->server_count; i++) {
        if (backend->reasons[i] != EJECTION_UNCHANGED)
            backend_report_ejection(&backend->servers[i], backend->reasons[i]);
        if (backend->reasons[i] == EJECTION_OVER)
            backend_return(&backend->servers[i], now_ns);
    }
    backend_share_groups(backend, now_ns);
    backend->review_ns = now_ns + EJECTION_REVIEW_NS_DEFAULT;
}

static void hold(struct server *server, struct active_server active, bool is_unchecked,
                 bool is_down)
{
    const struct config_backend *config = server->backend->config;
    bool is_exclusive = config->balancer == CONFIG_STREAM_FAILOVER ||
                        config->reset_connections == CONFIG_RESET_DOWN_REMOVED_OR_REPLACED;
    server->is_standby = active_server_excludes(active, config, server->config, server->slot);
    server->is_barred = server->is_removed || (server->is_standby && is_exclusive) ||
                        (config->require_health && (is_unchecked || is_down));
    server->held = is_unchecked || server->is_standby || server->is_barred;
}

// A server that passes its health check again is tried at once, even if its breaker is open.
static void apply_health(struct backend *backend, uint32_t changes, uint64_t now_ns)
{
    backend->heard = changes;
    const struct active_server active = atomic_load(backend->active);
    for (uint32_t i = 0; i < backend->server_count; i++) {
        struct server *server = &backend->servers[i];
        uint16_t port;
        const struct ip_address address = transport_address_ip(&server->address, &port);
        const struct health *health = health_of_address(backend->health, server->slot, &address);
        bool is_unchecked = health->held; // read first: it is cleared only after `turns` is final
        uint32_t turns = health->turns;
        hold(server, active, is_unchecked, health_turns_down(turns));
        if (turns == server->health)
            continue;
        server->health = turns;
        enum ejection_reason reason =
            ejection_set_down(&backend->ejection, i, health_turns_down(turns));
        if (reason != EJECTION_UNCHANGED)
            backend_report_ejection(server, reason);
        if (server_member(server)->down)
            continue;
        breaker_try(&server->breaker, now_ns);
        breaker_try(&backend->overall, now_ns);
        backend_return(server, now_ns);
    }
    backend_share_groups(backend, now_ns);
}

void backend_refresh(struct backend *backend, uint64_t now_ns)
{
    uint32_t changes = atomic_load_explicit(&backend->health->changes, memory_order_acquire);
    if (changes != backend->heard)
        apply_health(backend, changes, now_ns);
    if (now_ns >= backend->review_ns)
        review_ejections(backend, now_ns);
}
