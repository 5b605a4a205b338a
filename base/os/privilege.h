// The identity of a daemon that starts as root and continues as another user (SECURITY.md).
//
//   root --privilege_confine()--> confined --privilege_drop()--> unprivileged for good
//
// A confined process works with the user's rights, but its main thread can take root's back to open
// the ports. The other functions do nothing in a process that was never confined.
#pragma once

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

#include "base/error.h"

#define WEIR_STATE_DIRECTORY "/var/lib/weir"
#define WEIR_LOGS_DIRECTORY  "/var/log/weir"
#define PRIVILEGE_GROUPS_MAX 256

#define PRIVILEGE_NO_LANDLOCK                                                                  \
    "Landlock is not available, so a compromised daemon can take over other processes of its " \
    "user, and start programs through them"
#define PRIVILEGE_LANDLOCK_REMEDY                                                                  \
    "add landlock to the kernel's lsm= parameter and allow its system calls, or run nothing else " \
    "as Weir's users"

struct privilege_user {
    char name[64];
    uid_t uid;
    gid_t gid;
    gid_t groups[PRIVILEGE_GROUPS_MAX]; // includes `gid`
    int group_count;
};

// Looks up a user, and a group unless that is NULL. Both may be numbers. ERROR_NOT_FOUND: one does
// not exist. ERROR_INVALID: the user is root.
enum error privilege_find_user(const char *name, const char *group, struct privilege_user *user,
                               char *errbuf);
bool privilege_find_group(const char *name, gid_t *gid);

bool privilege_has_landlock(void);

// Takes the user's identity, sets no_new_privs and enters a Landlock domain. The process must be
// root, and have one thread.
enum error privilege_confine(const struct privilege_user *user, bool runs_programs, char *errbuf);

// Gives the calling thread root's rights, and takes them away again.
void privilege_raise(void);
void privilege_lower(void);

// Gives up root in all threads.
void privilege_drop(void);

// Gives up root in the calling thread, which keeps the capabilities in the mask `kept`.
void privilege_drop_thread(uint32_t kept);

// Returns the user of a process that was confined, otherwise NULL.
const struct privilege_user *privilege_current_user(void);
