// A second address for a connection that is being made.
#pragma once

#include "base/transport/transport.h"

// Call it directly after transport_connect(). If that fails, the connection goes to `address`
// instead, and its user does not notice. If both fail, the user gets the first fault.
// `keepalive_ns` is as for transport_keep_alive(), or 0.
void transport_set_fallback(struct connection *connection, struct transport_address address,
                            uint64_t keepalive_ns);
