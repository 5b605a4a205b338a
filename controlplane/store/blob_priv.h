// The directory with the contents. A file gets its final name only when it is whole and durable.
#pragma once

#include "base/ring/ring.h"
#include "controlplane/cluster/digest.h"
#include "controlplane/store/store.h"

#define BLOB_PARTIAL_PREFIX '.'

struct blob_path {
    char text[FILE_STORE_DIRECTORY_SIZE + MANIFEST_ID_SIZE + 2];
};

// The directory is next to the state directory, which the data plane's unit hides.
void blob_directory_of(const char *state, char directory[static FILE_STORE_DIRECTORY_SIZE]);
// Creates the directory unless it exists. Returns false with errno.
bool blob_make_directory(const char *directory);

struct blob_path blob_path_of(const char *directory, const char *id);
bool blob_exists(const char *directory, const json_t *entry);

enum blob_phase {
    BLOB_WRITING,
    BLOB_FLUSHING, // the ring refers to the writer, as in the next phase
    BLOB_LINKING,
    BLOB_STORED,
    BLOB_FAILED,
};

struct blob_writer {
    struct ring_operation flushed; // first
    struct ring *ring;             // borrowed
    const char *directory;         // borrowed
    json_t *entry;                 // owned reference
    struct digest *digest;         // owned
    uint64_t written;
    int fd;
    enum blob_phase phase;
    int error; // errno of BLOB_FAILED; EBADMSG: the digest does not match
};

// The contents must match the entry's `sha256`. An entry without one gets it with the last byte.
struct blob_writer *blob_writer_create(struct ring *ring, const char *directory, json_t *entry);
// Removes a partial file. NULL is allowed.
void blob_writer_destroy(struct blob_writer *writer);

uint64_t blob_writer_left(const struct blob_writer *writer);
// Starts the flush when no bytes are left.
void blob_writer_append(struct blob_writer *writer, struct span bytes);
