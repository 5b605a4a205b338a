// Bounds the frames that cost work but carry no request or data (RFC 9113 section 10.5). Each kind
// has a token bucket per connection. Tokens come with time, and with each frame of ours to which a
// peer may react, so a busy connection never runs out.
#include "base/os/clock.h"
#include "dataplane/stream/http2/http2_priv.h"

#define STEP_NS (100ULL * NANOSECONDS_PER_MILLISECOND)

#define INDEX(cause) ((cause) - HTTP2_CAUSE_RESETS)

static const struct {
    uint16_t burst;    // at the start, and the most that time gives
    uint16_t per_step; // tokens
    uint16_t max;      // with earned tokens
} rates[HTTP2_RATES] = {
    [INDEX(HTTP2_CAUSE_RESETS)] = {1000, 10, 2000},
    [INDEX(HTTP2_CAUSE_PINGS)] = {1000, 10, 2000},
    [INDEX(HTTP2_CAUSE_SETTINGS)] = {1000, 1, 1000},
    // A peer may acknowledge a whole window of short DATA frames one by one.
    [INDEX(HTTP2_CAUSE_EMPTY_FRAMES)] = {1000, 10, UINT16_MAX},
};

void rates_init(struct http2_session *session)
{
    session->refilled_ns = transport_now_ns(session->worker->transport);
    for (uint32_t i = 0; i < HTTP2_RATES; i++)
        session->tokens[i] = rates[i].burst;
}

static void add(uint16_t *tokens, uint64_t count, uint16_t max)
{
    if (*tokens < max)
        *tokens = *tokens + count < max ? (uint16_t)(*tokens + count) : max;
}

bool rates_take(struct http2_session *session, enum http2_cause cause)
{
    uint64_t steps =
        (transport_now_ns(session->worker->transport) - session->refilled_ns) / STEP_NS;
    session->refilled_ns += steps * STEP_NS;
    for (uint32_t i = 0; steps > 0 && i < HTTP2_RATES; i++)
        add(&session->tokens[i], steps * rates[i].per_step, rates[i].burst);
    if (session->tokens[INDEX(cause)] == 0) {
        http2_session_close(session, cause);
        return false;
    }
    session->tokens[INDEX(cause)]--;
    return true;
}

static void earn(struct http2_session *session, enum http2_cause cause, uint64_t count)
{
    add(&session->tokens[INDEX(cause)], count, rates[INDEX(cause)].max);
}

void rates_earn(struct http2_session *session, const nghttp2_frame_hd *sent)
{
    if (sent->type == NGHTTP2_SETTINGS) {
        earn(session, HTTP2_CAUSE_SETTINGS, !(sent->flags & NGHTTP2_FLAG_ACK));
        return;
    }
    if (sent->type == NGHTTP2_HEADERS)
        earn(session, HTTP2_CAUSE_RESETS, 1);
    earn(session, HTTP2_CAUSE_PINGS, 1); // gRPC measures the bandwidth with them
    earn(session, HTTP2_CAUSE_EMPTY_FRAMES, 4 + sent->length / 512);
}
