// Passes a request that ends flows or connections to this node's data plane, and repeats it for as
// long as the reply has `next`.
#pragma once

#include "base/ipc/ipc.h"
#include "base/os/clock.h"

#define FLOW_RELAY_CALLS      4
#define FLOW_RELAY_TIMEOUT_NS (300 * NANOSECONDS_PER_SECOND) // to scan the largest table twice

// `message` is the data plane's reply, or an error of the same form. It is borrowed.
typedef void flow_relay_done(void *context, const json_t *message);

struct flow_relay_call {
    struct ipc_client *client; // owned; NULL: the slot is free
    json_t *arguments;         // owned
    char method[32];
    flow_relay_done *done;
    void *context;
    uint64_t deadline_ns;
};

// Starts as all zeros, except for `socket`.
struct flow_relay {
    const char *socket; // borrowed; the data plane's
    struct flow_relay_call calls[FLOW_RELAY_CALLS];
};

// Calls `done` from a later flow_relay_turn(). ERROR_FULL if too many requests are in flight.
enum error flow_relay_ask(struct flow_relay *relay, const char *method, const json_t *arguments,
                          flow_relay_done *done, void *context);

// Returns when it wants to be called again; UINT64_MAX: never.
uint64_t flow_relay_turn(struct flow_relay *relay, uint64_t now_ns);

// Fails the requests in flight.
void flow_relay_fini(struct flow_relay *relay);
