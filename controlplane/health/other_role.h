// Tells a server that is down because it has another role from one that has failed. The answer only
// keeps alerts quiet: no verdict depends on it.
#pragma once

#include "controlplane/health/targets.h"

enum other_role {
    OTHER_ROLE_NONE,
    OTHER_ROLE_DATABASE, // a replica in the primary's backend, or the reverse
    OTHER_ROLE_VOTER,    // its backend is an `elected-by`, and it does not give that vote
};

// Returns an array in the order of targets_all(), for free(), or NULL if out of memory.
enum other_role *other_roles_find(const struct targets *targets);
