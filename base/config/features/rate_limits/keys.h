// The keys of rate limits in the records of base/config/schema.
#pragma once

#define ROOT_KEY_RATE_LIMITS                         \
    {.key = "rate-limits",                           \
     .type = SCHEMA_RECORD,                          \
     LIST_AT(config, rate_limits, rate_limit_count), \
     .items_max = CONFIG_RATE_LIMITS_MAX,            \
     .absent = "none",                               \
     .record = &schema_rate_limit,                   \
     .help = "Limits on requests and connections."}

#define ROOT_KEY_RATE_LIMIT_STORE             \
    {.key = "rate-limit-store",               \
     .type = SCHEMA_RECORD,                   \
     AT(config, rate_limit_store),            \
     .absent = "each node counts separately", \
     .record = &schema_limit_store,           \
     .help = "The Valkey or Redis server through which nodes share their rate limits."}

#define LISTENER_KEY_RATE_LIMITS                              \
    {.key = "rate-limits",                                    \
     .type = SCHEMA_REFERENCE,                                \
     LIST_AT(config_listener, rate_limits, rate_limit_count), \
     .of = "rate-limits",                                     \
     .items_max = CONFIG_NAMED_LIMITS_MAX,                    \
     .absent = "none",                                        \
     .help = "The limits on every request, or for `protocol: tcp` and `tls` on every connection."}

#define ROUTE_KEY_RATE_LIMITS                                                                   \
    {.key = "rate-limits",                                                                      \
     .type = SCHEMA_REFERENCE,                                                                  \
     LIST_AT(config_http_route, rate_limits, written.rate_limit_count),                         \
     .of = "rate-limits",                                                                       \
     .may_be_off = true,                                                                        \
     .items_max = CONFIG_NAMED_LIMITS_MAX,                                                      \
     .absent = "none",                                                                          \
     .help = "The limits on the route's requests, in addition to those of the listener. `off` " \
             "exempts the route from those."}

#define ROUTE_KEY_RATE_LIMIT_COST                                                              \
    {.key = "rate-limit-cost",                                                                 \
     .type = SCHEMA_COUNT,                                                                     \
     AT(config_http_route, rate_limit_cost),                                                   \
     .least = 1,                                                                               \
     .most = 10000,                                                                            \
     .absent = "1",                                                                            \
     .help = "How many requests one request counts as, in the limits of the route and of the " \
             "listener. A `concurrent` limit always counts 1."}
