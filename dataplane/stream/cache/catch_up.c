#include "dataplane/stream/cache/catch_up.h"

#include "base/log.h"
#include "base/os/clock.h"
#include "dataplane/cache/purge.h"

#define CONTACT_TIMEOUT_MS 5000 // the control plane calls once per second

void catch_up_init(struct catch_up *catch_up, struct cache_store *store)
{
    *catch_up =
        (struct catch_up){.horizon_ms = INT64_MAX, .store = store, .turn_due_ms = INT64_MAX};
}

void catch_up_begin(struct catch_up *catch_up, int64_t now_ms)
{
    if (!catch_up->behind_since_ms)
        log_info("cache: older objects are not served until the cluster's purges have arrived");
    catch_up->horizon_ms = catch_up->behind_since_ms = now_ms;
}

void catch_up_give_up(struct catch_up *catch_up)
{
    if (!catch_up->behind_since_ms)
        return;
    log_warning("cache: purging everything, because the cluster's purges have not arrived",
                LOG_STRING("remedy", "check that the control plane runs and has quorum"));
    cache_set_clustered(catch_up->store, false);
    cache_purge(catch_up->store, &(struct cache_purge){.kind = CACHE_PURGE_ALL});
    catch_up->behind_since_ms = 0;
}

// Returns the stricter of two horizons: the latest that has passed, or else the earliest.
static int64_t stricter(int64_t a_ms, int64_t b_ms, int64_t now_ms)
{
    int64_t early_ms = MIN(a_ms, b_ms), late_ms = MAX(b_ms, a_ms);
    return late_ms <= now_ms ? late_ms : early_ms;
}

void catch_up_turn(struct catch_up *catch_up, const struct config_cache *config, int64_t now_ms)
{
    if (now_ms >= catch_up->turn_due_ms || now_ms < catch_up->behind_since_ms)
        catch_up_begin(catch_up, now_ms);
    int64_t timeout_ms = (int64_t)(config->catch_up_timeout_ns / NANOSECONDS_PER_MILLISECOND);
    if (now_ms - catch_up->behind_since_ms >= timeout_ms)
        catch_up_give_up(catch_up);
    // Workers may resume before this thread does, so they get the deadline in advance.
    bool has_contact = now_ms - catch_up->contact_ms < CONTACT_TIMEOUT_MS;
    catch_up->turn_due_ms = has_contact ? now_ms + CATCH_UP_PAUSE_MS : INT64_MAX;
    int64_t horizon_ms =
        catch_up->behind_since_ms ? catch_up->behind_since_ms : catch_up->turn_due_ms;
    int64_t delay_ms = (int64_t)(config->max_purge_delay_ns / NANOSECONDS_PER_MILLISECOND);
    if (delay_ms > 0) {
        int64_t expires_ms = catch_up->confirmed_ms + delay_ms;
        horizon_ms =
            stricter(horizon_ms, now_ms < expires_ms ? expires_ms : now_ms - delay_ms, now_ms);
    }
    catch_up->horizon_ms = horizon_ms;
}

bool catch_up_confirm(struct catch_up *catch_up, const struct config_cache *config,
                      int64_t confirmed_ms, int64_t now_ms)
{
    catch_up->contact_ms = now_ms;
    if (confirmed_ms > 0 && confirmed_ms <= now_ms) {
        catch_up->confirmed_ms = confirmed_ms;
        if (catch_up->behind_since_ms && confirmed_ms >= catch_up->behind_since_ms) {
            log_info("cache: caught up with the cluster's purges",
                     LOG_INT("ms", now_ms - catch_up->behind_since_ms));
            catch_up->behind_since_ms = 0;
        }
    }
    catch_up_turn(catch_up, config, now_ms);
    cache_set_clustered(catch_up->store, true);
    return catch_up->behind_since_ms || config->max_purge_delay_ns > 0;
}
