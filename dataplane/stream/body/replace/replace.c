// `replace-text`. It runs before ESI, so a template and each fragment get the replacements of their
// own routes, once. The cache keeps the server's text.
// docs/design/proxy.md#replacing-text
#include <stdio.h>
#include <stdlib.h>

#include "base/containers/container.h"
#include "base/log.h"
#include "base/transport/task.h"
#include "dataplane/stream/body/filters.h"
#include "dataplane/stream/body/replace/matcher/replacer.h"
#include "dataplane/stream/body/source.h"
#include "dataplane/stream/body/transform.h"
#include "dataplane/stream/compress/negotiate.h"
#include "dataplane/stream/filter/header_values.h"
#include "dataplane/stream/filter/variables.h"
#include "dataplane/stream/http/conditional.h"

// After reading and writing this many bytes, a response lets the worker serve others. The client's
// window alone would not do that for a gzip body whose text is deleted.
#define RUN_BUDGET (256 << 10)

struct tables {
    uint32_t count;
    struct replace_table *of_route[]; // NULL for a route without `replace-text`
};

struct replaced_body {
    struct transport_task task; // first; renews the budget
    struct body_link link;
    struct body_source source;
    struct replacer *replacer; // follows `with`, and the values of variables follow it
    size_t size;               // of the allocation
    int64_t budget_bytes;
    bool is_starved; // all input has been written, apart from an incomplete match
    struct span with[];
};

// The HTTP filter.

static void destroy_shared(void *shared)
{
    struct tables *tables = shared;
    for (uint32_t i = 0; i < tables->count; i++)
        free(tables->of_route[i]);
    free(tables);
}

static bool wants_route(const struct config *config, const struct config_http_route *route)
{
    return route->replace.string_count > 0;
}

static enum error create_shared(const struct config *config, void **shared, char *errbuf)
{
    struct tables *tables = NULL;
    for (uint32_t i = 0; i < config->http_route_count; i++) {
        if (!wants_route(config, &config->http_routes[i]))
            continue;
        if (!tables)
            *shared = tables = calloc(
                1, sizeof(*tables) + (config->http_route_count * sizeof(struct replace_table *)));
        if (!tables ||
            !(tables->of_route[i] = replace_table_create(&config->http_routes[i].replace)))
            return ERROR_NO_MEMORY;
        tables->count = i + 1;
    }
    return ERROR_NONE;
}

static bool covers(const struct config_replace *config, const struct http_message *response,
                   const struct header_edits *edits)
{
    struct span type = header_first_value(response, edits, HTTP_CONTENT_TYPE);
    bool is_covered = config->type_count == 0 && media_type_matches("text/html", type);
    for (uint32_t i = 0; i < config->type_count; i++)
        is_covered |= media_type_matches(config->types[i], type);
    return is_covered;
}

static void response_headers(struct http_stream *stream, void *state,
                             const struct http_message *response, struct header_edits *edits)
{
    static struct log_limit limit = LOG_LIMIT(1, 10 * NANOSECONDS_PER_SECOND);
    const struct config_replace *config = &stream->route->replace;
    bool keeps_date = config->keep_last_modified == CONFIG_ON;
    stream->replace.coding = BODY_CODING_NONE;
    // A 304 mostly has no type. It must not give a tag to a client that has only the date.
    if (keeps_date && response->status == 304 && !http_has(&stream->request, HTTP_IF_NONE_MATCH))
        header_edits_remove(edits, response, "ETag");
    if (!transform_may_apply(stream, response) || !covers(config, response, edits))
        return;
    stream->replace.coding = (uint8_t)transform_coding_of(response, edits);
    if (stream->replace.coding == BODY_CODING_NONE) {
        log_limited(&limit, LOG_WARNING, "text not replaced: its Content-Encoding is not gzip",
                    LOG_STRING("route", stream->route->name),
                    LOG_STRING("remedy", "turn off compression at the server, and purge the page"));
        return;
    }
    transform_edit_headers(response, keeps_date, edits);
    if (config->is_personal)
        header_edits_make_private(edits, response);
}

const struct filter filter_replace = {
    .create_shared = create_shared,
    .destroy_shared = destroy_shared,
    .wants_route = wants_route,
    .upstream_headers = transform_ask_for_identity,
    .response_headers = response_headers,
};

// The body filter.

