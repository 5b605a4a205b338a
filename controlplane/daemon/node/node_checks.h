// The checks of a proposed revision that depend on this machine and that the control plane makes.
#pragma once

#include "controlplane/commit/commit.h"
#include "controlplane/discovery/discovery.h"

// Lists the discovery sources of `next` that have no server. The caller owns the list.
json_t *node_checks_shortages(const struct discovery *discovery, const struct config *next);

// Returns false, with the cause in `why`, if one of those would leave a pool or backend without any
// server, although it has some in the text `runs`. Any other only writes a warning into `why`.
bool node_checks_sources(const json_t *shortages, struct span runs, const char *node,
                         char why[static COMMIT_REASON_MAX]);

// Returns false, with the cause in `why`, if a file is missing without which the data plane would
// not start. This is for a node whose data plane cannot do the dry run.
bool node_checks_files(struct span text, const char *node, char why[static COMMIT_REASON_MAX]);
