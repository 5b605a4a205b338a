// Reads the status of one node: from the cluster if `node` names it, else from the local data
// plane.
#pragma once

#include <jansson.h>

#include "controlplane/cli/exit.h"
#include "controlplane/cli/options.h"

// On CLI_OK the caller owns `*status`. It is NULL if the node reports none.
enum cli_exit node_status_read(const struct options *options, const char *node, json_t **status);

// Warns if the node has flows that its peers lack. `consequence` completes the sentence.
enum cli_exit node_status_warn_of_flows(const struct options *options, const char *node,
                                        const char *consequence);
