// Drains requested at run time, by `weirctl drain` on this node or by the cluster. They are stored
// next to the control socket, so that a restarted data plane applies them before any traffic.
//
// A record is {"pool", "member", "drained", "version", "local"}. `version` is that of the last
// cluster command applied to the server, or 0. A version is applied once, so a later local command
// wins. `local` is true after such a command. `daemon.drains` has the records by both names, and
// the file has them as an array.
//
// A rename moves a drain to the record of the new name. If the drain is the cluster's, that record
// gets "from": {"pool", "member", "version"}, the cluster's entry for the old name. Each reply to
// the control plane lists the move until the cluster has replaced that entry.
#include "dataplane/daemon/state/drains.h"

#include <stdlib.h>
#include <string.h>

#include "base/config/model/listeners.h"
#include "base/ipc/json_get.h"
#include "base/log.h"
#include "base/memory.h"
#include "base/placement/moves.h"
#include "dataplane/daemon/state/state_file.h"

#define KEY_SIZE       512 // for two of the cluster's names
#define CONFIGURED_OUT "the configuration keeps this server out of service by its `state`"

// What became of a drain or undrain.
struct effect {
    enum error error;
    bool changed;
    bool is_server; // of a backend, rather than a member of a pool
    error_buffer why;
};

static bool is_drained(const json_t *record)
{
    return get_flag(record, "drained");
}

static json_int_t version_of(const json_t *record)
{
    return get_integer(record, "version");
}

// Returns true if the configuration itself drains the server, which an undrain cannot override.
static bool is_configured_out(const struct config *config, const json_t *names)
{
    const char *pool = get_text_or(names, "pool", NULL), *name = get_text_or(names, "member", NULL);
    for (uint32_t i = 0; i < config->backend_count; i++) {
        const struct config_backend *backend = &config->backends[i];
        for (uint32_t j = 0; strcmp(backend->name, pool) == 0 && j < backend->server_count; j++)
            if (strcmp(backend->servers[j].name, name) == 0)
                return backend->servers[j].state != CONFIG_MEMBER_ACTIVE;
    }
    for (uint32_t i = 0; i < config->pool_count; i++) {
        const struct config_pool *each = &config->pools[i];
        for (uint32_t j = 0; strcmp(each->name, pool) == 0 && j < each->member_count; j++)
            if (strcmp(each->members[j].name, name) == 0)
                return each->members[j].state != CONFIG_MEMBER_ACTIVE;
    }
    return false;
}

static struct effect apply(struct daemon *daemon, const json_t *names, bool drain)
{
    const char *pool = get_text_or(names, "pool", NULL),
               *member = get_text_or(names, "member", NULL);
    struct effect effect = {.error = ERROR_NOT_FOUND,
                            .why = "this data plane has no pools or backends"};
    if (!pool || !member)
        return effect;
    // No backend has the name of a pool.
    effect.is_server =
        daemon->streams && (!daemon->plane || config_find_backend(daemon->config, pool));
    if (effect.is_server)
        effect.error =
            streams_drain(daemon->streams, pool, member, drain, &effect.changed, effect.why);
    else if (daemon->plane)
        effect.error = plane_drain(daemon->plane, pool, member, drain, &effect.changed, effect.why);
    if (!effect.error && effect.changed)
        log_info(drain ? "drained" : "undrained",
                 LOG_STRING(effect.is_server ? "backend" : "pool", pool),
                 LOG_STRING(effect.is_server ? "server" : "member", member));
    return effect;
}

static const char *key_of(const char *pool, const char *member, char key[static KEY_SIZE])
{
    (void)snprintf(key, KEY_SIZE, "%s %s", pool, member);
    return key;
}

static const char *key_of_names(const json_t *names, char key[static KEY_SIZE])
{
    return key_of(get_text_or(names, "pool", ""), get_text_or(names, "member", ""), key);
}

// Returns the record of a server, which is added if there is none.
static json_t *need_record(json_t *records, const char *pool, const char *member)
{
    char key[KEY_SIZE];
    json_t *record = json_object_get(records, key_of(pool, member, key));
    if (!record) {
        record = json_pack("{s:s, s:s, s:b, s:i}", "pool", pool, "member", member, "drained", false,
                           "version", 0);
        json_object_set_new_nocheck(records, key, record);
    }
    return record;
}

static json_t *need_record_of(const struct daemon *daemon, const json_t *names)
{
    return need_record(daemon->drains, get_text_or(names, "pool", ""),
                       get_text_or(names, "member", ""));
}

