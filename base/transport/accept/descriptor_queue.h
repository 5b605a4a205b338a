// A transport's account of descriptors, and the admitted work that waits for one.
#pragma once

#include <sys/queue.h>

#include "base/os/descriptors.h"

#define DESCRIPTOR_WAIT_NS 8000000000ULL

struct connection;
struct transport;

// Embedded in its owner, and zeroed at first.
struct descriptor_waiter {
    // Runs when there is room, or after DESCRIPTOR_WAIT_NS. Opening may then fail with EMFILE.
    void (*resume)(struct descriptor_waiter *waiter);
    TAILQ_ENTRY(descriptor_waiter) link;
    uint64_t since_ns; // 0: it does not wait
    uint16_t cell;     // of the owner's client in holdings.h; may stay HOLDER_NONE
    bool is_bulk;      // which queue it is in
    bool takes_idle;   // an idle connection may serve the owner
    bool is_refused;   // set for `resume`: the owner must fail without opening
};

// Returns true if the waiter was queued, and false if its owner may open a descriptor now.
bool transport_await_descriptor(struct transport *transport, struct descriptor_waiter *waiter);
// Removes the waiter from the queue, if it is there.
void transport_cancel_waiter(struct transport *transport, struct descriptor_waiter *waiter);

uint32_t transport_descriptor_room(const struct transport *transport, enum descriptor_use use);
// Returns true if a descriptor may be opened now. Once the queue has let work pass, the next claim
// of that turn succeeds, even if other threads have taken the room. The reserve has one for each.
bool transport_claim_descriptor(struct transport *transport);
// Counts descriptors other than those of connections.
void transport_count_files(struct transport *transport, int change);
// Marks a connection that will need no further descriptor, such as a side of a tunnel. Less room is
// kept for it, so more clients fit. A stream of HTTP/2 or HTTP/3 is ignored.
void connection_settle(struct connection *connection);
// Lets this many connections in from the reserve, while other threads' clients have the budget.
void transport_reserve_clients(struct transport *transport, uint32_t count);
