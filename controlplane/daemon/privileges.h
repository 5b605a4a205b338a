// The control plane gives up root if --user or the data plane's `node.user` is set, and keeps a
// monitor (SECURITY.md).
#pragma once

#include "base/ipc/listener.h"
#include "base/monitor/monitor.h"

// The values of the command line. All but the first five may be NULL.
struct privileges_options {
    const char *name, *state, *socket, *plane, *listen;
    const char *user, *config, *member;
    const char *certificate, *key, *client_ca;
};

// Does nothing unless the process is root and has a user to become. It must have one thread.
// Otherwise it opens the API's Unix socket as `local`. For --setup that is NULL, and the process
// enters the state directory, whose parent may be root's. `errbuf` has ERRBUF_SIZE bytes.
enum error privileges_separate(const struct privileges_options *options, struct ipc_listener *local,
                               char *errbuf);

// Call it when the rings exist. It installs the seccomp filter.
enum error privileges_seal(char *errbuf);
