// The daemon's side of bans: requests, the file that keeps manual bans over a restart, and the
// exchange with the control plane. Main thread only.
#pragma once

#include "base/ipc/ipc.h"
#include "dataplane/ban/bans.h"

struct daemon;
struct reader;

// Starts as all zeros.
struct daemon_bans {
    struct bans *table;         // owned
    json_int_t cluster_version; // of the last manual change that the cluster has sent
    json_int_t member;          // the ID of the control plane that has sent it, or 0
    json_t *listed;             // owned; the cluster's prefixes while it lists them, or NULL
    uint64_t config_version;    // the protected addresses are those of this configuration
    uint64_t hosts_version;     // and of these DNS results
};

// Creates the table, and loads the block lists and the stored bans. Call it before the planes
// start. `errbuf` has ERRBUF_SIZE bytes.
enum error daemon_bans_start(struct daemon *daemon, char *errbuf);
// Takes the lists, and warns of the empty ones. Returns their paths, which the caller owns.
json_t *daemon_bans_set_lists(struct daemon *daemon, struct block_lists *lists);
// Call it after the planes have stopped.
void daemon_bans_stop(struct daemon *daemon);
// Brings the protected addresses up to date, and removes expired bans.
uint64_t daemon_bans_turn(struct daemon *daemon, uint64_t now_ns);

#define BANS_EMPTY_LIST   "this block list is empty"
#define BANS_EMPTY_REMEDY "check the job that writes it"

// Reports block lists that cannot be loaded. A config_judge.
void daemon_bans_judge(const struct config *config, struct reader *reader);

// The requests "ban.add" and "ban.remove" (base/ipc/ban_request.h), and "show.bans".
void daemon_ban_add(void *context, const json_t *arguments, struct ipc_reply *reply);
void daemon_ban_remove(void *context, const json_t *arguments, struct ipc_reply *reply);
void show_bans(void *context, const json_t *arguments, struct ipc_reply *reply);

// The control plane's "bans.follow" {bans, latest, after}. Applies entries of controlplane/ban, and
// returns this node's automatic bans with a serial above `after`. While the cluster lists its whole
// table, the request also has {member, first, last}. The last one ends the cluster's other bans.
void daemon_bans_follow(void *context, const json_t *arguments, struct ipc_reply *reply);