// Also drops the records that say nothing.
static bool store(struct daemon *daemon)
{
    char path[PATH_MAX];
    json_auto_t *array = json_array();
    json_t *kept = json_object();
    JSON_FOR_EACH_FIELD (key, record, daemon->drains) {
        if (!is_drained(record) && version_of(record) == 0)
            continue;
        json_array_append(array, record);
        json_object_set_nocheck(kept, key, record);
    }
    json_decref(daemon->drains);
    daemon->drains = kept;
    daemon_state_path(daemon, ".drains", path);
    return state_file_store(path, json_array_size(array) > 0 ? array : NULL);
}

void drains_reapply(struct daemon *daemon)
{
    bool is_changed = false;
    JSON_FOR_EACH_FIELD (key, record, daemon->drains) {
        // A local drain ends with its server. A cluster's drain waits for the server to return.
        if (is_drained(record) && apply(daemon, record, true).error == ERROR_NOT_FOUND &&
            version_of(record) == 0) {
            log_warning("drain dropped: the server is no longer configured",
                        LOG_STRING("pool", get_text(record, "pool")),
                        LOG_STRING("member", get_text(record, "member")));
            json_object_set(record, "drained", json_false());
            is_changed = true;
        }
    }
    if (is_changed)
        store(daemon);
}

struct health_name *drains_list(const json_t *records, size_t *count)
{
    struct health_name *names = memory_need((json_object_size(records) + 1) * sizeof(*names));
    *count = 0;
    JSON_FOR_EACH_FIELD (key, record, records) {
        if (is_drained(record))
            names[(*count)++] =
                (struct health_name){get_text(record, "pool"), get_text(record, "member")};
    }
    return names;
}

struct health_name *drains_load(struct daemon *daemon, size_t *count)
{
    char path[PATH_MAX], key[KEY_SIZE];
    daemon_state_path(daemon, ".drains", path);
    json_auto_t *array = NULL;
    if (state_file_load(path, &array) && !json_is_array(array))
        log_warning("stored drains are unreadable and ignored", LOG_STRING("path", path));
    daemon->drains = json_object();
    JSON_FOR_EACH (record, array) {
        if (get_text(record, "pool") && get_text(record, "member"))
            json_object_set_nocheck(daemon->drains, key_of_names(record, key), record);
    }
    struct health_name *names = drains_list(daemon->drains, count);
    if (*count > 0)
        log_info("stored drains loaded", LOG_UINT("servers", *count), LOG_STRING("path", path));
    return names;
}

// Returns true if a drain has moved to this record, and the cluster has not listed it there yet.
static bool is_moving(const json_t *record)
{
    return version_of(record) < version_of(json_object_get(record, "from"));
}

// Returns the names and the version under which the cluster lists a record's drain, or NULL. The
// caller owns the result.
static json_t *cluster_entry_of(const json_t *record)
{
    if (is_moving(record))
        return json_incref(json_object_get(record, "from"));
    if (version_of(record) == 0)
        return NULL;
    return json_pack("{s:s, s:s, s:I}", "pool", get_text(record, "pool"), "member",
                     get_text(record, "member"), "version", version_of(record));
}

enum drain_fate drains_rename(json_t *records, const struct config_rename *rename)
{
    char key[KEY_SIZE];
    json_t *old = json_object_get(records, key_of(rename->from.pool, rename->from.server, key));
    if (!is_drained(old) || (rename->to.pool && !rename->is_renamed))
        return DRAIN_UNAFFECTED;
    if (!rename->to.pool && version_of(old) > 0)
        return DRAIN_WAITS;
    json_object_set(old, "drained", json_false());
    if (!rename->to.pool)
        return DRAIN_ENDS;
    json_t *record = need_record(records, rename->to.pool, rename->to.server);
    json_auto_t *from = cluster_entry_of(old);
    const bool is_local = get_flag(old, "local") || !from;
    // On a node that reloads late, the cluster's latest command for the new name wins.
    if (is_local || version_of(record) <= version_of(from))
        json_object_update_new(record, json_pack("{s:b, s:b}", "drained", true, "local", is_local));
    json_object_del(record, "from");
    if (from && json_object_get(records, key_of_names(from, key)) != record)
        json_object_set(record, "from", from);
    return is_drained(record) ? DRAIN_MOVES : DRAIN_OVERRIDDEN;
}

void drains_replace(struct daemon *daemon, json_t *records)
{
    const bool is_changed = !json_equal(records, daemon->drains);
    json_decref(daemon->drains);
    daemon->drains = records;
    if (is_changed)
        store(daemon);
}

