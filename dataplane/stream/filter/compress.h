// The part of the compression filter that the body filter calls. The first chooses a coding, and
// the second applies it if it gets an encoder or a compressed copy from the cache.
#pragma once

#include "dataplane/stream/compress/compressor.h"
#include "dataplane/stream/filter/filter.h"

static inline struct compression_counts compress_counts_of(const struct stream_counters *counters)
{
    void *const *rows = counters->sets[FILTER_INDEX_compress];
    return (struct compression_counts){rows[0], rows[1], rows[2], rows[3]};
}

// Returns the settings of the route, which may be NULL, or else those of the listener.
static inline const struct config_compression *
compress_config_of(const struct config_http_route *route, const struct config_listener *listener)
{
    return route && config_compression_is_set(&route->compression) ? &route->compression
                                                                   : &listener->compression;
}

static inline const struct config_compression *compress_config(const struct http_stream *stream)
{
    return compress_config_of(stream->route, stream->listener);
}

// Makes the headers describe the body in `stream->compression.coding`. It must follow all other
// edits.
void compress_edit_headers(const struct http_stream *stream, const struct http_message *response,
                           struct header_edits *edits);

// compress_tags.c

// Turns the tags of compressed responses in the request's conditions back into the server's
// validators, in place. A range counts uncompressed bytes, so its If-Range and If-Match keep their
// tags and never match.
void compress_restore_etags(struct http_stream *stream);
// These two set the ETag of a compressed response, and of a 304.
void compress_tag_body(const struct http_stream *stream, const struct http_message *response,
                       struct header_edits *edits);
void compress_tag_not_modified(const struct http_stream *stream,
                               const struct http_message *response, enum config_coding coding,
                               struct header_edits *edits);
