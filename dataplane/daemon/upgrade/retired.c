// The control sockets of old processes.
#include "dataplane/daemon/upgrade/retired.h"

#include <errno.h>
#include <glob.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/ipc/handover.h"
#include "base/ipc/json_get.h"
#include "base/log.h"
#include "base/os/monitor_client.h"
#include "base/os/pattern.h"

#define SUFFIX   ".old-" // and the process ID
#define REPLY_MS 250

static void show_summary(void *context, const json_t *arguments, struct ipc_reply *reply)
{
    const struct daemon *daemon = context;
    json_int_t connections = (json_int_t)streams_clients_in(streams_stats(daemon->streams));
    reply->result = json_pack("{s:s, s:I}", "version", WEIR_VERSION, "connections", connections);
}

static void reopen_log(void *context, const json_t *arguments, struct ipc_reply *reply)
{
    daemon_reopen_log(context);
    reply->result = json_object();
}

static void stop(void *context, const json_t *arguments, struct ipc_reply *reply)
{
    ((struct daemon *)context)->upgrade.must_stop = true;
    reply->result = json_object();
}

// Other releases call these. None may write a state file, because those are the successor's.
static const struct ipc_method methods[] = {
    {"show.status", show_summary},
    {"show.active", show_active},
    {"show.connections", daemon_serve_request},
    {"connections.end", daemon_serve_request},
    {"health", daemon_serve_request},
    {"access-log.reopen", reopen_log},
    {"stop", stop},
    {NULL, NULL},
};

void retired_listen(struct daemon *daemon)
{
    char path[PATH_MAX];
    error_buffer errbuf;
    retired_clear(daemon);
    if (!daemon->streams)
        return;
    (void)snprintf(path, sizeof(path), "%s" SUFFIX "%d", daemon->state_prefix, (int)getpid());
    if (ipc_server_open(path, methods, daemon, &daemon->upgrade.server, errbuf, sizeof(errbuf)) &&
        ipc_server_inherit(-1, daemon->socket_path, methods, daemon, &daemon->upgrade.server,
                           errbuf, sizeof(errbuf)))
        log_warning("weirctl cannot reach the old process", LOG_STRING("why", errbuf));
}

// Closes `client`, which may be NULL. Without `results`, it does not wait.
static void call_one(struct ipc_client *client, long pid, const char *method, json_t *arguments,
                     json_t *results)
{
    json_t *reply = NULL;
    if (client)
        ipc_client_call(client, method, arguments, results ? REPLY_MS : 0, &reply, NULL);
    json_t *result = json_pack("{s:i}", "pid", (int)pid);
    json_object_update(result, json_object_get(reply, "result"));
    json_array_append_new(results, result);
    json_decref(reply);
    ipc_client_close(client);
}

// Returns false if the process has exited. `*client` stays NULL after any failure.
static bool connect_by_inbox(int inbox_fd, struct ipc_client **client)
{
    int ends[2];
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, ends) != 0)
        return true;
    int error = monitor_send(inbox_fd, "", 1, ends[1]) < 0 ? errno : 0;
    close(ends[1]);
    if (!error)
        *client = ipc_client_adopt(ends[0]);
    if (!*client)
        close(ends[0]);
    return error != EPIPE && error != ECONNRESET;
}

static bool has_inbox(const struct daemon *daemon, long pid)
{
    const struct upgrade_old_process *old;
    for (uint32_t i = 0; (old = retired_process_at(daemon, i)); i++) {
        if (old->pid == pid)
            return old->inbox_fd >= 0;
    }
    return false;
}

// Takes `arguments`, and returns `results`.
static json_t *call_all(const struct daemon *daemon, const char *method, json_t *arguments,
                        json_t *results)
{
    char pattern[PATH_MAX];
    glob_t found = {.gl_pathc = 0};
    if (daemon->state_prefix && daemon->upgrade.phase != UPGRADE_DONE) {
        daemon_state_path(daemon, SUFFIX "[0-9]*", pattern);
        pattern_glob(pattern, strlen(daemon->state_prefix), &found);
    }
    for (size_t i = 0; i < found.gl_pathc; i++) {
        error_buffer errbuf;
        struct ipc_client *client = NULL;
        char *end = NULL;
        long pid = strtol(strrchr(found.gl_pathv[i], '-') + 1, &end, 10);
        // A process that was killed leaves its socket behind.
        if (!*end && !has_inbox(daemon, pid) &&
            ipc_client_open(found.gl_pathv[i], &client, errbuf, sizeof(errbuf)) != ERROR_NOT_FOUND)
            call_one(client, pid, method, arguments, results);
    }
    const struct upgrade_old_process *old;
    for (uint32_t i = 0; (old = retired_process_at(daemon, i)); i++) {
        struct ipc_client *client = NULL;
        if (old->inbox_fd >= 0 && connect_by_inbox(old->inbox_fd, &client))
            call_one(client, old->pid, method, arguments, results);
    }
    globfree(&found);
    json_decref(arguments);
    return results;
}

json_t *retired_call(const struct daemon *daemon, const char *method, const json_t *arguments)
{
    return call_all(daemon, method, json_deep_copy(arguments), json_array());
}

void retired_notify(const struct daemon *daemon, const char *method, json_t *arguments)
{
    call_all(daemon, method, arguments, NULL);
}
