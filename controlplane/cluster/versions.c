// The cluster version of each node, and the check that keeps a command from a node that would
// drop it.
//
// A heartbeat is `h`, the sender's version and, from 0.5.0 on, its digests (comparison.c). Earlier
// releases are recognized by their messages:
//
//   version 1  sends no heartbeat
//   version 2  sends a bare `h`, four times a second
//   version 3  does the same, and sends CLUSTER_JSON every second
//
// Each node proposes what it observes to the roster, which remembers it for unreachable nodes.
// Earlier releases do not store these records, so no state machine may depend on them.
#include "base/ipc/json_get.h"
#include "controlplane/cluster/cluster_priv.h"

#define PERIODS_MAX 16U // heartbeat periods after which a node is taken not to send a message

struct estimate {
    uint32_t version; // a lower bound; 0: unknown
    bool is_certain;
};

static struct observation *find_observation(const struct cluster *cluster, uint64_t id)
{
    for (uint32_t i = 0; i < ROSTER_MAX; i++)
        if (cluster->observations[i].id == id)
            return (struct observation *)(uintptr_t)&cluster->observations[i];
    return NULL;
}

// Returns NULL unless the node is in the roster.
static struct observation *observe(struct cluster *cluster, uint64_t id)
{
    struct observation *seen = find_observation(cluster, id);
    if (seen || !roster_find(&cluster->roster, id))
        return seen;
    seen = cluster->observations;
    while (roster_find(&cluster->roster, seen->id))
        seen++; // ends, because the roster has at most ROSTER_MAX - 1 other nodes
    *seen = (struct observation){.id = id};
    return seen;
}

static void conclude(struct observation *seen, uint32_t version)
{
    *seen = (struct observation){.id = seen->id, .version = version, .is_certain = true};
}

void versions_observe_heartbeat(struct cluster *cluster, uint64_t from, struct span heartbeat)
{
    struct observation *seen = observe(cluster, from);
    if (!seen)
        return;
    if (heartbeat.size > 1)
        conclude(seen, heartbeat.data[1]);
    else if (seen->version != CLUSTER_VERSION_DRAINS && seen->version != CLUSTER_VERSION_FILES)
        *seen = (struct observation){.id = from, .version = CLUSTER_VERSION_DRAINS};
    // After a start, version 3 sends no CLUSTER_JSON until a leader has given it the roster.
    else if (cluster_is_led(cluster) && ++seen->periods >= PERIODS_MAX)
        conclude(seen, CLUSTER_VERSION_DRAINS);
}

static void observe_silence(struct cluster *cluster, const struct roster_member *member)
{
    if (member->version != 0 || !peers_reaches(cluster->peers, member->id))
        return;
    struct observation *seen = observe(cluster, member->id);
    if (seen && seen->version == 0 && ++seen->periods >= PERIODS_MAX)
        conclude(seen, CLUSTER_VERSION_FIRST);
}

void versions_observe_json(struct cluster *cluster, uint64_t from)
{
    struct observation *seen = find_observation(cluster, from);
    if (seen && seen->version <= CLUSTER_VERSION_FILES)
        conclude(seen, CLUSTER_VERSION_FILES);
}

// An observation is valid while the connection lasts: a restart of the node would close it.
static struct estimate estimate(const struct cluster *cluster, const struct roster_member *member)
{
    const struct observation *seen = find_observation(cluster, member->id);
    if (member->id == cluster->self.id)
        return (struct estimate){cluster->self.version, true};
    if (seen && seen->version > 0 &&
        (peers_reaches(cluster->peers, member->id) || member->version == 0))
        return (struct estimate){seen->version, seen->is_certain};
    return (struct estimate){member->version, member->version != 0};
}

uint32_t versions_of(const struct cluster *cluster, uint64_t id)
{
    const struct roster_member *member = roster_find(&cluster->roster, id);
    struct estimate found = member ? estimate(cluster, member) : (struct estimate){0};
    return found.is_certain ? found.version : 0;
}

static void recorded(void *context, const json_t *answer)
{
    ((struct cluster *)context)->records_version = false;
}

void versions_turn(struct cluster *cluster)
{
    for (uint32_t i = 0; i < cluster->roster.count; i++) {
        const struct roster_member *member = &cluster->roster.members[i];
        observe_silence(cluster, member);
        uint32_t version = versions_of(cluster, member->id);
        if (version == 0 || version == member->version || cluster->records_version ||
            cluster->knowledge != CLUSTER_CURRENT)
            continue;
        json_t *record =
            json_pack("{s:I, s:i}", "member", (json_int_t)member->id, "version", (int)version);
        cluster->records_version =
            cluster_ask(cluster, "member.version", record, NULL, recorded, cluster) == ERROR_NONE;
        json_decref(record);
    }
}

// A node that has been unreachable since before the upgrade does not take away the features that
// the cluster has been using with it.
static bool may_be_assumed(const struct cluster *cluster, uint32_t needed)
{
    return needed <= CLUSTER_VERSION_DRAINS ||
           (needed <= CLUSTER_VERSION_FILES && needed <= machines_state_version(cluster->machines));
}

enum error cluster_check_version(const struct cluster *cluster, uint32_t needed,
                                 struct ipc_reply *reply)
{
    const struct roster_member *unknown = NULL;
    for (uint32_t i = 0; i < cluster->roster.count; i++) {
        const struct roster_member *member = &cluster->roster.members[i];
        struct estimate found = estimate(cluster, member);
        if (found.version >= needed)
            continue;
        if (found.is_certain) {
            ipc_reply_error(reply, "old-node",
                            "upgrade weir-controlplane on that node, or remove it from the cluster",
                            "this change needs cluster version %u, and node %s has version %u",
                            needed, member->name, found.version);
            return ERROR_REFUSED;
        }
        if (found.version > 0 || !may_be_assumed(cluster, needed))
            unknown = member;
    }
    if (unknown)
        ipc_reply_error(reply, "old-node", "start that node, or remove it from the cluster",
                        "this change needs cluster version %u, and that of node %s is unknown",
                        needed, unknown->name);
    return unknown ? ERROR_EMPTY : ERROR_NONE;
}

uint32_t cluster_oldest_version(const struct cluster *cluster)
{
    uint32_t oldest = cluster->roster.count > 0 ? cluster->self.version : 0;
    for (uint32_t i = 0; i < cluster->roster.count; i++) {
        uint32_t version = versions_of(cluster, cluster->roster.members[i].id);
        oldest = MIN(version, oldest);
    }
    return oldest;
}

bool versions_admit(const struct cluster *cluster, const json_t *joiner, struct ipc_reply *reply)
{
    uint32_t needed = machines_state_version(cluster->machines);
    uint64_t version = get_unsigned(joiner, "version"); // earlier releases send none
    if (needed <= CLUSTER_VERSION_FILES || needed <= version)
        return true;
    ipc_reply_error(reply, "old-node", "upgrade weir-controlplane on this machine first",
                    "the cluster's state needs cluster version %u", needed);
    return false;
}
