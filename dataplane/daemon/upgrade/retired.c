// The control sockets of old processes.
#include "dataplane/daemon/upgrade/retired.h"

#include <glob.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/ipc/json_get.h"
#include "base/log.h"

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
    retired_stop(daemon);
    if (!daemon->streams)
        return;
    (void)snprintf(path, sizeof(path), "%s" SUFFIX "%d", daemon->state_prefix, (int)getpid());
    if (ipc_server_open(path, methods, daemon, &daemon->upgrade.server, errbuf, sizeof(errbuf)))
        log_warning("weirctl cannot reach the old process", LOG_STRING("why", errbuf));
}

// Without `results`, it does not wait.
static void call_one(const char *path, const char *method, json_t *arguments, json_t *results)
{
    error_buffer errbuf;
    struct ipc_client *client = NULL;
    json_t *reply = NULL;
    char *end = NULL;
    long pid = strtol(strrchr(path, '-') + 1, &end, 10);
    if (*end || ipc_client_open(path, &client, errbuf, sizeof(errbuf)) == ERROR_NOT_FOUND)
        return; // the process was killed
    if (client)
        ipc_client_call(client, method, arguments, results ? REPLY_MS : 0, &reply, NULL);
    json_t *result = json_pack("{s:i}", "pid", (int)pid);
    json_object_update(result, json_object_get(reply, "result"));
    json_array_append_new(results, result);
    json_decref(reply);
    ipc_client_close(client);
}

// Takes `arguments`, and returns `results`.
static json_t *call_all(const struct daemon *daemon, const char *method, json_t *arguments,
                        json_t *results)
{
    char pattern[PATH_MAX];
    glob_t found = {.gl_pathc = 0};
    if (daemon->state_prefix && daemon->upgrade.phase != UPGRADE_DONE) {
        daemon_state_path(daemon, SUFFIX "[0-9]*", pattern);
        glob(pattern, GLOB_NOESCAPE, NULL, &found);
    }
    for (size_t i = 0; i < found.gl_pathc; i++)
        call_one(found.gl_pathv[i], method, arguments, results);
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
