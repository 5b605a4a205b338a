// The start and the end of an exchange, its pauses, its response headers and its request body.
#include <stdlib.h>

#include "base/config/features/cgi/cgi.h"
#include "base/containers/container.h"
#include "base/transport/tls/acme_challenges.h"
#include "dataplane/resilience/deadline.h"
#include "dataplane/stream/exchange/date.h"
#include "dataplane/stream/exchange/exchange_priv.h"
#include "dataplane/stream/filter/auth/identity_headers.h"
#include "dataplane/stream/filter/compress.h"
#include "dataplane/stream/filter/header_values.h"
#include "dataplane/stream/forward/mirror.h"

// A request without valid headers has no route, and gets the chain of its listener.
static void ensure_chain(struct exchange *exchange)
{
    if (!exchange->filters.chain)
        filter_run_init(&exchange->filters, exchange->env->chains, &exchange->stream);
    CHECK(exchange->filters.chain);
}

void exchange_stop_handler(struct exchange *exchange)
{
    if (!exchange_is_handling(exchange))
        return;
    exchange_set_state(exchange,
                       exchange_has_responded(exchange) ? EXCHANGE_DRAINING : EXCHANGE_ROUTING);
    exchange->handler->stop(exchange);
}

void exchange_cancel(struct exchange *exchange, enum refusal reason)
{
    struct http_stream *stream = &exchange->stream;
    if (exchange->mirror)
        mirror_abandon(exchange);
    exchange_stop_handler(exchange);
    exchange_set_state(exchange, EXCHANGE_ENDED);
    if (exchange->body.first)
        body_chain_destroy(exchange);
    if (exchange->buffered_request)
        buffered_request_destroy(exchange);
    claim_release(exchange->env->claims, &exchange->claim);
    free(stream->script_root);
    stream->script_root = NULL;
    stream->refusal = (uint8_t)reason;
    if (stream->grpc)
        grpc_reply_settle(stream);
    if (hops_have_moved(exchange))
        hops_restore_request(exchange);
    exchange_count(exchange);
    ensure_chain(exchange);
    attempt_list_finish(&stream->attempts, stream->attempt, http_stream_now_ns(stream));
    filter_run_done(&exchange->filters, stream);
    if (stream->attempts)
        free(stream->attempts);
    if (exchange->hops.first.next)
        hops_destroy(exchange);
    if (exchange->restart)
        restart_destroy(exchange);
    if (exchange->newer_backends)
        backend_set_release(exchange->newer_backends);
}

static void close_stream(struct exchange *exchange, bool complete)
{
    exchange_cancel(exchange, (enum refusal)exchange->stream.refusal);
    exchange->downstream->close(exchange, complete);
}

void exchange_finish(struct exchange *exchange, bool complete)
{
    if (exchange->state == EXCHANGE_DIVERTING) {
        if (!hops_leave_response(exchange))
            exchange_refuse(exchange, (enum refusal)exchange->stream.refusal);
        return;
    }
    if (!exchange->body.first) {
        close_stream(exchange, complete);
        return;
    }
    exchange_stop_handler(exchange);
    exchange->upstream.accepts_body = false;
    if (body_chain_settle(exchange, complete))
        close_stream(exchange, !exchange->body.broken);
    else
        exchange->downstream->flow(exchange);
}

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

void exchange_respond(struct exchange *exchange, const struct config_answer *answer)
{
    if (exchange->state == EXCHANGE_DIVERTING && hops_leave_response(exchange))
        return;
    exchange_stop_handler(exchange);
    ensure_chain(exchange);
    if (answer->status >= 400) // before an error page changes the route
        exchange_record_failure(exchange);
    if (answer->status >= 400 && !answer->body && !answer->to &&
        hops_take_error_page(exchange, answer->status))
        return;
    if (exchange->stream.grpc && answer->status != 200)
        exchange_finish(exchange, grpc_reply_send(exchange, answer));
    else
        exchange_finish(exchange,
                        !exchange_has_responded(exchange) && local_reply_send(exchange, answer));
}

