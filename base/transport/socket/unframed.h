// Connections whose peer takes a FIN for the end of the data: tunnels, and HTTP responses that have
// neither a length nor chunks.
#pragma once

#include "base/transport/connection.h"

// From now on the peer gets a FIN only from connection_finish() or an orderly connection_close(),
// after all queued bytes. Every other end is a reset, including a timeout, transport_destroy() and
// the death of the process. It costs two system calls. A Unix socket cannot be reset, and a stream
// of HTTP/2 needs no mark.
void connection_mark_unframed(struct connection *connection);
