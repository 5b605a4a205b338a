// The body filters. The table in filters.c gives their order.
#pragma once

#include "dataplane/stream/exchange/handler.h"

extern const struct body_filter body_filter_intercept;
extern const struct body_filter body_filter_replace;
extern const struct body_filter body_filter_template_buffer;
extern const struct body_filter body_filter_esi;
extern const struct body_filter body_filter_compress;
extern const struct body_filter body_filter_multipart;
extern const struct body_filter body_filter_buffer;

// Returns `exchange_env.body_filters`, for free(), or NULL if out of memory.
struct body_plan *body_chain_plan(const struct config *config);

// Implements body_filter.need for the filters of ESI.
enum body_need esi_need(const struct config *config, const struct config_listener *listener,
                        const struct config_http_route *route);

// Discards the response whose headers are being sent, and repeats the request without its range and
// conditions. ERROR_NO_MEMORY.
enum error intercept_repeat(struct exchange *exchange);

extern const struct filter *const filter_table[FILTER_COUNT];
