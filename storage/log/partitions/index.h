// Where a segment's batches lie, by offset and by time: one entry for every so many bytes, so that
// a cold read begins near what it wants. The segment that a partition appends to has its index in
// memory, from a pool; when the segment is closed, or nobody appends for a while, the index goes to
// the segment's last block, joined with what is there already.
//
// Nothing depends on it: where an index is lost, rotten or has gaps, a read begins earlier. A
// segment's mark tells its own index from what an earlier owner left in that block.
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "base/error.h"
#include "storage/log/partitions/arena.h"
#include "storage/log/partitions/directory.h"
#include "storage/record/batch.h"

#define INDEX_ENTRIES 126u
#define INDEX_NONE    UINT32_MAX

struct index_entry {
    uint64_t newest_ms; // the latest time before it in the segment
    uint32_t at;        // bytes from the segment's start: a batch begins there
    uint32_t offset;    // of that batch, from the segment's first one
};

// As it lies on the disk, too.
struct index {
    uint32_t magic;
    uint32_t sum;     // CRC-32C of what follows it
    uint32_t segment; // its number
    uint32_t mark;    // and its mark; 0: none
    uint32_t count;
    uint32_t step; // bytes between entries, at least
    uint32_t next; // where the next entry is due: bytes from the segment's start; a free one's next
    uint32_t used; // since the last sweep
    struct index_entry entries[INDEX_ENTRIES];
};

// What reads find out of a segment that has no index for its beginning, as one that was open when
// the power was cut.
struct learning {
    struct index index;
    struct segment seen; // as far as they got
    uint32_t until;      // bytes: then it goes to the segment
};

struct indexes {
    struct learning learning;
    struct index *pool; // owned
    uint32_t count;
    uint32_t taken;    // so many from the first on were ever taken
    uint32_t free;     // the first of those that are free again, or INDEX_NONE
    uint32_t swept;    // how many of them the sweep under way has looked at
    uint64_t swept_ms; // when it began
};

// ERROR_NO_MEMORY.
enum error indexes_init(struct indexes *indexes, uint64_t memory, uint32_t partitions);
void indexes_fini(struct indexes *indexes);

// Empty, for a segment.
void index_init(struct index *index, uint32_t segment, uint32_t mark);

// A batch will be added to the segment, which is as it was before.
void index_add(struct index *index, const struct segment *segment, uint32_t at, uint64_t offset);

// The last entry that is not behind this offset (from the segment's first), and before which all is
// older than this time. NULL: the segment's start.
const struct index_entry *index_find(const struct index *index, uint32_t offset, uint64_t time_ms);

// Adds the entries of another index of the same segment, of what is before and behind its own.
void index_join(struct index *index, const struct index *other);

void index_seal(struct index *index); // before it is written
bool index_holds(const struct index *index, uint32_t segment, uint32_t mark);
