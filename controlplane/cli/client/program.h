// Runs other programs for weirctl, above all `weir-dataplane --check`.
#pragma once

#include <jansson.h>
#include <limits.h>

#include "base/bytes/span.h"

#define PROGRAM_FD_PATH_SIZE 32

// Runs a program and returns what it has written to the descriptor `fd`, for free(), or NULL. Its
// other output is discarded. `*status` is that of waitpid(), or -1.
char *program_capture(const char *const *words, int fd, int *status);

// Puts a text into a file in memory, which children find at `path`. Returns its descriptor, or -1.
int program_lend(struct span text, char path[static PROGRAM_FD_PATH_SIZE]);

// Writes the path of the daemon that belongs to this program, or else its name for $PATH.
void program_find_dataplane(char path[static PATH_MAX]);
void program_find_controlplane(char path[static PATH_MAX]);

// Has weir-dataplane load what a start with the file at `path` would load. `node` may be NULL.
// Returns [{"severity", "line", "remedy"}], which the caller owns, or NULL if it cannot be run. The
// lines call the file `name`. A severity is "error", "warning", or "unchecked" for a file that only
// root may read.
json_t *program_check_config(const char *path, const char *name, const char *node);

// Prints a part of a suggested command to standard error, escaped for a shell.
void program_suggest_word(const char *word);
