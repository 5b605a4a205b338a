#include "dataplane/daemon/config/precompile.h"

#include "base/config/config.h"
#include "base/config/origins.h"
#include "base/os/scheduling.h"
#include "base/os/shortage.h"
#include "base/os/wakeup.h"
#include "dataplane/daemon/config/diagnosis.h"
#include "dataplane/stream/worker/expiry.h"
#include "dataplane/stream/worker/services.h"

#define WARN_INTERVAL_NS (86400ULL * NANOSECONDS_PER_SECOND)

static bool is_expensive(const struct config *config)
{
    bool expensive =
        config->certificate_count + config->map_count > 0 || config->http_route_count > 1000;
    for (uint32_t i = 0; i < config->backend_count; i++)
        expensive |= config->backends[i].connections.tls == CONFIG_ON;
    for (uint32_t i = 0; i < config->http_route_count; i++)
        expensive |= config->http_routes[i].pattern_count > 0;
    return expensive || filter_services_load_rule_files(config);
}

static void *run(void *argument)
{
    scheduling_become_background("weir-compile");
    struct precompile *precompile = argument;
    precompile->error = compiled_create(precompile->config, &precompile->result, precompile->why);
    if (!precompile->error && precompile->loads_lists)
        precompile->error =
            block_lists_load(precompile->config, &precompile->lists, precompile->why);
    config_problems_fini(&precompile->causes);
    if (precompile->error)
        diagnosis_run(precompile->config, false, &precompile->causes);
    atomic_store_explicit(&precompile->done, true, memory_order_release);
    main_wake();
    return NULL;
}

void precompile_discard(struct precompile *precompile)
{
    if (precompile->running)
        return;
    compiled_release(precompile->result);
    block_lists_destroy(precompile->lists);
    precompile->lists = NULL;
    config_destroy((struct config *)(uintptr_t)precompile->config);
    precompile->result = NULL;
    precompile->config = NULL;
}

static void set_prepared_lists(struct precompile *precompile, struct block_lists *lists)
{
    block_lists_destroy(precompile->prepared_lists);
    precompile->prepared_lists = lists;
}

static enum error take_result(struct precompile *precompile, char *why)
{
    if (precompile->loads_lists)
        set_prepared_lists(precompile, precompile->lists);
    precompile->lists = NULL;
    snprintf(why, ERRBUF_SIZE, "%s", precompile->why);
    compiled_release(precompile->prepared);
    precompile->prepared = precompile->result;
    precompile->result = NULL;
    precompile_discard(precompile);
    return precompile->error;
}

enum error precompile_request(struct precompile *precompile, const struct config *config,
                              const struct block_lists *running, char *why)
{
    CHECK(!precompile->running);
    if (precompile->config && config_same_source(precompile->config, config))
        return take_result(precompile, why);
    if (precompile->prepared_lists && !block_lists_are_current(precompile->prepared_lists, config))
        set_prepared_lists(precompile, NULL);
    bool loads_lists = !precompile->prepared_lists && !block_lists_are_current(running, config);
    if (!loads_lists && !is_expensive(config))
        return ERROR_NONE;
    precompile_discard(precompile);
    precompile->loads_lists = loads_lists;
    precompile->config = config_hold(config);
    atomic_store(&precompile->done, false);
    precompile->running = thread_start(&precompile->thread, run, precompile);
    if (precompile->running) {
        return ERROR_EMPTY;
    }
    run(precompile); // slower for the main thread, but the reload still happens
    return take_result(precompile, why);
}

static void warn_of_expiry(struct precompile *precompile, uint64_t now_ns)
{
    precompile->warn_ns = now_ns + WARN_INTERVAL_NS;
    if (precompile->active)
        expiry_log(precompile->active, clock_realtime_ns());
}

bool precompile_poll(struct precompile *precompile, uint64_t now_ns)
{
    if (now_ns >= precompile->warn_ns)
        warn_of_expiry(precompile, now_ns);
    if (!precompile->running || !atomic_load_explicit(&precompile->done, memory_order_acquire))
        return false;
    pthread_join(precompile->thread, NULL);
    precompile->running = false;
    return true;
}

void precompile_adopt(struct precompile *precompile, const struct config *config)
{
    struct compiled *active = NULL;
    error_buffer why;
    if (precompile->prepared && config_same_source(precompile->prepared->config, config))
        active = compiled_acquire(precompile->prepared);
    else if (config->certificate_count > 0 && compiled_create(config, &active, why) != ERROR_NONE)
        active = NULL; // the files have changed since the start read them
    compiled_release(precompile->prepared);
    compiled_release(precompile->active);
    precompile->prepared = NULL;
    precompile->active = active;
    warn_of_expiry(precompile, clock_monotonic_ns());
}

void precompile_fini(struct precompile *precompile)
{
    if (precompile->running)
        pthread_join(precompile->thread, NULL);
    precompile->running = false;
    precompile_discard(precompile);
    config_problems_fini(&precompile->causes);
    set_prepared_lists(precompile, NULL);
    compiled_release(precompile->prepared);
    compiled_release(precompile->active);
}
