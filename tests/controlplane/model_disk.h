// A member's disk: it does what it is asked to in order, each after a while, and forgets what it
// has not done when the power is cut.
#pragma once

#include "base/hash/random.h"
#include "controlplane/cluster/replica.h"
#include "controlplane/cluster/tail.h"

struct model_write;

struct model_disk {
    uint64_t term, vote;
    struct snapshot snapshot; // its memory is the disk's
    struct tail log;
    struct model_write *begin, **end; // not done yet
    uint64_t number;                  // of the last that was asked for
    uint64_t done;                    // all up to this number
    uint64_t fresh; // index of the first entry that was written since somebody looked
};

void model_disk_init(struct model_disk *disk);
void model_disk_fini(struct model_disk *disk);

// Each is done at `due_ms`, but not before those that came before it.
uint64_t model_disk_vote(struct model_disk *disk, uint64_t due_ms, uint64_t term, uint64_t vote);
uint64_t model_disk_append(struct model_disk *disk, uint64_t due_ms, uint64_t first,
                           const struct entry *entries, size_t count);
uint64_t model_disk_snapshot(struct model_disk *disk, uint64_t due_ms,
                             const struct snapshot *snapshot, uint64_t first);

// Does what is due. True: `done` has changed.
bool model_disk_pass(struct model_disk *disk, uint64_t now_ms);

// The power is cut: some of what waits is done yet, the rest never.
void model_disk_cut(struct model_disk *disk, struct random *random);

// What is there; the entries are the caller's to free, all else is borrowed.
struct replica_past model_disk_read(const struct model_disk *disk);
