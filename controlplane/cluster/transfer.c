// Another member shall lead (Ongaro's thesis, section 3.10). The member that is asked tells who
// leads, and answers when it sees what came of it. Each leader tries once: it takes no changes
// meanwhile, so a successor that does not answer must not be tried over and over.
#include <string.h>

#include "base/bytes/byteorder.h"
#include "base/bytes/cursor.h"
#include "base/os/clock.h"
#include "controlplane/cluster/cluster_priv.h"

#define REMEDY "see weirctl cluster"

// What keeps a member from leading, or NULL.
static const char *hindrance(const struct cluster *cluster, uint64_t id)
{
    if (strcmp(cluster_role(cluster, id), "voter") != 0)
        return "is not a voter";
    return quorum_reaches(cluster, id) ? NULL : "is unreachable";
}

enum error cluster_transfer(struct cluster *cluster, const char *name, cluster_answered *answered,
                            void *context)
{
    const struct roster_member *member = roster_find_name(&cluster->roster, name);
    if (cluster->transfer.answered)
        return ERROR_FULL;
    cluster->transfer = (struct transfer){
        .answered = answered,
        .context = context,
        .to = member ? member->id : 0,
        .ends_ms = clock_monotonic_ns() / NANOSECONDS_PER_MILLISECOND + CLUSTER_TRANSFER_MS,
    };
    return ERROR_NONE;
}

// Returns the roster index of a voter that has not been tried yet, or the roster's count.
static uint32_t find_candidate(const struct cluster *cluster)
{
    uint32_t i = 0;
    while (i < cluster->roster.count && (cluster->roster.members[i].id == cluster->self.id ||
                                         (cluster->transfer.tried >> i & 1) ||
                                         hindrance(cluster, cluster->roster.members[i].id)))
        i++;
    return i;
}

bool cluster_hand_over(struct cluster *cluster, cluster_answered *answered, void *context)
{
    if (!cluster_view(cluster).leads || find_candidate(cluster) == cluster->roster.count ||
        cluster_transfer(cluster, "", answered, context) != ERROR_NONE)
        return false;
    cluster->transfer.to_any = true;
    return true;
}

// The replica gives up on a candidate after one election timeout; then the next one is tried.
// Returns false while the outcome is open.
static bool try_candidates(struct cluster *cluster, struct ipc_reply *reply)
{
    struct cluster_view view = cluster_view(cluster);
    uint32_t next = find_candidate(cluster);
    bool is_idle = view.leads && !replica_is_changing(cluster->replica);
    if (view.leader != 0 && !view.leads) {
        reply->result = json_pack("{s:I, s:I}", "leader", (json_int_t)view.leader, "term",
                                  (json_int_t)view.term);
        return true;
    }
    if (cluster->now_ms >= cluster->transfer.ends_ms ||
        (is_idle && next == cluster->roster.count)) {
        ipc_reply_error(reply, "not-transferred", REMEDY, "no voter took over in time");
        return true;
    }
    if (is_idle &&
        replica_transfer(cluster->replica, cluster->roster.members[next].id) != ERROR_REFUSED)
        cluster->transfer.tried |= 1u << next;
    return false;
}

void transfer_hear(struct cluster *cluster, struct span message)
{
    struct cursor cursor = cursor_of(message);
    uint64_t id = cursor_be64(&cursor);
    if (!cursor_ok(&cursor))
        return;
    cluster->successor = id;
    cluster->successor_ends_ms = cluster->now_ms + CLUSTER_TRANSFER_MS;
}

static void tell_leader(struct cluster *cluster)
{
    const char *address;
    struct peer_address leader = {.id = replica_leader(cluster->replica, &address)};
    if (leader.id == 0 || cluster->transfer.told_term == replica_term(cluster->replica))
        return;
    cluster->transfer.told_term = replica_term(cluster->replica);
    uint8_t id[sizeof(uint64_t)];
    store_be64(id, cluster->transfer.to);
    if (leader.id == cluster->self.id)
        transfer_hear(cluster, span_of(id, sizeof(id)));
    else if (peer_address_parse(address, &leader) == ERROR_NONE)
        peers_send(cluster->peers, &leader, CLUSTER_TRANSFER, span_of(id, sizeof(id)));
}

// False: that is not known yet.
static bool find_outcome(const struct cluster *cluster, struct ipc_reply *reply)
{
    const struct roster_member *member = roster_find(&cluster->roster, cluster->transfer.to);
    const char *why = hindrance(cluster, cluster->transfer.to);
    struct cluster_view view = cluster_view(cluster);
    if (!member)
        ipc_reply_error(reply, "not-found", REMEDY, "there is no node of that name");
    else if (view.leader == member->id)
        reply->result = json_pack("{s:I, s:I}", "leader", (json_int_t)view.leader, "term",
                                  (json_int_t)view.term);
    else if (why)
        ipc_reply_error(reply, "cannot-lead", REMEDY, "node %s %s", member->name, why);
    else if (cluster->now_ms >= cluster->transfer.ends_ms)
        ipc_reply_error(reply, "not-transferred", REMEDY, "node %s did not become leader in time",
                        member->name);
    else
        return false;
    return true;
}

static void settle(struct cluster *cluster)
{
    struct transfer transfer = cluster->transfer;
    struct ipc_reply reply = {.fd = -1};
    if (transfer.to_any && !try_candidates(cluster, &reply))
        return;
    if (!transfer.to_any && !find_outcome(cluster, &reply)) {
        tell_leader(cluster);
        return;
    }
    cluster->transfer = (struct transfer){0};
    json_t *answer = ipc_reply_message(&reply);
    transfer.answered(transfer.context, answer);
    json_decref(answer);
}

// A leader that is new, or changes the members, has to finish that first.
static void give_way(struct cluster *cluster)
{
    if (cluster->now_ms >= cluster->successor_ends_ms || !cluster_view(cluster).leads ||
        replica_transfer(cluster->replica, cluster->successor) != ERROR_REFUSED)
        cluster->successor = 0;
}

void cluster_transfer_turn(struct cluster *cluster)
{
    if (cluster->transfer.answered)
        settle(cluster);
    if (cluster->successor)
        give_way(cluster);
}

void transfer_give_up(struct cluster *cluster)
{
    cluster->transfer.ends_ms = 0;
    if (cluster->transfer.answered)
        settle(cluster);
}
