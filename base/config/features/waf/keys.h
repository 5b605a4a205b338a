// The keys of the firewall in the records of base/config/schema.
#pragma once

#define ROOT_KEY_WAF                      \
    {.key = "waf",                        \
     .type = SCHEMA_RECORD,               \
     AT(config, waf),                     \
     .absent = "the OWASP Core Rule Set", \
     .record = &schema_waf,               \
     .help = "The rule files of the web application firewall."}

#define LISTENER_KEY_WAF                \
    {.key = "waf",                      \
     .type = SCHEMA_RECORD,             \
     AT(config_listener, defaults.waf), \
     .absent = "off",                   \
     .record = &schema_route_waf,       \
     .help = "The firewall for every request, unless its route has its own."}

#define ROUTE_KEY_WAF                                                                           \
    {.key = "waf",                                                                              \
     .type = SCHEMA_RECORD,                                                                     \
     AT(config_http_route, waf),                                                                \
     .absent = "that of the listener",                                                          \
     .record = &schema_route_waf,                                                               \
     .help = "Inspects requests with the web application firewall. Its keys override those of " \
             "the listener, and its lists add to them."}
