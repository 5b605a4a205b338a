// Shares disk reads among consumers, and reads ahead of them. The log's thread owns it.
//
// An entry is one verified read. It holds no reference to its memory, so the arena evicts it like
// any other records. Reading ahead starts only when a read continues an entry that is still cached.
// It therefore stops by itself when its results would be evicted before their use.
#pragma once

#include "storage/log/partitions/api.h"

#define READ_CACHE_ENTRIES 256u

struct cached_read {
    struct store_read read; // first
    struct store_read *waiters;
    uint64_t first_offset, next_offset; // the offsets that it serves
    uint32_t life;                      // the partition's; 0: the entry is unused
    uint32_t mark;                      // the segment's
    uint32_t count; // of `read.pieces`, which partition_read_end() leaves in place
    bool is_sequential;
};

struct read_cache {
    struct cached_read entries[READ_CACHE_ENTRIES];
    uint32_t hand;          // the next entry to replace
    uint64_t reading_bytes; // in flight
};
