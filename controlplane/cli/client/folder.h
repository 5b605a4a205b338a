// Where a person's own files are, by the XDG base directory specification.
#pragma once

#include <stdbool.h>
#include <sys/types.h>

#include "controlplane/cli/exit.h"

#define FOLDER_PATH_SIZE 4096

enum folder {
    FOLDER_CONFIG, // what the person chose
    FOLDER_STATE,  // what is worth keeping, on this machine
};

// The path of `name` in Weir's folder of that kind. False: nobody's home is known, as in a service
// of the system, or it is too long.
bool folder_path(enum folder folder, const char *name, char path[static FOLDER_PATH_SIZE]);

// Tells that, where a file is needed. Returns CLI_LOCAL.
enum cli_exit folder_missing(void);

// Makes the folders above a path that are missing, for their owner alone. False: errno says why.
bool folder_make(const char *path);
bool folder_make_with_mode(const char *path, mode_t mode);

// Returns false, after printing why, if this process is root and another user could redirect or
// replace a file that it writes at `path`. The user who ran sudo counts as root.
bool folder_check_output(const char *path);