static void set_drained(struct daemon *daemon, const json_t *arguments, bool drain,
                        struct ipc_reply *reply)
{
    struct effect effect = apply(daemon, arguments, drain);
    if (effect.error) {
        bool unknown = effect.error == ERROR_NOT_FOUND;
        ipc_reply_error(reply, unknown ? "not-found" : "failed",
                        unknown ? "weirctl show pools and weirctl show servers list them"
                                : "check weirctl show workers, then try again",
                        "%s", effect.why);
        return;
    }
    json_object_update_new(need_record_of(daemon, arguments),
                           json_pack("{s:b, s:b}", "drained", drain, "local", true));
    const bool is_durable = store(daemon);
    if (!drain && is_configured_out(daemon->config, arguments)) {
        ipc_reply_error(reply, "refused", "set `state: active` there", CONFIGURED_OUT);
        return;
    }
    reply->result = json_pack("{s:b, s:b, s:s}", "changed", effect.changed, "durable", is_durable,
                              "kind", effect.is_server ? "server" : "member");
    if (placement_drain_breaks(daemon->config, get_text(arguments, "pool")))
        json_object_set_new(reply->result, "breaks_connections", json_true());
}

void drains_drain(void *daemon, const json_t *arguments, struct ipc_reply *reply)
{
    set_drained(daemon, arguments, true, reply);
}

void drains_undrain(void *daemon, const json_t *arguments, struct ipc_reply *reply)
{
    set_drained(daemon, arguments, false, reply);
}

// Returns the result for the cluster.
static json_t *follow_entry(struct daemon *daemon, json_t *record, const json_t *entry,
                            bool *failed)
{
    bool drain = is_drained(version_of(record) == version_of(entry) ? record : entry);
    struct effect effect = apply(daemon, entry, drain);
    if (effect.error && effect.error != ERROR_NOT_FOUND) {
        *failed = true;
        return ipc_text(effect.why);
    }
    if (version_of(record) != version_of(entry))
        json_object_del(record, "local");
    json_object_set(record, "drained", json_boolean(drain));
    json_object_set_new(record, "version", json_integer(version_of(entry)));
    if (!effect.error && !drain && is_configured_out(daemon->config, entry))
        return json_string(CONFIGURED_OUT);
    return json_string(effect.error ? "not-found" : effect.is_server ? "server" : "member");
}

// Ends a drain of the cluster that `listed` no longer has, as after a restore. A local drain stays.
// Returns false if the server could not be undrained.
static bool end_if_unlisted(struct daemon *daemon, json_t *record, const json_t *listed)
{
    char key[KEY_SIZE];
    const bool is_listed = json_object_get(listed, key_of_names(record, key));
    const json_t *from = json_object_get(record, "from");
    const bool has_ended = is_moving(record)
                               ? !is_drained(json_object_get(listed, key_of_names(from, key)))
                               : !is_listed && version_of(record) > 0;
    if (has_ended && is_drained(record) && !get_flag(record, "local")) {
        enum error error = apply(daemon, record, false).error;
        if (error && error != ERROR_NOT_FOUND)
            return false;
        json_object_set(record, "drained", json_false());
    }
    if (!is_listed)
        json_object_set_new(record, "version", json_integer(0));
    return true;
}

// Adds a record to `moves` while the cluster lists its drain under the old name.
static void list_move(json_t *record, const json_t *listed, json_t *moves)
{
    char key[KEY_SIZE];
    const json_t *from = json_object_get(record, "from");
    const json_t *entry = from ? json_object_get(listed, key_of_names(from, key)) : NULL;
    if (is_drained(entry) &&
        (is_moving(record) ? is_drained(record) : version_of(entry) == version_of(from)))
        json_array_append_new(moves, json_pack("{s:s, s:s, s:I}", "pool", get_text(record, "pool"),
                                               "member", get_text(record, "member"), "from",
                                               version_of(entry)));
    else
        json_object_del(record, "from");
}

void drains_follow(void *context, const json_t *arguments, struct ipc_reply *reply)
{
    struct daemon *daemon = context;
    const json_t *entries = json_object_get(arguments, "drains");
    json_t *results = json_array(), *moves = json_array();
    json_auto_t *listed = json_object(); // the entries, with the keys of the records
    char key[KEY_SIZE];
    bool failed = false, lists_node = false;
    JSON_FOR_EACH (entry, entries) {
        bool is_node = get_flag(entry, "node");
        lists_node |= is_node;
        json_object_set_nocheck(listed, key_of_names(entry, key), entry);
        json_t *result = is_node
                             ? node_drain_follow(daemon, entry)
                             : follow_entry(daemon, need_record_of(daemon, entry), entry, &failed);
        json_array_append_new(
            results, json_pack("{s:I, s:o}", "version", version_of(entry), "result", result));
    }
    JSON_FOR_EACH_FIELD (names, record, daemon->drains) {
        if (end_if_unlisted(daemon, record, listed))
            list_move(record, listed, moves);
        else
            failed = true;
    }
    if (!lists_node)
        node_drain_end_unlisted(daemon);
    drains_reapply(daemon);
    store(daemon);
    reply->result =
        json_pack("{s:o, s:o, s:b}", "results", results, "moves", moves, "failed", failed);
}
