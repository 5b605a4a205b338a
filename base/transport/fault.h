// Why a connection has failed. Every user of a socket in both daemons classifies its errors here.
#pragma once

#include <stdbool.h>

struct connection;
struct transport_address;

enum connection_fault {
    CONNECTION_REFUSED,     // nothing listens at the address, or its listen queue is full
    CONNECTION_UNREACHABLE, // no route or no reply, and every error that has no other class
    CONNECTION_RESET,       // the peer has reset the connection, or has closed it during a send
    CONNECTION_BROKEN,      // a TLS error
    // This host has caused the rest.
    CONNECTION_NO_PORTS, // no local port is free for this destination
    CONNECTION_NO_DESCRIPTORS,
    CONNECTION_NO_RESOURCES, // memory, or a pool of the transport
};

struct connection_failure {
    const char *detail; // static: the name of the errno, or the reason of TLS; NULL: none
    enum connection_fault fault;
    bool in_handshake;        // of TLS, on an established TCP connection
    bool refused_certificate; // the peer's certificate failed the verification
};

enum connection_fault connection_fault_of(int error);

static inline bool connection_fault_is_local(enum connection_fault fault)
{
    return fault >= CONNECTION_NO_PORTS;
}

// Call it during `failed`, with the argument of that call.
struct connection_failure connection_failure_of(const struct connection *connection,
                                                enum connection_fault fault);

// connect() reports the lack of a source address, as on a host without IPv6, like the lack of a
// port. Returns true if it is the address, so that the peer is unreachable.
bool transport_lacks_source(const struct transport_address *peer);

// Returns true until TCP has connected. Only for sockets and TLS.
bool connection_is_connecting(struct connection *connection);
