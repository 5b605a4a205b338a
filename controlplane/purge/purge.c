#include "controlplane/purge/purge.h"

#include <string.h>

#include "base/check.h"
#include "base/ipc/json_get.h"

#define VERSION_MAX (INT64_MAX / 2)

void purges_init(struct purges *purges)
{
    *purges = (struct purges){.entries = json_array(), .nodes = json_object()};
}

void purges_fini(struct purges *purges)
{
    json_decref(purges->entries);
    json_decref(purges->nodes);
}

static bool has_version(const json_t *object, const char *key)
{
    return json_is_integer(json_object_get(object, key)) &&
           get_unsigned(object, key) <= VERSION_MAX;
}

static size_t size_of(const json_t *entry)
{
    return json_dumpb(json_object_get(entry, "purge"), NULL, 0, JSON_COMPACT);
}

static void drop_oldest(struct purges *purges)
{
    const json_t *oldest = json_array_get(purges->entries, 0);
    CHECK(oldest);
    purges->dropped = get_unsigned(oldest, "version");
    purges->bytes -= size_of(oldest);
    json_array_remove(purges->entries, 0);
}

static void add(void *context, struct machine_time at, const json_t *arguments,
                struct ipc_reply *reply)
{
    struct purges *purges = context;
    size_t size = json_dumpb(arguments, NULL, 0, JSON_COMPACT);
    if (size > PURGE_ENTRY_BYTES_MAX) {
        ipc_reply_error(reply, "invalid-arguments", "", "a purge must not exceed %u bytes",
                        PURGE_ENTRY_BYTES_MAX);
        return;
    }
    purges->version = at.index > purges->version ? at.index : purges->version + 1;
    json_array_append_new(purges->entries,
                          json_pack("{s:I, s:I, s:o}", "version", (json_int_t)purges->version,
                                    "time_ms", (json_int_t)at.ms, "purge",
                                    json_deep_copy(arguments)));
    purges->bytes += size;
    while (json_array_size(purges->entries) > PURGE_HISTORY_MAX ||
           purges->bytes > PURGE_HISTORY_BYTES_MAX)
        drop_oldest(purges);
    reply->result = json_pack("{s:I}", "version", (json_int_t)purges->version);
}

// Ties are broken by name, so that the choice does not depend on the order of the table.
static void forget_least_recent_node(struct purges *purges)
{
    const char *least = NULL;
    uint64_t least_seen = 0;
    JSON_FOR_EACH_FIELD (name, node, purges->nodes) {
        uint64_t seen = get_unsigned(node, "seen");
        if (!least || seen < least_seen || (seen == least_seen && strcmp(name, least) < 0)) {
            least = name;
            least_seen = seen;
        }
    }
    json_object_del(purges->nodes, least);
}

static bool is_progress(const json_t *node)
{
    return has_version(node, "applied") && has_version(node, "seen") &&
           json_is_string(json_object_get(node, "result"));
}

static void report(void *context, struct machine_time at, const json_t *arguments,
                   struct ipc_reply *reply)
{
    struct purges *purges = context;
    const char *name = get_text(arguments, "node");
    if (!json_object_get(purges->nodes, name) && json_object_size(purges->nodes) >= PURGE_NODES_MAX)
        forget_least_recent_node(purges);
    json_t *progress = json_deep_copy(arguments);
    json_object_del(progress, "node");
    json_object_set_new(purges->nodes, name, progress);
    reply->result = json_object();
}

struct purge_progress purges_progress(const struct purges *purges, const char *node)
{
    const json_t *progress = json_object_get(purges->nodes, node);
    return (struct purge_progress){
        .applied = get_unsigned(progress, "applied"),
        .seen = get_unsigned(progress, "seen"),
        .result = get_text(progress, "result"),
    };
}

const json_t *purges_error(const struct purges *purges, const char *node, uint64_t version)
{
    JSON_FOR_EACH (error, json_object_get(json_object_get(purges->nodes, node), "errors")) {
        if (get_unsigned(error, "version") == version && get_text(error, "message") &&
            get_text(error, "remedy"))
            return error;
    }
    return NULL;
}

size_t purges_index_after(const struct purges *purges, uint64_t version)
{
    size_t next = json_array_size(purges->entries);
    while (next > 0 && get_unsigned(json_array_get(purges->entries, next - 1), "version") > version)
        next--;
    return next;
}

