// Decides whether a process may replace one that has another placement (docs/design/placement.md).
#pragma once

#include "base/config/model/model.h"
#include "base/error.h"

enum placement_upgrade {
    PLACEMENT_KEPT,    // nobody moves, or the file names its placement
    PLACEMENT_MOVES,   // clients move, but their connections stay
    PLACEMENT_REFUSED, // connections would break, or nodes would disagree
};

struct placement_objection {
    char problem[256], remedy[224];
};

// `running` is the placement of the process that `config` replaces. Fills `objection` unless the
// result is PLACEMENT_KEPT.
enum placement_upgrade placement_check_upgrade(const struct config *config, uint32_t running,
                                               struct placement_objection *objection);