static struct replaced_body *body_of(const struct body_link *link)
{
    return CONTAINER_OF((uintptr_t)link, struct replaced_body, link);
}

// Writes until `out` is full or the budget is spent, which both count as BODY_FILL_PROGRESS.
static enum body_fill write_text(struct replaced_body *body, struct byte_writer *out)
{
    struct buffers *buffers = exchange_memory(body->link.exchange);
    struct piece *decoded = &body->source.decoded;
    while (body->budget_bytes > 0) {
        enum body_fill fill =
            decoded->buffer ? BODY_FILL_PROGRESS : body_source_fill(&body->source, buffers);
        if (fill == BODY_FILL_FAILED)
            return fill;
        struct span input = decoded->buffer ? piece_span(decoded) : span_of("", 0);
        size_t offered = input.size = MIN(input.size, (size_t)body->budget_bytes);
        bool is_done = replacer_run(body->replacer, &input, fill == BODY_FILL_END, out);
        body->budget_bytes -= (int64_t)(offered - input.size);
        if (decoded->buffer)
            body_piece_consume(buffers, decoded, offered - input.size);
        if (!is_done || fill != BODY_FILL_PROGRESS)
            return is_done ? fill : BODY_FILL_PROGRESS;
    }
    return BODY_FILL_PROGRESS;
}

static enum refusal pass_slice(struct replaced_body *body)
{
    struct body_link *link = &body->link;
    struct buffers *buffers = exchange_memory(link->exchange);
    const struct body_source *source = &body->source;
    bool is_short = !source->is_gzip && source->received.size + source->decoded.size < WINDOW_MIN;
    uint32_t size = is_short ? WINDOW_MIN : transform_window(link);
    struct body_slice slice = {
        .data.buffer =
            buffer_take(buffers, size > BUFFER_SMALL_SIZE ? BUFFER_LARGE : BUFFER_SMALL)};
    if (!slice.data.buffer)
        return REFUSAL_NO_MEMORY;
    struct byte_writer out = byte_writer_of(slice.data.buffer->data, size);
    enum body_fill fill = write_text(body, &out);
    body->budget_bytes -= (int64_t)out.size;
    body->is_starved = fill == BODY_FILL_WAIT;
    slice.data.size = (uint32_t)out.size;
    slice.end = fill == BODY_FILL_END;
    if (out.size == 0)
        piece_drop(buffers, &slice.data);
    if ((out.size > 0 || slice.end || !link->started) && !body_pass(link, &slice))
        return REFUSAL_NO_MEMORY;
    if (fill == BODY_FILL_FAILED)
        return source->is_gzip ? REFUSAL_BAD_ANSWER : REFUSAL_NO_MEMORY;
    return REFUSAL_NONE;
}

// Works as long as there is input, budget, and space in the next link.
static enum refusal flow(struct body_link *link)
{
    struct replaced_body *body = body_of(link);
    enum refusal refusal = REFUSAL_NONE;
    while (refusal == REFUSAL_NONE && !link->ended && !body->is_starved && body->budget_bytes > 0 &&
           body_can_pass(link))
        refusal = pass_slice(body);
    if (body->budget_bytes <= 0 && !link->ended)
        transport_later(body_transport(link), &body->task);
    body_source_keep(&body->source, exchange_memory(link->exchange));
    return refusal;
}

static void resume(struct transport_task *task)
{
    struct replaced_body *body = (struct replaced_body *)task;
    body->budget_bytes = RUN_BUDGET;
    exchange_flow(body->link.exchange);
}

// Trailers are dropped, because they may have a digest of the server's bytes.
static bool send_slice(struct body_link *link, const struct body_slice *slice)
{
    struct replaced_body *body = body_of(link);
    if (!body_source_add(&body->source, exchange_memory(link->exchange), slice))
        return false;
    body->is_starved = false;
    enum refusal refusal = link->exchange->body.broken ? REFUSAL_NONE : flow(link);
    if (refusal != REFUSAL_NONE) { // the handler would report a lack of memory
        body_chain_break(link->exchange, refusal);
        transport_later(body_transport(link), &body->task);
    }
    return true;
}

static bool can_send(const struct body_link *link)
{
    return body_of(link)->is_starved && body_can_pass(link);
}

static void destroy(struct body_link *link)
{
    struct replaced_body *body = body_of(link);
    transport_forget(&body->task);
    body_source_reset(&body->source, exchange_memory(link->exchange));
    buffers_free(exchange_memory(link->exchange), body, body->size);
}

