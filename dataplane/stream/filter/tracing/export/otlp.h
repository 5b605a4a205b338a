// The protobuf encoding of OTLP traces (opentelemetry/proto/trace/v1/trace.proto). Pure.
//
// An encoded span is a complete `ScopeSpans.spans` field, so a batch is the concatenation of spans
// between otlp_batch_begin() and otlp_batch_end(). The caller provides enough capacity.
#pragma once

#include "base/bytes/byte_writer.h"

#define OTLP_TEXT_MAX       512U  // bytes of a string value; a longer one is cut
#define OTLP_BATCH_HEAD_MAX 4096U // what otlp_batch_begin() writes

enum otlp_span_kind {
    OTLP_INTERNAL = 1,
    OTLP_SERVER = 2,
    OTLP_CLIENT = 3,
};

struct otlp_span {
    const uint64_t *trace_id; // two halves, the high one first
    uint64_t id;
    uint64_t parent_id; // 0: it is the root
    bool parent_is_remote;
    enum otlp_span_kind kind;
    const char *name;
    uint64_t start_ns, end_ns; // since 1970-01-01 UTC
    const char *error;         // `error.type`, which also sets the span's status; NULL: none
};

// Attributes follow. Returns the argument for otlp_span_end().
size_t otlp_span_begin(struct byte_writer *writer, const struct otlp_span *span);
void otlp_span_end(struct byte_writer *writer, size_t begin);

// Adds an attribute to the open span, unless `value` is empty. Invalid UTF-8 becomes U+FFFD,
// because a decoder would reject the whole batch for it.
void otlp_add_text(struct byte_writer *writer, const char *key, struct span value);
void otlp_add_number(struct byte_writer *writer, const char *key, uint64_t value);

struct otlp_resource {
    const char *service_name, *service_version, *instance_id;
};

// Starts an ExportTraceServiceRequest in an empty writer. Returns the argument for
// otlp_batch_end().
size_t otlp_batch_begin(struct byte_writer *writer, const struct otlp_resource *resource);
void otlp_batch_end(struct byte_writer *writer, size_t begin);

struct otlp_partial_success {
    uint64_t rejected_spans;
    struct span message; // borrowed from the response
};

// Reads an ExportTraceServiceResponse. What is missing or malformed reads as zero.
struct otlp_partial_success otlp_parse_response(struct span body);
