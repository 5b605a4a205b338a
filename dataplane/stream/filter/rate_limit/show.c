// Rate limits as JSON: their counters, and the state of one key.
// See docs/reference/weirctl-json.md.
#include <string.h>

#include "base/config/features/rate_limits/rate_limits.h"
#include "base/ipc/json_get.h"
#include "base/ipc/json_set.h"
#include "base/os/clock.h"
#include "dataplane/stream/filter/rate_limit/rate_limit.h"

#define TOP_KEYS_SHOWN 10U

static json_t *top_keys_of(const struct limit_top *top)
{
    struct limit_top_key keys[LIMIT_TOP_SLOTS];
    uint32_t count = top ? limit_top_read(top, keys) : 0;
    json_t *list = json_array();
    for (uint32_t i = 0; i < count && i < TOP_KEYS_SHOWN; i++)
        json_array_append_new(
            list, json_pack("{s:s, s:o}", "key", keys[i].text, "refused", number(keys[i].count)));
    return list;
}

// Fills `counts`, by enum rate_limit_result, from the plane that applies a limit. Returns the
// limit's most refused keys, or NULL if no running plane has it.
static const struct limit_top *read_limit(const struct service_context *context, uint32_t index,
                                          uint64_t *counts)
{
    const struct limit_viewer *packets = &context->packet_limits;
    const struct rate_limit_shared *shared = context->shared;
    struct plane_limit_view view;
    if (packets->plane &&
        packets->view(packets->plane, context->config->rate_limits[index].name, &view)) {
        counts[RATE_LIMIT_PASSED] = view.passed;
        counts[RATE_LIMIT_REFUSED] = view.dropped;
        counts[RATE_LIMIT_WOULD_REFUSE] = view.would_drop;
        return view.top;
    }
    if (!shared)
        return NULL;
    for (uint32_t i = 0; i < RATE_LIMIT_RESULTS; i++)
        counts[i] = stats_reader_sum(context->reader, context->family + RATE_LIMIT_METRIC_DECISIONS,
                                     (context->slots[index] * RATE_LIMIT_RESULTS) + i);
    return rate_limits_top(shared->limits, index);
}

static const char *unit_of(const struct config *config, const struct config_rate_limit *limit)
{
    if (config_limit_counts_traffic(limit))
        return limit->unit == CONFIG_LIMIT_UNIT_BYTES ? "bytes" : "packets";
    return limit->unit != CONFIG_LIMIT_UNIT_AUTO || config_limit_is_l4(config, limit)
               ? "connections"
               : "auto";
}

static json_t *limit_of(const struct service_context *context, uint32_t index)
{
    static const char *const results[RATE_LIMIT_RESULTS] = {"passed", "delayed", "refused",
                                                            "would_delay", "would_refuse"};
    const struct config_rate_limit *limit = &context->config->rate_limits[index];
    const struct config_quota *quota = &limit->quota;
    json_t *key = json_array();
    for (uint32_t i = 0; i < limit->key_count; i++)
        json_array_append_new(key, json_string(limit->key[i]));
    char rate[CONFIG_RATE_TEXT_SIZE];
    uint64_t counts[RATE_LIMIT_RESULTS] = {0};
    const struct limit_top *top = read_limit(context, index, counts);
    json_t *item =
        json_pack("{s:s, s:s, s:o, s:s?, s:o, s:b, s:o, s:s}", "name", limit->name, "algorithm",
                  config_limit_algorithm_text(limit->algorithm), "key", key, "rate",
                  quota->rate.count ? config_rate_format(&quota->rate, rate) : NULL, "quota",
                  number(config_quota_burst(limit, quota)), "dry_run", limit->dry_run == CONFIG_ON,
                  "top_keys", top_keys_of(top), "scope",
                  config_limit_is_shared(context->config, limit) ? "cluster" : "node");
    json_object_set_new(item, "unit", json_string(unit_of(context->config, limit)));
    for (uint32_t i = 0; i < RATE_LIMIT_RESULTS; i++)
        json_object_set_new(item, results[i], number(counts[i]));
    return item;
}

