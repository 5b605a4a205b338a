// Finds the error page for a local response, or for one that replaces a server's response.
#pragma once

#include "dataplane/stream/exchange/handler.h"

struct error_reply {
    uint16_t status;
    const char *content_type;
    struct piece body; // consumed by sending
};

// The headers of a server's response that its error page keeps. NULL follows them.
extern const char *const error_reply_kept_headers[];

// Returns the entry of the route or of the listener for `status`, or NULL. Sets `*path` to the
// template of its `reroute`.
const struct config_error_page *error_reply_page(const struct exchange *exchange, uint16_t status,
                                                 const struct text_template **path);
// Returns true if the route or the listener has a file for `status`. With `intercepts`, the page
// must also be meant for the responses of servers. The caller then sends the reply.
bool error_reply_find(struct exchange *exchange, uint16_t status, bool intercepts,
                      struct error_reply *reply);
// Makes `response` the headers of the reply, which is local. It drops the body for HEAD.
void error_reply_describe(struct exchange *exchange, struct error_reply *reply,
                          struct http_message *response, struct header_edits *edits);
