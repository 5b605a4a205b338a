// `stream.tracing`.
#include "base/config/schema/schema_table_priv.h"

static const struct schema_field tracing_fields[] = {
    {.key = "endpoint",
     .type = SCHEMA_TEXT,
     AT(config_tracing, endpoint),
     .secret = SCHEMA_SECRET_QUERY,
     .required = true,
     .least = 1,
     .most = 1023,
     .help = "The URL of an OTLP/HTTP collector, such as `http://127.0.0.1:4318`. A URL without a "
             "path gets `/v1/traces`."},
    {.key = "service-name",
     .type = SCHEMA_TEXT,
     AT(config_tracing, service_name),
     .least = 1,
     .most = 255,
     .initial = "weir",
     .help = "The `service.name` of the spans."},
    {.key = "sample-one-in",
     COUNT_AT(config_tracing, sample_one_in, 0, 1000000000),
     .initial = "100",
     .help = "One in this many requests is traced at random. 0: none. Errors and slow requests are "
             "always traced."},
    {.key = "slow-threshold",
     DURATION_AT(config_tracing, slow_ns, MILLISECOND, DAY),
     .initial = "1s",
     .help = "A request that takes this long, from its first byte to the last byte of the "
             "response, is always traced."},
    {.key = "max-client-sampled",
     COUNT_AT(config_tracing, max_client_sampled, 0, 1000000),
     .initial = "100",
     .help = "The most requests per second that the node traces because the `traceparent` of an "
             "untrusted client has the sampled flag. Further ones are sampled by rate. The flag of "
             "`trusted-proxies` is always followed."},
    {.key = "headers-file",
     PATH_AT(config_tracing, headers_file),
     .absent = "none",
     .help = "A file of headers for the collector, one on each line, such as `Authorization: "
             "Bearer TOKEN`. Every reload reads it."},
    {.key = "ca-file",
     PATH_AT(config_tracing, ca_file),
     .absent = "the system's CAs",
     .help = "A PEM file of the CAs that verify the collector."},
    {.key = "timeout",
     DURATION_AT(config_tracing, timeout_ns, 10 * MILLISECOND, 60 * SECOND),
     .initial = "10s",
     .help = "The time limit of one request to the collector."},
};

const struct schema_record schema_tracing = {
    .name = "tracing",
    .path = "stream.tracing",
    RECORD(config_tracing, tracing_fields),
    .help = "OpenTelemetry traces of HTTP requests; see [tracing.md](../topics/tracing.md). "
            "Tracing never "
            "delays a request: spans that cannot be exported in time are dropped and counted."};
