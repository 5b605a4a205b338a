#include "dataplane/stream/forward/subrequest.h"

#include "base/bytes/byte_writer.h"

static struct subrequest *subrequest_of(struct upstream *upstream)
{
    return (struct subrequest *)((uint8_t *)upstream - offsetof(struct subrequest, upstream));
}

static struct span copy_span(uint8_t **at, struct span text)
{
    struct span copy = span_of(*at, text.size);
    *at = append_span(*at, text);
    return copy;
}

// Leaves `edits_copy` empty if out of memory.
static void copy_changes(struct upstream *upstream, struct http_changes *changes)
{
    struct subrequest *subrequest = subrequest_of(upstream);
    const size_t alignment = _Alignof(struct http_edit);
    size_t size = alignment + changes->target.size + changes->authority.size +
                  changes->cgi_variables.size + changes->cgi_params.size;
    for (size_t i = 0; i < changes->edit_count; i++)
        size +=
            sizeof(struct http_edit) + changes->edits[i].name.size + changes->edits[i].value.size;
    uint8_t *at = piece_create(upstream_buffers(upstream), (uint32_t)size, &subrequest->edits_copy);
    if (!at)
        return;
    struct http_edit *edits = (void *)(at + (-(uintptr_t)at & (alignment - 1)));
    at = (uint8_t *)(edits + changes->edit_count);
    for (size_t i = 0; i < changes->edit_count; i++) {
        edits[i].kind = changes->edits[i].kind;
        edits[i].name = copy_span(&at, changes->edits[i].name);
        edits[i].value = copy_span(&at, changes->edits[i].value);
    }
    subrequest->changes = (struct http_changes){.edits = edits, .edit_count = changes->edit_count};
    subrequest->changes.target = copy_span(&at, changes->target);
    subrequest->changes.authority = copy_span(&at, changes->authority);
    subrequest->changes.cgi_variables = copy_span(&at, changes->cgi_variables);
    subrequest->changes.cgi_params = copy_span(&at, changes->cgi_params);
}

// Lets the filters and the route's rewrite see the request that is sent.
static void show_sent(const struct subrequest *subrequest, struct http_stream *stream)
{
    if (subrequest->sent)
        stream->request = *subrequest->sent;
}

// Copies everything that a further attempt needs.
static bool copy_request(struct subrequest *subrequest, struct exchange *parent)
{
    struct http_stream *stream = &parent->stream;
    struct upstream *upstream = &subrequest->upstream;
    uint8_t *bytes = piece_create(upstream_buffers(upstream), (uint32_t)stream->received_head.size,
                                  &subrequest->head_copy);
    if (!bytes)
        return false;
    CHECK(stream->request.bytes == stream->received_head.data);
    CHECK(stream->request.field_count <= HTTP1_FIELDS_MAX);
    subrequest->request = stream->request;
    subrequest->request.bytes = memcpy(bytes, stream->request.bytes, stream->received_head.size);
    subrequest->request.fields = memcpy(subrequest->fields, stream->request.fields,
                                        stream->request.field_count * sizeof(struct http_field));
    struct destination *destination = &subrequest->origin.destination;
    *destination = parent->origin->destination;
    if (destination->socket) {
        const struct transport_address local = transport_local_address(destination->socket);
        destination->address = transport_address_ip(&local, &destination->port);
        destination->socket = NULL;
    }
    subrequest->origin.address = parent->origin->address;
    subrequest->origin.port = parent->origin->port;

    const struct backend *parent_backend = stream->backend;
    struct header_edits edits;
    header_edits_init(&edits);
    forward_select(parent, upstream); // for the hash
    const struct http_message original = stream->request;
    show_sent(subrequest, stream);
    struct attempt_log *log = stream->attempt_log;
    stream->attempt_log = NULL; // the attempts that use these edits are not recorded
    forward_edit_request(parent, upstream, &edits, copy_changes);
    stream->attempt_log = log;
    stream->request = original;
    stream->backend = parent_backend;
    return subrequest->edits_copy.buffer != NULL;
}

