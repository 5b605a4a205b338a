// Tracing on the main thread: the exporter, which starts with the first configuration that has
// tracing, and the collector of each configuration.
#include <stdlib.h>

#include "dataplane/stream/filter/tracing/tracing_priv.h"

// In the order of struct tracing_counts.
static const struct stats_family families[] = {
    {"weir_tracing_spans_total", "Spans of requests that were selected for export.", STATS_COUNTER,
     1, false},
    {"weir_tracing_dropped_spans_total", "Spans dropped because a worker's queue was full.",
     STATS_COUNTER, 1, true},
    {"weir_tracing_exported_spans_total", "Spans that the collector accepted.", STATS_COUNTER, 1,
     true},
    {"weir_tracing_failed_spans_total",
     "Spans that the collector rejected, or that were given up after retries.", STATS_COUNTER, 1,
     true},
    {"weir_tracing_export_errors_total", "Requests to the collector that failed.", STATS_COUNTER, 1,
     true},
    {"weir_tracing_client_limited_total",
     "Requests whose sampled flag was not followed because of max-client-sampled.", STATS_COUNTER,
     1, true},
};

enum error trace_destination_create(const struct config *config, void **shared, char *errbuf)
{
    if (!config->stream.tracing.endpoint)
        return ERROR_NONE;
    struct trace_destination *destination = *shared = calloc(1, sizeof(*destination));
    return destination ? trace_collector_create(config, &destination->collector, errbuf)
                       : ERROR_NO_MEMORY;
}

void trace_destination_destroy(void *shared)
{
    trace_collector_destroy(((struct trace_destination *)shared)->collector);
    free(shared);
}

static void check(const struct config *config, struct reader *reader)
{
    trace_collector_validate(&config->stream.tracing, reader);
}

static enum error prepare(const struct service_context *context, char *errbuf)
{
    struct trace_destination *destination = context->shared;
    struct trace_exporter **exporter = context->state;
    if (!destination)
        return ERROR_NONE;
    enum error error =
        *exporter
            ? ERROR_NONE
            : trace_exporter_create(context->workers,
                                    (struct tracing_counts *)service_slot(context, 0, 0), exporter);
    if (error)
        return error_explain(errbuf, ERRBUF_SIZE, error, "cannot start the trace exporter: %s",
                             error_text(error));
    destination->exporter = *exporter;
    return ERROR_NONE;
}

// Without tracing, the last collector still gets the spans of requests in flight.
static void commit(const struct service_context *context)
{
    struct trace_destination *destination = context->shared;
    if (!destination)
        return;
    trace_exporter_direct(destination->exporter, destination->collector);
    destination->collector = NULL;
}

static void stop(void *state)
{
    trace_exporter_destroy(*(struct trace_exporter **)state);
}

const struct filter_service tracing_service = {
    .state_size = sizeof(struct trace_exporter *),
    .metrics = {METRIC_FAMILIES(families)},
    .check = check,
    .prepare = prepare,
    .commit = commit,
    .stop = stop,
};
