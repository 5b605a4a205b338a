// Finds the newest snapshot and the journal's frames when the log is opened.
//
// A frame that is missing although the journal went on behind it was lost before it lasted, or it
// is rot: a later frame knows how far all had been flushed. Either way, what follows is kept,
// except for frames that may have overtaken it.
#pragma once

#include "storage/log/journal/journal.h"

struct recovery {
    struct journal *journal;
    // Gets the snapshot, and then each frame that is needed. NULL stands for missing frames.
    enum error (*apply)(struct recovery *recovery, const struct frame *frame, bool is_snapshot);
    uint8_t *bytes;              // what lies on the disk; owned
    const struct frame **frames; // in the order in which they were written; owned
    uint32_t frame_count;
    uint64_t flushed;   // as the last frame on the disk says
    uint64_t snapshot;  // the position of the one that was read
    bool missing, torn; // frames; before they lasted
};

// The caller sets `journal` and `apply`, and zeroes the rest. `stored` is the layout on the device.
// The log's own may be larger. The journal's frames stay in memory until recovery_fini().
enum error recovery_run(struct recovery *recovery, const struct superblock *stored);
void recovery_fini(struct recovery *recovery);
