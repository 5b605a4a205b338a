// weir-controlplane --restore.
#pragma once

// All borrowed.
struct restore_options {
    const char *folder;  // the new state directory
    const char *address; // for peers, or NULL
    const char *name;    // of this node
    const char *config;  // the data plane's file, to report what changes; NULL: the default
};

// Returns the exit status.
int restore_backup(const char *path, const struct restore_options *node);
