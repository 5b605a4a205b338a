// The file in which a node records the revision that it runs, and whether that is known to stay.
// After a start, the cluster's state is only that of an old snapshot.
#pragma once

#include "controlplane/commit/commit.h"
#include "controlplane/daemon/node/writer.h"

// Starts writing it in the state directory `folder`. A failure is logged.
void node_note_write(struct writer *writer, const char *folder, const struct commit_node *self);

// Sets the recorded fields of `self`, if there is such a file.
void node_note_read(const char *folder, struct commit_node *self);
