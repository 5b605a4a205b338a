// The socket of a listener, on a host with or without IPv6.
#pragma once

#include "base/transport/transport.h"

// Creates a non-blocking SOCK_STREAM or SOCK_DGRAM socket, which the caller binds to `*address`.
// `::` means all addresses: the socket also takes IPv4, whatever net.ipv6.bindv6only says. On a
// host without IPv6, `::` becomes 0.0.0.0 in `*address`. Returns -1 with errno on a failure.
int server_socket_create(struct transport_address *address, int type);
