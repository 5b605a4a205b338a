// How much room a transport has for new clients, in each of the resources that they need.
#pragma once

#include "base/os/descriptors.h"
#include "base/transport/memory/holdings.h"
#include "base/transport/transport.h"

enum resource {
    RESOURCE_SLOTS,       // of the worker's connections
    RESOURCE_DESCRIPTORS, // of the process
    RESOURCE_MEMORY,      // of the worker's connections, in bytes
    RESOURCES,
};

struct room {
    uint64_t total;
    uint64_t used; // by this transport, without its idle connections to servers
    // Clients leave a quarter, or their requests could not be served. This is what remains of the
    // rest, and it is negative once admitted work has taken more.
    int64_t for_clients;
};

struct room transport_room(const struct transport *transport, enum resource resource);

// Sets how much of a resource the clients above their share hold. They get no more, so the other
// clients may use three quarters of the rest.
void transport_set_greedy(struct transport *transport, enum resource resource, uint64_t held);

// Returns true if new clients have to wait for a resource.
bool transport_lacks(const struct transport *transport, enum resource resource);

// Returns true if a client without a socket may have a slot. It cannot wait, so it may take a part
// of the last quarter while room is being made.
bool transport_admits_socketless(struct transport *transport);

// Returns true if there are such clients, and that part is not wholly free for the next ones.
bool transport_owes_socketless(const struct transport *transport);
