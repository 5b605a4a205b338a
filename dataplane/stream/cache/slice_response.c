// Decides which responses are stored in slices, and whether a response for missing slices belongs
// to the stored version.
#include "dataplane/stream/cache/cache_priv.h"
#include "dataplane/stream/compress/negotiate.h"
#include "dataplane/stream/filter/compress.h"

// With a disk, a body of unknown size continues in slices from here. Many larger heads would not
// fit into the memory at once.
#define HEAD_WITH_DISK_MAX (8 * CACHE_SLICE_SIZE)

bool cache_may_compress(const struct cache_request *request, const struct http_message *response)
{
    const struct config_compression *config = compress_config_of(request->route, request->listener);
    return config->enabled == CONFIG_ON && response->status != 206 &&
           !http_has(response, HTTP_CONTENT_ENCODING) &&
           compress_covers_type(config, cache_field_value(response, HTTP_CONTENT_TYPE));
}

static uint32_t source_of(const struct fetch *fetch)
{
    const struct server *server = fetch->subrequest.upstream.dispatch.attempt.last;
    return server ? server->slot + 1 : 0;
}

// A body that cannot be fetched in ranges stays whole for as long as possible, because a whole
// body is not evicted under its readers.
bool slices_plan_response(struct fetch *fetch, const struct http_message *response,
                          struct cache_slice_plan *plan)
{
    const struct cache_entry *entry = &fetch->worker->entry;
    const struct cache_fill *fill = &entry->fill;
    if (fetch->request.route->cache.slices == CONFIG_OFF)
        return false;
    uint64_t whole_max = cache_slices_threshold(fetch->worker->store);
    bool has_disk = cache_tier_capacity(fetch->worker->store) > 0;
    if (fill->total == CACHE_SIZE_UNKNOWN && whole_max != CACHE_SIZE_UNKNOWN) {
        bool is_early = has_disk && whole_max > HEAD_WITH_DISK_MAX &&
                        !cache_may_compress(&fetch->request, response);
        fetch->whole_left = is_early ? HEAD_WITH_DISK_MAX : whole_max;
    }
    fetch->source = source_of(fetch);
    if (fill->total <= RANGE_AHEAD_MAX || fill->total > CACHE_SLICED_MAX ||
        whole_max == CACHE_SIZE_UNKNOWN)
        return false;
    bool is_repeatable =
        entry->meta.status == 200 &&
        cache_has_strong_validator((struct cache_stored){&entry->meta, entry->content.head});
    bool has_ranges = is_repeatable &&
                      (response->status == 206 || cache_head_accepts_ranges(entry->content.head));
    *plan = (struct cache_slice_plan){fill->first, fill->first + fill->size, fetch->source,
                                      .sequential = !has_ranges};
    if (has_ranges && !cache_may_compress(&fetch->request, response))
        return true;
    if (!is_repeatable && !has_disk)
        whole_max = cache_store_body_max(fetch->worker->store);
    return fill->total > whole_max && !fill->partial;
}

void slices_connect_client(struct fetch *fetch)
{
    struct cache_client *client = fetch->client;
    if (!client || fetch->due == FETCH_REPORT_LOOK_UP || !serve_has_body(client))
        return;
    if (!fetch->writer.shared)
        fetch->mode = FETCH_PARKED;
    else if (slices_hold(client))
        cache_slice_hold_follow(fetch->worker->thread, client->hold, &fetch->writer);
}

size_t slices_append(struct fetch *fetch, struct span bytes)
{
    struct cache_thread *thread = fetch->worker->thread;
    struct cache_slice_writer *writer = &fetch->writer;
    size_t taken = 0;
    if (!writer->head) {
        taken = cache_fill_append(thread, &fetch->store,
                                  span_of(bytes.data, MIN(bytes.size, fetch->whole_left)));
        fetch->whole_left -= taken;
        if (taken == bytes.size || fetch->whole_left > 0)
            return taken;
        fetch->whole_left = UINT64_MAX;
        cache_slices_continue(thread, &fetch->store, writer, fetch->source);
        if (writer->head && fetch->client && fetch->client->object == writer->head)
            slices_connect_client(fetch);
    }
    struct span rest = span_of(bytes.data + taken, bytes.size - taken);
    if (!writer->head)
        return taken + cache_fill_append(thread, &fetch->store, rest);
    uint64_t before = writer->position;
    taken += cache_slices_append(thread, writer, rest);
    if (before <= fetch->size_max && writer->position > fetch->size_max)
        cache_object_remove(thread, writer->head);
    return taken;
}

// Servers with the same file often give it different validators.
struct server *slices_select_server(struct fetch *fetch)
{
    struct backend *backend = fetch->subrequest.upstream.dispatch.backend;
    uint32_t source = cache_slices_source(fetch->old);
    for (uint32_t i = 0; i < backend->server_count; i++) {
        struct server *server = &backend->servers[i];
        if (server->slot + 1 == source &&
            server_is_enabled(server, transport_now_ns(fetch->worker->transport)))
            return server;
    }
    return NULL;
}

// A server without range support sends the whole body, also if that is unchanged.
static bool is_same_whole_body(const struct fetch *fetch, const struct http_message *response)
{
    return resume_has_same_validator(fetch, response) &&
           (response->body != HTTP_BODY_LENGTH ||
            response->body_size == cache_object_size(fetch->old));
}

enum cache_reason slices_accept_response(struct fetch *fetch, const struct cache_exchange *facts)
{
    struct cache_entry *entry = &fetch->worker->entry;
    uint16_t status = facts->response->status;
    uint64_t size = cache_object_size(fetch->old);
    if (status == 404 || status == 410 || status == 416 ||
        (status == 200 && !is_same_whole_body(fetch, facts->response)))
        return CACHE_REASON_MISMATCH;
    if (status != 200 && status != 206)
        return CACHE_REASON_STATUS;
    // The rules judge this request and response too, because other clients will get the bytes.
    enum cache_reason reason = cache_entry_update(entry, facts, stored_of(fetch->old), size);
    if (reason == CACHE_REASON_MISMATCH || reason == CACHE_REASON_HEADER_SIZE)
        return reason;
    struct cache_slice_plan plan = {0, size, source_of(fetch), .sequential = status == 200};
    if (status == 206) { // the server may have rounded or shortened the range
        plan.first = entry->fill.first;
        plan.end = plan.first + entry->fill.size;
    }
    // A signed request has the client's own range, which may begin within a slice.
    uint64_t needed = MAX(fetch->writer.plan.first, fetch->client ? fetch->client->reply.first : 0);
    if (plan.first > needed || plan.end <= needed)
        return CACHE_REASON_PARTIAL;
    fetch->first = plan.first;
    fetch->end = plan.end;
    if (!reason)
        cache_slices_confirm(fetch->worker->thread, &fetch->writer, &plan);
    return reason;
}