json_t *purges_next(const struct purges *purges, uint64_t applied, size_t count_max,
                    uint64_t *version)
{
    CHECK(count_max > 0);
    *version = purges->version;
    if (applied < purges->dropped)
        return json_pack("[{s:b}]", "all", true);
    size_t count = json_array_size(purges->entries);
    size_t next = purges_index_after(purges, applied);
    json_t *batch = json_array();
    for (size_t bytes = 0;
         next < count && bytes < PURGE_BATCH_BYTES_MAX && json_array_size(batch) < count_max;
         next++) {
        const json_t *entry = json_array_get(purges->entries, next);
        json_array_append(batch, json_object_get(entry, "purge"));
        bytes += size_of(entry);
        *version = get_unsigned(entry, "version");
    }
    return batch;
}

static void advance(void *context, struct machine_time at)
{
}

static uint64_t ends_ms(const void *context)
{
    return UINT64_MAX;
}

// Any of the skipped commands may have been a purge.
static void skip(void *context, uint64_t index)
{
    struct purges *purges = context;
    json_array_clear(purges->entries);
    purges->bytes = 0;
    purges->version = MAX(index, purges->version);
    purges->dropped = purges->version;
}

static json_t *save(const void *context)
{
    const struct purges *purges = context;
    return json_pack("{s:I, s:I, s:o, s:o}", "version", (json_int_t)purges->version, "dropped",
                     (json_int_t)purges->dropped, "entries", json_copy(purges->entries), "nodes",
                     json_copy(purges->nodes));
}

// After skip(), these depend on where each node has taken its snapshot.
static void normalize(json_t *state)
{
    json_object_del(state, "version");
    json_object_del(state, "dropped");
}

void purges_adjust_backup(json_t *states)
{
    json_t *state = json_object_get(states, purge_machine.name);
    // Versions start again with the new cluster's commands.
    if (get_unsigned(state, "version") > 0)
        json_object_update_new(state, json_pack("{s:i, s:i, s:[], s:{}}", "version", 1, "dropped",
                                                1, "entries", "nodes"));
}

// Returns true if the versions ascend from `dropped` to `version`, and counts the bytes.
static bool check_entries(struct purges *purges)
{
    uint64_t previous = purges->dropped;
    JSON_FOR_EACH (entry, purges->entries) {
        if (!has_version(entry, "version") || get_unsigned(entry, "version") <= previous ||
            !json_is_object(json_object_get(entry, "purge")) ||
            size_of(entry) > PURGE_ENTRY_BYTES_MAX)
            return false;
        previous = get_unsigned(entry, "version");
        purges->bytes += size_of(entry);
    }
    return json_is_array(purges->entries) && previous == purges->version;
}

static bool check_nodes(const struct purges *purges)
{
    JSON_FOR_EACH_FIELD (name, node, purges->nodes) {
        if (!is_progress(node))
            return false;
    }
    return json_is_object(purges->nodes);
}

static enum error load(void *context, const json_t *state)
{
    struct purges loaded = {
        .entries = json_deep_copy(json_object_get(state, "entries")),
        .nodes = json_deep_copy(json_object_get(state, "nodes")),
        .dropped = get_unsigned(state, "dropped"),
        .version = get_unsigned(state, "version"),
    };
    if (!has_version(state, "version") || !has_version(state, "dropped") ||
        !check_entries(&loaded) || !check_nodes(&loaded)) {
        purges_fini(&loaded);
        return ERROR_INVALID;
    }
    purges_fini(context);
    *(struct purges *)context = loaded;
    return ERROR_NONE;
}

static const struct machine_method methods[] = {
    {"cache.purge", add, NULL},
    {"cache.report", report,
     IPC_ARGUMENTS(IPC_REQUIRED("node", IPC_TEXT), IPC_REQUIRED("result", IPC_TEXT),
                   IPC_REQUIRED("applied", IPC_NUMBER, .max = VERSION_MAX),
                   IPC_REQUIRED("seen", IPC_NUMBER, .max = VERSION_MAX))},
    {NULL, NULL, NULL},
};

const struct machine purge_machine = {
    .name = "purges",
    .since = CLUSTER_VERSION_DRAINS,
    .methods = methods,
    .advance = advance,
    .ends_ms = ends_ms,
    .skip = skip,
    .save = save,
    .normalize = normalize,
    .load = load,
};
