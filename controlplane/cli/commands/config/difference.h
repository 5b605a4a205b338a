// What differs between two configurations of a cluster, by path. Pure.
#pragma once

#include <jansson.h>

#include "base/bytes/span.h"

// {"changes": [{"path", "before", "after", "node"?}]}, as commit_difference() has them, the
// caller's; `node` where the change is not every node's. NULL: one of them cannot be read.
json_t *difference_of(struct span before, struct span after);

// Returns protections_lost() for all nodes. An entry that not every node has names its `node`. The
// caller owns the array. NULL: a text is invalid.
json_t *difference_protections(struct span before, struct span after);

// Like difference_protections(), for the shares of the clients that move.
json_t *difference_moves(struct span before, struct span after);