void exchange_refuse(struct exchange *exchange, enum refusal reason)
{
    struct http_stream *stream = &exchange->stream;
    if (reason == REFUSAL_BANNED || reason == REFUSAL_BLOCK_LIST) // before exchange_start()
        stream->grpc = grpc_is_call(&stream->request);
    if (stream->client_deadline && http_stream_now_ns(stream) >= stream->deadline_ns)
        reason = REFUSAL_GRPC_TIMEOUT;
    const struct config_answer plain = {.status = refusal_status(reason)};
    const struct backend *backend = exchange->stream.backend;
    bool has_page =
        backend && stream->proxied && backend->config->answer.status && plain.status >= 500;
    exchange->stream.refusal = (uint8_t)reason;
    exchange_respond(exchange, has_page ? &backend->config->answer : &plain);
}

void exchange_flow(struct exchange *exchange)
{
    if (exchange->body.first) {
        body_chain_flow(exchange);
        if (exchange->body.broken || exchange->state == EXCHANGE_DRAINING) {
            exchange_finish(exchange, true);
            return;
        }
    }
    if (exchange->state == EXCHANGE_WAITING && buffered_request_is_awaited(exchange))
        buffered_request_receive(exchange);
    else if (!exchange_is_handling(exchange) || exchange->handler->flow(exchange))
        exchange->downstream->flow(exchange);
}

static void resume_request(struct timer *timer, uint64_t now_ns, void *context);

// A pause does not count against the deadline, or a server would be blamed for it.
void exchange_pause(struct exchange *exchange, bool waits)
{
    struct http_stream *stream = &exchange->stream;
    exchange_set_state(exchange, waits ? EXCHANGE_WAITING : EXCHANGE_PAUSED);
    exchange->paused_ns = http_stream_now_ns(stream);
    timer_init(&exchange->pause_timer, resume_request);
    timer_start(transport_timers(stream->env->transport), &exchange->pause_timer,
                stream->resume_ns);
    exchange_flow(exchange);
}

static void resume_request(struct timer *timer, uint64_t now_ns, void *context)
{
    struct exchange *exchange = CONTAINER_OF(timer, struct exchange, pause_timer);
    if (exchange->stream.deadline_ns != DEADLINE_NONE)
        exchange->stream.deadline_ns += elapsed_ns(exchange->paused_ns, now_ns);
    if (exchange->state == EXCHANGE_PAUSED && exchange->stream.times.ready_ns) // it is intended
        exchange->stream.times.ready_ns = now_ns;
    exchange_set_state(exchange, EXCHANGE_ROUTING);
    hops_run(exchange);
}

static void wake_request(struct http_stream *stream)
{
    struct exchange *exchange = exchange_of_stream(stream);
    if (exchange->state == EXCHANGE_DRAINING) // it was refused while it waited
        return;
    CHECK(exchange->state == EXCHANGE_WAITING);
    resume_request(&exchange->pause_timer, http_stream_now_ns(stream), NULL);
}

const struct filter_host exchange_filter_host = {
    .wake = wake_request,
    .hold_body = buffered_request_hold,
    .fetch_start = filter_fetch_start,
    .fetch_end = filter_fetch_end,
};

void exchange_init(struct exchange *exchange, const struct downstream_ops *downstream,
                   struct upstream_origin *origin, uint64_t now_ns)
{
    memset(exchange, 0, offsetof(struct exchange, upstream) + UPSTREAM_ZEROED_SIZE);
    hops_init(exchange);
    exchange->filters.chain = NULL;
    exchange->downstream = downstream;
    exchange->origin = origin;
    exchange->stream.attempt = &exchange->upstream.dispatch.attempt;
    exchange->stream.deadline_ns = DEADLINE_NONE;
    exchange->stream.grpc_status = GRPC_NO_STATUS;
    exchange->backend = CONFIG_NONE;
    exchange->stream.times.began_ns = now_ns;
}

