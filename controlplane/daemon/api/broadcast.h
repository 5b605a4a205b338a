// Runs `flows.end` and `connections.end` on the data plane of every node. The request goes straight
// to the peers. It needs no quorum, and a node that is unreachable does not run it later, when it
// would end other connections than the operator has seen.
#pragma once

#include "controlplane/cluster/cluster.h"

struct controlplane;

// Starts as all zeros.
struct broadcasts {
    struct broadcast *waiting; // owned; a list
    uint32_t count;
};

bool broadcast_has_method(const char *method);

// Calls `answered` from a later broadcast_turn(). The result is {node, ended, nodes: [{node,
// applied, result, ended}]}, or an error if no node has run the request. ERROR_FULL.
enum error broadcast_ask(struct controlplane *controlplane, const char *method,
                         const json_t *arguments, cluster_answered *answered, void *context);

// Handles a peer's request {call, method, arguments} or reply {call, reply}.
void broadcast_receive(struct controlplane *controlplane, const char *node, const json_t *message);

// Call in every iteration of the loop, after flow_relay_turn().
void broadcast_turn(struct controlplane *controlplane, uint64_t now_ns);

// Fails the requests in flight. Call it before cluster_close().
void broadcast_stop(struct controlplane *controlplane);
