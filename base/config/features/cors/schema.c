// `cors` of routes.
#include "base/config/schema/schema_table_priv.h"

#define NAMES_AT(member, count, max)                                                          \
    .type = SCHEMA_TEXT, LIST_AT(config_cors, member, count), .items_max = (max), .least = 1, \
    .most = 64

static const struct schema_field cors_fields[] = {
    {.key = "origins",
     .type = SCHEMA_TEXT,
     LIST_AT(config_cors, origins, origin_count),
     .required = true,
     .items_max = 256,
     .least = 1,
     .most = 300,
     .help = "The origins whose pages may read the responses: `https://app.example.com`, "
             "`https://*.example.com` for all subdomains, or `*` for all origins."},
    {.key = "credentials",
     SWITCH_AT(config_cors, credentials),
     .initial = "off",
     .help = "These pages may use the browser's cookies and stored logins. A token that a script "
             "puts into a header does not need this."},
    {.key = "methods",
     NAMES_AT(methods, method_count, 32),
     .condition = true,
     .absent = "the route's `methods`, or else `GET`, `HEAD`, `POST`, `PUT`, `PATCH` and `DELETE`",
     .help = "The methods that a preflight may ask for. `GET` includes `HEAD`."},
    {.key = "headers",
     NAMES_AT(headers, header_count, 64),
     .condition = true,
     .absent = "any",
     .help = "The request headers that a preflight may ask for. A JSON body needs `Content-Type`."},
    {.key = "expose-headers",
     NAMES_AT(exposed_headers, exposed_header_count, 32),
     .absent = "none",
     .help = "The response headers that scripts may read, besides `Content-Type` and the others "
             "that browsers always show. `*` stands for all."},
    {.key = "max-age",
     DURATION_AT(config_cors, max_age_ns, 0, DAY),
     .initial = "1h",
     .help = "How long a browser may reuse the result of a preflight, rounded down to seconds."},
};

const struct schema_record schema_cors = {
    .name = "cors",
    .path = "routes[].cors",
    RECORD(config_cors, cors_fields),
    .help = "Cross-origin resource sharing, as the Fetch standard defines it."};
