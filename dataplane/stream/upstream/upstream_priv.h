// Shared by the upstream request and the connection pool.
#pragma once

#include "dataplane/stream/upstream/upstream.h"

// Whether an attempt failed only because its connection was no longer usable.
enum staleness {
    STALE_NO,
    STALE_SENT,   // the server has probably not processed the request
    STALE_UNSENT, // it has certainly not
};

// Carries one attempt. None of these functions calls the owner.
struct upstream_codec {
    // Gets a connection, sends the headers and `replay`, and sets `established`.
    enum refusal (*send_headers)(struct upstream *upstream, struct http_changes *changes);
    // Returns false if out of memory.
    bool (*send_body)(struct upstream *upstream, const struct body_slice *slice);
    // Applies `paused`, sets `accepts_body`, and then restarts the timeout.
    void (*flow)(struct upstream *upstream);
    // Ends the attempt. `persists`: the response is complete and allows reuse.
    void (*release)(struct upstream *upstream, bool persists);
    // Ends the attempt after an upgrade, and returns what carries the tunnel.
    struct connection *(*detach)(struct upstream *upstream);
    // Judges an attempt that failed with OUTCOME_RESET before the response.
    enum staleness (*staleness)(const struct upstream *upstream);
};

extern const struct upstream_codec upstream_http1;

struct server_connection {
    struct upstream_pool *pool;
    struct connection *connection;
    struct server *server;
    struct upstream *upstream;                 // NULL: idle
    struct server_connection *next, *previous; // in the server's idle list, or the owner's list
    struct upstream_origin *owner;             // the only origin that may use it; NULL: any
    struct backend_set *set; // of `server`, one reference, while it is in the owner's list
    uint64_t keep_alive_ns;  // idle time that the server's Keep-Alive header allows; 0: not stated
    uint64_t warmed_ns;      // when it was opened in advance; 0: a request has used it
    bool established;
    bool reused;    // it has carried a request before
    bool was_reset; // it failed with a reset, not with FIN
};

static inline struct buffers *upstream_buffers(const struct upstream *upstream)
{
    return upstream->pool->scratch->buffers;
}

// upstream.c

// The attempt's new connection is established.
void upstream_connected(struct upstream *upstream);
// An attempt that has waited for its connection continues with `codec`. May end the request.
void upstream_resume(struct upstream *upstream, const struct upstream_codec *codec);
// Returns when the attempt times out if nothing happens from now on, or 0.
uint64_t upstream_timeout_ns(const struct upstream *upstream);
// The attempt has failed: retries, or ends the request.
void upstream_fail(struct upstream *upstream, enum outcome outcome);
// The owner has the response headers, so there will be no further attempt.
void upstream_commit(struct upstream *upstream);
// The response is complete. `persists`: it allows the connection to be reused.
void upstream_complete(struct upstream *upstream, bool persists);

// http1_response.c

// Prepares the parser for the next header block.
void response_expect(struct upstream *upstream);
void response_received(struct upstream *upstream, struct piece piece);
void response_finished(struct upstream *upstream); // the server has sent FIN

// pool.c

// Returns a pinned, an idle or a new connection to the attempt's server. NULL: out of resources.
struct server_connection *server_connect(struct upstream *upstream);
// Takes from the response header, while it is in memory, how the connection may be reused.
void server_read_response(struct server_connection *self);
// `persists`: the response is complete and allows reuse.
void server_release(struct server_connection *self, bool persists);
// Removes the connection from the pool without closing it.
struct connection *server_leave(struct server_connection *self);
// Opens an idle connection. Returns false if out of resources.
bool server_prepare(struct backend_set *set, struct server *server);
// Closes a connection that is in no list.
void server_close(struct server_connection *self);
// Returns true if connections of one server can serve the other, as after a reload.
bool server_is_same(const struct server *a, const struct server *b);

// pin.c

// Returns true if the request authenticates its server connection.
bool pin_is_needed(const struct upstream *upstream);
// Keeps an idle connection for its owner. `set` is that of its server.
void pin_keep(struct server_connection *self, struct backend_set *set);
// Returns the server of the backend to which the origin has a pinned connection, or NULL.
struct server *pin_find_server(const struct upstream_origin *origin, struct backend *backend);
// Takes the origin's pinned connection to a server out of its list. NULL: there is none.
struct server_connection *pin_take(struct upstream_origin *origin, struct server *server);
// Closes one idle pinned connection.
void pin_drop(struct server_connection *self);

// preconnect.c

// A server has lost an idle connection.
void preconnect_replace(struct upstream_pool *pool, const struct server *server);
