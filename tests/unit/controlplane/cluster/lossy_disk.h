// A journal's disk that loses its power, fails, fills up, and takes as long as the test likes. All
// that happens follows from a seed. Memory must not change while it is being written.
#pragma once

#include <stdbool.h>

#include "base/hash/random.h"
#include "controlplane/cluster/journal_disk.h"

#define LOSSY_SECTOR 512u

struct lossy_file {
    uint8_t *bytes; // owned
    size_t size, room;
};

struct lossy_write {
    struct journal_write write;
    uint8_t *copy; // owned
    struct journal_operation *operation;
};

struct lossy_disk {
    struct journal_disk disk; // first
    struct random random;
    struct lossy_file files[JOURNAL_FILES];
    struct lossy_write waiting[JOURNAL_FILES];
    uint32_t waiting_count;
    uint64_t writes;          // that were asked for
    uint64_t left;            // of them, until the power is cut
    size_t space;             // bytes that both files may have
    uint64_t errors;          // one write of so many fails; 0: none does
    bool slow[JOURNAL_FILES]; // a write to this file does not end
};

void lossy_disk_init(struct lossy_disk *disk, uint64_t seed);
void lossy_disk_fini(struct lossy_disk *disk);

// Ends one write that is under way, whichever. False: there is none, or no power.
bool lossy_disk_step(struct lossy_disk *disk);

// The power was cut: of what was under way some sectors are there, and some are not, and nobody is
// called back.
void lossy_disk_cut(struct lossy_disk *disk);
