// Runs one request through a real exchange, outside any worker. The router, the derivation of
// targets and the handlers for files are those of the proxy. No filter runs, so every guard but a
// deny route lets the request pass, and nothing is sent to a server.
#pragma once

#include "base/containers/container.h"
#include "dataplane/stream/exchange/handler.h"

struct dry_run {
    struct exchange exchange; // first. Its stream has the request, and at the end the result
    const struct exchange_observer *observer;
    // Runs in place of forwarding.
    void (*forwards)(struct exchange *exchange);
    uint16_t port; // that the client connects to
    bool has_ended;
};

// The caller has set `observer`, `forwards` and `port`. `head` is a request's header block, which
// is changed and stays borrowed. An error means that the request could not be run.
enum error dry_run_request(struct dry_run *run, const struct config *config,
                           const struct config_listener *listener, const struct ip_address *client,
                           char *head, char errbuf[static ERRBUF_SIZE]);
