// The data plane's configuration file, and the earlier versions that are kept next to it.
//
// FILE.before is the previous file until the data plane has taken the new one. Whenever this
// process ends, and however full the disk is, the way back is a rename. FILE.confirmed is the last
// file that needed no confirmation: after a start without quorum, nothing else has that text.
#pragma once

#include <limits.h>
#include <stdbool.h>
#include <stddef.h>

struct plane_file {
    const char *name;    // borrowed; as given by --config
    char path[PATH_MAX]; // with symbolic links resolved, so that a link stays a link
};

// Follows the links again. Not during a change.
void plane_file_resolve(struct plane_file *file);

// Begins a change. Returns false, with errno, if the previous file cannot be kept.
bool plane_file_keep(const struct plane_file *file);
bool plane_file_is_changing(const struct plane_file *file);
// Each ends a change.
void plane_file_put_back(const struct plane_file *file);
void plane_file_accept(const struct plane_file *file);

// Makes the previous file the confirmed one. Call it before plane_file_accept().
void plane_file_begin_trial(const struct plane_file *file);
void plane_file_end_trial(const struct plane_file *file);
// Returns the confirmed file as file_read() does.
char *plane_file_read_confirmed(const struct plane_file *file, size_t *size);

// Returns true if the file or one of its earlier versions may contain `text`.
bool plane_file_mentions(const char *name, const char *text);
