// State that survives a crash, a restart and an upgrade: a private file beside the control socket,
// which is mapped into memory. During an upgrade both processes work on the same bytes.
#pragma once

#include <stddef.h>
#include <stdint.h>

struct mapped_file {
    const char *suffix; // of the path
    size_t size;
    uint64_t magic;                    // the first eight bytes; it changes with the layout
    const char *damaged, *unavailable; // warnings for the log
};

// Returns the state, which is all zeros after the magic if it is new. If `socket_path` is NULL or
// the file cannot be used, the state lasts only as long as the process. Returns NULL if out of
// memory.
void *mapped_file_open(const struct mapped_file *file, const char *socket_path);
void mapped_file_close(const struct mapped_file *file, void *state); // NULL is allowed
