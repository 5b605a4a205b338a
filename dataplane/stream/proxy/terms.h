// A connection's terms: what it is, and whether its listener would still admit it. A reload may
// change the listener's protocol, TLS, client CAs, access rules or PROXY protocol, or remove it.
// Every kind of connection has one record, and sweep.c reviews them all after a reload.
// docs/design/proxy.md#terms-of-a-connection
#pragma once

#include "dataplane/stream/proxy/proxy_priv.h"

// Returns the terms of a connection that the listener admits now.
struct terms terms_of(const struct proxy_listener *listener);

// Returns true if a connection needs a review before it starts new work. Only a reload can restore
// broken terms.
static inline bool terms_are_due(const struct proxy *proxy, const struct terms *terms)
{
    return (terms->verdict != TERMS_MET && terms->verdict != TERMS_BROKEN) ||
           proxy->sweep.follows_reload;
}

// Reviews a connection over a socket. It moves to the listener that has taken its address.
void terms_review(struct proxy_listener **listener, struct terms *terms,
                  struct destination *destination, struct connection *connection);

// The steps of a review, for a codec that has terms of its own. terms_judge() includes
// terms_follow_listener(). `local` is the address at which the connection has arrived.
enum terms_verdict terms_judge(struct proxy_listener **listener, struct terms *terms,
                               struct destination *destination, struct connection *connection);
enum terms_verdict terms_follow_listener(struct proxy_listener **listener, struct terms *terms,
                                         const struct config_peer *local);
// A verdict below TERMS_DRAINING ends a drain.
void terms_set_verdict(const struct proxy_listener *listener, struct terms *terms,
                       enum terms_verdict verdict);
