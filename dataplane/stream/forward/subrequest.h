// An upstream request that is derived from an exchange, its parent, and can outlive it: a cache
// fetch, or a mirrored request. It goes out as forwarding would send it, with the route's rewrites
// and the edits of the filters. It holds a reference to its configuration.
//
// While it is attached, it reads the parent's request, and the parent reports its attempts in the
// access log. Detaching makes a private copy of the request and its edits.
//
// The owner embeds the struct and supplies the upstream_ops: `select` is subrequest_select(), and
// `attempt` calls subrequest_send(). Everything else is as in upstream.h.
#pragma once

#include "dataplane/stream/forward/forward.h"

struct subrequest {
    struct exchange *parent;         // borrowed; NULL once detached
    const struct http_message *sent; // borrowed: sent in place of the request, or NULL
    struct piece head_copy;          // the bytes of `request`
    struct piece edits_copy;         // what `changes` points to
    struct upstream_origin origin;
    struct upstream upstream;
    // Valid once detached:
    struct http_changes changes;
    struct http_message request;
    struct http_field fields[HTTP1_FIELDS_MAX];
};

// Initializes an attached subrequest to `backend`, with the parent's deadline and priority. A
// parent has at most one, and then does not forward the request itself. The owner calls
// upstream_start(). `sent` may be NULL. Otherwise it is sent in place of the parent's request, and
// the filters see it. It is borrowed until subrequest_fini().
void subrequest_init(struct subrequest *subrequest, const struct upstream_ops *ops,
                     struct exchange *parent, uint32_t backend, const struct http_message *sent);
// Initializes a subrequest that is detached from the start, and leaves the parent as it is. Returns
// false if no buffer is free. subrequest_fini() follows in either case.
bool subrequest_init_detached(struct subrequest *subrequest, const struct upstream_ops *ops,
                              struct exchange *parent, uint32_t backend,
                              const struct http_message *sent);
// Abandons whatever is in flight. The configuration may be gone afterwards.
void subrequest_fini(struct subrequest *subrequest);

// Must be called before the parent ends. Returns false if no buffer is free: the owner then calls
// subrequest_fini(). Once the response has begun, the request's fields are not copied.
bool subrequest_detach(struct subrequest *subrequest);

// Returns the parent's request, or its copy.
static inline const struct http_message *subrequest_original(const struct subrequest *subrequest)
{
    return subrequest->parent ? &subrequest->parent->stream.request : &subrequest->request;
}

struct server *subrequest_select(struct upstream *upstream);
// Sends the request. `edits` holds the owner's own edits, and gets those of the filters. The owner
// may be gone when this returns.
void subrequest_send(struct subrequest *subrequest, struct header_edits *edits);
