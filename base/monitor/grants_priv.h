// What one version of the configuration file allows the daemon to request.
#pragma once

#include "base/monitor/monitor.h"

enum grant_kind {
    GRANT_INPUT,
    GRANT_DISK,
};

struct grants;

// Copies the text. It is parsed when the first request needs it.
struct grants *grants_create(const struct monitor_options *options, struct span text);
void grants_destroy(struct grants *grants);

// `grants` may be NULL in all of these, and then allows nothing.
bool grants_have_text(const struct grants *grants, struct span text);
struct span grants_text(const struct grants *grants); // borrowed
const struct config *grants_config(struct grants *grants);
bool grants_allow_path(struct grants *grants, enum grant_kind kind, const char *path);
bool grants_allow_address(struct grants *grants, const struct ip_address *address, uint16_t port);

// trust.c: opens the file behind a descriptor of monitor_open_path(), and closes that.
int trust_reopen(int path_fd, int flags);
// As privileged_open(), for a regular file that `user` cannot change. Otherwise errno is EPERM.
int trust_open_config(const char *path, const void *user); // a struct privilege_user
