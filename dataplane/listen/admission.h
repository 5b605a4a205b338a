// Applies the access rules to connections that the kernel has accepted, for listeners and the log.
#pragma once

#include "base/config/features/access/access.h"
#include "base/transport/transport.h"

// Returns true, and logs it, if an access rule denies a connection from `peer` to the socket that
// listens at `listening`. Connections to Unix sockets are never denied.
bool admission_denies(const struct config *config, const struct config_endpoint *listening,
                      struct connection *connection, const struct transport_address *peer);

// The same for HTTP/3. A client needs the rights for TCP, so that `http3` opens no way around a
// rule. A rule with `protocol: udp` can deny it in addition.
bool admission_denies_quic(const struct config *config, const struct config_peer *source,
                           const struct config_peer *destination);
