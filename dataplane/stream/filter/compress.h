// The part of the compression filter that the exchange calls. The filter chooses a coding, and the
// exchange applies it if it gets an encoder or a compressed copy from the cache.
#pragma once

#include "dataplane/stream/filter/filter.h"

// Returns the settings of the stream's route, or else those of its listener.
static inline const struct config_compression *compress_config(const struct http_stream *stream)
{
    return stream->route && config_compression_is_set(&stream->route->compression)
               ? &stream->route->compression
               : &stream->listener->compression;
}

// Makes the headers describe the body in `stream->coding`. It must follow all other edits.
void compress_edit_headers(const struct http_stream *stream, const struct http_message *response,
                           struct header_edits *edits);
