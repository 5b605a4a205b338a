// Local responses: errors, and those that a route or a backend configures. They are ordinary
// messages, and pass the response filters.

#include "dataplane/stream/exchange/exchange_priv.h"
#include "dataplane/stream/exchange/reply/error_reply.h"
#include "dataplane/stream/filter/variables.h"

#define ID_LABEL          "\nRequest ID: "
#define DEFAULT_BODY_SIZE (64 + sizeof(ID_LABEL) + ERROR_ID_SIZE_MAX)

// `answer` is that of the stream's route or of its backend. Returns false if the request has a
// value that is not valid in the URL, or that makes the body too long.
static bool expand_answer(struct http_stream *stream, const struct config_answer *answer,
                          struct header_edits *edits, struct span *url, struct span *body)
{
    const struct templates *templates = stream->env->templates;
    const struct template_set *set =
        stream->route && answer == &stream->route->answer
            ? templates_of_route(templates, stream->route)
            : &templates->backends[stream->backend->config - templates->config->backends];
    return (!set->location || http_stream_expand(stream, set->location, edits, url)) &&
           (!set->body || http_stream_expand(stream, set->body, edits, body));
}

// The default body of an error has the request ID, so that a screenshot leads to the log line.
static struct span default_body(struct http_stream *stream, uint16_t status,
                                char text[static DEFAULT_BODY_SIZE])
{
    const char *reason = http_reason(status);
    struct span id = status >= 400 ? http_stream_error_id(stream) : span_of(NULL, 0);
    if (id.size == 0)
        return span_of(reason, strlen(reason));
    CHECK(strlen(reason) + sizeof(ID_LABEL) + id.size <= DEFAULT_BODY_SIZE);
    char *end = stpcpy(stpcpy(text, reason), ID_LABEL);
    end = mempcpy(end, id.data, id.size);
    *end++ = '\n';
    return span_of(text, (size_t)(end - text));
}

// Consumes `body`.
static bool send_whole(struct exchange *exchange, const struct http_message *response,
                       struct header_edits *edits, struct piece body)
{
    exchange->stream.local = true;
    if (exchange_send_headers(exchange, response, edits) == ERROR_NONE)
        return exchange_send_body(exchange, &(struct body_slice){.data = body, .end = true});
    piece_drop(exchange_memory(exchange), &body);
    return false;
}

bool local_reply_send(struct exchange *exchange, const struct config_answer *answer)
{
    static const struct config_answer bad_request = {.status = 400};
    struct header_edits edits;
    header_edits_init(&edits);
    struct span url = span_of(NULL, 0), body = span_of_string(answer->body);
    if ((answer->to || answer->variables == CONFIG_ON) &&
        !expand_answer(&exchange->stream, answer, &edits, &url, &body)) {
        exchange->stream.refusal = HTTP_FAULT_TARGET;
        answer = &bad_request;
    }
    char text[DEFAULT_BODY_SIZE];
    if (!answer->body)
        body = default_body(&exchange->stream, answer->status, text);
    struct http_message response;
    http_message_init(&response, NULL, 0);
    response.status = answer->status;
    struct error_reply page;
    if (!answer->body && !answer->to && error_reply_find(exchange, answer->status, false, &page)) {
        error_reply_describe(exchange, &page, &response, &edits);
        return send_whole(exchange, &response, &edits, page.body);
    }
    // RFC 9110 sections 15.3.5 and 15.4.5: a client would take a body for the next response.
    if (answer->status != 204 && answer->status != 304) {
        const char *type = answer->type ? answer->type : "text/plain; charset=utf-8";
        header_edits_add(&edits, HTTP_SET, "Content-Type", span_of(type, strcspn(type, "\r\n")));
        response.body =
            exchange->stream.request.method == HTTP_HEAD ? HTTP_BODY_OMITTED : HTTP_BODY_LENGTH;
        response.body_size = body.size;
    }
    if (answer->to)
        header_edits_add(&edits, HTTP_SET, "Location", url);
    struct piece data = {0};
    return (!http_has_body(&response) || scratch_copy(exchange_scratch(exchange), body, &data)) &&
           send_whole(exchange, &response, &edits, data);
}

bool local_reply_send_filters(struct exchange *exchange, const struct filter_reply *reply)
{
    struct http_message response = reply->message;
    response.body_size = reply->body.size;
    if (response.status == 204 || response.status == 304)
        response.body = HTTP_BODY_NONE;
    else
        response.body =
            exchange->stream.request.method == HTTP_HEAD ? HTTP_BODY_OMITTED : HTTP_BODY_LENGTH;
    struct header_edits edits;
    header_edits_init(&edits);
    struct piece body = http_has_body(&response) ? reply->body : (struct piece){0};
    if (body.buffer)
        buffer_hold(body.buffer);
    return send_whole(exchange, &response, &edits, body);
}
