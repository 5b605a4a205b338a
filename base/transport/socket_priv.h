// A connection on a socket, for socket.c and socket_splice.c.
#pragma once

#include "base/transport/transport_priv.h"

enum stage {
    STAGE_CONNECTING,
    STAGE_OPEN,
    STAGE_FAILED,    // its user was told, and will close it
    STAGE_LINGERING, // given up: what is queued is sent, then the peer's end awaited
    STAGE_CLOSING,   // the socket goes as soon as the kernel has done with it
};

struct socket_connection {
    struct connection base;
    struct transport *transport;
    struct ring_operation receiving, sending, ending; // `ending`: connects, finishes, closes
    struct socket_connection *next_waiting, *next_asking;
    struct buffer *inbox, *inbox_end; // received, not yet wanted
    int fd;
    uint8_t stage;
    bool asked;     // `receiving` is the kernel's
    bool cancelled; // and was asked to end
    bool asked_bulk;
    bool polls;       // asked only whether something has come, which goes to the user's place
    bool copies_next; // splicing has failed, so the next receive is an ordinary one
    bool bulk;        // into large buffers, one after the other
    uint8_t others;   // pieces in a row that speak for the other kind of buffer
    bool waits, asks;
    bool heard;   // something that it will be called back for
    bool starves; // the kernel found no buffer
    bool sends;
    bool refuses; // the peer takes nothing more, but may have said why
    bool ends;    // `ending` is the kernel's
    bool finish_wanted, finish_sent;
    bool peer_finished, peer_finish_told;
    uint8_t in_flight;        // pieces of `queue`, its first
    uint32_t in_flight_bytes; //
    int32_t fault;            // of receiving, told when the inbox is empty
    uint32_t taken;           // by the peer, when somebody asked
    uint64_t sends_ns;        // since when; once a lingering one has sent all, since when it has
    struct msghdr message;
    struct iovec parts[CONNECTION_PIECES];
    struct buffer *queue[CONNECTION_PIECES]; // whose parts those are
};

extern const struct connection_ops socket_ops;

// Keeps `size` received bytes at the start of `buffer` for the connection's user.
void socket_put_in_inbox(struct socket_connection *self, struct buffer *buffer, uint32_t size);

// Splices what has arrived to the user's target. Returns false if it has received nothing: an
// ordinary receive then gets the bytes, or reports the end or the error.
bool socket_splice(struct socket_connection *self);
