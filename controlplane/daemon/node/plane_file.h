// The data plane's configuration file, and the earlier versions that are kept next to it.
//
// FILE.before is the previous file until the data plane has taken the new one. Whenever this
// process ends, and however full the disk is, the way back is a rename. FILE.confirmed is the last
// file that needed no confirmation: after a start without quorum, nothing else has that text, and
// on a full disk it cannot be written again.
#pragma once

#include <limits.h>
#include <stdbool.h>
#include <stddef.h>

#include "base/os/monitor_client.h"

#define PLANE_FILE_SAVED ".saved-" // and a number

struct plane_file {
    const char *name;    // borrowed; the revision file of `weirctl run`, or else --config
    char path[PATH_MAX]; // with symbolic links resolved, so that a link stays a link
    const char *folder;  // borrowed; has the record of `own` (authorship.h)
    struct {
        uint64_t previous, next;
    } own; // hashes of the texts that may be replaced without a copy
};

// Follows the links again. Not during a change.
void plane_file_resolve(struct plane_file *file);

// With a monitor, the files are root's and the monitor takes the steps.
enum plane_file_step {
    PLANE_FILE_KEEP,    // begins a change
    PLANE_FILE_INSTALL, // puts the text of plane_file_write() in the file's place
    PLANE_FILE_FLUSH,   // flushes the directory, and waits for that
    // These two end a change.
    PLANE_FILE_PUT_BACK,
    PLANE_FILE_ACCEPT,
    PLANE_FILE_BEGIN_TRIAL, // makes the previous file the confirmed one; before PLANE_FILE_ACCEPT
    PLANE_FILE_END_TRIAL,
    PLANE_FILE_END_DRY_RUN, // removes the text of a dry run
    PLANE_FILE_UNDO_TRIAL,  // like PLANE_FILE_INSTALL, with the confirmed file
    PLANE_FILE_SAVE,        // keeps a copy of the file for good
};

// Returns 0 or an errno value.
int plane_file_step(struct plane_file *file, enum plane_file_step step);

// Writes `text` next to `path`, which is the file's name for a dry run and otherwise its path.
// Returns a descriptor to flush and close, or -1 with errno. `refusal` gets the reason if the
// monitor refuses the text; it has ERRBUF_SIZE bytes or is NULL.
int plane_file_write(const char *path, struct span text, bool is_dry_run, char *refusal);

bool plane_file_is_changing(const struct plane_file *file);
// Returns the confirmed file as file_read() does.
char *plane_file_read_confirmed(const struct plane_file *file, size_t *size);

// Returns true if the file or one of its earlier versions may contain `text`.
bool plane_file_mentions(const char *name, const char *text);
