// The proof in a WebSocket handshake (RFC 6455 section 4.2.2). It is here because it needs SHA-1.
#pragma once

#include <stdbool.h>

#include "base/bytes/span.h"

#define WEBSOCKET_ACCEPT_SIZE 29U // with the terminator

// Computes Sec-WebSocket-Accept from Sec-WebSocket-Key. Returns false if out of memory.
bool websocket_accept(struct span key, char accept[WEBSOCKET_ACCEPT_SIZE]);
