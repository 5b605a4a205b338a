// The host that a client of TLS asks for, read from its first message without taking part: for
// connections that are passed on encrypted.
#pragma once

#include "base/bytes/span.h"

#define CLIENT_HELLO_NAME_MAX 255u

// What a client may send before its first message is whole (it has one or a few records).
#define CLIENT_HELLO_BYTES_MAX 16384u

enum client_hello_verdict {
    CLIENT_HELLO_NAMED,
    CLIENT_HELLO_UNNAMED, // it asks for no host
    CLIENT_HELLO_MORE,    // more must be received first
    CLIENT_HELLO_BAD,     // it starts like TLS, but cannot be read
    CLIENT_HELLO_NOT_TLS, // the client speaks another protocol
};

// `name` (CLIENT_HELLO_NAME_MAX + 1 bytes) gets the host, terminated.
enum client_hello_verdict client_hello_read(struct span received, char *name);
