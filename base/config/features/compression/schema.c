// `compression` of listeners and routes.
#include "base/config/schema/schema_table_priv.h"

const char *const config_coding_names[] = {"zstd", "br", "gzip", NULL};

// Higher levels than these need many megabytes per response, or many milliseconds per block.
static const struct schema_field compression_fields[] = {
    {.key = "enabled",
     SWITCH_AT(config_compression, enabled),
     .initial = "on",
     .help = "Whether responses are compressed."},
    {.key = "encodings",
     .type = SCHEMA_WORD,
     LIST_AT(config_compression, codings, coding_count),
     .items_max = CONFIG_CODINGS,
     .words = config_coding_names,
     .absent = "zstd, br, gzip",
     .help = "The encodings to offer. The order decides among those that a client likes equally."},
    {.key = "types",
     .type = SCHEMA_TEXT,
     LIST_AT(config_compression, types, type_count),
     .items_max = 64,
     .most = 255,
     .absent = "text, JavaScript, JSON, XML, SVG, WebAssembly and uncompressed fonts",
     .help = "The media types to compress. One `*` stands for any text, as in `text/*`."},
    {.key = "min-size",
     SIZE_AT(config_compression, min_bytes, 0, 1024 * MEBI),
     .initial = "1KiB",
     .help = "A response with a smaller `Content-Length` is not compressed."},
    {.key = "weak-etag",
     SWITCH_AT(config_compression, weak_etag),
     .initial = "off",
     .help =
         "Whether a strong `ETag` becomes weak without getting a suffix. `If-Match` then fails."},
    {.key = "zstd-level",
     COUNT_AT(config_compression, levels[CONFIG_CODING_ZSTD], 1, 9),
     .initial = "2",
     .help = "The level of zstd."},
    {.key = "brotli-level",
     COUNT_AT(config_compression, levels[CONFIG_CODING_BROTLI], 1, 6),
     .initial = "2",
     .help = "The level of brotli."},
    {.key = "gzip-level",
     COUNT_AT(config_compression, levels[CONFIG_CODING_GZIP], 1, 9),
     .initial = "1",
     .help = "The level of gzip. 1 and 2 are several times faster."},
};

const struct schema_record schema_compression = {.name = "compression",
                                                 .path = "listeners[].compression",
                                                 RECORD(config_compression, compression_fields),
                                                 .scalar = true,
                                                 .help = "Compression of responses."};
