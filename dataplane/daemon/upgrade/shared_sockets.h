// The hooks of the service that calls transports_share_sockets(). Main thread.
#pragma once

#include "dataplane/daemon/daemon.h"

enum error shared_sockets_start(struct daemon *daemon, const struct takeover *takeover,
                                char *errbuf);
uint64_t shared_sockets_turn(struct daemon *daemon, uint64_t now_ns);
