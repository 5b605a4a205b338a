// One worker's records of the files that it serves often. Their bytes are shared: see contents.h.
// A copy is compared with its file once in each event-loop iteration that uses it, so a change
// shows at once.
// docs/design/proxy.md#rerouting-and-files
#pragma once

#include "base/hash/siphash.h"
#include "base/os/file_stamp.h"
#include "base/transport/transport.h"
#include "dataplane/stream/files/contents.h"
#include "dataplane/stream/files/probe.h"
#include "dataplane/stream/http/date.h"

#define FILE_COPY_SLOTS  8192U
#define FILE_PROBE_SLOTS 64U
#define FILE_ETAG_SIZE   48U

struct file_validators {
    int64_t modified_s;
    char modified[HTTP_DATE_SIZE];
    char etag[FILE_ETAG_SIZE];
};

struct file_copy {
    struct buffer_lent lent;           // first; its references keep the copy alive
    struct file_copy *next, **at;      // in the list of all copies
    struct file_content *content;      // one reference, or NULL
    struct file_validators validators; // set by the response that loads it
    uint64_t created_ns;
    uint64_t opened_ns;  // when the file system last confirmed `version`
    uint64_t checked_ns; // when the kernel's caches did; 0: they did not
    uint64_t retry_ns;   // no load begins before this time
    uint32_t bytes;      // of this record
    uint32_t requests;
    bool is_loaded;
    struct file_name name;
    struct file_stamp version; // with `texts`, the key of the content
    char texts[];              // of `name`
};

// The result of file_probe(), which the requests of one event-loop iteration share.
struct shared_probe {
    uint64_t hash, at_ns;
    int error;
    uint16_t mode;
    bool is_local;
};

struct file_copies {
    struct timer timer;          // first; runs while copies exist
    struct transport *transport; // borrowed
    struct siphash_key key;
    uint64_t bytes;
    struct shared_probe probes[FILE_PROBE_SLOTS]; // by hash
    struct file_copy *all;                        // also those that only a response refers to
    struct file_copy *slots[FILE_COPY_SLOTS];     // by hash; one reference each
};

void file_copies_init(struct file_copies *copies, struct transport *transport);
// Call it after the transport is gone. Also of a zeroed struct.
void file_copies_fini(struct file_copies *copies);

// Probes the name, and sets `*copy` to a reference to the file's loaded copy, or to NULL. With
// `shares`, a result from earlier in this iteration is good enough.
struct shared_probe file_copies_probe(struct file_copies *copies, const struct file_name *name,
                                      bool shares, struct file_copy **copy);

// Notes that a regular file has been opened for a response. Returns a reference to its copy, or
// NULL. Unless the copy `is_loaded`, a caller that needs the bytes calls file_copy_prepare().
struct file_copy *file_copies_note(struct file_copies *copies, const struct file_name *name,
                                   const struct statx *status, int64_t now_s);

// Loads the copy with another worker's bytes, or else gives it a buffer. The caller then reads the
// whole file into that, and calls file_copy_publish(). Returns false if there is no memory.
bool file_copy_prepare(struct file_copy *copy);
void file_copy_publish(struct file_copy *copy);

// Drops the reference, if there is one.
void file_copy_release(struct file_copy **copy);
