// The warnings and the files of `stream.tracing`. The data plane checks the files' contents.
#include <string.h>

#include "base/config/files.h"
#include "base/config/validate/validate_priv.h"

static void visit_files(const struct config_file_walk *walk, const struct config *config)
{
    const struct config_tracing *tracing = &config->stream.tracing;
    config_offer_input(walk, &tracing->headers_file, tracing, "stream.tracing.headers-file");
    config_offer_dated(walk, &tracing->ca_file, tracing, "stream.tracing.ca-file", CONFIG_DATES_CA);
}

static void review(struct reader *reader)
{
    const struct config_stream *stream = &reader->config->stream;
    const struct config_access_log *log = &stream->access_log;
    if (log->format && strstr(log->format, "{trace_id}") && !stream->tracing.endpoint)
        warn(reader, validate_node_of(reader, &log->format, log),
             "`{trace_id}` is empty without tracing\nadd `stream.tracing`");
}

const struct config_feature config_feature_tracing = {
    .review = review,
    .visit_files = visit_files,
};
