// The state file lets a node start while a source is down. It has the result of discovery_save().
#include "dataplane/daemon/state/discovery.h"

#include <stdlib.h>
#include <string.h>

#include "base/log.h"
#include "base/number.h"
#include "base/os/clock.h"
#include "base/os/state_store.h"
#include "dataplane/daemon/daemon.h"
#include "dataplane/daemon/state/drains.h"
#include "dataplane/daemon/state/state_file.h"

// How long a start and a reload wait for the first answer of a source. A reload holds nothing up.
#define START_WAIT_NS  NANOSECONDS_PER_SECOND
#define RELOAD_WAIT_NS (3 * NANOSECONDS_PER_SECOND)
#define START_POLL_MS  2

bool daemon_discovery_durable_path(char path[static PATH_MAX])
{
    const char *file = getenv(DISCOVERY_FILE_VARIABLE);
    if (!file)
        return state_file_durable_path("discovered", path);
    (void)snprintf(path, PATH_MAX, "%s", file);
    return true;
}

static void path_of(const struct daemon *daemon, char path[static PATH_MAX])
{
    if (!daemon_discovery_durable_path(path))
        daemon_state_path(daemon, ".discovered", path);
}

void daemon_discovery_mark_unsaved(struct daemon *daemon)
{
    const bool has_sources = discovery_fd(daemon->discovery.sources) >= 0;
    daemon->discovery.is_unsaved |= has_sources;
}

// It does not wait for the disk, as state_file_store() would.
void daemon_discovery_save(struct daemon *daemon)
{
    if (!daemon->discovery.is_unsaved)
        return;
    char path[PATH_MAX];
    path_of(daemon, path);
    json_auto_t *saved = discovery_save(daemon->discovery.sources);
    char *text = json_dumps(saved, JSON_COMPACT);
    if (text)
        state_store_write(path, STATE_PLAIN,
                          json_object_size(saved) > 0 ? span_of_string(text) : span_of(NULL, 0));
    daemon->discovery.is_unsaved = !text;
    free(text);
}

enum error daemon_discovery_restore(struct daemon *daemon, const struct takeover *takeover,
                                    char *errbuf)
{
    enum error error = discovery_create(&daemon->discovery.sources, errbuf);
    if (error)
        return error;
    struct discovery *sources = daemon->discovery.sources;
    char path[PATH_MAX];
    json_auto_t *saved = NULL;
    path_of(daemon, path);
    daemon->discovery.is_unsaved = state_file_load(path, &saved);
    if (daemon->discovery.is_unsaved && !json_is_object(saved))
        log_warning("the stored discovered servers are unreadable and ignored",
                    LOG_STRING("path", path));
    error = discovery_watch(sources, daemon->config, NULL, clock_monotonic_ns());
    discovery_remember(sources, saved, daemon->config);
    if (error || (error = discovery_fill(sources, daemon->config)))
        return error_explain(errbuf, ERRBUF_SIZE, error, "out of memory for discovery");
    return ERROR_NONE;
}

static enum error update_pools(void *context, uint32_t *counts)
{
    const struct daemon *daemon = context;
    return daemon->plane ? plane_update_servers(daemon->plane) : ERROR_NONE;
}

static enum error update_backends(void *context, uint32_t *counts)
{
    const struct daemon *daemon = context;
    return daemon->streams ? streams_update_servers(daemon->streams, counts) : ERROR_NONE;
}

// Returns true if the servers of a plane have changed.
static bool update_plane(struct daemon *daemon, bool of_pools, uint64_t now_ns)
{
    static struct log_limit limit = LOG_LIMIT(1, 60 * NANOSECONDS_PER_SECOND);
    struct daemon_discovery *discovery = &daemon->discovery;
    const enum error error = discovery_apply(discovery->sources, daemon->config, of_pools,
                                             of_pools ? update_pools : update_backends, daemon);
    if (error == ERROR_EMPTY)
        return false;
    if (of_pools && daemon->plane)
        plane_prune_servers(daemon->plane);
    if (error) {
        discovery->retry_ns = now_ns + NANOSECONDS_PER_SECOND;
        log_limited(&limit, LOG_WARNING,
                    "discovered servers not applied yet; the previous ones stay in use",
                    LOG_STRING("why", error_text(error)));
    }
    discovery->version += !error;
    discovery->is_unsaved |= !error;
    return !error;
}

static bool update(struct daemon *daemon, uint64_t now_ns)
{
    daemon->discovery.retry_ns = 0;
    const bool has_new_pools = update_plane(daemon, true, now_ns);
    return update_plane(daemon, false, now_ns) || has_new_pools;
}

// After a restart, a saved server that its source lacks may have been gone for a long time.
enum error daemon_discovery_start(struct daemon *daemon, const struct takeover *takeover,
                                  char *errbuf)
{
    struct discovery *sources = daemon->discovery.sources;
    const uint64_t until_ns = clock_monotonic_ns() + START_WAIT_NS;
    // An upgrade from a process without discovery has no saved servers.
    const bool waits = !takeover || !daemon->discovery.is_unsaved;
    while (waits && discovery_awaited_since_ns(sources) && clock_monotonic_ns() < until_ns) {
        poll(&(struct pollfd){.fd = discovery_fd(sources), .events = POLLIN}, 1, START_POLL_MS);
        discovery_turn(sources, clock_monotonic_ns());
    }
    if (!takeover)
        discovery_drop_missing(sources);
    update(daemon, clock_monotonic_ns());
    return ERROR_NONE;
}

