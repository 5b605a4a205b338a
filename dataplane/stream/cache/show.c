// The cache as JSON: its tiers, the results of each route, and the objects with the most hits.
// See docs/topics/cache.md.
#include <stdlib.h>

#include "base/ipc/json_get.h"
#include "base/memory.h"
#include "dataplane/cache/tier.h"
#include "dataplane/stream/cache/show_priv.h"

static json_t *memory_of(const struct service_context *view)
{
    struct cache_store_stats stats;
    cache_store_stats(http_cache_store(view->state), &stats);
    return json_pack(
        "{s:s, s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:o}", "eviction",
        cache_policy_name((enum cache_policy_kind)view->config->cache.eviction), "size_bytes",
        number(stats.memory_bytes), "used_bytes", number(stats.used_bytes), "index_bytes",
        number(stats.index_bytes), "filling_bytes", number(stats.filling_bytes), "pinned_bytes",
        number(stats.pinned_bytes), "objects", number(stats.objects - stats.markers), "markers",
        number(stats.markers), "stored", number(stats.stored), "evicted", number(stats.evicted),
        "purged", number(stats.purged), "invalidated", number(stats.invalidated), "streamed",
        number(stats.streamed), "allocation_failures", number(stats.allocation_failures));
}

static json_t *disk_of(const struct service_context *view)
{
    struct cache_disk_stats stats;
    if (!cache_tier_stats(http_cache_store(view->state), &stats))
        return json_null();
    return json_pack("{s:o, s:s, s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:o}", "path",
                     ipc_text(view->config->cache.disk.path), "state", stats.state, "alarm",
                     stats.alarm ? ipc_text(stats.reason) : json_null(), "size_bytes",
                     number(stats.size_bytes), "used_bytes", number(stats.used_bytes), "objects",
                     number(stats.objects), "reads", number(stats.reads), "read_bytes",
                     number(stats.read_bytes), "writes", number(stats.writes), "written_bytes",
                     number(stats.written_bytes), "dropped", number(stats.dropped), "errors",
                     number(stats.errors), "corrupt", number(stats.corrupt));
}

static json_t *route_of(const struct service_context *view, uint32_t index)
{
    uint32_t slot = view->slots[index];
    json_t *item = json_pack("{s:s}", "name", view->config->http_routes[index].name);
    uint64_t counts[CACHE_RESULT_END] = {0};
    uint64_t requests = 0;
    for (enum cache_result result = CACHE_RESULT_HIT; result < CACHE_RESULT_END; result++) {
        counts[result] = stats_reader_sum(view->reader, STREAM_CACHE_REQUESTS,
                                          (slot * CACHE_RESULTS) + result - 1);
        json_object_set_new(item, cache_result_name(result), number(counts[result]));
        requests += result == CACHE_RESULT_PURGE ? 0 : counts[result];
    }
    uint64_t hits =
        counts[CACHE_RESULT_HIT] + counts[CACHE_RESULT_STALE] + counts[CACHE_RESULT_COLLAPSED];
    json_object_set_new(item, "requests", number(requests));
    json_object_set_new(item, "hit_percent",
                        requests ? json_real(100.0 * (double)hits / (double)requests)
                                 : json_null());
    return item;
}

static void cache_show(const struct service_context *view, const json_t *arguments,
                       struct ipc_reply *reply)
{
    json_t *routes = json_array();
    for (uint32_t i = 0; i < view->config->http_route_count; i++) {
        if (view->config->http_routes[i].cache.enabled == CONFIG_ON)
            json_array_append_new(routes, route_of(view, i));
    }
    reply->result = json_pack("{s:o, s:o, s:o, s:b}", "memory", memory_of(view), "disk",
                              disk_of(view), "routes", routes, "catching_up",
                              http_cache_catch_up(view->state)->behind_since_ms != 0);
}

struct ranked {
    uint32_t hits;
    json_t *row; // owned
};

// Collects up to twice `limit` objects, and then keeps the better half.
struct ranking {
    const struct service_context *view;
    struct ranked *items; // owned
    size_t count, limit;
    uint64_t min_hits; // an object with fewer hits cannot enter
    int64_t now_ms;
};

static int by_hits(const void *left, const void *right)
{
    uint32_t a = ((const struct ranked *)left)->hits;
    uint32_t b = ((const struct ranked *)right)->hits;
    return (a < b) - (a > b);
}

static void ranking_trim(struct ranking *ranking)
{
    qsort(ranking->items, ranking->count, sizeof(ranking->items[0]), by_hits);
    while (ranking->count > ranking->limit)
        json_decref(ranking->items[--ranking->count].row);
    if (ranking->count == ranking->limit)
        ranking->min_hits = (uint64_t)ranking->items[ranking->count - 1].hits + 1;
}

static void rank(void *context, const struct cache_object *object)
{
    struct ranking *ranking = context;
    uint32_t hits = cache_object_hits(object);
    if (hits < ranking->min_hits || cache_object_is(object, CACHE_OBJECT_MARKER))
        return;
    ranking->items[ranking->count++] = (struct ranked){
        .hits = hits, .row = cache_object_json(ranking->view, object, ranking->now_ms)};
    if (ranking->count == 2 * ranking->limit)
        ranking_trim(ranking);
}

static void cache_top(const struct service_context *view, const json_t *arguments,
                      struct ipc_reply *reply)
{
    json_int_t limit = ipc_number_or(arguments, "limit", IPC_ROWS_DEFAULT);
    struct ranking ranking = {
        .view = view,
        .items = memory_need(2 * (size_t)limit * sizeof(struct ranked)),
        .limit = (size_t)limit,
        .min_hits = get_unsigned(arguments, "min_hits"),
        .now_ms = show_now_ms(),
    };
    json_t *next = cache_scan_page(view, arguments, rank, &ranking);
    ranking_trim(&ranking);
    json_t *rows = json_array();
    for (size_t i = 0; i < ranking.count; i++)
        json_array_append_new(rows, ranking.items[i].row);
    free(ranking.items);
    if (next)
        json_object_set_new(next, "min_hits", number(ranking.min_hits));
    reply->result = json_pack("{s:o, s:o*}", "objects", rows, "next", next);
}

const struct service_view http_cache_views[] = {
    {"cache.show", cache_show, VIEW_NEEDS_CACHE, NULL},
    {"cache.top", cache_top, VIEW_NEEDS_CACHE, IPC_ARGUMENTS(IPC_ROW_LIMIT)},
    {"cache.explain", cache_explain, VIEW_NEEDS_CACHE, NULL},
    {.method = NULL},
};
