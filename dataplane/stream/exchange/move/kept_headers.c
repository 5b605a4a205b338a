// The status and the headers that a rerouted request keeps for its final response.
#include "base/log.h"
#include "dataplane/stream/exchange/move/move_priv.h"
#include "dataplane/stream/exchange/reply/error_reply.h"

// What nginx keeps of a response with X-Accel-Redirect.
static const char *const accel_kept_headers[] = {
    "Content-Type", "Content-Disposition", "Cache-Control",
    "Expires",      "Accept-Ranges",       "Set-Cookie",
    NULL,
};

void reroute_log_failure(const struct exchange *exchange, const char *cause)
{
    static struct log_limit limit = LOG_LIMIT(1, 10 * NANOSECONDS_PER_SECOND);
    const struct config_http_route *route = exchange->stream.route;
    log_limited(&limit, LOG_WARNING, "request not rerouted",
                LOG_STRING("route", route ? route->name : "-"), LOG_STRING("cause", cause));
}

void reroute_drop_kept(struct exchange *exchange, uint32_t count)
{
    struct reroute *state = exchange->hops.reroute;
    while (state->kept_count > count)
        piece_drop(exchange_memory(exchange), &state->kept[--state->kept_count].value);
}

enum error reroute_keep_headers(struct exchange *exchange, const struct http_message *response,
                                bool is_redirect)
{
    const char *const *names = is_redirect ? accel_kept_headers : error_reply_kept_headers;
    struct reroute *state = exchange->hops.reroute;
    for (const char *const *name = names; *name; name++) {
        const struct http_field *field = NULL;
        while ((field = http_find_name(response, span_of_string(*name), field)) != NULL) {
            if (field->value_size == 0)
                continue;
            if (state->kept_count == KEPT_HEADERS_MAX) {
                reroute_log_failure(exchange, "the response has more than 32 headers to keep");
                return ERROR_FULL;
            }
            struct kept_header *kept = &state->kept[state->kept_count];
            *kept = (struct kept_header){
                .name = *name, .describes_content = is_redirect && field->id != HTTP_SET_COOKIE};
            if (!body_piece_append(exchange_memory(exchange), &kept->value,
                                   http_value(response, field)))
                return ERROR_NO_MEMORY;
            state->kept_count++;
        }
    }
    return ERROR_NONE;
}

bool hops_keep_headers(const struct exchange *exchange)
{
    return exchange->hops.reroute->status != 0 || exchange->hops.reroute->kept_count > 0;
}

// A route that fails or redirects has not produced the page.
static bool is_page(const struct http_stream *stream, const struct http_message *response)
{
    bool has_body = response->status >= 200 && response->status != 204 && response->status != 304;
    return has_body && stream->refusal == REFUSAL_NONE &&
           !(stream->local && response->status >= 300 &&
             !(stream->route && stream->route->answer.body));
}

bool hops_send_error_page(const struct exchange *exchange)
{
    return hops_have_moved(exchange) && exchange->hops.reroute->sends_page;
}

void hops_edit_response(struct exchange *exchange, struct http_message *response,
                        struct header_edits *edits)
{
    struct reroute *state = exchange->hops.reroute;
    struct http_stream *stream = &exchange->stream;
    state->sends_page = state->status != 0 && is_page(stream, response);
    if (state->sends_page) {
        response->status = state->status;
        response->reason.size = 0;
        header_edits_drop(edits, edits->count, "Accept-Ranges");
        header_edits_drop(edits, edits->count, "Last-Modified");
    }
    if (response->status >= 400 && stream->refusal == REFUSAL_NONE)
        stream->refusal = state->refusal;
    uint32_t own = edits->count;
    for (const struct kept_header *kept = state->kept; kept < state->kept + state->kept_count;
         kept++) {
        bool is_type = strcmp(kept->name, "Content-Type") == 0;
        if ((kept->describes_content && response->status >= 400) ||
            (is_type && (response->status == 304 || http_has(response, HTTP_CONTENT_TYPE))))
            continue;
        own = header_edits_drop(edits, own, kept->name);
        if (is_type) // of an earlier redirect
            header_edits_drop(edits, edits->count, kept->name);
        header_edits_add(edits, kept->describes_content ? HTTP_SET : HTTP_ADD, kept->name,
                         piece_span(&kept->value));
    }
}
