#include "controlplane/daemon/node_status.h"

#include <string.h>

#include "base/clock.h"
#include "base/ipc/json_get.h"
#include "controlplane/daemon/controlplane.h"

#define CHECK_NS  (200 * NANOSECONDS_PER_MILLISECOND)
#define REPEAT_NS (1 * NANOSECONDS_PER_SECOND) // for a report that has not changed
#define EXPIRY_NS (5 * NANOSECONDS_PER_SECOND)
#define STUCK_NS  (5 * NANOSECONDS_PER_SECOND)
// A large commit occupies the main thread of all nodes at once, while their workers serve.
#define STUCK_UPDATING_NS (60 * NANOSECONDS_PER_SECOND)

// A report has a flag for each condition. The first one that is set is the node's state.
static const struct state {
    const char *name;
    const char *problem;
} states[] = {
    {"unreachable", "its control plane does not respond, so its data plane's state is unknown"},
    {"unknown", "it sends no status, and may run an earlier release"},
    {"down", "its data plane is not running: see journalctl -u weir-dataplane on that node"},
    {"stuck", "its data plane has made no progress for 5 s or more: restart weir-dataplane"},
    {"stopping", "its data plane is stopping"},
    {"disk-full", "its state disk is full, so it receives no updates"},
    {"refusing", "its data plane refuses an update: see weirctl config history"},
    {"behind", "its data plane does not run the active revision: see weirctl config history"},
    {"edited", "its configuration was edited outside the cluster: see weirctl config history"},
    {"drained", "it is out of service until weirctl node undrain"},
    {"ok", NULL},
};

bool node_status_is_stuck(const struct controlplane *controlplane)
{
    struct plane_view plane = plane_view(controlplane->plane);
    return (plane.asked_ns && plane.asked_ns == controlplane->node_status.stuck_asked_ns) ||
           get_unsigned(plane.heartbeat, "stall_ms") >= STUCK_NS / NANOSECONDS_PER_MILLISECOND;
}

static json_t *create_report(const struct controlplane *controlplane)
{
    struct plane_view plane = plane_view(controlplane->plane);
    const struct node *node = controlplane->node;
    json_t *drain = json_object_get(plane.heartbeat, "drain");
    json_t *conditions = json_pack("{s:b, s:b, s:b, s:b, s:b, s:b, s:b}", "down", !plane.up,
                                   "stuck", node_status_is_stuck(controlplane), "stopping",
                                   get_flag(plane.heartbeat, "stopping"), "disk-full",
                                   cluster_lacks_space(controlplane->cluster), "refusing",
                                   node && node_refused_update(node), "edited",
                                   node && node_is_edited(node), "drained", drain != NULL);
    return json_pack("{s:o, s:s?, s:o*, s:O*}", "conditions", conditions, "version", plane.version,
                     "revision", node ? json_integer((json_int_t)node_revision(node)) : NULL,
                     "drain", drain);
}

void node_status_receive(struct node_status *status, const char *node, json_t *report)
{
    if (!status->reports)
        status->reports = json_object();
    json_object_set_new(report, "received_ns", json_integer((json_int_t)clock_monotonic_ns()));
    json_object_set(status->reports, node, report);
}

static void expire_reports(struct node_status *status, uint64_t now_ns)
{
    const char *node;
    const json_t *report;
    void *next;
    json_object_foreach_safe(status->reports, next, node, report)
    {
        if (now_ns > get_unsigned(report, "received_ns") + EXPIRY_NS)
            json_object_del(status->reports, node);
    }
}

void node_status_turn(struct controlplane *controlplane, uint64_t now_ns)
{
    struct node_status *status = &controlplane->node_status;
    if (now_ns < status->due_ns)
        return;
    status->due_ns = now_ns + CHECK_NS;
    uint64_t asked_ns = plane_view(controlplane->plane).asked_ns;
    bool is_updating = controlplane->node && node_is_updating(controlplane->node);
    const struct sync *acme = controlplane->syncs[SYNC_ACME];
    is_updating |= acme->call.client && acme->call_reloads;
    if (asked_ns && now_ns >= asked_ns + (is_updating ? STUCK_UPDATING_NS : STUCK_NS))
        status->stuck_asked_ns = asked_ns;

    json_t *report = create_report(controlplane);
    json_t *previous = json_object_get(status->reports, controlplane->name);
    json_object_del(previous, "received_ns");
    if (now_ns >= status->sent_ns + REPEAT_NS || !json_equal(previous, report)) {
        cluster_send_json(controlplane->cluster, NULL, json_pack("{s:O}", "status", report));
        status->sent_ns = now_ns;
    }
    node_status_receive(status, controlplane->name, report);
    json_decref(report);
    expire_reports(status, now_ns);
}

void node_status_fini(struct node_status *status)
{
    json_decref(status->reports);
}

// A node that has missed a commit does not know that it is behind, so the observer decides.
static bool is_behind(const struct controlplane *controlplane, const json_t *report)
{
    uint64_t active = commit_active(controlplane->commit);
    uint64_t revision = get_unsigned(report, "revision");
    if (active == 0 || !json_object_get(report, "revision"))
        return false;
    return cluster_knowledge(controlplane->cluster) == CLUSTER_CURRENT ? revision != active
                                                                       : revision < active;
}

static void describe_member(const struct controlplane *controlplane, json_t *member)
{
    static const char *const public_keys[] = {"version", "revision", "drain"};
    bool is_away = get_flag(member, "away");
    const json_t *report =
        is_away ? NULL
                : json_object_get(controlplane->node_status.reports, get_text(member, "name"));
    json_t *conditions = json_pack("{s:b, s:b, s:b}", "unreachable", is_away, "unknown", !report,
                                   "behind", is_behind(controlplane, report));
    json_object_update_missing(conditions, json_object_get(report, "conditions"));
    const struct state *state = states;
    while (state->problem && !get_flag(conditions, state->name))
        state++;
    json_decref(conditions);
    json_object_update_new(
        member, json_pack("{s:s, s:s?}", "state", state->name, "problem", state->problem));
    for (size_t i = 0; i < sizeof(public_keys) / sizeof(public_keys[0]); i++)
        json_object_set(member, public_keys[i], json_object_get(report, public_keys[i]));
}

json_t *node_status_members(const struct controlplane *controlplane)
{
    json_t *members = cluster_members(controlplane->cluster);
    for (size_t i = 0; i < json_array_size(members); i++)
        describe_member(controlplane, json_array_get(members, i));
    return members;
}

void node_status_measure(const struct controlplane *controlplane, struct metrics *metrics)
{
    static const struct stats_family family = {
        .name = "weir_cluster_node_state",
        .help = "1 for the state of each node as this node sees it, 0 for the other states.",
        .type = STATS_GAUGE};
    metrics_begin(metrics, &family);
    json_t *members = node_status_members(controlplane);
    size_t index;
    const json_t *member;
    json_array_foreach(members, index, member)
    {
        const char *name = get_text(member, "name");
        for (size_t i = 0; i < sizeof(states) / sizeof(states[0]); i++) {
            struct metrics_labels labels = {.text = ""};
            metrics_label(&labels, "node", name[0] ? name : get_text(member, "address"));
            metrics_label(&labels, "state", states[i].name);
            metrics_number(metrics, &family, labels.text,
                           strcmp(states[i].name, get_text(member, "state")) == 0);
        }
    }
    json_decref(members);
}