// A server that returns to a drained name must not get a request before its drain applies.
static bool update_with_drains(struct daemon *daemon, uint64_t now_ns)
{
    struct health_context *context = &daemon->health.context;
    struct health_name *drained = drains_list(daemon->drains, &context->drained_count);
    context->drained = drained;
    const bool has_changed = update(daemon, now_ns);
    context->drained = NULL;
    context->drained_count = 0;
    free(drained);
    if (has_changed && !upgrade_is_active(daemon)) // the successor keeps the records
        drains_reapply(daemon);
    return has_changed;
}

uint64_t daemon_discovery_turn(struct daemon *daemon, uint64_t now_ns)
{
    struct daemon_discovery *discovery = &daemon->discovery;
    if (now_ns < discovery->due_ns && !discovery_is_reading(discovery->sources))
        return discovery->due_ns;
    uint64_t due_ns = discovery_turn(discovery->sources, now_ns);
    // The successor has taken the servers, and may have the ports.
    if (upgrade_is_active(daemon) && daemon->upgrade.phase != UPGRADE_DONE)
        discovery->retry_ns = now_ns + (NANOSECONDS_PER_SECOND / 10);
    if (now_ns >= discovery->retry_ns && update_with_drains(daemon, now_ns))
        due_ns = now_ns; // for the services that follow the servers
    if (discovery->is_unsaved && now_ns >= discovery->save_ns) {
        discovery->save_ns = now_ns + NANOSECONDS_PER_SECOND;
        daemon_discovery_save(daemon);
    }
    if (discovery->is_unsaved)
        due_ns = min_u64(due_ns, discovery->save_ns);
    if (discovery->retry_ns)
        due_ns = min_u64(due_ns, discovery->retry_ns);
    if (discovery->request == DISCOVERY_REQUEST_WAITS) {
        const uint64_t since_ns = discovery_awaited_since_ns(discovery->sources);
        due_ns = min_u64(due_ns, since_ns ? since_ns + RELOAD_WAIT_NS : now_ns);
    }
    return discovery->due_ns = due_ns;
}

struct pollfd daemon_discovery_watch(const struct daemon *daemon)
{
    return (struct pollfd){.fd = discovery_fd(daemon->discovery.sources), .events = POLLIN};
}

void daemon_discovery_wake(struct daemon *daemon)
{
    daemon->discovery.due_ns = 0;
}

void daemon_discovery_stop(struct daemon *daemon)
{
    discovery_destroy(daemon->discovery.sources);
}

static bool must_wait(const struct daemon *daemon, uint64_t now_ns)
{
    const uint64_t since_ns = discovery_awaited_since_ns(daemon->discovery.sources);
    return since_ns && now_ns < since_ns + RELOAD_WAIT_NS;
}

bool daemon_discovery_prepare(struct daemon *daemon, struct config *next, bool inherits,
                              struct ipc_reply *reply)
{
    struct discovery *sources = daemon->discovery.sources;
    const uint64_t now_ns = clock_monotonic_ns();
    enum error error = discovery_watch(sources, daemon->config, next, now_ns);
    if (daemon->discovery.request == DISCOVERY_REQUEST_NONE)
        discovery_reread(sources);
    daemon_discovery_wake(daemon);
    reply->postponed = !error && must_wait(daemon, now_ns);
    daemon->discovery.request = reply->postponed ? DISCOVERY_REQUEST_WAITS : DISCOVERY_REQUEST_NONE;
    if (reply->postponed)
        return false;
    if (inherits)
        discovery_remember(sources, NULL, daemon->config);
    if (error || (error = discovery_fill(sources, next)))
        ipc_reply_error(reply, "refused", "the running configuration is unchanged",
                        "out of memory for discovery");
    return !error;
}

bool daemon_discovery_poll(struct daemon *daemon, uint64_t now_ns)
{
    if (daemon->discovery.request != DISCOVERY_REQUEST_WAITS || must_wait(daemon, now_ns))
        return false;
    daemon->discovery.request = DISCOVERY_REQUEST_RESUMES;
    return true;
}

bool daemon_discovery_check(const struct daemon *daemon, const struct config *next, char *why)
{
    bool is_harmless = true;
    why[0] = '\0';
    for (uint32_t i = 0; is_harmless && i < config_group_count(next); i++) {
        const char *cause = discovery_shortage(daemon->discovery.sources, next, i);
        if (!cause)
            continue;
        const struct config_group group = config_group_at(next, i);
        const uint32_t running = config_find_group(daemon->config, group.name, i);
        is_harmless = group.server_count > 0 || running == CONFIG_NONE ||
                      config_group_at(daemon->config, running).server_count == 0;
        (void)snprintf(why, ERRBUF_SIZE, "discovery finds no server for %s%s: %s", group.name,
                       is_harmless ? "" : ", which would lose all of its servers", cause);
    }
    return is_harmless;
}

void daemon_discovery_settle(struct daemon *daemon)
{
    struct daemon_discovery *discovery = &daemon->discovery;
    daemon_discovery_mark_unsaved(daemon);
    // It cannot fail, because all of these sources are there.
    (void)discovery_watch(discovery->sources, daemon->config, NULL, clock_monotonic_ns());
    daemon_discovery_wake(daemon);
}

json_t *daemon_discovery_checked(const struct daemon *daemon)
{
    json_t *groups = json_object();
    for (uint32_t i = 0, group; discovery_group_at(daemon->discovery.sources, i, &group); i++) {
        uint32_t count = 0;
        if (group == CONFIG_NONE || !config_group_at(daemon->config, group).is_checked)
            continue;
        struct config_found *found = config_found_in(daemon->config, group, &count);
        json_object_set_new(groups, config_group_at(daemon->config, group).name,
                            config_found_to_json(found, count));
        free(found);
    }
    return groups;
}

void show_discovery(void *context, const json_t *arguments, struct ipc_reply *reply)
{
    const struct daemon *daemon = context;
    reply->result = discovery_show(daemon->discovery.sources, clock_monotonic_ns());
}
