// The state of the thread that exchanges counts with the store.
#pragma once

#include <semaphore.h>

#include "base/os/clock.h"
#include "dataplane/stream/filter/rate_limit/limiter/ratelimit_priv.h"

#define SYNC_TICK_NS     (10 * NANOSECONDS_PER_MILLISECOND) // between two reads of the inboxes
#define SYNC_INBOX_SLOTS 32768U

// What only the thread uses.
struct store_session {
    struct limit_sync *sync;
    struct rate_limits *limits; // one reference; NULL: there is no store
    struct store_connection connection;
    struct store_request request; // the next one, or the one in flight
    char cursor[STORE_CURSOR_SIZE];
    uint64_t sent_ns;
    uint64_t due_ns; // of the next exchange, or the next attempt to connect
    uint64_t backoff_ns;
    uint64_t restore_until_ns;
    uint64_t store_time_us; // in the last reply; 0: none
    uint64_t replied_ns;    // when that arrived
    uint32_t reads_due;     // exchanges without a batch, while the node is behind
    uint32_t attempts;      // to send the batch
    uint32_t batch_count;
    struct store_report batch[STORE_BATCH_MAX]; // not yet confirmed
    struct store_update updates[STORE_BATCH_MAX];
    uint8_t encoded[STORE_BATCH_MAX * STORE_UPDATE_SIZE];
    struct store_pending pending;
};

struct limit_sync {
    struct stats *stats;
    size_t family;                 // of LIMIT_STORE_UP
    struct store_session *session; // owned; NULL: the thread has not been started
    pthread_t thread;
    sem_t started;
    enum error start_error;
    char *start_errbuf;                 // borrowed until `started`
    struct transport *transport;        // the thread's; others only wake it
    _Atomic(struct rate_limits *) next; // one reference, from the main thread to the thread
    _Atomic bool stop;
    pthread_mutex_t lock; // for `status`, which only the thread writes
    struct limit_sync_status status;
    uint32_t workers;
    struct mailbox *inboxes[]; // of each worker, then of the main thread
};

// store_session.c

// `session` is zeroed.
void store_session_init(struct store_session *session, struct limit_sync *sync);
// Switches to other limits, and takes over the caller's reference to them.
void store_session_adopt(struct store_session *session, struct rate_limits *limits);
// Does what is due after a turn of the transport. With `flushing`, counts do not wait for the
// interval.
void store_session_step(struct store_session *session, bool flushing);
