// What the log's users see of its journal.
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "base/error.h"

struct journal;

// Which devices store_open() formats. It never formats one that has a foreign signature.
enum store_format {
    STORE_FORMAT_IF_BLANK,  // only one on which every byte is zero; an existing log is opened
    STORE_FORMAT_REQUESTED, // also one with unknown data; a log, even a damaged one, is refused
    STORE_FORMAT_FORCED,    // also one that holds a log
};

// What opening found, and what was counted since.
struct store_figures {
    uint64_t appended_records, appended_bytes;
    uint64_t disk_read_bytes; // for who reads what is not in memory any more
    uint64_t recovered;       // batches that were brought from the journal to their segments
    uint64_t unfinished;      // bytes that were not written before the power was cut
    uint64_t journal_rotten;  // bytes that had been written: what was in them is lost
    uint64_t snapshots_rotten;
    uint64_t refused;                // batches for which the disk had no space
    uint64_t rotten;                 // bytes of segments that were found not to hold
    uint64_t mended;                 // batches whose offset was rotten, and is known
    uint64_t compacted;              // bytes that compaction left out
    uint64_t merges;                 // replacements of segments by compaction
    uint64_t dropped;                // bytes that were deleted because of `drops_oldest`
    uint64_t scrubbed, scrub_rotten; // bytes that were looked at, and rot that was found so
};

// Embedded in who waits.
struct store_waiter {
    void (*done)(struct store_waiter *waiter, enum error error);
    struct store_waiter *next; // the log's
};

// Has the journal say that its last group lasted, if nothing is under way that will: else rot in
// that group looks like a write that was cut short. For once a second.
void journal_seal(struct journal *journal);

// Returns true if the disk has failed: nothing is appended any more.
bool journal_has_failed(const struct journal *journal);

// Fails the log if its file was deleted or truncated. Call it once a second.
void journal_check_device(struct journal *journal);

// Returns in how many milliseconds store_submit() must be called to keep `flush_ms`, or UINT64_MAX.
uint64_t journal_flush_due_ms(const struct journal *journal);

// Calls back in store_submit(), and so after all appends that are being acknowledged together.
void journal_defer(struct journal *journal, struct store_waiter *waiter);

// Calls back when something has made room, after ERROR_FULL.
void journal_wait_for_room(struct journal *journal, struct store_waiter *waiter);

// Gives the log the format that transactions need. Nothing of a transaction may be appended before
// this has succeeded. ERROR_FULL: try again after journal_wait_for_room(). ERROR_DEVICE.
enum error isolation_enable(struct journal *journal);
