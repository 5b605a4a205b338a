// Keeps a log from the releases that would misread it.
//
// Releases up to 0.4.0 skip a command that they do not know, and then diverge. While the journal
// holds such a command, or a snapshot with its effect, two guards apply:
//
//  - The state directory names the needed version, in a way that stops those releases at their
//    start (identity.h). It is written before the entry.
//  - The command goes only to peers that have shown that version since they last started. The
//    roster's record does not do: a node may have been downgraded while it was away.
//
// No stored form stops 0.3.0 and admits 0.4.0. The guards therefore last as briefly as possible.
// Once the state no longer needs the version, a snapshot replaces the commands, and every release
// can run again.
//
// The guards do not cover stored files and erasures, which 0.2.0 would drop but 0.3.0 can read.
#include "base/log.h"
#include "base/os/clock.h"
#include "controlplane/cluster/cluster_priv.h"
#include "controlplane/cluster/commands.h"
#include "controlplane/cluster/identity.h"
#include "controlplane/cluster/message.h"

// A guard for this version's lasting state would also stop 0.3.0 and 0.4.0, which can read it.
#define VERSION_UNGUARDED CLUSTER_VERSION_ERASE
#define RETRY_MS          2000u
// A node that has just received a snapshot needs the entries after it. If they were compacted, a
// slow node would get one snapshot after another.
#define CATCH_UP_MS 3000u

static uint32_t entry_version(const struct cluster *cluster, const struct entry *entry)
{
    uint32_t version = CLUSTER_VERSION_FIRST;
    struct cursor cursor = cursor_of(entry->data);
    while (entry->kind == ENTRY_COMMAND && cursor_ok(&cursor) && cursor_left(&cursor) > 0) {
        uint32_t needed = machines_peek_version(cluster->machines, commands_next(&cursor));
        version = MAX(needed, version);
    }
    return version;
}

static void store_version(struct cluster *cluster)
{
    struct rollback_guard *guard = &cluster->guard;
    char why[ERRBUF_SIZE];
    if (guard->stored_version == guard->version || cluster->now_ms < guard->store_ms)
        return;
    if (identity_store_version(cluster->folder, cluster->self.id, guard->version, why)) {
        guard->store_ms = cluster->now_ms + RETRY_MS;
        log_warning("needed cluster version not stored; do not downgrade this node",
                    LOG_STRING("why", why));
        return;
    }
    guard->stored_version = guard->version;
    if (guard->version)
        log_info("releases up to 0.4.0 cannot start with this state until the next snapshot");
    else
        log_info("earlier releases can start with this state again");
}

void rollback_note_entries(struct cluster *cluster, uint64_t first, const struct entry *entries,
                           size_t count)
{
    struct rollback_guard *guard = &cluster->guard;
    guard->entry_index = MIN(guard->entry_index, first - 1); // later entries are replaced
    for (size_t i = 0; i < count; i++) {
        uint32_t version = entry_version(cluster, &entries[i]);
        if (version > VERSION_UNGUARDED) {
            guard->entry_index = first + i;
            guard->version = MAX(version, guard->version);
        }
    }
    store_version(cluster);
}

void rollback_note_snapshot(struct cluster *cluster, uint64_t index)
{
    struct rollback_guard *guard = &cluster->guard;
    uint32_t version = machines_state_version(cluster->machines);
    if (version <= VERSION_UNGUARDED)
        return;
    guard->snapshot_end = index + 1;
    guard->version = MAX(version, guard->version);
    store_version(cluster);
}

void rollback_turn(struct cluster *cluster)
{
    struct rollback_guard *guard = &cluster->guard;
    uint64_t needed_base = MAX(guard->entry_index, guard->snapshot_end);
    uint64_t applied = replica_applied(cluster->replica);
    if (cluster->failed)
        return;
    if (journal_counts(cluster->journal)->base >= needed_base) {
        guard->version = 0;
    } else if (applied >= needed_base && applied != guard->checked_index &&
               cluster->now_ms >= guard->compact_ms && !bulk_was_within(cluster, CATCH_UP_MS)) {
        guard->checked_index = applied;
        if (machines_state_version(cluster->machines) <= VERSION_UNGUARDED) {
            replica_compact(cluster->replica);
            guard->compact_ms = cluster->now_ms + RETRY_MS;
        }
    }
    store_version(cluster);
}

static bool needs_guard(const struct cluster *cluster, struct span bytes)
{
    struct message message;
    if (message_parse(bytes, &message) != ERROR_NONE)
        return false;
    if (message.kind == MESSAGE_SNAPSHOT)
        return message.snapshot.index < cluster->guard.snapshot_end;
    for (uint32_t i = 0; message.kind == MESSAGE_APPEND && i < message.append.count; i++)
        if (entry_version(cluster, &message.append.entries[i]) > VERSION_UNGUARDED)
            return true;
    return false;
}

// Returns 0 if the version is unknown. A node that joins sends no heartbeat until it has the log,
// so the version in its request counts.
static uint32_t running_version(const struct cluster *cluster, uint64_t id)
{
    const struct contact *contact = quorum_find_contact(cluster, id);
    const struct roster_member *member = roster_find(&cluster->roster, id);
    if (!contact)
        return member && strcmp(cluster_role(cluster, id), "voter") != 0 ? member->version : 0;
    return contact->heard_ms >= peers_reached_ms(cluster->peers, id) ? contact->version : 0;
}

bool rollback_may_send(const struct cluster *cluster, uint64_t to, struct span message)
{
    static struct log_limit limit = LOG_LIMIT(1, 60 * NANOSECONDS_PER_SECOND);
    if (cluster->guard.version == 0)
        return true;
    uint32_t version = running_version(cluster, to);
    if (version >= cluster->guard.version || !needs_guard(cluster, message))
        return true;
    const struct roster_member *member = roster_find(&cluster->roster, to);
    if (version > 0)
        log_limited(&limit, LOG_WARNING, "changes withheld from a node that would drop them",
                    LOG_STRING("node", member ? member->name : ""),
                    LOG_STRING("remedy", "if this lasts, upgrade weir-controlplane on that node"));
    return false;
}
