#include "controlplane/daemon/sync/sync.h"

#include <stdlib.h>

#include "base/ipc/json_get.h"
#include "base/memory.h"
#include "base/os/clock.h"

#define RETRY_NS   (1 * NANOSECONDS_PER_SECOND)
#define REPORTS_NS (5 * NANOSECONDS_PER_SECOND) // for all nodes to report

const char sync_exempt[] = "exempt";

struct sync_waiter {
    struct sync *sync;
    cluster_answered *answered;
    void *context;
    const char *command;
    json_t *arguments, *committed; // owned
    uint64_t ends_ns;
    struct sync_waiter *next;
};

static void free_waiter(struct sync_waiter *waiter)
{
    json_decref(waiter->arguments);
    json_decref(waiter->committed);
    free(waiter);
}

static void on_committed(void *context, const json_t *answer)
{
    struct sync_waiter *waiter = context;
    waiter->committed = json_copy(json_object_get(answer, "result"));
    if (!waiter->committed) {
        waiter->answered(waiter->context, answer);
        free_waiter(waiter);
        return;
    }
    waiter->ends_ns = clock_monotonic_ns() + REPORTS_NS;
    waiter->next = waiter->sync->waiters;
    waiter->sync->waiters = waiter;
}

enum error sync_ask(struct sync *sync, const char *command, const json_t *arguments, const char *id,
                    cluster_answered *answered, void *context)
{
    struct sync_waiter *waiter = memory_need(sizeof(*waiter));
    *waiter = (struct sync_waiter){.sync = sync,
                                   .answered = answered,
                                   .context = context,
                                   .command = command,
                                   .arguments = json_deep_copy(arguments)};
    enum error error =
        cluster_ask(sync->node.cluster, command, arguments, id, on_committed, waiter);
    if (error)
        free_waiter(waiter);
    return error;
}

static void finish(struct sync_waiter **link, struct ipc_reply *reply)
{
    struct sync_waiter *waiter = *link;
    *link = waiter->next;
    json_t *answer = ipc_reply_message(reply);
    waiter->answered(waiter->context, answer);
    json_decref(answer);
    free_waiter(waiter);
}

// Returns NULL while a reachable node has not reported, unless `is_late` is set.
static json_t *collect_results(const struct sync *sync, const json_t *committed, bool is_late)
{
    uint64_t version = get_unsigned(committed, "version");
    json_t *members = cluster_members(sync->node.cluster);
    json_t *nodes = json_array();
    bool is_complete = true;
    JSON_FOR_EACH (member, members) {
        const char *name = get_text(member, "name");
        const char *result = sync->kind->result_of(sync, name, version);
        if (result == sync_exempt)
            continue;
        bool is_away = get_flag(member, "away");
        is_complete &= result || is_away;
        if (!result)
            result = is_away ? "unreachable" : "no-reply";
        json_array_append_new(nodes, json_pack("{s:s, s:b, s:s}", "node", name, "applied",
                                               sync->kind->is_applied(result), "result", result));
    }
    json_decref(members);
    if (is_complete || is_late)
        return nodes;
    json_decref(nodes);
    return NULL;
}

static void turn_waiters(struct sync *sync, uint64_t now_ns)
{
    for (struct sync_waiter **link = &sync->waiters; *link;) {
        uint64_t latest =
            sync->kind->latest_version
                ? sync->kind->latest_version(sync, (*link)->command, (*link)->arguments)
                : 0;
        if (latest > get_unsigned((*link)->committed, "version"))
            json_object_set_new((*link)->committed, "version", json_integer((json_int_t)latest));
        json_t *nodes = collect_results(sync, (*link)->committed, now_ns >= (*link)->ends_ns);
        if (!nodes) {
            link = &(*link)->next;
            continue;
        }
        struct ipc_reply reply = {.fd = -1};
        sync->kind->conclude(sync, (*link)->committed, nodes, &reply);
        json_decref(nodes);
        finish(link, &reply);
    }
}

static void turn_plane(struct sync *sync, uint64_t now_ns)
{
    json_t *reply;
    if (plane_call_finish(&sync->call, now_ns, &reply)) {
        const json_t *error = json_object_get(reply, "error");
        sync->kind->take_reply(sync, json_object_get(reply, "result"), get_text(error, "code"),
                               get_text(error, "message"));
        json_decref(reply);
    }
    if (sync->call.client)
        return;
    struct plane_view plane = plane_view(sync->node.plane);
    if (plane.since_ns != sync->plane_since_ns || plane.revision != sync->plane_revision)
        sync->kind->plane_changed(sync, plane.since_ns != sync->plane_since_ns);
    sync->plane_since_ns = plane.since_ns;
    sync->plane_revision = plane.revision;
    if (sync->kind->needs_call(sync, now_ns) && now_ns >= sync->retry_ns)
        sync->kind->call(sync, now_ns);
}

uint64_t sync_turn(struct sync *sync, uint64_t now_ns)
{
    // Until it has caught up after a start, the node has only an old snapshot.
    if (cluster_knowledge(sync->node.cluster) != CLUSTER_FORGETFUL) {
        turn_plane(sync, now_ns);
        sync->kind->report(sync, now_ns);
    }
    turn_waiters(sync, now_ns);
    return plane_call_due_ns(&sync->call, now_ns);
}

struct sync *sync_create(const struct sync_kind *kind)
{
    struct sync *sync = memset(memory_need(kind->size), 0, kind->size);
    sync->kind = kind;
    sync->state = kind->init(sync);
    return sync;
}

void sync_stop(struct sync *sync)
{
    while (sync->waiters) {
        struct ipc_reply reply = {.fd = -1};
        ipc_reply_error(&reply, "undecided", sync->kind->remedy,
                        "this node stopped before all nodes had reported");
        finish(&sync->waiters, &reply);
    }
}

void sync_destroy(struct sync *sync)
{
    ipc_client_close(sync->call.client);
    sync->kind->fini(sync);
    free(sync);
}

bool sync_call(struct sync *sync, const char *method, json_t *arguments, uint64_t now_ns)
{
    return plane_call_start(&sync->call, sync->node.socket, method, arguments, now_ns);
}

void sync_delay_calls(struct sync *sync)
{
    sync->retry_ns = clock_monotonic_ns() + RETRY_NS;
}

void sync_set_result(struct sync *sync, uint64_t seen, const char *result)
{
    sync->seen = seen;
    snprintf(sync->result, sizeof(sync->result), "%s", result);
}

void sync_delay_proposals(struct sync *sync)
{
    sync->propose_ns = clock_monotonic_ns() + RETRY_NS;
}

bool sync_can_report(const struct sync *sync, uint64_t now_ns)
{
    return !sync->is_reporting && now_ns >= sync->propose_ns;
}

static void fail_report(struct sync *sync)
{
    sync_delay_proposals(sync);
    if (sync->kind->report_failed)
        sync->kind->report_failed(sync);
}

static void on_reported(void *context, const json_t *answer)
{
    struct sync *sync = context;
    sync->is_reporting = false;
    if (json_object_get(answer, "error"))
        fail_report(sync);
}

void sync_report(struct sync *sync, const char *command, json_t *arguments)
{
    sync->is_reporting =
        cluster_ask(sync->node.cluster, command, arguments, NULL, on_reported, sync) == ERROR_NONE;
    if (!sync->is_reporting)
        fail_report(sync);
    json_decref(arguments);
}

bool sync_is_authoritative(const struct sync *sync, uint64_t version)
{
    return version > 0 || cluster_view(sync->node.cluster).members > 1;
}
