// Expands templates for a stream. Values are stored in the worker's expansion buffer, and are valid
// until the header block of `edits` is serialized.
#pragma once

#include "dataplane/stream/filter/filter.h"
#include "dataplane/stream/route/matcher.h"

// Returns what templates and conditions know of the stream.
struct template_input http_stream_variables(struct http_stream *stream);

// Returns false if the value is too long, or is not allowed where it would stand.
bool http_stream_expand(struct http_stream *stream, const struct text_template *template,
                        struct header_edits *edits, struct span *value);

// Sets the target and the authority that the server gets, if the stream's route changes them.
// Returns false if a template fails.
bool http_stream_rewrite(struct http_stream *stream, struct header_edits *edits,
                         struct http_changes *changes);

// Applies a list of `request-headers`.
void header_edits_apply(struct http_stream *stream, const struct edit_templates *list,
                        struct header_edits *edits);

// Returns true if the client uses HTTPS, with Weir or with a trusted proxy in front of it.
bool http_stream_is_https(const struct http_stream *stream);

// Returns the free part of the expansion buffer.
static inline struct byte_writer expansion_begin(const struct http_stream *stream,
                                                 const struct header_edits *edits)
{
    return (struct byte_writer){.data = stream->env->expansions + edits->expanded_size,
                                .capacity = EXPANSIONS_SIZE - edits->expanded_size};
}

// Keeps what was written since expansion_begin(), and returns it.
static inline struct span expansion_end(struct header_edits *edits, const struct byte_writer *out)
{
    edits->expanded_size += (uint32_t)out->size;
    return span_of(out->data, out->size);
}

// Returns the client's path, also after a reroute. It is normalized unless the configuration has
// `need_original_path`.
struct span http_stream_sent_path(const struct http_stream *stream);
