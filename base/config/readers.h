// Who may read a file into which a revision is copied.
#pragma once

#include <sys/stat.h>

#include "base/bytes/span.h"

// Returns the permissions with which `text` may replace the file at `path`, whose status is given.
// They are the file's own, without those that would make a part of `text` more readable.
mode_t config_safe_mode(struct span text, const char *path, const struct stat *status);
