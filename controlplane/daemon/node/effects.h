// What a revision changes on this node when no commit has reported that: with `config apply`, after
// a restore, a join or an absence, and at an automatic rollback.
#pragma once

#include "controlplane/daemon/node/node.h"

// Compares the data plane's file, which is of revision `runs`, with `text`, which is of `revision`.
// Returns {"files": manifest_changes(), "protections_off": protections_lost()}, without an empty
// list. The caller owns it. An empty `text` means that only the files change.
json_t *effects_of(const struct node_options *node, uint64_t runs, uint64_t revision,
                   struct span text);

// Logs them. `effects` may be NULL.
void effects_log(const json_t *effects);
