// The `traceparent` header of W3C Trace Context (https://www.w3.org/TR/trace-context-2/). Pure.
#pragma once

#include "base/bytes/span.h"

#define TRACE_ID_TEXT_SIZE    32U
#define TRACEPARENT_TEXT_SIZE 55U

#define TRACEPARENT_SAMPLED 0x01U
#define TRACEPARENT_RANDOM  0x02U // the trace ID is random

struct traceparent {
    uint64_t trace_id[2]; // the high half first; not both 0
    uint64_t span_id;     // not 0
    uint8_t flags;        // only those defined above
};

// Returns false if the header is invalid. A later version is read as far as version 00 goes.
bool traceparent_parse(struct span text, struct traceparent *parent);

// These two write no terminator.
void traceparent_format(const struct traceparent *parent, char out[static TRACEPARENT_TEXT_SIZE]);
void trace_id_format(const uint64_t trace_id[static 2], char out[static TRACE_ID_TEXT_SIZE]);
