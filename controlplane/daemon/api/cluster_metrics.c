#include "controlplane/daemon/api/cluster_metrics.h"

#include <string.h>
#include <sys/statvfs.h>

// One of them is 1.
static void tell_role(struct metrics *metrics, const char *role)
{
    static const struct stats_family family = {
        .name = "weir_cluster_role",
        .help = "1 for this node's current role in the cluster, 0 for the other roles.",
        .type = STATS_GAUGE};
    static const char *const roles[] = {"leader", "voter", "standby", "spare", "joining"};
    metrics_begin(metrics, &family);
    for (size_t i = 0; i < sizeof(roles) / sizeof(roles[0]); i++) {
        struct metrics_labels labels = {.text = ""};
        metrics_label(&labels, "role", roles[i]);
        metrics_number(metrics, &family, labels.text, strcmp(roles[i], role) == 0);
    }
}

static void tell_standing(struct metrics *metrics, const struct cluster *cluster)
{
    struct cluster_view view = cluster_view(cluster);
    tell_role(metrics, view.leads ? "leader" : cluster_role(cluster, view.id));
    metrics_single(metrics, "weir_cluster_has_leader", STATS_GAUGE,
                   "1 if this node knows a leader. At 0 it cannot commit changes.",
                   view.leader != 0);
    metrics_single(metrics, "weir_cluster_disk_full", STATS_GAUGE,
                   "1 while the disk of the state directory is full and this node rejects changes.",
                   cluster_disk_error(cluster) == ERROR_NO_SPACE);
    metrics_single(metrics, "weir_cluster_disk_failed", STATS_GAUGE,
                   "1 while the disk of the state directory fails and this node rejects changes.",
                   cluster_disk_error(cluster) == ERROR_DEVICE);
    metrics_single(metrics, "weir_cluster_voters", STATS_GAUGE, "Number of voting nodes.",
                   view.voters);
    metrics_single(metrics, "weir_cluster_term", STATS_GAUGE, "Current Raft term.", view.term);
    metrics_single(metrics, "weir_cluster_applied_index", STATS_GAUGE,
                   "Index of the last Raft log entry applied on this node.", view.applied);
}

static void tell_messages(struct metrics *metrics, const struct cluster_counts *counts)
{
    static const struct stats_family messages = {.name = "weir_cluster_messages_total",
                                                 .help = "Messages exchanged with other nodes.",
                                                 .type = STATS_COUNTER};
    metrics_begin(metrics, &messages);
    metrics_number(metrics, &messages, "direction=\"received\"", counts->received);
    metrics_number(metrics, &messages, "direction=\"sent\"", counts->sent);
    metrics_single(metrics, "weir_cluster_messages_lost_total", STATS_COUNTER,
                   "Messages dropped because a node was unreachable or its queue was full.",
                   counts->lost);
    metrics_single(
        metrics, "weir_cluster_messages_refused_total", STATS_COUNTER,
        "Malformed or contradictory messages from other nodes. Steady growth indicates a bug.",
        counts->refused);
    metrics_single(metrics, "weir_cluster_connections_total", STATS_COUNTER,
                   "Connections established to other nodes.", counts->connected);
    metrics_single(metrics, "weir_cluster_connections_refused_total", STATS_COUNTER,
                   "Incoming peer connections that were rejected. The log has the reasons.",
                   counts->strangers);
}

bool read_free_bytes(const char *folder, uint64_t *bytes)
{
    struct statvfs disk;
    if (statvfs(folder, &disk) < 0 || disk.f_blocks == 0)
        return false;
    *bytes = (uint64_t)disk.f_bavail * disk.f_frsize;
    return true;
}

void tell_cluster(struct metrics *metrics, const struct cluster *cluster, const char *folder)
{
    static const struct stats_family flushes = {
        .name = "weir_cluster_journal_flush_duration_seconds",
        .help = "Time to make a write to the Raft journal durable.",
        .type = STATS_HISTOGRAM};
    struct cluster_counts counts = cluster_counts(cluster);
    tell_standing(metrics, cluster);
    tell_messages(metrics, &counts);
    metrics_single(metrics, "weir_cluster_pending_requests", STATS_GAUGE,
                   "Requests on this node that are waiting for the cluster.", counts.pending);
    metrics_single(metrics, "weir_cluster_journal_bytes", STATS_GAUGE,
                   "Size of the Raft journal: the snapshot and the entries after it.",
                   counts.journal_bytes);
    // The journal writes into space that it has prepared, so it may notice a full disk late.
    uint64_t free_bytes;
    if (read_free_bytes(folder, &free_bytes))
        metrics_single(metrics, "weir_cluster_disk_free_bytes", STATS_GAUGE,
                       "Free space on the disk of the state directory.", free_bytes);
    metrics_begin(metrics, &flushes);
    metrics_histogram(metrics, &flushes, "", counts.flushes);
}
