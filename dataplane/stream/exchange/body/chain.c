#include "dataplane/stream/exchange/handler.h"
#include "dataplane/stream/http1/trailers.h"

void body_chain_require(struct exchange *exchange, const struct body_filter *filter)
{
    uint32_t row = 0;
    while (exchange->env->body_filters->filters[row] != filter)
        row++;
    exchange->body.added |= 1U << row | BODY_SET_REQUIRED;
}

uint64_t body_chain_rewrites(const struct exchange *exchange, const struct http_message *response,
                             const struct header_edits *edits)
{
    uint64_t conditions = 0;
    for (uint32_t set = body_chain_filters(exchange) & ~BODY_SET_REQUIRED; set; set &= set - 1) {
        const struct body_filter *filter = exchange->env->body_filters->filters[__builtin_ctz(set)];
        conditions |= filter->rewrites ? filter->rewrites(exchange, response, edits) : 0;
    }
    return conditions;
}

enum error body_chain_start(struct exchange *exchange, struct http_message *response,
                            struct header_edits *edits)
{
    const struct body_plan *plan = exchange->env->body_filters;
    uint32_t set = (body_chain_filters(exchange) & ~BODY_SET_REQUIRED) | plan->always;
    enum error error = ERROR_NONE;
    for (; set && !error && exchange->state != EXCHANGE_DIVERTING; set &= set - 1)
        error = plan->filters[__builtin_ctz(set)]->start(exchange, response, edits);
    return error;
}

void body_chain_append(struct exchange *exchange, struct body_link *link,
                       const struct body_filter *filter)
{
    struct body_link **end = &exchange->body.first;
    while (*end)
        end = &(*end)->next;
    *link = (struct body_link){.filter = filter, .exchange = exchange};
    *end = link;
}

void body_chain_break(struct exchange *exchange, enum refusal reason)
{
    exchange->body.broken = true;
    exchange->stream.refusal = (uint8_t)reason;
}

// Later links run first, because they make space for earlier ones.
static enum refusal flow_from(struct body_link *link)
{
    enum refusal refusal = link->next ? flow_from(link->next) : REFUSAL_NONE;
    bool runs = refusal == REFUSAL_NONE && !link->ended && link->filter->flow;
    return runs ? link->filter->flow(link) : refusal;
}

void body_chain_flow(struct exchange *exchange)
{
    enum refusal refusal = exchange->body.broken ? REFUSAL_NONE : flow_from(exchange->body.first);
    if (refusal != REFUSAL_NONE)
        body_chain_break(exchange, refusal);
}

static void destroy_first(struct body_chain *chain)
{
    struct body_link *link = chain->first;
    chain->first = link->next;
    link->filter->destroy(link);
}

// Once the first link has passed on a whole body, a failure of the handler does not matter.
bool body_chain_settle(struct exchange *exchange, bool complete)
{
    struct body_chain *chain = &exchange->body;
    chain->broken |= !complete && !chain->first->ended;
    if (chain->busy)
        return false;
    while (chain->first && chain->first->ended)
        destroy_first(chain);
    return chain->broken || !chain->first;
}

void body_chain_destroy(struct exchange *exchange)
{
    while (exchange->body.first)
        destroy_first(&exchange->body);
    exchange->body.broken = false;
}

bool body_pass(struct body_link *link, const struct body_slice *slice)
{
    CHECK(!link->ended);
    link->started = true;
    bool sent = link->next ? link->next->filter->send(link->next, slice)
                           : link->exchange->downstream->send_body(link->exchange, slice);
    link->ended = sent && slice->end;
    return sent;
}

bool body_pass_last(struct body_link *link, struct piece data, const struct piece *trailers)
{
    struct http1_trailers space;
    http_message_init(&space.message, space.fields, HTTP1_TRAILER_FIELDS);
    const struct body_slice slice = {
        .data = data, .end = true, .trailers = trailers_restore(trailers, &space.message)};
    return body_pass(link, &slice);
}

bool body_can_pass(const struct body_link *link)
{
    return !link->started || body_can_send(link->exchange, link->next);
}

bool body_can_send(const struct exchange *exchange, const struct body_link *link)
{
    while (link && !link->filter->can_send)
        link = link->next;
    return link ? link->filter->can_send(link) : exchange->downstream->can_send(exchange);
}

uint32_t body_window(struct exchange *exchange, const struct body_link *link)
{
    while (link && !link->filter->window)
        link = link->next;
    return link ? link->filter->window(link) : exchange->downstream->window(exchange);
}

bool body_is_transparent(const struct body_link *link)
{
    while (link && link->filter->is_transparent && link->filter->is_transparent(link))
        link = link->next;
    return !link;
}

bool body_piece_move(struct buffers *buffers, struct piece *piece, struct piece *more)
{
    bool has_bytes = more->buffer && more->size > 0, moved = true;
    if (has_bytes && !piece->buffer) {
        *piece = *more;
    } else {
        moved = !has_bytes || piece_append(buffers, piece, piece_span(more));
        piece_drop(buffers, more);
    }
    *more = (struct piece){.buffer = NULL};
    return moved;
}

void body_piece_consume(struct buffers *buffers, struct piece *piece, size_t size)
{
    CHECK(size <= piece->size);
    piece->at += (uint32_t)size;
    piece->size -= (uint32_t)size;
    if (piece->size == 0)
        piece_drop(buffers, piece);
}

bool body_piece_append(struct buffers *buffers, struct piece *piece, struct span more)
{
    if (more.size == 0)
        return true;
    if (!piece->buffer)
        *piece = (struct piece){.buffer = buffer_create(buffers, (uint32_t)more.size)};
    return piece->buffer && piece_append(buffers, piece, more);
}
