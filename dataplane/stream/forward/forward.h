// The handler that forwards a request to a backend, and passes the response back.
#pragma once

#include "dataplane/stream/exchange/handler.h"

// Forwards the request to `exchange->backend`.
extern const struct handler handler_forward;
// It is in this module, because filters send requests through it (filter_fetch.c).
extern const struct filter_host exchange_filter_host;

// The steps of forwarding, for the exchange's own upstream request or for a subrequest.

void forward_init(struct exchange *exchange, struct upstream *upstream,
                  const struct upstream_ops *ops, uint32_t backend);
// Returns the hash by which a backend balances the request.
uint64_t forward_hash(const struct exchange *exchange, const struct config_backend *backend);
// Implements upstream_ops.select.
struct server *forward_select(struct exchange *exchange, struct upstream *upstream);
// Adds the edits of the filters to `edits`, and passes them to `use` with the route's rewrites.
void forward_edit_request(struct exchange *exchange, struct upstream *upstream,
                          struct header_edits *edits,
                          void (*use)(struct upstream *upstream, struct http_changes *changes));
// Records the number and the times of the attempts in the stream.
void forward_record(struct exchange *exchange, const struct upstream *upstream);

// Sets `cgi_variables` and `cgi_params` of `changes`, which has the route's rewrite. They live as
// long as the expansions of `edits`. Returns false if the request cannot be expressed in them.
bool cgi_variables_set(struct exchange *exchange, struct header_edits *edits,
                       struct http_changes *changes);

// Implements upstream_ops.interim for a request that has no client.
static inline void forward_ignore_interim(struct upstream *upstream,
                                          const struct http_message *response)
{
}
