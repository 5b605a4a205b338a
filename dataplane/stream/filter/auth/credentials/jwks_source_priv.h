// What the fetcher knows of a source.
#pragma once

#include "base/containers/intern.h"
#include "dataplane/stream/filter/auth/credentials/jwks_source.h"

struct jwks_transfer;

struct jwks_source {
    struct intern_entry entry;
    const char *url, *ca_file, *algorithm; // in `identity`; the last two may be NULL
    int request_fd;                        // an eventfd that wakes the fetcher

    _Atomic uint64_t digest;          // writer: the fetcher
    _Atomic uint32_t failures;        // fetches in a row; writer: the fetcher
    _Atomic bool is_fetching;         // any thread sets it, and the fetcher clears it
    _Atomic uint64_t next_request_ns; // writer: any thread
    pthread_mutex_t lock;             // held only to copy or replace `keys`
    struct jwk_set *keys;             // one reference, or NULL

    // Only the fetcher uses these.
    struct jwks_transfer *transfer; // owned, or NULL
    uint64_t fetched_ns;            // end of the last fetch
    uint64_t logged_ns;             // of the last failure in the log; 0: none since a success
    uint64_t restore_ns; // when the stored keys are read; 0: not yet known; UINT64_MAX: never

    char identity[]; // the key of `entry`
};

// Takes over the reference.
void jwks_source_publish(struct jwks_source *source, struct jwk_set *keys);

// jwks_file.c

// Stores the issuer's response.
void jwks_file_store(const struct jwks_source *source, const char *socket_path, struct span body);
void jwks_file_remove(const struct jwks_source *source, const char *socket_path);
// Returns a reference to the stored keys. NULL: errno is ENOENT if there are none.
struct jwk_set *jwks_file_load(const struct jwks_source *source, const char *socket_path);
