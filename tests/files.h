// Whole files and directory trees. Each function fails the test on an error.
#pragma once

#include <errno.h>
#include <ftw.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/os/file.h"
#include "tests/test.h"

// Returns the text of a file, which must not be empty. The caller frees it.
static inline char *read_file(const char *path)
{
    size_t size = 0;
    char *text = file_read(path, &size);
    if (!text)
        fail_msg("cannot read %s: %s", path, strerror(errno));
    assert_true(size > 0);
    return text;
}

// The same for a path from the root of the source tree.
static inline char *read_source_file(const char *name)
{
    char path[PATH_MAX];
    const char *root = getenv("WEIR_SOURCE_ROOT");
    assert_non_null(root);
    assert_in_range(snprintf(path, sizeof(path), "%s/%s", root, name), 0, sizeof(path) - 1);
    return read_file(path);
}

// Writes in place: a file that exists keeps its inode.
static inline void write_file(const char *path, const char *text)
{
    FILE *file = fopen(path, "we");
    assert_non_null(file);
    assert_true(fputs(text, file) >= 0);
    assert_int_equal(fclose(file), 0);
}

static inline int remove_tree_entry(const char *path, const struct stat *status, int kind,
                                    struct FTW *place)
{
    return remove(path);
}

// Removes a directory and everything in it. Follows no symbolic link.
static inline void remove_tree(const char *path)
{
    assert_int_equal(nftw(path, remove_tree_entry, 16, FTW_DEPTH | FTW_PHYS), 0);
}
