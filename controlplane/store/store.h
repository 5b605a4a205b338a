// The contents of the cluster's files on this node (docs/design/control-plane.md#stored-files).
//
// Raft carries only manifests (controlplane/commit/manifest.h). Contents are immutable files, named
// by their ids. A node fetches each file that the history lists, or that a peer offers. An upload
// enters a manifest only after a quorum has it on disk.
//
// All functions with a `struct file_store` belong to the event loop, and none waits for a flush.
#pragma once

#include <limits.h>

#include "controlplane/cluster/cluster.h"
#include "controlplane/commit/manifest.h"

#define FILE_STORE_DIRECTORY_SIZE 768

struct file_store;

// All pointers are borrowed.
struct file_store_options {
    struct cluster *cluster;
    const struct commit *commit;
    struct ring *ring;
    const char *name;   // of this node
    const char *state;  // the state directory
    const char *config; // the data plane's file, or NULL
    // Returns true if the data plane may need a file that the history does not list.
    bool (*is_in_use)(const char *config, const char *id);
};

struct file_store *file_store_create(const struct file_store_options *options);
// Call it after the ring's last turn. NULL is allowed.
void file_store_destroy(struct file_store *store);

// For each turn of the loop.
void file_store_turn(struct file_store *store, uint64_t now_ns);
// Handles a message from cluster_send_file_message().
void file_store_receive(struct file_store *store, const char *node, struct span bytes);

// Returns the absolute path of the directory with the contents.
const char *file_store_directory(const struct file_store *store);
// Returns manifest_erased_count() as of the last time when this node had none of these files.
uint64_t file_store_erased_count(const struct file_store *store);
// Returns true if `text` contains the path of a stored file.
bool file_store_is_named_in(const struct file_store *store, struct span text);

// Checks that this node has all files of `entries`, an object of manifest entries. ERROR_EMPTY: a
// file is on its way. ERROR_NOT_FOUND: the last attempt to fetch it failed. Both fill `why`.
enum error file_store_check(const struct file_store *store, json_t *entries,
                            char why[static ERRBUF_SIZE]);

// Reads up to `size` bytes. Returns their number, or -1 with errno.
ssize_t file_store_read(const struct file_store *store, const char *id, uint64_t offset,
                        void *bytes, size_t size);

// These three return NULL or false after putting an error into `reply`.

// Starts an upload, and returns its id, borrowed until the next turn.
const char *file_store_begin_upload(struct file_store *store, const char *name, uint64_t size,
                                    struct ipc_reply *reply);
// Repeating the previous call is harmless.
bool file_store_append(struct file_store *store, const char *id, uint64_t offset, struct span bytes,
                       struct ipc_reply *reply);
// Offers an upload to the other nodes. Returns its manifest entry, borrowed, once a quorum and all
// reachable nodes have stored it. Until then the error is `busy`, and the caller tries again.
json_t *file_store_replicate(struct file_store *store, const char *id, struct ipc_reply *reply);

// Returns the paths outside the store whose contents differ between nodes, as [{"path", "groups":
// [[NODE]], "unreadable": [NODE]}]. The nodes of a group agree. The caller owns the array.
json_t *file_store_differences(const struct file_store *store);

// Returns the entries of manifest_collect() with their contents, for a backup. Any thread may call
// it. Returns NULL, with `why`, if a file of the manifest `active` is missing or corrupt.
json_t *file_store_export(const char *directory, json_t *entries, const json_t *active,
                          char why[static ERRBUF_SIZE]);
// Writes exported files for the node with this state directory, and waits for the disk.
enum error file_store_import(const char *state, json_t *files, char why[static ERRBUF_SIZE]);
