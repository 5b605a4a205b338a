// The request "flows.end" {vip, pool, member, client} -> {node, ended}. A large table takes
// seconds, so a reply may have `next` instead of `ended`. The caller then repeats the request with
// those arguments added. A job finishes even if its caller has gone.
#include "dataplane/packet/worker/end_flows.h"

#include <time.h>

#include "dataplane/daemon/control/show_priv.h"

#define WAIT_MS 10 // of the main thread's time, for one request

// Records the result of the latest job. Returns false if it is still running.
static bool finish_job(struct daemon *daemon)
{
    struct daemon_flow_jobs *jobs = &daemon->flow_jobs;
    const struct timespec pause = {.tv_nsec = NANOSECONDS_PER_MILLISECOND};
    uint64_t end_ns = clock_monotonic_ns() + (WAIT_MS * NANOSECONDS_PER_MILLISECOND);
    while (!plane_flows_ended(daemon->plane, &jobs->ended[jobs->latest % IPC_CLIENTS_MAX])) {
        if (clock_monotonic_ns() >= end_ns)
            return false;
        nanosleep(&pause, NULL);
    }
    return true;
}

static void start_job(struct daemon *daemon, const json_t *arguments, struct ipc_reply *reply)
{
    const char *client = get_text(arguments, "client");
    struct flow_selector selector = {0};
    selector.has_client = client && ip_parse(client, &selector.client) == ERROR_NONE;
    (void)snprintf(selector.vip, CONFIG_NAME_SIZE, "%s", get_text_or(arguments, "vip", ""));
    (void)snprintf(selector.pool, CONFIG_NAME_SIZE, "%s", get_text_or(arguments, "pool", ""));
    (void)snprintf(selector.member, CONFIG_NAME_SIZE, "%s", get_text_or(arguments, "member", ""));
    if (!client && !selector.vip[0] && !selector.pool[0] && !selector.member[0])
        return ipc_reply_error(reply, "invalid-arguments", "name a vip, pool, member or client",
                               "no flows are selected");
    const char *unknown = plane_selector_unknown(daemon->plane, &selector);
    if (unknown) {
        ipc_reply_error(reply, "not-found", "see weirctl show vips and weirctl show pools",
                        "unknown %s %s", unknown, get_text(arguments, unknown));
        return;
    }
    if (!finish_job(daemon)) {
        reply->result = json_pack("{s:{}}", "next");
        return;
    }
    plane_end_flows(daemon->plane, &selector);
    reply->result = json_pack("{s:{s:o}}", "next", "job", number(++daemon->flow_jobs.latest));
}

void daemon_end_flows(void *context, const json_t *arguments, struct ipc_reply *reply)
{
    struct daemon *daemon = context;
    const struct daemon_flow_jobs *jobs = &daemon->flow_jobs;
    uint64_t job = get_unsigned(arguments, "job");
    if (job == 0)
        start_job(daemon, arguments, reply);
    else if (job > jobs->latest || jobs->latest - job >= IPC_CLIENTS_MAX)
        ipc_reply_error(reply, "not-found", "see weirctl show flows", "unknown job");
    else if (job == jobs->latest && !finish_job(daemon))
        reply->result = json_pack("{s:{s:o}}", "next", "job", number(job));
    else
        reply->result = json_pack("{s:s, s:o}", "node", daemon->config->node.name, "ended",
                                  number(jobs->ended[job % IPC_CLIENTS_MAX]));
}
