// Starts and watches the successor of an upgrade. In a process that has a monitor, each function
// sends a request, and the monitor calls the same function. Functions that return an int return 0
// or an errno value.
#pragma once

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

#include "base/bytes/span.h"

// The number of the first descriptor that is passed: standard error. The second one has the state.
#define LAUNCHER_FIRST_FD 2

// The successor's environment. Only a monitor sets the last three.
#define LAUNCHER_STATE   "WEIR_UPGRADE"         // the number of the descriptor with the state
#define LAUNCHER_USER    "WEIR_UPGRADE_USER"    // "UID:GID" of the predecessor
#define LAUNCHER_CONFIG  "WEIR_UPGRADE_CONFIG"  // a path to read in place of --config
#define LAUNCHER_PROGRAM "WEIR_UPGRADE_PROGRAM" // the result of launcher_program()

// Returns the path that Weir was started with, which may now lead to another version.
const char *launcher_program(void);

// Makes a duplicate of `fd` the successor's descriptor LAUNCHER_FIRST_FD + `position`. Positions
// count up, and position 0 begins a new list.
int launcher_pass(uint32_t position, int fd);
// The same without a duplicate, for a descriptor that stays open until launcher_start().
int launcher_lend(uint32_t position, int fd);

struct launch {
    char **argv;
    // Starts the running program with the running configuration, whatever is installed.
    bool is_rollback;
    // In the monitor only.
    struct span running_text;
    const struct privilege_user *user;
};

// The child only waits for the successor, and passes on its exit status.
int launcher_start(const struct launch *launch);
// Returns EAGAIN while the child runs.
int launcher_poll(int *status);
// Kills the successor, or the child if `successor` is 0.
void launcher_kill(pid_t successor);
// Sends SIGHUP to the successor.
void launcher_reload(pid_t successor);
// Kills the child, which makes the service manager the successor's parent.
void launcher_release(void);
