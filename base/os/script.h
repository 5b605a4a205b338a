// Starts a program that the operator has named in the configuration.
#pragma once

#include <sys/types.h>

#define SCRIPT_PATH_VARIABLE "PATH=/usr/local/bin:/usr/bin:/bin:/usr/sbin:/sbin"

// Runs `arguments[0]` in a process group of its own, with default signal handling and no input. Its
// output and errors go to `output`. Both lists end with NULL. Returns 0 or an errno value.
int script_spawn(const char *const *arguments, char *const *environment, int output,
                 pid_t *process);

// Describes an error of script_spawn(), in static storage.
const char *script_explain_error(const char *path, int error);
