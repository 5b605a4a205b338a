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

// Returns the state, which is all zeros after the magic if it is new. If `socket_path` is NULL, the
// state lasts only as long as the process. Returns NULL if out of memory.
void *mapped_file_open(const struct mapped_file *file, const char *socket_path);
void mapped_file_close(const struct mapped_file *file, void *state); // NULL is allowed

// Maps a file of any format, and gives `fd` to base/os/state_store.h. If that fails, or `fd` is -1
// with errno set, it logs `warning` and maps a file in memory instead. Returns NULL if out of
// memory.
void *mapped_file_map(const char *path, int fd, size_t size, const char *warning);