static json_t *store_of(const struct service_context *context)
{
    static const char *const states[] = {
        [LIMIT_SYNC_CONNECTING] = "connecting", [LIMIT_SYNC_UP] = "up", [LIMIT_SYNC_DOWN] = "down"};
    static const struct {
        const char *key;
        enum limit_store_metric metric;
    } counters[] = {{"exchanges", LIMIT_STORE_EXCHANGES},
                    {"errors", LIMIT_STORE_ERRORS},
                    {"pending_keys", LIMIT_STORE_PENDING},
                    {"dropped", LIMIT_STORE_DROPPED}};
    const struct rate_limit_shared *shared = context->shared;
    if (!shared || !config_has_limit_store(context->config))
        return json_null();
    struct limit_sync_status status = limit_sync_status(shared->sync);
    char address[LIMIT_SYNC_ADDRESS_SIZE];
    json_t *store =
        json_pack("{s:s, s:s, s:s?}", "address",
                  limit_sync_address(&context->config->rate_limit_store, address), "state",
                  states[status.state], "error", status.error[0] ? status.error : NULL);
    size_t first = context->family + RATE_LIMIT_METRIC_STORE;
    for (size_t i = 0; i < COUNT_OF(counters); i++)
        json_object_set_new(
            store, counters[i].key,
            number(stats_reader_sum(context->reader, first + counters[i].metric, 0)));
    return store;
}

static void show_limits(const struct service_context *context, const json_t *arguments,
                        struct ipc_reply *reply)
{
    json_t *limits = json_array();
    for (uint32_t i = 0; i < context->config->rate_limit_count; i++)
        json_array_append_new(limits, limit_of(context, i));
    reply->result = json_pack("{s:o, s:o}", "rate_limits", limits, "store", store_of(context));
}

static void inspect_key(const struct service_context *context, const json_t *arguments, bool reset,
                        struct ipc_reply *reply)
{
    const struct config *config = context->config;
    const struct limit_viewer *packets = &context->packet_limits;
    const struct rate_limit_shared *shared = context->shared;
    const char *name = get_text(arguments, "name");
    const char *key = get_text(arguments, "key");
    name = name ? name : "";
    key = key ? key : "";
    uint32_t index = 0;
    while (index < config->rate_limit_count && strcmp(config->rate_limits[index].name, name) != 0)
        index++;
    if (index == config->rate_limit_count) {
        ipc_reply_error(reply, "not-found", "see weirctl show rate-limits",
                        "no rate limit is named `%s`", name);
        return;
    }
    bool l4 = packets->plane && config_limit_is_l4(config, &config->rate_limits[index]);
    if (!l4 && !shared) {
        ipc_reply_error(reply, "not-found", "name it in the `rate-limits` of a VIP or pool",
                        "the rate limit %s is not used", name);
        return;
    }
    struct rate_limit_key_view view;
    if (l4 ? !packets->inspect(packets->plane, name, key, reset, &view)
           : !rate_limits_inspect(shared->limits, index, key, reset, clock_monotonic_ns(), &view)) {
        ipc_reply_error(reply, "invalid-arguments",
                        "write one value for each KEY of weirctl show rate-limits, separated by "
                        "spaces, as one argument; write a server as POOL/SERVER",
                        "`%s` is not a key of the rate limit %s", key, name);
        return;
    }
    if (reset && !l4 && !limit_sync_reset(shared->sync, shared->limits, index, view.id)) {
        ipc_reply_error(reply, "busy", "try again", "the key was reset on this node only");
        return;
    }
    reply->result =
        json_pack("{s:s, s:s, s:b, s:o, s:o, s:o, s:o}", "name", name, "key", key, "override",
                  view.overridden, "quota", number(view.quota), "remaining", number(view.remaining),
                  "wait_ms", number(view.wait_ns / NANOSECONDS_PER_MILLISECOND), "reset_ms",
                  number(view.reset_ns / NANOSECONDS_PER_MILLISECOND));
}

static void show_key(const struct service_context *context, const json_t *arguments,
                     struct ipc_reply *reply)
{
    inspect_key(context, arguments, false, reply);
}

static void reset_key(const struct service_context *context, const json_t *arguments,
                      struct ipc_reply *reply)
{
    inspect_key(context, arguments, true, reply);
}

const struct service_view rate_limit_views[] = {
    {"show.rate-limits", show_limits, VIEW_NEEDS_A_PLANE, NULL},
    {"rate-limit.show", show_key, VIEW_NEEDS_A_PLANE, NULL},
    {"rate-limit.reset", reset_key, VIEW_NEEDS_A_PLANE, NULL},
    {.method = NULL},
};
