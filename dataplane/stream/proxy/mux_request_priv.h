// A request on one stream of a multiplexed connection. The HTTP/2 and HTTP/3 codecs share this
// link between a stream and its exchange.
#pragma once

#include "dataplane/stream/proxy/client_priv.h"

// The size to which the receive window of a fast upload grows. That is more than a Linux sender
// has in flight by default.
#define UPLOAD_WINDOW_MAX (8U * 1024U * 1024U)

struct mux_request;

enum mux_end {
    MUX_COMPLETE, // the queued response is still sent
    MUX_FAILED,
    MUX_CANCELLED,
    MUX_REFUSED, // the request was not processed, so the client may repeat it
};

// A codec's functions. Those of a stream work as their namesakes in http2.h do.
struct mux_ops {
    enum http_version version;
    void (*adopt)(void *stream, struct mux_request *request);
    bool (*read)(void *stream, struct field_trailers *trailers, struct body_slice *slice);
    enum body_presence (*peek)(void *stream);
    void (*receive)(void *stream, bool wanted);
    bool (*can_send)(const void *stream);
    uint32_t (*window)(void *stream);
    enum error (*send_response)(void *stream, const struct field_response *response);
    bool (*send_body)(void *stream, const struct body_slice *slice);
    void (*release)(void *stream, enum mux_end end);
    struct connection *(*to_connection)(void *stream); // NULL: the codec has no tunnels

    uint64_t (*round_trip_ns)(const struct client *client);
    bool (*covers_host)(const struct client *client, struct span host);
    bool (*describe)(const struct http_peer *peer, enum http_peer_property property, char *out,
                     size_t size);
};

static inline uint32_t mux_max_header_bytes(const struct config_client_limits *limits)
{
    return limits->head_bytes < HTTP_HEAD_SIZE_MAX ? (uint32_t)limits->head_bytes
                                                   : HTTP_HEAD_SIZE_MAX;
}

// Starts the exchange of a new stream, or releases the stream. `window` is the number of bytes that
// the client may still send without further credit.
void mux_request_begin(struct client *client, const struct mux_ops *ops, void *stream,
                       struct field_head *head, uint32_t window);

// Each of these may end the request, which releases its stream.
void mux_request_receive(struct mux_request *request, const struct body_slice *slice);
void mux_request_flow(struct mux_request *request);
void mux_request_abort(struct mux_request *request, enum refusal reason);
void mux_request_end_if_banned(struct mux_request *request);

struct exchange *mux_request_exchange(struct mux_request *request);

// Completes a view that has `streams` with the state of a connection's oldest request, or NULL.
void mux_request_show(const struct mux_request *request, struct proxy_client_view *view);
