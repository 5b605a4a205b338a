// weir-controlplane --setup: stores a node's peer address, or joins a cluster, and exits. The
// daemon then needs none of --member, --join and --token.
#pragma once

#include "controlplane/cluster/cluster.h"

// Uses the folder, name, address, join and token of `options`. Returns the exit status, after
// printing what failed.
int setup_node(struct cluster_options options);
