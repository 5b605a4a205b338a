// The compressions that Kafka's record batches name in their attributes, by the libraries that
// everybody uses: zlib, snappy, lz4, zstd
// (docs/design/log.md#checksums-and-compression). The broker stores and sends batches
// as they came: these are for who reads or writes records.
#pragma once

#include "base/bytes/span.h"
#include "base/error.h"

enum compression {
    COMPRESSION_NONE,
    COMPRESSION_GZIP,
    COMPRESSION_SNAPPY,
    COMPRESSION_LZ4,  // its frame format
    COMPRESSION_ZSTD, // producers may send it from version 7 of Produce on (KIP-110)
    COMPRESSION_COUNT,
};

// "none", "gzip"...: as Kafka's compression.type has them. Static storage.
const char *compression_name(enum compression compression);

// What the libraries keep between two uses: about 0.4 MiB, and at most 10 MiB after frames with
// large blocks. One thread's at a time.
struct compressor;

enum error compressor_create(struct compressor **compressor); // ERROR_NO_MEMORY
void compressor_destroy(struct compressor *compressor);       // or NULL

// Chooses between each codec's default level and a high one, which is many times slower. zstd then
// keeps tens of MiB more.
void compressor_set_strong(struct compressor *compressor, bool is_strong);

// Sizes on both sides are at most this.
#define COMPRESSION_BYTES_MAX 0x7fffffffu

// Undoes a compression into `out`. ERROR_TOO_LARGE: `out_size` bytes do not hold what comes out
// (perhaps a bomb); ERROR_INVALID: that is nothing which this compression makes; ERROR_UNSUPPORTED:
// none of the above, or COMPRESSION_NONE.
enum error compressor_decompress(struct compressor *compressor, enum compression compression,
                                 struct span in, uint8_t *out, size_t out_size, size_t *size);

// How large `size` bytes may get by any of them.
#define COMPRESSED_SIZE_MAX(size) ((size) + (size) / 6 + 64)

// Compresses into `out`, of COMPRESSED_SIZE_MAX(in.size) bytes. ERROR_NO_MEMORY; ERROR_UNSUPPORTED
// as above.
enum error compressor_compress(struct compressor *compressor, enum compression compression,
                               struct span in, uint8_t *out, size_t *size);
