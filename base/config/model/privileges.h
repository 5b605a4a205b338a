// `node.user` and `node.group`.
#pragma once

#include "base/config/model/model.h"

#define CONFIG_CONTROL_USER "weir-control" // the default of weir-controlplane --user

// The warning for a node that runs as root, and its remedy.
#define CONFIG_USER_MISSING "`node.user` is not set, so Weir keeps all rights of root"
#define CONFIG_USER_STEPS                                                                          \
    "add `user: weir` to `node`, run weir-dataplane --check as root and correct what it reports, " \
    "then restart both daemons"

// Returns true if both have the same user and group.
bool config_same_user(const struct config *a, const struct config *b);

// Returns true if a bond has a member whose driver needs CAP_NET_RAW when a link changes: mlx4 and
// mlx5 then create their flow rules again. `root` is as in base/os/host.h.
bool config_bond_needs_raw_sockets(const struct config *config, const char *root);
