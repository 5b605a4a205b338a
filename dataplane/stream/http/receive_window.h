// The receive window of an HTTP/2 or HTTP/3 stream, towards clients and servers alike.
//
// A window follows the bytes that the stream's owner reads in one round trip. It grows by credit,
// and shrinks when credit is not renewed. Admission reserves the initial window. All further credit
// comes from the worker's spare memory, and stays reserved until it is used or the stream ends.
//
// Pure: the caller supplies the time, and sends the credit that a function returns.
// docs/design/proxy.md#memory
#pragma once

#include "base/transport/memory/buffer.h"

// What the streams of one connection share. The connection sets all but `learned_bytes`.
struct receive_link {
    uint64_t round_trip_ns; // 0: not measured yet
    uint32_t initial_bytes; // the credit with which a stream opens
    uint32_t max_bytes;     // the largest window
    uint32_t learned_bytes; // the largest window that a stream has needed
};

// All zero for a new stream.
struct receive_window {
    uint64_t period_ns;      // the start of the round trip that is being measured
    uint32_t period_bytes;   // read since then
    uint32_t total_bytes;    // read so far, up to the largest window
    uint32_t target_bytes;   // the window that the rate calls for; 0: none yet
    uint32_t reserved_bytes; // the peer's credit beyond the initial window
};

// The state of a stream after data has arrived, or was read.
struct receive_progress {
    uint64_t now_ns;
    uint64_t unread_bytes;  // of the whole body; UINT64_MAX: its length is unknown
    uint32_t read_bytes;    // by the owner, since the last call
    uint32_t waiting_bytes; // received and not read
    uint32_t credit_bytes;  // that the peer may still send
};

// Returns the credit to send with a request, so that its response need not wait for any.
uint32_t receive_window_start(struct receive_window *window, const struct receive_link *link,
                              struct memory_usage *usage);
// Returns the credit to send now, which is 0 or at least half of the initial window.
uint32_t receive_window_update(struct receive_window *window, struct receive_link *link,
                               struct memory_usage *usage, const struct receive_progress *progress);
// Ends the reservation, once no more data can arrive. It may be called again.
void receive_window_release(struct receive_window *window, struct memory_usage *usage);
