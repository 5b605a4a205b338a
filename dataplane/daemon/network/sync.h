// Connection synchronization with other nodes: the socket and the peers of a sync_group.
// Main thread only. docs/topics/flow-sync.md
#pragma once

#include "base/config/config.h"
#include "base/hash/siphash.h"
#include "base/ipc/ipc.h"

struct daemon;

// sync_secret.c: derives the key of the MAC from `secret-file`. Does nothing without `flow-sync`.
// ERROR_INVALID; `why` has ERRBUF_SIZE bytes.
enum error sync_secret_read(const struct config *config, struct siphash_key *key, char *why);
void sync_secret_judge(const struct config *config, struct reader *reader);

// Opens the socket, if the configuration has `flow-sync`. The packet plane must be running. The
// successor in an upgrade `has_flows` already.
enum error sync_start(struct daemon *daemon, bool has_flows, char *why);
void sync_stop(struct daemon *daemon);

// Applies the peers and local addresses of the running configuration, and a new key.
void sync_reconfigure(struct daemon *daemon, struct siphash_key key);

// Call it in every iteration. Returns true if there is more to do at once.
bool sync_turn(struct daemon *daemon, uint64_t now_ns);

// Returns true while a node that has just started waits for its peers' flows.
bool sync_is_fetching(const struct daemon *daemon);

// Returns the number of flows that may break if the node gives up its traffic now, because a peer
// lacks them.
uint64_t sync_flows_at_risk(const struct daemon *daemon);

// Returns true unless this node is known to have the flows of its peers. An unreachable peer counts
// only if no other is connected.
bool sync_lacks_flows(const struct daemon *daemon);

// Returns true while a drained node keeps its traffic because it has flows at risk.
bool sync_holds_drain(const struct daemon *daemon);

// Returns true if a node that was just drained or told to stop is still sending its young flows.
bool sync_delays_withdrawal(const struct daemon *daemon, uint64_t now_ns);

// The request "show.flow-sync".
void sync_show(void *context, const json_t *arguments, struct ipc_reply *reply);
