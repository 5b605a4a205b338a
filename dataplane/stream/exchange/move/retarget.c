// Gives a request another target, and later the client's own again.
#include "dataplane/stream/http/retarget.h"
#include "dataplane/stream/exchange/move/move_priv.h"
#include "dataplane/stream/exchange/route/match.h"

struct reroute *reroute_ensure_state(struct exchange *exchange)
{
    if (exchange->hops.reroute)
        return exchange->hops.reroute;
    struct reroute *state = buffers_allocate(exchange_memory(exchange), sizeof(*state));
    if (!state)
        return NULL;
    memset(state, 0, offsetof(struct reroute, kept));
    state->original = exchange->stream.sent;
    return exchange->hops.reroute = state;
}

bool reroute_join_query(struct exchange *exchange, struct span path, struct piece *target)
{
    const struct http_message *request = &exchange->stream.request;
    uint32_t size = request->query.at > 0 ? request->query.size + 1U : 0;
    uint8_t *bytes = piece_create(exchange_memory(exchange), (uint32_t)path.size + size, target);
    if (!bytes)
        return false;
    memcpy(bytes, path.data, path.size);
    if (size > 0)
        memcpy(bytes + path.size, request->bytes + request->query.at - 1, size);
    return true;
}

// Changes the stream's request, whose bytes are then in `head`.
static enum refusal retarget(struct exchange *exchange, struct span target, bool as_get,
                             struct piece *head)
{
    struct http_stream *stream = &exchange->stream;
    const struct reroute *state = exchange->hops.reroute;
    size_t size = (state ? &state->original : &stream->sent)->received_head.size;
    uint8_t *bytes = piece_create(exchange_memory(exchange),
                                  (uint32_t)http_retarget_capacity(size, target.size), head);
    if (!bytes)
        return REFUSAL_NO_MEMORY;
    enum http_fault fault = http_retarget(&stream->request, size, target, as_get, bytes, &size);
    head->size = (uint32_t)size;
    if (fault)
        piece_drop(exchange_memory(exchange), head);
    return (enum refusal)fault;
}

enum refusal reroute_change_request(struct exchange *exchange, struct span target, bool as_get)
{
    struct http_stream *stream = &exchange->stream;
    struct http_message *request = &stream->request;
    struct reroute *state = exchange->hops.reroute;
    struct span path = http_path(request);
    if (!state->original_target.buffer &&
        !reroute_join_query(exchange, stream->original_path.size > 0 ? stream->original_path : path,
                            &state->original_target))
        return REFUSAL_NO_MEMORY;
    if (target.size == 0) // the query directly follows the path
        target = span_of(path.data, path.size + (request->query.at > 0 && request->path.size > 0
                                                     ? request->query.size + 1U
                                                     : 0));
    struct piece head;
    enum refusal refusal = retarget(exchange, target, as_get, &head);
    if (refusal != REFUSAL_NONE)
        return refusal;
    if (as_get)
        http_remove_fields(request,
                           HTTP_FIELD_BIT(HTTP_EXPECT) | HTTP_FIELD_BIT(HTTP_CONTENT_LENGTH));
    exchange->drops_body |= as_get;
    if (as_get && exchange->buffered_request)
        exchange->env->buffering->destroy(exchange);
    piece_drop(exchange_memory(exchange), &state->head);
    state->head = head;
    stream->received_head = piece_span(&head);
    stream->original_path = span_of(NULL, 0);
    stream->original_request = &state->original.request;
    stream->original_target = piece_span(&state->original_target);
    return REFUSAL_NONE;
}

bool exchange_expand_target(struct exchange *exchange, const struct text_template *template,
                            struct span *target)
{
    struct http_stream *stream = &exchange->stream;
    struct header_edits edits;
    header_edits_init(&edits);
    bool by_prefix = stream->captures.by_prefix;
    stream->captures.by_prefix = false; // the template replaces more than the prefix
    bool expanded = http_stream_expand(stream, template, &edits, target);
    stream->captures.by_prefix = by_prefix;
    return expanded;
}

enum refusal exchange_match_path(struct exchange *exchange, struct span path,
                                 const struct config_http_route *first, struct route_match *match)
{
    struct http_stream *stream = &exchange->stream;
    const struct stream_sent own = stream->sent;
    struct piece target, head;
    if (!reroute_join_query(exchange, path, &target))
        return REFUSAL_NO_MEMORY;
    enum refusal refusal = retarget(exchange, piece_span(&target), false, &head);
    if (refusal == REFUSAL_NONE) {
        stream->original_path = span_of(NULL, 0);
        routing_match(exchange->env->router, stream, first, match);
        stream->sent = own;
        piece_drop(exchange_memory(exchange), &head);
        refusal = match->refused ? (enum refusal)HTTP_FAULT_TARGET : REFUSAL_NONE;
    }
    piece_drop(exchange_memory(exchange), &target);
    return refusal;
}

// Both requests have one array of fields, so the bytes of a header that a filter has changed
// follow.
const struct stream_sent *hops_get_original(struct exchange *exchange)
{
    struct reroute *state = exchange->hops.reroute;
    if (!state)
        return &exchange->stream.sent;
    struct span head = state->original.received_head;
    if (state->head.buffer)
        memcpy((void *)(uintptr_t)head.data, piece_span(&state->head).data, head.size);
    state->original.request.field_count = exchange->stream.request.field_count;
    state->original.request.known = exchange->stream.request.known;
    return &state->original;
}

void hops_restore_request(struct exchange *exchange)
{
    struct reroute *state = exchange->hops.reroute;
    struct http_stream *stream = &exchange->stream;
    stream->sent = *hops_get_original(exchange);
    stream->captures = (struct route_captures){.path = NULL};
    stream->original_request = NULL;
    stream->original_target = span_of(NULL, 0);
    reroute_drop_kept(exchange, 0);
    piece_drop(exchange_memory(exchange), &state->original_target);
    piece_drop(exchange_memory(exchange), &state->head);
    piece_drop(exchange_memory(exchange), &state->redirect);
    buffers_free(exchange_memory(exchange), state, sizeof(*state));
    exchange->hops.reroute = NULL;
}
