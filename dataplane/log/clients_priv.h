// The state of Kafka's clients and of their requests.
#pragma once

#include "dataplane/log/clients.h"
#include "storage/kafka/data/intake.h"

#define ARENA_SIZE 8192u
#define SIZE_BYTES 4u

struct client;

// A request on its way to an answer.
struct ask {
    struct broker_exchange exchange; // first
    struct client *client;           // NULL: it has gone
    struct clients *clients;
    struct ask *next;          // of the same client, asked later; or free
    struct ask *newer, **link; // of all that are in use
    struct intake *intake;     // where its bytes are, or NULL:
    struct buffer *buffer;     // they are in this one
    uint8_t *probe;            // or its first bytes are here: see request_memory.c; owned
    uint64_t *pool;            // the counter in `clients` that includes the intake
    uint64_t began_ns;
    bool has_waited; // for memory, so its bytes have piled up in the socket
    uint8_t *bytes;
    uint32_t size, got;
    uint32_t due;        // bytes that have to be there at the client's deadline
    uint32_t arena_used; // bytes, for the request itself
    uint64_t asked_ns;   // when all of it was there
    uint64_t answered_ns;
    bool answered;
    bool is_login; // login.c handles it, not the broker
    bool is_cut;   // too large for a client that is not authenticated: only its header is read
    struct account *account; // held, for the exchange's principal
    size_t given;            // pieces of the answer, to the connection
    uint32_t lent_out;       // of `lent`
    struct buffer_lent lent[CONNECTION_PIECES];
    struct buffer_lent *many_lent; // replaces `lent` for an answer with more pieces; owned
    // Copies for the exchange, which can outlive the client.
    char host[IP_TEXT_SIZE], local_host[IP_TEXT_SIZE];
    uint64_t arena[ARENA_SIZE / 8];
};

struct client {
    struct clients *clients;
    struct connection *connection;
    struct client *next, **at;
    struct ask *first, *last; // answered in this order
    struct ask *unsent;       // the first whose answer the connection does not have
    struct ask *incoming;     // not wholly there
    uint32_t under_way;
    uint8_t size[SIZE_BYTES]; // of the next request
    uint32_t size_got;
    struct piece rest;        // received, and not looked at
    struct store_waiter room; // for the next request's bytes
    bool waits_for_room;      //
    bool is_deferred;         // `room` waits for the other responses of a group commit
    bool waits_for_taken;     // the last one's records have no offsets yet
    struct timer throttle;    // runs while the next request waits for its user's quota
    bool was_throttled;       // that request has waited
    uint64_t muted_until_ns;  // the end of the pause after its last Produce; 0: it has sent none
    struct account *consumer; // held: the account that counts this connection as a consumer
    uint32_t fetch_cursor;    // see struct broker_exchange
    struct login login;
    bool is_fast;    // the start of its last large request arrived quickly
    bool is_revoked; // a reload has ended its identity: it is closed at once
    char host[IP_TEXT_SIZE], local_host[IP_TEXT_SIZE];
    bool busy; // within go_on()
    bool gone; // has no connection any more, and is freed when nobody needs it
};

struct clients {
    struct clients_options options;
    struct clients_figures figures;
    struct logins logins;
    struct client *all;
    struct client *gone;         // that still wait for room
    struct ask *used;            // all requests that are not done with
    struct ask *free;            // for the next ones
    uint64_t receiving;          // bytes of intakes in the common pool
    uint64_t express;            // and in the pool for fast clients
    uint64_t probing;            // bytes of probes
    uint64_t withheld;           // of the broker's figures, as they were when somebody gave way
    struct intake *spare_intake; // owned
    bool stopped;
};

static inline struct buffers *buffers_of(const struct clients *clients)
{
    return transport_buffers(clients->options.transport);
}

// Sets `bytes`. Returns false if the request has to wait for memory.
bool request_memory_reserve(struct ask *ask);
void request_memory_release(struct ask *ask);
struct iovec request_memory_place(const struct ask *ask); // for the next bytes
// Records that `size` bytes were written to that place. It may reset `bytes` to NULL.
void request_memory_advance(struct ask *ask, uint32_t size);
