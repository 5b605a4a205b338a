// The node's side of an unconfirmed commit: what it records in `self`, and the confirmed file that
// it keeps to go back to.
#pragma once

#include "controlplane/commit/commit.h"
#include "controlplane/daemon/node/plane_file.h"

// Records that the data plane now runs `revision`, which begins or ends a trial. Call it before
// PLANE_FILE_ACCEPT.
void trial_enter_revision(struct commit_node *self, struct plane_file *file,
                          const struct commit *commit, uint64_t revision);
void trial_end(struct commit_node *self, struct plane_file *file);

// Returns true if the node runs an unconfirmed revision, and `revision` means going back from it.
bool trial_is_undone_by(const struct commit_node *self, const struct commit *commit,
                        uint64_t revision);

// Installs the confirmed file in place of one that could not be written, which needs no disk space.
// Returns its text as file_read() does.
char *trial_install_confirmed(struct plane_file *file, int write_error, size_t *size);
