// The commands of weir-dataplane for a log that is not in use. Each returns the program's exit
// status, and reports errors on standard error.
#pragma once

#include <stdbool.h>

// --check-log: prints the log's health as a JSON object, for `weirctl log check`. Changes nothing.
int check_log(const char *path);

// --format-log: creates an empty log on an existing file or disk. `force` also overwrites a log.
int format_log(const char *path, bool force);
