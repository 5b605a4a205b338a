// The state files of a process. Their contents live in memory, and an upgrade passes them on from
// there. The files serve only a restart. One thread writes them, and repeats a write that has
// failed. Any thread may call these functions.
#pragma once

#include <stdbool.h>

#include "base/bytes/span.h"

// Upgrades pass on these numbers.
enum state_kind {
    STATE_PLAIN = 0,
    STATE_SECRET = 1,   // is private, and is removed if it cannot be brought up to date
    STATE_IN_PLACE = 2, // is overwritten without a flush, so its reader must accept a torn file
    STATE_MAPPED = 3,   // is a descriptor of base/os/mapped_file.h
    STATE_LOCK = 4,     // is the descriptor on which the writers of all processes take turns
    STATE_KINDS,
};

struct state_item {
    const char *path;
    enum state_kind kind;
    struct span text; // `data` is NULL if the file must not exist
    int fd;           // or -1
};

// Returns the contents with a terminator, for free(). Only the first call for a path reads the
// file, by the rules of file_read_own(). Returns NULL and sets errno if there are none.
char *state_store_read(const char *path, enum state_kind kind, size_t *size);
// Copies the new contents. A `text` whose `data` is NULL removes the file.
void state_store_write(const char *path, enum state_kind kind, struct span text);
// Returns true if the file is up to date, or all files for NULL. It waits for at most a second,
// and not at all for a disk that has stalled already.
bool state_store_flush(const char *path);
// Returns the number of files that cannot be written, and describes one of them.
uint32_t state_store_failures(char *text, size_t size);

// Takes `fd`, and keeps it for the next process if the store is open.
void state_store_keep(const char *path, int fd);
// Returns a duplicate of that descriptor, or -1.
int state_store_descriptor(const char *path);

// The life cycle, in this order. Functions that return int return 0 or an errno value.

void state_store_import(const struct state_item *item); // copies it, and takes its descriptor
int state_store_open(void);
int state_store_start(void); // creates the thread, which inherits the caller's privileges
// Only the process that serves may write the files. A process begins without that right.
void state_store_set_writable(bool is_writable);
// `visit` borrows each item, and must not call the store.
void state_store_export(void (*visit)(void *context, const struct state_item *item), void *context);
// Makes a last attempt at all files, including mapped ones that exist only in memory.
void state_store_close(void);
