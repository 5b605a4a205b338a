// The life cycle of an exchange.
#include "dataplane/stream/exchange/exchange_priv.h"

#define TO(state) (1U << EXCHANGE_##state)

// The states that may follow each state. A handler is stopped before its exchange ends.
static const uint8_t transitions[] = {
    [EXCHANGE_ROUTING] = TO(PAUSED) | TO(WAITING) | TO(HANDLING) | TO(DRAINING) | TO(ENDED),
    [EXCHANGE_PAUSED] = TO(ROUTING) | TO(DRAINING) | TO(ENDED),
    [EXCHANGE_WAITING] = TO(ROUTING) | TO(DRAINING) | TO(ENDED),
    [EXCHANGE_HANDLING] = TO(ROUTING) | TO(DIVERTING) | TO(RESPONDING),
    [EXCHANGE_DIVERTING] = TO(ROUTING),
    [EXCHANGE_RESPONDING] = TO(DRAINING),
    [EXCHANGE_DRAINING] = TO(ENDED),
    [EXCHANGE_ENDED] = 0,
};

void exchange_set_state(struct exchange *exchange, enum exchange_state state)
{
    CHECK(transitions[exchange->state] & 1U << state);
    if (exchange->state == EXCHANGE_PAUSED || exchange->state == EXCHANGE_WAITING)
        timer_cancel(transport_timers(exchange->stream.env->transport), &exchange->pause_timer);
    exchange->state = (uint8_t)state;
    if (exchange_has_responded(exchange) && !exchange->stream.times.responded_ns)
        exchange->stream.times.responded_ns = http_stream_now_ns(&exchange->stream);
}

void exchange_stop_handler(struct exchange *exchange)
{
    if (!exchange_is_handling(exchange))
        return;
    exchange_set_state(exchange,
                       exchange_has_responded(exchange) ? EXCHANGE_DRAINING : EXCHANGE_ROUTING);
    exchange->handler->stop(exchange);
}

const char *exchange_state(const struct exchange *exchange)
{
    if (exchange_has_responded(exchange))
        return "answering";
    if (exchange->body_awaited)
        return "reading";
    return exchange_is_handling(exchange) && exchange->handler->state
               ? exchange->handler->state(exchange)
               : "waiting";
}
