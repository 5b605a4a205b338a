// The model of response compression. Include model.h.
#pragma once

#include "base/config/model/model_common.h"

enum config_coding {
    CONFIG_CODING_ZSTD,
    CONFIG_CODING_BROTLI,
    CONFIG_CODING_GZIP,
    CONFIG_CODINGS, // in place of a coding: none
};

#define CONFIG_COMPRESSION_BYTES (UINT64_C(256) << 20) // without `stream.compression-memory`

// The names in Accept-Encoding and Content-Encoding, by enum config_coding. NULL follows them.
extern const char *const config_coding_names[];

// All zeros if the listener or the route has no `compression`.
struct config_compression {
    enum config_switch enabled;
    enum config_switch weak_etag;
    enum config_coding *codings; // in order of preference; none: all, in the order above
    char **types;                // media types, which may have one `*`; none: the default list
    uint32_t coding_count, type_count;
    uint64_t min_bytes;
    uint32_t levels[CONFIG_CODINGS];
};

static inline bool config_compression_is_set(const struct config_compression *compression)
{
    return compression->levels[CONFIG_CODING_GZIP] > 0;
}

extern const struct schema_record schema_compression;