// Expands the replacements, with the escaping that the type of the response needs.
static bool expand_all(struct http_stream *stream, struct span type, struct header_edits *edits,
                       struct span *with)
{
    char text[128];
    (void)snprintf(text, sizeof(text), "%.*s", (int)type.size, (const char *)type.data);
    enum template_kind kind = template_kind_of_body(&(struct config_answer){.type = text}, NULL);
    const struct template_set *set = templates_of_route(stream->env->templates, stream->route);
    for (uint32_t i = 0; i < stream->route->replace.string_count; i++) {
        if (!http_stream_expand(stream, set->replaced[i].by_kind[kind - TEMPLATE_TEXT], edits,
                                &with[i]))
            return false;
    }
    return true;
}

static enum error add_link(struct exchange *exchange, enum body_coding coding, struct span type,
                           struct header_edits *edits)
{
    struct http_stream *stream = &exchange->stream;
    const struct tables *tables = stream->env->shared[FILTER_INDEX_replace];
    const struct replace_table *table = tables->of_route[stream->route->index];
    uint32_t count = stream->route->replace.string_count;
    struct span with[CONFIG_REPLACE_STRINGS_MAX];
    const uint8_t *values = stream->env->expansions + edits->expanded_size;
    if (!expand_all(stream, type, edits, with))
        return ERROR_INVALID;
    size_t values_size = (size_t)(stream->env->expansions + edits->expanded_size - values);
    size_t values_at =
        sizeof(struct replaced_body) + (count * sizeof(*with)) + replacer_size(table);
    struct replaced_body *body =
        buffers_allocate(exchange_memory(exchange), values_at + values_size);
    if (!body)
        return ERROR_NO_MEMORY;
    *body = (struct replaced_body){.task.run = resume,
                                   .source.is_gzip = coding == BODY_CODING_GZIP,
                                   .size = values_at + values_size,
                                   .budget_bytes = RUN_BUDGET,
                                   .is_starved = true};
    // Literal text stays in the configuration, but the worker reuses its buffer of expansions.
    uint8_t *copy = memcpy((uint8_t *)body + values_at, values, values_size);
    for (uint32_t i = 0; i < count; i++) {
        uintptr_t offset = (uintptr_t)with[i].data - (uintptr_t)values;
        body->with[i] = offset < values_size ? span_of(copy + offset, with[i].size) : with[i];
    }
    body->replacer = replacer_init(body->with + count, table, body->with);
    body_chain_append(exchange, &body->link, &body_filter_replace);
    return ERROR_NONE;
}

static uint64_t void_conditions(const struct config_replace *config)
{
    const uint64_t dates =
        HTTP_FIELD_BIT(HTTP_IF_MODIFIED_SINCE) | HTTP_FIELD_BIT(HTTP_IF_UNMODIFIED_SINCE);
    return config->keep_last_modified == CONFIG_ON ? HTTP_CONDITIONS & ~dates : HTTP_CONDITIONS;
}

static enum error start(struct exchange *exchange, struct http_message *response,
                        struct header_edits *edits)
{
    struct http_stream *stream = &exchange->stream;
    enum body_coding coding = stream->replace.coding;
    stream->replace.coding = BODY_CODING_NONE; // another response may follow
    if (transform_must_repeat(exchange, coding, void_conditions(&stream->route->replace), response,
                              edits))
        return intercept_repeat(exchange);
    if (coding == BODY_CODING_NONE)
        return ERROR_NONE;
    transform_drop_length(response);
    return http_has_body(response)
               ? add_link(exchange, coding, header_first_value(response, edits, HTTP_CONTENT_TYPE),
                          edits)
               : ERROR_NONE;
}

static uint64_t rewrites(const struct exchange *exchange, const struct http_message *response,
                         const struct header_edits *edits)
{
    const struct config_replace *config = &exchange->stream.route->replace;
    return covers(config, response, edits) ? void_conditions(config) : 0;
}

static enum body_need need(const struct config *config, const struct config_listener *listener,
                           const struct config_http_route *route)
{
    return route && wants_route(config, route) ? BODY_REQUIRED : BODY_UNUSED;
}

const struct body_filter body_filter_replace = {
    .need = need,
    .rewrites = rewrites,
    .start = start,
    .send = send_slice,
    .can_send = can_send,
    .flow = flow,
    .destroy = destroy,
};
