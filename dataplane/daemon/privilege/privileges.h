// `node.user`: the data plane gives up root, and keeps a monitor (SECURITY.md). Main thread.
#pragma once

#include <jansson.h>

#include "base/monitor/monitor.h"

struct daemon;

#define PRIVILEGES_LOST "weir-monitor has exited, so reloads and upgrades fail"

// privileges.c

// Decides from the configuration whether the process changes its user.
enum error privileges_choose(struct daemon *daemon, char *errbuf);
// Writes "UID:GID" as LAUNCHER_USER has it, or nothing if the process keeps its user.
void privileges_describe(const struct daemon *daemon, char text[static 32]);
// Starts the monitor, hands the daemon's files to the user, and confines the process. It must have
// one thread. A process with ports can take root back until they are open.
enum error privileges_separate(struct daemon *daemon, bool is_successor, char *errbuf);
// Call it when everything has started. It installs the seccomp filter.
enum error privileges_seal(char *errbuf);
// Tells the monitor that the file which it has read last is the running configuration.
void privileges_commit(void);
// Records that the monitor has exited. The data plane keeps serving without it.
void privileges_lose_monitor(struct daemon *daemon);

// state_directory.c

// Sets `daemon->state_prefix`. The state files are next to the control socket, or with a user in
// SOCKET.state. If the last process had the other place, they move.
enum error state_directory_open(struct daemon *daemon, bool is_successor, char *errbuf);

// rights.c

// Sets the configuration file that these functions report on.
void rights_set_config_path(const char *path, bool is_rollback);
// Reports an unusable `node.user`, and in a confined process the files that it is denied. A
// config_judge.
void rights_judge(const struct config *config, struct reader *reader);
// Logs the files that this confined process is denied.
void rights_log(const struct config *config);
// For --check: calls `load` in a child with the user and the monitor that a start would have, and
// reports the files that either daemon is denied. The process must have one thread.
void rights_check(const struct config *config, struct reader *reader, config_judge *load);

// pasted.c

// Warns of what an editor or a web page has added to a single secret or a CA bundle. Without
// `reader`, the warnings go to the log.
void pasted_review(const struct config *config, struct reader *reader);

// ownership.c

// Returns the paths that ownership_hand_over() gives to the user, as the keys of an object. A value
// is true if the user also gets access to the directory. It changes nothing.
json_t *ownership_list(const struct config *config);
void ownership_hand_over(const struct config *config, const struct privilege_user *user);

// monitor_requests.c

// The `serve` of the monitor. Its context is the struct daemon at the time of the fork.
int monitor_requests_serve(struct monitor *monitor, const struct monitor_message *message,
                           struct monitor_reply *reply);
