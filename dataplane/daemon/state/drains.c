// Drains requested at run time, by `weirctl drain` on this node or by the cluster. They are stored
// next to the control socket, so that a restarted data plane applies them before any traffic.
//
// A record is {"pool", "member", "drained", "version", "local"}. `version` is that of the last
// cluster command applied to the server, or 0. A version is applied once, so a later local command
// wins. `local` is true after such a command.
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/config/model/listeners.h"
#include "base/ipc/json_get.h"
#include "base/log.h"
#include "base/memory.h"
#include "base/os/file.h"
#include "base/placement/moves.h"
#include "dataplane/daemon/daemon.h"
#include "dataplane/daemon/state/state_file.h"

#define FILE_MODE      0640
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

// Returns the record of the server in `names`, which is added if there is none.
static json_t *need_record(struct daemon *daemon, const json_t *names)
{
    json_t *pool = json_object_get(names, "pool"), *member = json_object_get(names, "member"),
           *record;
    size_t index;
    if (!daemon->drains)
        daemon->drains = json_array();
    json_array_foreach(daemon->drains, index, record)
    {
        if (json_equal(json_object_get(record, "pool"), pool) &&
            json_equal(json_object_get(record, "member"), member))
            return record;
    }
    record = json_pack("{s:O?, s:O?, s:b, s:i}", "pool", pool, "member", member, "drained", false,
                       "version", 0);
    json_array_append_new(daemon->drains, record);
    return record;
}

static void store(struct daemon *daemon)
{
    char path[PATH_MAX];
    for (size_t i = json_array_size(daemon->drains); i-- > 0;) {
        const json_t *record = json_array_get(daemon->drains, i);
        if (!is_drained(record) && version_of(record) == 0)
            json_array_remove(daemon->drains, i);
    }
    daemon_state_path(daemon, ".drains", path);
    char *text =
        json_array_size(daemon->drains) > 0 ? json_dumps(daemon->drains, JSON_COMPACT) : NULL;
    bool is_stored = text ? file_replace(path, span_of(text, strlen(text)), FILE_MODE)
                          : unlink(path) == 0 || errno == ENOENT;
    if (!is_stored)
        log_warning("drains not stored; a restart will not keep them", LOG_STRING("path", path),
                    LOG_STRING("why", strerror(errno)));
    free(text);
}

void drains_reapply(struct daemon *daemon)
{
    bool is_changed = false;
    JSON_FOR_EACH (record, daemon->drains) {
        // A local drain ends with its server. A cluster's drain waits for the server to return.
        if (is_drained(record) && apply(daemon, record, true).error == ERROR_NOT_FOUND &&
            version_of(record) == 0) {
            json_object_set(record, "drained", json_false());
            is_changed = true;
        }
    }
    if (is_changed)
        store(daemon);
}

struct health_name *drains_load(struct daemon *daemon, size_t *count)
{
    char path[PATH_MAX];
    daemon_state_path(daemon, ".drains", path);
    *count = 0;
    json_t *records;
    if (!state_file_load(path, &records))
        return NULL;
    if (!json_is_array(records)) {
        log_warning("stored drains are unreadable and ignored", LOG_STRING("path", path));
        json_decref(records);
        return NULL;
    }
    daemon->drains = records;
    struct health_name *names = memory_need((json_array_size(records) + 1) * sizeof(*names));
    JSON_FOR_EACH (record, records) {
        const struct health_name name = {get_text_or(record, "pool", NULL),
                                         get_text_or(record, "member", NULL)};
        if (is_drained(record) && name.pool && name.member)
            names[(*count)++] = name;
    }
    if (*count > 0)
        log_info("stored drains loaded", LOG_UINT("servers", *count), LOG_STRING("path", path));
    return names;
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
    json_object_update_new(need_record(daemon, arguments),
                           json_pack("{s:b, s:b}", "drained", drain, "local", true));
    store(daemon);
    if (!drain && is_configured_out(daemon->config, arguments)) {
        ipc_reply_error(reply, "refused", "set `state: active` there", CONFIGURED_OUT);
        return;
    }
    reply->result = json_pack("{s:b, s:s}", "changed", effect.changed, "kind",
                              effect.is_server ? "server" : "member");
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

// Ends the cluster's drains that it no longer lists, as after a restore. A local drain stays.
// Returns false if a server could not be undrained.
static bool end_unlisted(struct daemon *daemon, const json_t *entries)
{
    bool has_ended_all = true;
    JSON_FOR_EACH (record, daemon->drains) {
        bool is_listed = false;
        JSON_FOR_EACH (entry, entries)
            is_listed |= version_of(entry) == version_of(record);
        if (is_listed || version_of(record) == 0)
            continue;
        if (is_drained(record) && !get_flag(record, "local")) {
            enum error error = apply(daemon, record, false).error;
            if (error && error != ERROR_NOT_FOUND) {
                has_ended_all = false;
                continue;
            }
            json_object_set(record, "drained", json_false());
        }
        json_object_set_new(record, "version", json_integer(0));
    }
    return has_ended_all;
}

void drains_follow(void *context, const json_t *arguments, struct ipc_reply *reply)
{
    struct daemon *daemon = context;
    const json_t *entries = json_object_get(arguments, "drains");
    json_t *results = json_array();
    bool failed = false, lists_node = false;
    JSON_FOR_EACH (entry, entries) {
        bool is_node = get_flag(entry, "node");
        lists_node |= is_node;
        json_t *result = is_node ? node_drain_follow(daemon, entry)
                                 : follow_entry(daemon, need_record(daemon, entry), entry, &failed);
        json_array_append_new(
            results, json_pack("{s:I, s:o}", "version", version_of(entry), "result", result));
    }
    failed |= !end_unlisted(daemon, entries);
    if (!lists_node)
        node_drain_end_unlisted(daemon);
    drains_reapply(daemon);
    store(daemon);
    reply->result = json_pack("{s:o, s:b}", "results", results, "failed", failed);
}
