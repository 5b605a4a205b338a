#include "dataplane/stream/body/filters.h"

#include <stdlib.h>

// The filters of FILTER_LIST. The table is in this module because some filters are.
#define FILTER_ADDRESS(name) &filter_##name,
const struct filter *const filter_table[FILTER_COUNT] = {FILTER_LIST(FILTER_ADDRESS)};

static const struct body_filter header_filters = {.start = exchange_edit_headers};

// From the handler to the codec.
static const struct body_filter *const filters[] = {
    &body_filter_intercept,       // error pages and X-Accel-Redirect
    &header_filters,              // the `response_headers` hooks, for every response
    &body_filter_replace,         // `replace-text`
    &body_filter_template_buffer, // frees the server of an ESI template
    &body_filter_esi,             // assembles a page
    &body_filter_compress,        // encodes the body
    &body_filter_multipart,       // cuts several ranges out of the body
    &body_filter_buffer,          // `buffering` and `bandwidth`
};

#define FILTERS COUNT_OF(filters)
_Static_assert(1ULL << FILTERS <= BODY_SET_REQUIRED, "a set has a bit for each filter");

static uint32_t set_for(const struct config *config, const struct config_listener *listener,
                        const struct config_http_route *route)
{
    uint32_t set = 0;
    for (uint32_t i = 0; i < FILTERS; i++) {
        enum body_need need =
            filters[i]->need ? filters[i]->need(config, listener, route) : BODY_UNUSED;
        if (need != BODY_UNUSED)
            set |= 1U << i | (need == BODY_REQUIRED ? BODY_SET_REQUIRED : 0);
    }
    return set;
}

struct body_plan *body_chain_plan(const struct config *config)
{
    const uint32_t routes = config->http_route_count, count = routes + config->listener_count;
    struct body_plan *plan = malloc(sizeof(*plan) + count * sizeof(plan->sets[0]));
    if (!plan)
        return NULL;
    *plan = (struct body_plan){.filters = filters};
    for (uint32_t i = 0; i < FILTERS; i++)
        plan->always |= (uint32_t)(filters[i] == &header_filters) << i;
    for (uint32_t i = 0; i < count; i++)
        plan->sets[i] = i < routes ? set_for(config, NULL, &config->http_routes[i])
                                   : set_for(config, &config->listeners[i - routes], NULL);
    return plan;
}
