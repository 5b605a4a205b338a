// Shows that a peer is sending, even while a lost segment or an incomplete TLS record keeps its
// bytes from the user.
#pragma once

#include <stdint.h>

struct connection;

// Returns how many TCP segments with data have arrived, in any order. The count wraps. Costs a
// system call. Only for sockets and TLS.
uint32_t connection_arrived_segments(struct connection *connection);
