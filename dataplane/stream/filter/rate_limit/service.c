// Rate limits on the main thread: their metrics, the thread of the store, and their counts in an
// upgrade.
#include <stdlib.h>

#include "base/os/clock.h"
#include "dataplane/stream/filter/rate_limit/rate_limit.h"

static const struct stats_family families[RATE_LIMIT_METRIC_STORE + LIMIT_STORE_METRICS] = {
    {"weir_rate_limit_decisions_total",
     "Requests and connections that a rate limit decided on, by result.", STATS_COUNTER,
     RATE_LIMIT_RESULTS * (2 * CONFIG_RATE_LIMITS_MAX + 1), false},
    {"weir_rate_limit_store_up",
     "1 if the last exchange with the rate-limit store succeeded, else 0.", STATS_GAUGE, 1, false},
    {"weir_rate_limit_store_exchanges_total", "Successful exchanges with the rate-limit store.",
     STATS_COUNTER, 1, false},
    {"weir_rate_limit_store_errors_total",
     "Failed connections to and exchanges with the rate-limit store.", STATS_COUNTER, 1, false},
    {"weir_rate_limit_store_pending_keys",
     "Keys whose counts the rate-limit store has not yet confirmed.", STATS_GAUGE, 1, false},
    {"weir_rate_limit_store_dropped_total",
     "Counts that stayed on this node because a queue to the store was full.", STATS_COUNTER, 1,
     false},
};

static const char *const results[RATE_LIMIT_RESULTS] = {
    ",result=\"passed\"",      ",result=\"delayed\"",      ",result=\"refused\"",
    ",result=\"would-delay\"", ",result=\"would-refuse\"",
};

static const char *limit_name(const struct config *config, uint32_t index)
{
    return index < config->rate_limit_count ? config->rate_limits[index].name : NULL;
}

enum error rate_limit_create_shared(const struct config *config, void **shared, char *errbuf)
{
    struct rate_limit_shared *made = *shared = calloc(1, sizeof(*made));
    return made ? rate_limits_create(config, &made->limits, errbuf) : ERROR_NO_MEMORY;
}

void rate_limit_destroy_shared(void *shared)
{
    rate_limits_release(((struct rate_limit_shared *)shared)->limits);
    free(shared);
}

struct rate_limiter rate_limiter_of(const struct filter_env *env)
{
    const struct rate_limit_shared *shared = rate_limit_shared_of(env);
    void *const *rows = env->counters->sets[FILTER_INDEX_rate_limit];
    struct rate_limit_local *local = env->locals[FILTER_INDEX_rate_limit];
    if (!local->timers) {
        local->timers = transport_timers(env->transport);
        local->credits.workers = shared->workers;
    }
    return (struct rate_limiter){
        .local = local,
        .limits = shared->limits,
        .decisions = rows[RATE_LIMIT_METRIC_DECISIONS],
        .slots = env->placement->slots[LEDGER_KIND_OF_SET(FILTER_INDEX_rate_limit)],
        .reports = limit_sync_inbox(shared->sync, env->counters->writer),
        .dropped_reports = rows[RATE_LIMIT_METRIC_STORE + LIMIT_STORE_DROPPED],
        .bans = env->bans,
    };
}

// The metrics of the store are hidden until a configuration has one.
static void start(const struct service_context *context)
{
    for (size_t i = 0; i < LIMIT_STORE_METRICS; i++)
        service_label(context, RATE_LIMIT_METRIC_STORE + i, 0, "");
}

static enum error prepare(const struct service_context *context, char *errbuf)
{
    struct rate_limit_shared *shared = context->shared;
    struct limit_sync **sync = context->state;
    if (!*sync && limit_sync_create(context->workers, context->stats,
                                    context->family + RATE_LIMIT_METRIC_STORE, sync) != ERROR_NONE)
        return error_explain(errbuf, ERRBUF_SIZE, ERROR_NO_MEMORY,
                             "out of memory for the rate limits");
    shared->sync = *sync;
    shared->workers = context->workers;
    if (json_is_integer(context->inherited) && json_integer_value(context->inherited) >= 0)
        rate_limits_inherit(shared->limits, (int)json_integer_value(context->inherited));
    return limit_sync_prepare(*sync, context->config, errbuf);
}

static void commit(const struct service_context *context)
{
    struct rate_limit_shared *shared = context->shared;
    rate_limits_commit(shared->limits, clock_monotonic_ns());
    limit_sync_commit(shared->sync, shared->limits);
}

static void stop(void *state)
{
    limit_sync_destroy(*(struct limit_sync **)state);
}

static json_t *save(const struct service_context *context)
{
    const struct rate_limit_shared *shared = context->shared;
    return json_integer(rate_limits_export(shared->limits));
}

static json_t *descriptor_at(json_t *saved, size_t index)
{
    return index == 0 ? saved : NULL;
}

const struct filter_service rate_limit_service = {
    .state_size = sizeof(struct limit_sync *),
    .metrics = {METRIC_FAMILIES(families), .object_label = "limit", .parts = results,
                .part_count = RATE_LIMIT_RESULTS, .object_name = limit_name},
    .views = rate_limit_views,
    .check = limit_sync_validate,
    .checks_in_dry_run = true, // which does not connect to the store
    .start = start,
    .prepare = prepare,
    .commit = commit,
    .stop = stop,
    .handover_key = "rate_limits",
    .save = save,
    .descriptor_at = descriptor_at,
};
