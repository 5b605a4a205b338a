// One HTTP/3 connection of http3-load, on ngtcp2, nghttp3 and GnuTLS. It offers only X25519 and
// AES-128-GCM, and trusts any certificate. An error of the connection ends the program.
#pragma once

#include <netinet/in.h>
#include <stdbool.h>
#include <stdio.h>

#include "base/bytes/span.h"
#include "base/stats/histogram.h"

// What all clients request, and what they have received.
struct workload {
    struct sockaddr_in server;
    const char *host, *path;
    const char *cookie; // NULL: none
    uint32_t status;
    uint64_t size;             // of the response body
    uint64_t requests, errors; // an error is a reset, or a response of another status or size
    uint64_t tickets;
    struct histogram latencies;
};

struct client;

// `workload` is borrowed. `endpoint` is the index for datagrams.h.
struct client *client_create(struct workload *workload, uint32_t endpoint, uint64_t now_ns);
// Sends CONNECTION_CLOSE.
void client_destroy(struct client *client, uint64_t now_ns);

void client_receive(struct client *client, struct span datagram, uint64_t now_ns);

// Returns false if the handshake or the server's stream limit does not allow a request yet.
bool client_request(struct client *client, uint64_t now_ns);

// Handles expired timers, and sends what is due. Returns the time of the next timer.
uint64_t client_flush(struct client *client, uint64_t now_ns);

// Returns true once the server has finished the handshake too.
bool client_is_confirmed(const struct client *client);
uint32_t client_requests_in_flight(const struct client *client);

// Writes the negotiated group, cipher suite and signature algorithm.
void client_describe(const struct client *client, char *text, size_t size);
