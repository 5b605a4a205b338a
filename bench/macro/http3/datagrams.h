// The datagram I/O of http3-load. Each client is an endpoint with a source port of its own, and is
// known by its index. One thread. A failure ends the program.
#pragma once

#include <netinet/in.h>

#include "base/bytes/span.h"

void datagrams_init(const struct sockaddr_in *server, uint32_t endpoint_count);

// Gives an endpoint a new source port, and returns its address.
struct sockaddr_in datagrams_bind(uint32_t endpoint);

void datagrams_send(uint32_t endpoint, struct span datagram);

// Waits up to `timeout_ns` for datagrams, and passes on each of them. `receive` must not bind.
void datagrams_receive(uint64_t timeout_ns,
                       void (*receive)(uint32_t endpoint, struct span datagram));
