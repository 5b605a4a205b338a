// Small files as a whole. What went wrong is in errno.
#pragma once

#include <limits.h>
#include <stdbool.h>
#include <stdio.h>
#include <sys/types.h>

#include "base/bytes/span.h"

#define FILE_BYTES_MAX (64U << 20)

// Closes `*fd` unless it is negative, and sets it to -1.
void fd_close(int *fd);

// All of a file, with a terminator behind it; for free(). NULL: it cannot be read, or it is larger
// than FILE_BYTES_MAX (EFBIG).
char *file_read(const char *path, size_t *size);
// As file_read(), and closes `fd`. If that is -1, it returns NULL and keeps errno.
char *file_read_descriptor(int fd, size_t *size);
char *file_read_stream(FILE *file, size_t *size); // reads to the end of an open stream

// As file_read(), but stops as soon as the input exceeds `max` bytes. The path "-" is standard
// input.
char *file_read_input(const char *path, size_t max, size_t *size);

// Reads a line and its end into `line`, which holds `room` bytes, and terminates it. Returns its
// length, 0 at the end of the file, or -1. EFBIG: the line does not fit, and was not read to its
// end.
ssize_t file_read_line(FILE *file, char *line, size_t room);

// As file_read(), for a program's own state in a folder that others may write to. Reads only a
// regular file that belongs to this user or to root, and follows no symbolic link.
char *file_read_own(const char *path, size_t *size);

// Returns true if the file exists, or if a shortage prevents the check.
bool file_may_exist(const char *path);

// Returns false if only root, this user or the directory's owner can have put the file there.
bool file_may_be_planted(const char *path);

// A flag in `mode`, for a file that the operator maintains. An existing file then keeps its mode,
// and its owner if the process may assign that, unless it may be planted.
#define FILE_INHERIT ((mode_t)1 << 16)

// Replaces a file atomically and durably. The new file belongs to this process's user and has
// `mode`, whatever was there before. Returns false if the file is unchanged.
bool file_replace(const char *path, struct span text, mode_t mode);

// Durably overwrites an existing file with a text of at most 512 bytes. That needs no free block,
// and a write within one sector is atomic. A crash can leave the end of a longer, earlier text.
bool file_overwrite(const char *path, struct span text);

// Writes the path with its symbolic links resolved, or `path` itself if there is no such file. The
// functions here replace a link, so call this first for a link that the operator may have made.
void file_resolve(const char *path, char target[static PATH_MAX]);

// file_replace() in steps, for who must not wait for a disk: what is written beside the file is
// flushed and closed by the caller, and then takes its place; after that the folder is flushed.
// Both are descriptors, or -1.
int file_write_beside(const char *path, struct span text, mode_t mode);
bool file_take_place(const char *path);
int file_open_folder(const char *path); // that the file is in

// The path of what is written beside a file.
#define FILE_BESIDE_SIZE (PATH_MAX + 8)
void file_name_beside(const char *path, char beside[static FILE_BESIDE_SIZE]);