static void init_upstream(struct subrequest *subrequest, const struct upstream_ops *ops,
                          struct exchange *parent, uint32_t backend,
                          const struct http_message *sent)
{
    memset(subrequest, 0, offsetof(struct subrequest, upstream) + UPSTREAM_ZEROED_SIZE);
    backend_set_acquire(parent->env->backends);
    forward_init(parent, &subrequest->upstream, ops, backend);
    subrequest->sent = sent;
    if (sent)
        upstream_rebind(&subrequest->upstream, sent, parent->origin);
}

static void use_copies(struct subrequest *subrequest)
{
    subrequest->upstream.log = NULL; // these two end with the parent
    subrequest->upstream.dispatch.attempts = NULL;
    upstream_rebind(&subrequest->upstream,
                    subrequest->sent ? subrequest->sent : &subrequest->request,
                    &subrequest->origin);
}

void subrequest_init(struct subrequest *subrequest, const struct upstream_ops *ops,
                     struct exchange *parent, uint32_t backend, const struct http_message *sent)
{
    CHECK(!parent->upstream.ops && parent->stream.attempt == &parent->upstream.dispatch.attempt);
    init_upstream(subrequest, ops, parent, backend, sent);
    subrequest->parent = parent;
    parent->stream.backend = subrequest->upstream.dispatch.backend;
    parent->stream.attempt = &subrequest->upstream.dispatch.attempt;
}

bool subrequest_init_detached(struct subrequest *subrequest, const struct upstream_ops *ops,
                              struct exchange *parent, uint32_t backend,
                              const struct http_message *sent)
{
    init_upstream(subrequest, ops, parent, backend, sent);
    use_copies(subrequest);
    return copy_request(subrequest, parent);
}

// Leaves the parent with the attempts so far, for its metrics and its access log record.
static void leave_parent(struct subrequest *subrequest)
{
    struct exchange *parent = subrequest->parent;
    subrequest->parent = NULL;
    forward_record(parent, &subrequest->upstream);
    parent->upstream.dispatch.attempt = subrequest->upstream.dispatch.attempt;
    parent->stream.attempt = &parent->upstream.dispatch.attempt;
}

bool subrequest_detach(struct subrequest *subrequest)
{
    struct exchange *parent = subrequest->parent;
    CHECK(parent);
    http_message_init(&subrequest->request, NULL, 0);
    subrequest->request.method = parent->stream.request.method;
    bool copied = subrequest->upstream.responding || copy_request(subrequest, parent);
    use_copies(subrequest);
    leave_parent(subrequest);
    return copied;
}

void subrequest_fini(struct subrequest *subrequest)
{
    struct backend_set *set = subrequest->upstream.dispatch.owners_set;
    upstream_fini(&subrequest->upstream);
    if (subrequest->parent)
        leave_parent(subrequest);
    pin_drop_all(&subrequest->origin);
    piece_drop(set->pool->scratch->buffers, &subrequest->head_copy);
    piece_drop(set->pool->scratch->buffers, &subrequest->edits_copy);
    backend_set_release(set);
}

// A detached subrequest keeps its hash, and prefers no server.
struct server *subrequest_select(struct upstream *upstream)
{
    struct exchange *parent = subrequest_of(upstream)->parent;
    return parent ? forward_select(parent, upstream) : NULL;
}

// Sending may end the parent, which must have its own request again by then.
static void restore_and_send(struct upstream *upstream, struct http_changes *changes)
{
    struct subrequest *subrequest = subrequest_of(upstream);
    subrequest->parent->stream.request = subrequest->request;
    upstream_send_headers(upstream, changes);
}

void subrequest_send(struct subrequest *subrequest, struct header_edits *edits)
{
    struct exchange *parent = subrequest->parent;
    if (parent) {
        subrequest->request = parent->stream.request;
        show_sent(subrequest, &parent->stream);
        forward_edit_request(parent, &subrequest->upstream, edits, restore_and_send);
        return;
    }
    struct http_changes changes = subrequest->changes;
    if (edits->count + changes.edit_count > HEADER_EDITS_MAX) {
        header_edits_fail(edits);
        changes.edit_count = 0;
    }
    memcpy(edits->items + edits->count, changes.edits,
           changes.edit_count * sizeof(struct http_edit));
    changes.edits = edits->items;
    changes.edit_count += edits->count;
    upstream_send_headers(&subrequest->upstream, &changes);
}
