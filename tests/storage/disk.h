// A disk that loses its power: blocks in memory behind the device's calls. All that happens follows
// from a seed: in which order operations end, and which sectors of what was not flushed are there
// after the power was cut. The kernel's part is checked, too: memory does not change while it is
// being written.
#pragma once

#include "base/hash/random.h"
#include "storage/device/device.h"

#define DISK_SECTOR     512u
#define DISK_OPERATIONS 256u // at once

enum disk_act {
    DISK_READ,
    DISK_WRITE,
    DISK_FLUSH
};

struct disk_operation {
    enum disk_act act;
    bool commits; // a flush follows the write before anybody is told
    bool forced;  // the write passes the cache, and leaves all else in it
    uint64_t offset;
    void *memory;
    uint32_t size;
    uint8_t *copy;   // of what is written; owned
    uint64_t before; // of a flush: writes that had ended when it began
    struct device_operation *operation;
};

// What was written, but not flushed.
struct disk_write {
    uint64_t offset;
    uint32_t size;
    uint8_t *bytes; // owned
};

struct disk {
    struct device device; // first
    struct random random;
    uint8_t *blocks; // as they are read; owned
    uint8_t *stable; // as they are after the power was cut; owned
    struct disk_operation waiting[DISK_OPERATIONS];
    uint32_t waiting_count;
    struct disk_write *cache; // owned
    uint64_t cache_count, cache_room, cache_gone;
    uint64_t left; // operations until the power is cut
    uint64_t reads, read_bytes, written_bytes;
    bool cut;
    bool stopped;    // whose device it was is: writes get to the disk, and nobody hears of it
    uint64_t errors; // one operation of so many fails; 0: none does
    uint64_t unreadable, unreadable_size; // bytes: reads that touch them fail
    bool failed;                          // one has
    bool lies;                            // says that what was written lasts before it does
    bool is_unedited; // only writes change it, so a power cut need not restore all blocks
};

struct disk *disk_create(uint64_t size, uint64_t seed);
void disk_destroy(struct disk *disk);

// Ends one operation that waits, whichever. False: none does.
bool disk_step(struct disk *disk);

// The same on a disk whose flushes are slow: none of them ends. False: only flushes wait.
bool disk_step_except_flushes(struct disk *disk);

// Whose device it was is gone, and what was under way with it. Where the power was cut, some
// sectors of what was not flushed are there, and some are not.
void disk_restart(struct disk *disk, bool power_cut);

// Changes some bits that had lasted.
void disk_rot(struct disk *disk, uint64_t offset);

// The same, so that no CRC-32C over all of them sees it: as if nobody looked at it.
void disk_rot_unseen(struct disk *disk, uint64_t offset);
