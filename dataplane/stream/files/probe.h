// Looks a file up in the kernel's caches alone. That never waits for a file system, so the worker
// does it itself.
#pragma once

#include <stdbool.h>
#include <sys/stat.h>

// All pointers are borrowed.
struct file_name {
    const char *root;
    const char *path; // relative to `root`
    bool leaves_root; // symbolic links may lead anywhere
};

// Sets the status that the kernel has of an open file. Returns false if it has none.
bool file_cached_status(int fd, struct statx *status);

// Returns true if the kernel opens that file from its caches alone.
bool file_is_local(const struct statx *status);

// Returns 0 and sets `status`, or returns ENOENT. EAGAIN: only the file system can tell.
int file_probe(const struct file_name *name, struct statx *status);
