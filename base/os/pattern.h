// glob(3) below a directory whose own name may look like a pattern, such as "Site [old]".
#pragma once

#include <glob.h>
#include <stddef.h>

// Returns the length of the longest leading part of `pattern` that names an existing directory.
size_t pattern_directory_size(const char *pattern);

// Works as glob(), but takes the first `literal_size` bytes literally. A directory that cannot be
// read gives GLOB_ABORTED. The caller passes `found` to globfree() after any result.
int pattern_glob(const char *pattern, size_t literal_size, glob_t *found);
