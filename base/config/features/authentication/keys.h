// The keys of authentication in the records of base/config/schema.
#pragma once

#define ROOT_KEY_AUTHENTICATION                              \
    {.key = "authentication",                                \
     .type = SCHEMA_RECORD,                                  \
     LIST_AT(config, authentications, authentication_count), \
     .items_max = CONFIG_AUTHENTICATIONS_MAX,                \
     .absent = "none",                                       \
     .record = &schema_authentication,                       \
     .help = "Ways to identify clients."}

#define LISTENER_KEY_AUTHENTICATION                                                             \
    {.key = "authentication",                                                                   \
     .type = SCHEMA_REFERENCE,                                                                  \
     LIST_AT(config_listener, defaults.authentications, defaults.written.authentication_count), \
     .of = "authentication",                                                                    \
     .may_be_off = true,                                                                        \
     .condition = true,                                                                         \
     .items_max = CONFIG_ROUTE_AUTHENTICATIONS_MAX,                                             \
     .absent = "none",                                                                          \
     .help = "The login for every request, unless its route has its own."}

#define LISTENER_KEY_REQUIRE                \
    {.key = "require",                      \
     .type = SCHEMA_RECORD,                 \
     AT(config_listener, defaults.require), \
     .absent = "any authenticated client",  \
     .record = &schema_require,             \
     .help = "The users, scopes, roles or claims that the listener's `authentication` admits."}

#define ROUTE_KEY_AUTHENTICATION                                                                 \
    {.key = "authentication",                                                                    \
     .type = SCHEMA_REFERENCE,                                                                   \
     LIST_AT(config_http_route, authentications, written.authentication_count),                  \
     .of = "authentication",                                                                     \
     .may_be_off = true,                                                                         \
     .condition = true,                                                                          \
     .items_max = CONFIG_ROUTE_AUTHENTICATIONS_MAX,                                              \
     .absent = "that of the listener",                                                           \
     .help = "One of these entries must accept the client. They are tried in this order. `off` " \
             "opens the route to all."}

#define ROUTE_KEY_REQUIRE                                                          \
    {.key = "require",                                                             \
     .type = SCHEMA_RECORD,                                                        \
     AT(config_http_route, require),                                               \
     .absent = "that of the listener, if the route inherits its `authentication`", \
     .record = &schema_require,                                                    \
     .help = "The users, scopes, roles or claims that the route admits."}
