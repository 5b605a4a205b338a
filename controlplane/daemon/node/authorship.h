// Tells the texts that this control plane has put into the data plane's file from a person's. Every
// step that replaces the file goes through here, so none discards an edit.
#pragma once

#include "controlplane/daemon/node/plane_file.h"

// Reads the record in the state directory `folder`, which is borrowed. `written` is the hash of the
// last file in a state that has no record. Returns true if it has undone an unfinished change.
bool authorship_recover(struct plane_file *file, const char *folder, uint64_t written);

// Records `text` before it is installed. `source` is its revision: a file with that text needs no
// copy.
void authorship_claim(struct plane_file *file, struct span text, struct span source);

bool authorship_is_foreign(const struct plane_file *file);

// Takes PLANE_FILE_INSTALL or PLANE_FILE_UNDO_TRIAL after saving an edit. Returns 0 or an errno
// value.
int authorship_replace(struct plane_file *file, enum plane_file_step step);

// Ends a change with the previous file. Returns false if an edit stays instead.
bool authorship_put_back(struct plane_file *file);
