// Passes the headers of every final response through the filters, and on to the codec.
#include "base/config/features/cgi/cgi.h"
#include "dataplane/stream/exchange/date.h"
#include "dataplane/stream/exchange/exchange_priv.h"
#include "dataplane/stream/filter/header_values.h"

// Returns true for an error or a refusal of Weir's own, also if an error page is its body.
static bool is_own_error(const struct http_stream *stream, uint16_t status)
{
    bool is_refused = stream->refusal != REFUSAL_NONE;
    return status >= 400 ? stream->local || is_refused : stream->local && is_refused;
}

// Weir is the origin server of its own responses, and of those of FastCGI and uWSGI applications.
static void add_date(const struct http_stream *stream, struct http_message *response,
                     struct header_edits *edits)
{
    static const struct http_field field = {
        .name_size = 4, .value_at = DATE_VALUE_AT, .value_size = HTTP_DATE_SIZE, .id = HTTP_DATE};
    if (!stream->local && !(stream->backend && config_backend_reaches_cgi(stream->env->config,
                                                                          stream->backend->config)))
        return;
    const char *line = current_date(http_stream_now_ns(stream))->line;
    if (response->field_count > 0 || response->reason.size > 0) {
        header_edits_add(edits, HTTP_SET, "Date", span_of(line + DATE_VALUE_AT, HTTP_DATE_SIZE));
        return;
    }
    // The codec only copies a field, but it would validate an edit.
    response->bytes = (const uint8_t *)line;
    response->fields = (struct http_field *)(uintptr_t)&field;
    response->field_count = 1;
    response->known |= HTTP_FIELD_BIT(HTTP_DATE);
}

enum error exchange_edit_headers(struct exchange *exchange, struct http_message *response,
                                 struct header_edits *edits)
{
    if (exchange->stream.grpc)
        exchange->stream.grpc_open =
            response->body == HTTP_BODY_CHUNKED && grpc_has_content_type(response);
    if (exchange->handler && exchange->handler->response_headers)
        exchange->handler->response_headers(exchange, response, edits);
    if (hops_have_moved(exchange))
        hops_edit_response(exchange, response, edits);
    if (!http_has(response, HTTP_DATE))
        add_date(&exchange->stream, response, edits);
    if (is_own_error(&exchange->stream, response->status)) {
        struct span id = http_stream_error_id(&exchange->stream);
        if (id.size > 0)
            header_edits_add(edits, HTTP_SET, "X-Request-Id", id);
    }
    filter_run_response_headers(&exchange->filters, &exchange->stream, response, edits);
    if (exchange->stream.authentication.sets_cookie) // a cache further on would share the session
        header_edits_make_private(edits, response);
    return ERROR_NONE;
}

enum error exchange_send_headers(struct exchange *exchange, const struct http_message *response,
                                 struct header_edits *edits)
{
    struct http_message head = *response;
    bool local = exchange->stream.local;
    enum error error = body_chain_filters(exchange) ? body_chain_start(exchange, &head, edits)
                                                    : exchange_edit_headers(exchange, &head, edits);
    if (exchange->state == EXCHANGE_DIVERTING)
        return error;
    if (!error)
        error = exchange->downstream->send_headers(exchange, &head, edits);
    if (error) { // another response may follow
        body_chain_destroy(exchange);
        exchange->stream.local = local;
        return error;
    }
    exchange->stream.status = head.status;
    exchange_set_state(exchange,
                       exchange_is_handling(exchange) ? EXCHANGE_RESPONDING : EXCHANGE_DRAINING);
    return ERROR_NONE;
}

bool exchange_send_with_line(struct exchange *exchange, const struct serialized_response *response,
                             const struct filter *filter)
{
    char lines[SERIALIZED_LINES_MAX + FILTER_LINE_MAX];
    CHECK(response->more_lines.size <= SERIALIZED_LINES_MAX);
    char *end = mempcpy(lines, response->more_lines.data, response->more_lines.size);
    end = filter->response_line(&exchange->stream, end);
    struct serialized_response extended = *response;
    extended.more_lines = span_of(lines, (size_t)(end - lines));
    return exchange->downstream->send_serialized(exchange, &extended);
}
