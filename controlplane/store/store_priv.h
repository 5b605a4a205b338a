// What the files of this module share.
#pragma once

#include <stdlib.h>

#include "base/os/clock.h"
#include "base/os/helper_pool.h"
#include "controlplane/store/blob_priv.h"
#include "controlplane/store/message.h"

// An upload can be committed for this long after its last byte.
#define UPLOAD_LIFETIME_S 600

// One file is fetched at a time.
struct fetch {
    json_t *offered, *missing;  // the queues, in this order: entries by id
    json_t *failures;           // by id: why the last attempt failed
    struct blob_writer *writer; // NULL: idle
    json_t *sources;            // names of the nodes left to try; the first is the current one
    uint64_t deadline_ns;
};

struct local_files {
    struct helper_job job; // first
    struct helper_inbox inbox;
    const char *config, *name, *directory; // borrowed
    // A helper thread owns these two during a job.
    json_t *config_stamp;
    json_t *files;   // {PATH: {"stamp", "sha256"}}
    json_t *by_node; // {NODE: {"received_ns", "digests": {PATH: digest, or "" if unreadable}}}
    uint64_t due_ns, repeat_ns;
};

// It owns all JSON values, uploads and writers.
struct file_store {
    struct file_store_options options;
    char directory[FILE_STORE_DIRECTORY_SIZE];
    uint64_t generation, scan_ns; // of the last scan; when the next one is due
    bool was_current;             // at the last scan, this node had all committed changes
    uint64_t erased_count;
    struct upload *uploads;
    struct fetch fetch;
    struct local_files local;
};

// A NULL `node` stands for all other nodes.
static inline void send_message(const struct file_store *store, const char *node,
                                struct file_message message)
{
    size_t size = 0;
    uint8_t *bytes = file_message_encode(&message, &size);
    cluster_send_file_message(store->options.cluster, node, span_of(bytes, size));
    free(bytes);
}

void fetch_turn(struct file_store *store, uint64_t now_ns);
void fetch_receive_offer(struct file_store *store, const char *node,
                         const struct file_message *offer);
void fetch_receive_data(struct file_store *store, const char *node,
                        const struct file_message *data);

void upload_receive_result(struct file_store *store, const char *node,
                           const struct file_message *result);
// UINT64_MAX ends all uploads.
void upload_expire(struct file_store *store, uint64_t now_ns);

void local_files_init(struct file_store *store);
void local_files_fini(struct local_files *local);
void local_files_turn(struct file_store *store, uint64_t now_ns);
void local_files_receive(struct local_files *local, const char *node, struct span text);
