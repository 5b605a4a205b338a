// The CGI variables (RFC 3875 section 4.1) that come from the route and the client's connection.
// The codec adds those that come from the request's header.
#pragma once

#include "dataplane/stream/exchange/exchange.h"

// Sets `cgi_variables` and `cgi_params` of `changes`, which has the route's rewrite. They live as
// long as the expansions of `edits`. Returns false if the request cannot be expressed in them.
bool cgi_variables_set(struct exchange *exchange, struct header_edits *edits,
                       struct http_changes *changes);
