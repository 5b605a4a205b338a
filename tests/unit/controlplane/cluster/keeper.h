// A journal with somebody who remembers all that it was asked for. After a crash, what it holds
// must be what it was asked for up to some number, and no less than it promised.
//
// Each entry begins with a hash of all that came before it, and so does a snapshot's state: what
// follows the wrong thing is seen.
#pragma once

#include "controlplane/cluster/journal.h"
#include "tests/unit/controlplane/cluster/lossy_disk.h"

#define KEEPER_INDEXES 4096u
#define KEEPER_NUMBERS 4096u

// What a number stands for.
struct keeper_state {
    uint64_t term, vote;
    uint64_t last; // entry
    uint64_t hash; // of all up to it
};

struct keeper {
    struct lossy_disk disk;
    struct random random;
    struct journal *journal;
    uint64_t growth_max;
    bool waits_for_disk;
    struct keeper_state states[KEEPER_NUMBERS]; // since it was opened, by number; 0: as it was then
    uint64_t asked, promised;                   // numbers
    uint64_t hashes[KEEPER_INDEXES];            // of all up to an entry
    uint64_t snapshot;                          // index of the latest
    enum error failed;
    uint32_t failures;
    uint64_t first;  // entry that was there when it was opened
    uint64_t stored; // index of the snapshot that was there
};

void keeper_init(struct keeper *keeper, uint64_t seed);
void keeper_fini(struct keeper *keeper);

void keeper_vote(struct keeper *keeper, uint64_t term, uint64_t vote);
// `count` entries from `first` on, with up to `size_max` bytes more than they need.
void keeper_append(struct keeper *keeper, uint64_t first, uint32_t count, uint32_t size_max);
// Of what there is up to `index`.
void keeper_snapshot(struct keeper *keeper, uint64_t index, uint64_t first, uint32_t size_max);
// From a leader, who knows more.
void keeper_install(struct keeper *keeper, uint64_t index, uint32_t size_max);

// Submits, and lets the disk do all there is to do.
void keeper_settle(struct keeper *keeper);

// Ends the program, with the power or after the disk has ended its work, starts it again, and fails
// the test if it does not find what it must.
void keeper_restart(struct keeper *keeper, bool power_cut);
