// The body filters. The table in chain.c gives their order.
#pragma once

#include "dataplane/stream/exchange/body/chain.h"

extern const struct body_filter body_filter_intercept;
extern const struct body_filter body_filter_replace;
extern const struct body_filter body_filter_template_buffer;
extern const struct body_filter body_filter_esi;
extern const struct body_filter body_filter_compress;
extern const struct body_filter body_filter_multipart;
extern const struct body_filter body_filter_buffer;

// Implements body_filter.need for the filters of ESI.
enum body_need esi_need(const struct config *config, const struct config_listener *listener,
                        const struct config_http_route *route);

// Discards the response whose headers are being sent. hops_leave_response() follows when the
// handler has ended. ERROR_NO_MEMORY.
enum error intercept_divert(struct exchange *exchange);
