// Asks the kernel whether it has a TCP connection, through its socket monitoring (sock_diag(7)):
// one exchange of messages a question, answered from the kernel's own hash table.
#pragma once

#include "base/error.h"
#include "member/connection.h"

// A descriptor to ask through. ERROR_UNSUPPORTED: this kernel cannot be asked. ERROR_SYSTEM: errno.
enum error sockets_open(int *descriptor);

// Returns true if the connection has a socket here, or if the kernel does not answer. A socket in
// TIME-WAIT does not count, because the client may have reused its port with another server.
bool sockets_know(int descriptor, const struct connection *connection);
