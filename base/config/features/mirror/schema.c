// `mirror` of routes.
#include "base/config/schema/schema_table_priv.h"

static const struct schema_field mirror_fields[] = {
    {.key = "backend",
     REFERENCE_AT(config_mirror, backend, "backends"),
     .required = true,
     .help = "The backend that gets the copies."},
    {.key = "percent",
     COUNT_AT(config_mirror, percent, 0, 100),
     .initial = "100",
     .help = "The share of requests that is copied, chosen at random."},
    {.key = "max-body-size",
     SIZE_AT(config_mirror, body_bytes, 0, 1024 * MEBI),
     .initial = "1MiB",
     .help = "A request with a larger body is not copied."},
    {.key = "timeout",
     DURATION_AT(config_mirror, timeout_ns, MILLISECOND, 3600 * SECOND),
     .initial = "10s",
     .help = "The time from sending a copy to the end of its response, including all attempts."},
};

const struct schema_record schema_mirror = {
    .name = "mirror",
    .path = "routes[].mirror",
    RECORD(config_mirror, mirror_fields),
    .help = "Copies of requests for another backend, whose responses are discarded."};
