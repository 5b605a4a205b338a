// What the filters that change the content of a response have in common. The new content has
// another length, so the server's validators and ranges do not describe it.
//
// Each such filter has two parts. An HTTP filter chooses the responses and edits their headers,
// before `response-headers` and compression see them. A body filter then makes the content.
#pragma once

#include "dataplane/stream/exchange/handler.h"

enum body_coding {
    BODY_CODING_NONE, // the body is not read
    BODY_CODING_PLAIN,
    BODY_CODING_GZIP,
};

// For the HTTP filter.

// Implements filter.upstream_headers. A compressed object would have to be decoded for every hit.
void transform_ask_for_identity(struct http_stream *stream, void *state,
                                struct header_edits *edits);
// Returns false for Weir's own errors, gRPC and tunnels.
bool transform_may_apply(struct http_stream *stream, const struct http_message *response);
// Returns how a body is read, by its Content-Encoding. BODY_CODING_NONE: it cannot be decoded.
enum body_coding transform_coding_of(const struct http_message *response,
                                     const struct header_edits *edits);
// Removes the headers that describe the server's bytes.
void transform_edit_headers(const struct http_message *response, bool keeps_last_modified,
                            struct header_edits *edits);

// For `start` of the body filter.

// Returns true if the server may have applied one of the request's `conditions` to content that
// the filter changes. The caller then returns intercept_repeat().
bool transform_must_repeat(const struct exchange *exchange, enum body_coding coding,
                           uint64_t conditions, const struct http_message *response,
                           const struct header_edits *edits);
// Makes the length of the body unknown, also for HEAD.
void transform_drop_length(struct http_message *response);
// Returns the size of the next slice of output.
uint32_t transform_window(struct body_link *link);
