// Decides whether a process may replace one that has another placement (docs/design/placement.md).
#pragma once

#include "base/config/model/model.h"
#include "base/error.h"

// `running` is the placement of the process that `config` replaces. Returns ERROR_UNSUPPORTED if
// clients would move, unless the file names its placement.
enum error placement_check_upgrade(const struct config *config, uint32_t running,
                                   char why[static ERRBUF_SIZE]);

// The same for a release up to 0.4.0, which is to replace a process that runs `config`.
enum error placement_check_rollback(const struct config *config, char why[static ERRBUF_SIZE]);
