// Fetches files from the other nodes, chunk by chunk. If a node lacks the file, has a corrupt copy
// or does not reply, the fetch starts again at the next node. The next scan retries a failed fetch.
#include <errno.h>

#include "base/ipc/json_get.h"
#include "base/log.h"
#include "controlplane/store/store_priv.h"

#define REPLY_NS (5 * NANOSECONDS_PER_SECOND) // without progress

static const char *current_id(const struct fetch *fetch)
{
    return fetch->writer ? get_text_or(fetch->writer->entry, "id", "") : "";
}

static const char *current_source(const struct fetch *fetch)
{
    return json_string_value(json_array_get(fetch->sources, 0));
}

static void request_chunk(struct file_store *store)
{
    struct fetch *fetch = &store->fetch;
    if (fetch->writer->phase != BLOB_WRITING || !current_source(fetch))
        return;
    fetch->deadline_ns = clock_monotonic_ns() + REPLY_NS;
    send_message(store, current_source(fetch),
                 (struct file_message){.type = FILE_MESSAGE_GET,
                                       .id = current_id(fetch),
                                       .number = fetch->writer->written});
}

static void try_next_source(struct file_store *store)
{
    struct fetch *fetch = &store->fetch;
    json_t *entry = json_incref(fetch->writer->entry);
    blob_writer_destroy(fetch->writer);
    fetch->writer = blob_writer_create(store->options.ring, store->directory, entry);
    json_decref(entry);
    json_array_remove(fetch->sources, 0);
    request_chunk(store);
}

static void begin(struct file_store *store, json_t *entry)
{
    struct fetch *fetch = &store->fetch;
    json_t *members = cluster_members(store->options.cluster);
    const char *offerer = get_text(entry, "node");
    json_array_clear(fetch->sources);
    if (offerer)
        json_array_append_new(fetch->sources, json_string(offerer));
    // A node that has just started may not have heard from every peer, so none is left out.
    JSON_FOR_EACH (member, members) {
        size_t position = offerer || get_flag(member, "away") ? json_array_size(fetch->sources) : 0;
        if (strcmp(get_text_or(member, "name", ""), store->options.name) != 0)
            json_array_insert(fetch->sources, position, json_object_get(member, "name"));
    }
    json_decref(members);
    fetch->writer = blob_writer_create(store->options.ring, store->directory, entry);
    request_chunk(store);
}

// Takes `failure`, which is NULL after a success.
static void end(struct fetch *fetch, json_t *failure)
{
    const char *id = current_id(fetch);
    if (failure && !json_equal(failure, json_object_get(fetch->failures, id)))
        log_error("cannot fetch a file of the cluster", LOG_STRING("file", id),
                  LOG_STRING("why", json_string_value(failure)));
    if (json_object_size(fetch->failures) >= MANIFEST_HISTORY_ENTRIES_MAX)
        json_object_clear(fetch->failures);
    if (failure)
        json_object_set_new(fetch->failures, id, failure);
    else
        json_object_del(fetch->failures, id);
    json_object_del(fetch->offered, id);
    json_object_del(fetch->missing, id);
    blob_writer_destroy(fetch->writer);
    fetch->writer = NULL;
}

static void advance(struct file_store *store, uint64_t now_ns)
{
    struct fetch *fetch = &store->fetch;
    const struct blob_writer *writer = fetch->writer;
    if (writer->phase == BLOB_STORED) {
        end(fetch, NULL);
    } else if (writer->error == EBADMSG) {
        log_warning("a node has a corrupt copy of a file", LOG_STRING("file", current_id(fetch)),
                    LOG_STRING("node", current_source(fetch)));
        try_next_source(store);
    } else if (writer->phase == BLOB_FAILED) {
        end(fetch,
            json_sprintf("cannot write to %s: %s", store->directory, strerror(writer->error)));
    } else if (!current_source(fetch)) {
        end(fetch, json_string("no reachable node has an intact copy"));
    } else if (cluster_exchanges_bulk(store->options.cluster, current_source(fetch))) {
        fetch->deadline_ns = now_ns + REPLY_NS;
    } else if (writer->phase == BLOB_WRITING && now_ns >= fetch->deadline_ns) {
        try_next_source(store);
    }
}

// A file that no node has must not keep the others waiting.
static json_t *next_missing(const struct fetch *fetch)
{
    JSON_FOR_EACH_FIELD (id, entry, fetch->missing) {
        if (!json_object_get(fetch->failures, id))
            return entry;
    }
    return json_object_iter_value(json_object_iter(fetch->missing));
}

void fetch_turn(struct file_store *store, uint64_t now_ns)
{
    struct fetch *fetch = &store->fetch;
    if (fetch->writer)
        advance(store, now_ns);
    if (fetch->writer)
        return;
    json_t *entry = json_object_iter_value(json_object_iter(fetch->offered));
    // An old snapshot lists files that were removed long ago.
    if (!entry && cluster_knowledge(store->options.cluster) != CLUSTER_FORGETFUL)
        entry = next_missing(fetch);
    if (entry)
        begin(store, entry);
}

void fetch_receive_data(struct file_store *store, const char *node, const struct file_message *data)
{
    struct fetch *fetch = &store->fetch;
    const char *source = current_source(fetch);
    if (!fetch->writer || fetch->writer->phase != BLOB_WRITING || !source ||
        strcmp(source, node) != 0 || strcmp(current_id(fetch), data->id) != 0 ||
        data->number != fetch->writer->written)
        return;
    uint64_t left = blob_writer_left(fetch->writer);
    if (data->payload.size > left || (data->payload.size == 0 && left > 0)) {
        try_next_source(store);
        return;
    }
    blob_writer_append(fetch->writer, data->payload);
    request_chunk(store);
}

void fetch_receive_offer(struct file_store *store, const char *node,
                         const struct file_message *offer)
{
    struct fetch *fetch = &store->fetch;
    json_t *entry =
        json_pack("{s:s, s:I, s:s%, s:s}", "id", offer->id, "size", (json_int_t)offer->number,
                  "sha256", offer->payload.data, offer->payload.size, "node", node);
    if (manifest_entry_is_valid(entry)) {
        const char *failure = get_text(fetch->failures, offer->id);
        // The current file has its name before the directory is flushed.
        bool is_stored = !failure && strcmp(current_id(fetch), offer->id) != 0 &&
                         blob_exists(store->directory, entry);
        if (!is_stored && !failure && json_object_size(fetch->offered) < MANIFEST_FILES_MAX)
            json_object_set(fetch->offered, offer->id, entry);
        send_message(store, node,
                     (struct file_message){FILE_MESSAGE_RESULT, offer->id, is_stored,
                                           span_of_string(failure)});
    }
    json_decref(entry);
}
