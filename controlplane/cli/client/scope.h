// Changes that go through the control plane to every node, or to one data plane: drains and purges.
#pragma once

#include <jansson.h>

#include "controlplane/cli/exit.h"
#include "controlplane/cli/options.h"

// The options of a command that has both scopes.
#define SCOPE_OPTIONS &option_socket, &option_controlplane, &option_json, &option_local

// Sets `*is_local` if the operator selects one data plane, or this machine runs no control plane.
enum cli_exit scope_choose(const struct options *options, bool *is_local);

// Runs a method that ends flows or connections, and prints their number on each node. `noun` is in
// the singular. Takes `arguments`.
enum cli_exit scope_end(const struct options *options, const char *method, json_t *arguments,
                        const char *noun);

// The next two read the answer's {"nodes": [{"node", "applied", "result"}]}, which may be missing.
void scope_print_applied(const json_t *answer);
// Prints the nodes that have yet to apply the change to standard error, and returns their number.
size_t scope_print_pending(const json_t *answer);

// Warns on standard error if a data plane could not write the change to its state file.
void scope_warn_unless_durable(const json_t *reply);
