// Passes the request body from the codec through the filters, and on to the handler.
#include "dataplane/stream/exchange/move/move_priv.h"
#include "dataplane/stream/filter/auth/identity_headers.h"

void exchange_drop_body(struct exchange *exchange, const struct body_slice *slice)
{
    if (slice->data.buffer)
        buffer_release(exchange_memory(exchange), slice->data.buffer);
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
        exchange->env->mirroring->add_body(exchange, slice);
    return true;
}

bool exchange_receive_body(struct exchange *exchange, const struct body_slice *slice)
{
    if (slice->end)
        exchange->stream.times.ready_ns = http_stream_now_ns(&exchange->stream);
    if (exchange->restart && exchange->restart->has_body) { // until exchange_start_body()
        exchange->restart->body_ended = slice->end;
        replay_keep(&exchange->restart->body, exchange_scratch(exchange), slice);
        exchange_drop_body(exchange, slice);
        return true;
    }
    bool is_held = exchange->body_held;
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
    if (is_held ? exchange->env->buffering->add(exchange, slice)
                : exchange->handler->body(exchange, slice))
        return true;
    exchange_refuse(exchange, REFUSAL_NO_MEMORY);
    return false;
}

bool exchange_start_body(struct exchange *exchange)
{
    struct restart *restart = exchange->restart;
    if (!restart || !restart->has_body)
        return exchange->downstream->start_body(exchange);
    if (restart->body.lost) {
        exchange_refuse(exchange, REFUSAL_NO_MEMORY);
        return false;
    }
    struct buffers *buffers = exchange_memory(exchange);
    struct replay body = restart->body; // the trailers must outlive the exchange
    struct http1_trailers trailers;
    const struct body_slice slice = replay_slice(&body, restart->body_ended, &trailers);
    restart->has_body = false;
    restart->body = (struct replay){.lost = false};
    bool continues = (!slice.data.buffer && !slice.end) || exchange_receive_body(exchange, &slice);
    replay_drop(&body, buffers);
    return continues;
}
