// Memory for records: those that were appended lately, those that are being received, and those
// that were read from the disk. It is taken in a circle, so the oldest that nobody uses makes room;
// what is in use is passed by. All of it is taken at start and never moves, so that the disk and
// the network read and write it directly.
#pragma once

#include <stdint.h>

#include "base/check.h"
#include "base/error.h"
#include "storage/device/device.h"

#define ARENA_PAGE DEVICE_BLOCK // regions are made of whole pages

struct cached_read;
struct group;
struct partition;
struct partitions;
struct store_slot;

// A run of a partition's records in memory, and where it lies on the disk, or will.
struct extent {
    uint32_t pages;               // of memory; 0: this page begins none
    uint32_t uses;                // who needs it to stay
    uint32_t readers;             // those of them who only need its memory
    struct partition *partition;  // that lists it; NULL: none does
    struct extent *older, *newer; // of the partition's
    uint64_t first_offset, next_offset;
    uint32_t segment, at; // bytes from the segment's start
    uint32_t size;        // bytes
    uint32_t durable;     // bytes: what consumers may see

    const struct cached_read *cached; // the entry that has read it from the disk, or NULL
    // While its records lie in the journal only:
    struct extent *opened_next; // the one that was opened next, of any partition
    uint64_t journaled;         // where the journal has its first record
    uint32_t chain;             // of what is before it in its segment
    uint64_t flush;             // the flush that settles it; 0: it is not written yet
    struct store_slot *slot;    // of an open run: the batch that is expected to follow, or NULL
    struct device_operation writing;
    struct partitions *partitions;
    struct group *group; // that says where it lies, while it is written there
};

struct arena {
    uint8_t *memory;        // owned
    struct extent *extents; // owned; by the number of their first page
    uint32_t pages;
    uint32_t hand; // where the next region is looked for
    uint64_t laps; // of the hand
    // Tells who lists a region that it is gone.
    void (*forget)(struct extent *extent);
};

// `size` is rounded down to pages. ERROR_NO_MEMORY.
enum error extents_init(struct arena *arena, uint64_t size, void (*forget)(struct extent *extent));
void extents_fini(struct arena *arena);

// A region of at least `size` bytes, used once. All but `pages` and `uses` is zero; its memory
// holds what it held. NULL: all that is large enough is in use.
struct extent *extents_take(struct arena *arena, uint32_t size);

static inline void extent_use(struct extent *extent)
{
    extent->uses++;
}

static inline void extent_release(struct extent *extent)
{
    DCHECK(extent->uses > 0);
    extent->uses--;
}

// Keeps its first `size` bytes; the pages behind them are free.
static inline void extent_trim(struct extent *extent, uint32_t size)
{
    extent->pages = (size + ARENA_PAGE - 1) / ARENA_PAGE;
}

static inline uint8_t *extent_memory(const struct arena *arena, const struct extent *extent)
{
    return arena->memory + (size_t)(extent - arena->extents) * ARENA_PAGE;
}

// Returns the pages that the hand has passed since the start.
static inline uint64_t arena_position(const struct arena *arena)
{
    return arena->laps * arena->pages + arena->hand;
}

// Returns the last position at which the extent's memory is sure to be unchanged, even if it is
// trimmed or released meanwhile.
static inline uint64_t extent_expiry(const struct arena *arena, const struct extent *extent)
{
    uint32_t page = (uint32_t)(extent - arena->extents);
    return (arena->laps + (page < arena->hand)) * arena->pages + page;
}

static inline uint32_t extent_capacity(const struct extent *extent)
{
    return extent->pages * ARENA_PAGE;
}
