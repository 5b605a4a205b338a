// Where a journal lies: two files that grow. What is written lasts when it is called back. Tests
// put a disk behind the same calls that loses power, fails, or is full.
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/error.h"
#include "base/ring/ring.h"

#define JOURNAL_BLOCK 4096u // offsets, sizes and memory of writes are multiples
#define JOURNAL_FILES 2u

// Embedded in what waits for it; stays where it is until it is called back.
// ERROR_NO_SPACE: the disk is full; ERROR_DEVICE: it failed. What got there is anybody's guess.
struct journal_operation {
    void (*done)(struct journal_operation *operation, enum error error);
};

struct journal_write {
    uint32_t file;
    uint64_t offset; // no further than the file was written before
    const void *memory;
    uint32_t size; // bytes
};

struct journal_disk {
    const struct journal_disk_calls *calls;
};

struct journal_disk_calls {
    // A whole file, which lasts as it is read; waits for it. `memory` is the caller's, for free().
    // ERROR_DEVICE, ERROR_NO_MEMORY. For who has nothing else to do, as at start.
    enum error (*read)(struct journal_disk *disk, uint32_t file, uint8_t **memory, size_t *size);
    // One at a time in each file.
    void (*write)(struct journal_disk *disk, const struct journal_write *write,
                  struct journal_operation *operation);
    // Waits for what is under way, and calls back.
    void (*close)(struct journal_disk *disk);
};

// The files `journal-0` and `journal-1` of a folder, made if they are not there. `ring` outlives
// them. ERROR_EXISTS: another process has them; ERROR_SYSTEM: `why` (ERRBUF_SIZE bytes) has a
// sentence with the remedy.
enum error journal_files_open(struct ring *ring, const char *folder, struct journal_disk **disk,
                              char *why);

// Returns true if a journal was ever opened in the folder.
bool journal_files_exist(const char *folder);
