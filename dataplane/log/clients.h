// Kafka's clients: their connections, from which requests are read for the broker, and to which it
// answers in the order in which each client asked. A client may have several requests under way, as
// producers do; what it sends beyond that waits in its socket.
#pragma once

#include "base/transport/transport.h"
#include "dataplane/log/login.h"
#include "storage/kafka/broker.h"

struct clients;

struct clients_options {
    struct transport *transport; // borrowed, as all below
    struct broker *broker;       //
    struct store *store;         //
    uint32_t request_size_max;   // bytes; a larger one ends the connection
    // Slots of the statistics: requests by enum kafka_api, and a histogram (base/stats/histogram.h)
    // of how long producers waited for an answer after their request's last byte.
    uint64_t *requests, *produce_times;
    // More slots: by enum login_method, by enum auth_refusal, and by enum quota.
    uint64_t *logins, *refusals, *throttled;
    // Returns true if the listener would still admit an open connection.
    bool (*admits)(void *context, struct connection *connection);
    void *context;
};

struct clients_figures {
    uint64_t connections, open;
    uint64_t broken; // requests that are none
    uint64_t too_large;
    uint64_t stalled; // clients that took no answer for too long
    uint64_t slow;    // clients that gave way: see clients_make_way()
};

enum error clients_create(const struct clients_options *options, struct clients **clients);

// Reads no more requests, and closes each connection once it has the responses to those that may
// have changed something. Call it in every turn. Returns true while a connection is open.
bool clients_wind_down(struct clients *clients);

// Cuts all connections off, and takes no new ones: what is under way comes to an end.
void clients_stop(struct clients *clients);

// After clients_stop(), and after the broker, which may still know of requests; before transport
// and log, whose memory they hold. NULL is allowed.
void clients_destroy(struct clients *clients);

// Applies `config->log.users`, and holds `config`. Closes the connections whose identity changes,
// and those that `admits` refuses. Call it before the first clients_add().
void clients_configure(struct clients *clients, const struct config *config);

// Continues the logins that waited for another thread. Call it in every turn of the transport.
void clients_poll(struct clients *clients);

// Takes over a connection that was just accepted from `address` at `local`. Without addresses it
// came through the data plane's own socket, and has all rights.
void clients_add(struct clients *clients, struct connection *connection,
                 const struct ip_address *address, const struct ip_address *local);

// Where a read was withheld since the last call, because answers have as much of the log's memory
// as they may, the client goes whose records have been ready for longest, if it is more than a
// second: it takes them slowly, or asked before for what it has to wait for.
void clients_make_way(struct clients *clients);

const struct clients_figures *clients_figures(const struct clients *clients);
