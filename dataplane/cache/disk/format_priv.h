// The disk tier's format. Numbers are little-endian, and all checksums are CRC-32C.
//
//   superblock | superblock | journal: a ring of blocks | data: a ring of segments
//
// The journal lists every change of the index, so a restart reads no data. Its last, partial block
// is stored in the superblocks, so a commit never overwrites the only copy of an entry.
//
//  - Records are appended in writes of up to about 1 MiB, and the oldest segment is recycled.
//    Recycling reads nothing.
//  - A record carries its position and a CRC-32C with a secret salt, and an object's record holds
//    its full key. A torn, recycled or imitated record fails its read, so data writes need no
//    flush.
//  - A body above 256 KiB is stored in pieces. A fresh hit begins after the first, if a strong
//    validator lets the server replace a lost one.
//  - The journal takes 1/64 of the disk, up to 4 GiB.
//  - A purge is an index entry with the log's position at that time. It covers the records before
//    that position.
//  - Until they are committed, removals are also in a mapped file in the runtime directory. They
//    survive `kill -9` without delaying a response.
#pragma once

#include <stddef.h>

#include "base/hash/crc32c.h"
#include "base/number.h"
#include "dataplane/cache/disk/disk.h"

#define DISK_MAGIC          "Weir cache disk"
#define DISK_FORMAT_VERSION 1U
#define DISK_SUPERBLOCKS    2U
#define DISK_BLOCK_ENTRIES  248U
#define DISK_RECORD_ALIGN   64U
#define DISK_KEY_MASK       ((UINT64_C(1) << 48) - 1)
#define DISK_POSITION_MAX   (UINT64_C(1) << 57)

_Static_assert(__BYTE_ORDER__ == __ORDER_LITTLE_ENDIAN__, "structs are written as they are");

// An entry of the index and of the journal.
//  - A record: the extent has the position, and the number of blocks that the record touches.
//  - A mark: the extent has the last position that the mark covers, and no blocks.
//  - A removal, in the journal only: the extent is zero.
struct disk_entry {
    uint64_t id; // the key in the low 48 bits; above it the variant, or the kind of a mark
    struct cache_disk_extent extent;
};

// Follows from the size of the device alone.
struct disk_layout {
    uint64_t journal_blocks;
    uint64_t data_offset, data_bytes;
    uint64_t segment_bytes;
};

struct disk_superblock {
    char magic[16];   // these two fields keep their place in every version
    uint32_t version; //
    uint32_t crc;     // of the rest of the block
    uint64_t device_bytes;
    struct siphash_key seed;
    uint64_t commit; // the copy with the higher number is newer
    uint64_t floor;
    uint64_t limit;         // nothing was written at or above this position
    uint64_t journal_end;   // the number of the partial block
    uint64_t journal_start; // that block's `start`
    uint32_t payload_version;
    uint32_t entry_count;
    uint8_t unused[32];
    struct disk_entry entries[DISK_BLOCK_ENTRIES];
};

struct disk_journal_block {
    uint32_t crc; // of the rest of the block, salted
    uint32_t unused;
    uint64_t number; // counts all blocks since the disk was formatted
    uint64_t start;  // earlier blocks concern only positions below this one
    uint8_t padding[104];
    struct disk_entry entries[DISK_BLOCK_ENTRIES];
};

struct disk_record_header {
    uint32_t crc;  // of the rest of the header and the payload, salted
    uint32_t size; // of the payload
    uint64_t position;
};

_Static_assert(sizeof(struct disk_superblock) == DEVICE_BLOCK, "one block");
_Static_assert(sizeof(struct disk_journal_block) == DEVICE_BLOCK, "one block");

// The blocks that the largest record can touch.
#define DISK_RECORD_BLOCKS_MAX (CACHE_DISK_PAYLOAD_MAX / DEVICE_BLOCK + 2)

static inline struct cache_disk_extent disk_extent(uint64_t position, uint32_t blocks)
{
    return (struct cache_disk_extent){position / DISK_RECORD_ALIGN << 12 | blocks};
}

static inline uint32_t disk_extent_blocks(struct cache_disk_extent extent)
{
    return extent.packed & 0xfff;
}

static inline uint32_t disk_superblock_crc(const struct disk_superblock *superblock)
{
    size_t from = offsetof(struct disk_superblock, device_bytes);
    return crc32c(0, span_of((const uint8_t *)superblock + from, DEVICE_BLOCK - from));
}

// Returns the checksum of `size` bytes that begin with the field for it. The secret salt rejects
// blocks from before the last formatting, and response bodies that imitate a record.
static inline uint32_t disk_salted_crc(struct siphash_key seed, const void *data, size_t size)
{
    return crc32c((uint32_t)(seed.k0 ^ seed.k1),
                  span_of((const uint8_t *)data + sizeof(uint32_t), size - sizeof(uint32_t)));
}
