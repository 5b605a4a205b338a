// Reports what replacing a process with another placement would do (base/placement/upgrade.h).
// `running` is the placement of that process.
#pragma once

#include "base/config/config.h"

// For a binary upgrade. Fills `why` if it must be refused, and logs if it only moves clients.
enum error placement_admit_takeover(const struct config *config, uint32_t running,
                                    char why[static ERRBUF_SIZE]);

// For `--check`. Prints the objection, and returns false if the upgrade would be refused.
bool placement_admit_restart(const struct config *config, uint32_t running, const char *path);
