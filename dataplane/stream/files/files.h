// Static files from a directory: the handler of routes with `files`.
#pragma once

#include "base/hash/siphash.h"
#include "dataplane/stream/exchange/handler.h"
#include "dataplane/stream/files/copies.h"
#include "dataplane/stream/files/gate.h"
#include "dataplane/stream/files/pipes.h"

extern const struct handler handler_files;
// Checks the script that a request names, and then leaves the request to the backend.
extern const struct handler handler_script;

// The files that one worker has open. It outlives reloads.
struct file_readers {
    struct transport *transport; // borrowed
    struct pool pool;
    // See schedule.c.
    struct gates gates;
    struct siphash_key key;
    struct timer timer;          // runs while operations wait
    uint32_t in_flight, waiting; // operations
    uint32_t requests_max;
    struct file_copies copies;
    struct file_pipes pipes;
};

// ERROR_NO_MEMORY.
enum error file_readers_init(struct file_readers *readers, struct transport *transport,
                             uint32_t count);
// Closes the files that are still open, after the transport is gone. Also of a zeroed struct.
void file_readers_fini(struct file_readers *readers);