void exchange_bind(struct exchange *exchange, const struct exchange_env *env,
                   const struct config_listener *listener)
{
    CHECK(!exchange->env);
    exchange->env = env;
    exchange->stream.env = env->filters;
    exchange->stream.listener = listener;
}

void exchange_start(struct exchange *exchange)
{
    struct http_stream *stream = &exchange->stream;
    stream->times.whole_ns = http_stream_now_ns(stream);
    stream->times.ready_ns = http_has_body(&stream->request) ? 0 : stream->times.whole_ns;
    if (acme_challenges_are_active() && acme_reply_send(exchange))
        return;
    stream->grpc = grpc_is_call(&stream->request);
    if (http_has(&stream->request, HTTP_IF_MATCH)) // also on a route that does not compress
        compress_restore_etags(stream);
    hops_begin(exchange);
}

void exchange_drop_body(struct exchange *exchange, const struct body_slice *slice)
{
    if (slice->data.buffer)
        buffer_release(exchange_scratch(exchange)->buffers, slice->data.buffer);
}

bool exchange_filter_body(struct exchange *exchange, const struct body_slice *slice)
{
    struct http_stream *stream = &exchange->stream;
    CHECK(exchange_is_handling(exchange));
    stream->body_ended = slice->end;
    if (slice->data.buffer) {
        enum filter_verdict verdict =
            filter_run_request_body(&exchange->filters, stream, piece_span(&slice->data));
        stream->body_bytes += slice->data.size;
        if (verdict == FILTER_RESPOND) {
            exchange_drop_body(exchange, slice);
            return false;
        }
    }
    if (exchange->mirror)
        mirror_add_body(exchange, slice);
    return true;
}

bool exchange_receive_body(struct exchange *exchange, const struct body_slice *slice)
{
    if (slice->end)
        exchange->stream.times.ready_ns = http_stream_now_ns(&exchange->stream);
    if (exchange->restart && restart_keep_body(exchange, slice))
        return true;
    bool is_held = exchange->buffered_request && buffered_request_is_held(exchange);
    bool has_reader = is_held || (exchange_is_handling(exchange) && exchange->handler->body);
    if (!has_reader || exchange->state == EXCHANGE_DRAINING || exchange->drops_body) {
        exchange_drop_body(exchange, slice);
        return true;
    }
    struct body_slice last;
    struct http_message trailers;
    if (slice->trailers) {
        last = *slice;
        trailers = *slice->trailers;
        identity_headers_clean_trailers(&exchange->stream, &trailers);
        last.trailers = trailers.field_count > 0 ? &trailers : NULL;
        slice = &last;
    }
    if (!is_held && !exchange_filter_body(exchange, slice)) {
        exchange_refuse(exchange, (enum refusal)exchange->stream.refusal);
        return false;
    }
    if (is_held ? buffered_request_add(exchange, slice) : exchange->handler->body(exchange, slice))
        return true;
    exchange_refuse(exchange, REFUSAL_NO_MEMORY);
    return false;
}

enum exchange_half_close exchange_half_close(struct exchange *exchange)
{
    if (exchange_is_handling(exchange))
        return exchange->handler->half_close ? exchange->handler->half_close(exchange)
                                             : HALF_CLOSE_IGNORED;
    if (exchange->state == EXCHANGE_DRAINING)
        return HALF_CLOSE_IGNORED;
    if (exchange->state == EXCHANGE_WAITING)
        return HALF_CLOSE_TOLERATED;
    // A filter has paused the request.
    exchange->upstream.origin_closed = true;
    const struct config_backend *backends = exchange->stream.env->config->backends;
    return exchange->stream.proxied &&
                   backends[exchange->backend].abort_on_close != CONFIG_OVERRIDE_OFF
               ? HALF_CLOSE_ABORTS
               : HALF_CLOSE_IGNORED;
}
