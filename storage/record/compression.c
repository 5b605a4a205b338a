#include "storage/record/compression.h"

#include <stdlib.h>
#include <string.h>

#define ZLIB_CONST
#include <lz4frame.h>
#include <snappy-c.h>
#include <zlib.h>
#include <zstd.h>
#include <zstd_errors.h>

#include "base/bytes/cursor.h"
#include "base/check.h"

#define GZIP_WINDOW_BITS (15 + 16) // zlib's way to say gzip
#define GZIP_MEMORY      8         // zlib's default: 256 KiB

// The highest levels that librdkafka offers. Higher ones of zstd would block the log too long.
#define STRONG_LEVEL_LZ4  12
#define STRONG_LEVEL_ZSTD 12

struct compressor {
    z_stream inflate, deflate;
    LZ4F_dctx *lz4;
    ZSTD_DCtx *zstd_reads;
    ZSTD_CCtx *zstd_writes;
    bool is_strong;
};

const char *compression_name(enum compression compression)
{
    static const char *const names[COMPRESSION_COUNT] = {"none", "gzip", "snappy", "lz4", "zstd"};
    return (unsigned)compression < COMPRESSION_COUNT ? names[compression] : "unknown";
}

enum error compressor_create(struct compressor **compressor)
{
    struct compressor *made = calloc(1, sizeof(*made));
    if (!made)
        return ERROR_NO_MEMORY;
    LZ4F_createDecompressionContext(&made->lz4, LZ4F_VERSION);
    made->zstd_reads = ZSTD_createDCtx();
    made->zstd_writes = ZSTD_createCCtx();
    if (inflateInit2(&made->inflate, GZIP_WINDOW_BITS) != Z_OK ||
        deflateInit2(&made->deflate, Z_DEFAULT_COMPRESSION, Z_DEFLATED, GZIP_WINDOW_BITS,
                     GZIP_MEMORY, Z_DEFAULT_STRATEGY) != Z_OK ||
        !made->lz4 || !made->zstd_reads || !made->zstd_writes) {
        compressor_destroy(made);
        return ERROR_NO_MEMORY;
    }
    *compressor = made;
    return ERROR_NONE;
}

void compressor_destroy(struct compressor *compressor)
{
    if (!compressor)
        return;
    inflateEnd(&compressor->inflate);
    deflateEnd(&compressor->deflate);
    LZ4F_freeDecompressionContext(compressor->lz4);
    ZSTD_freeDCtx(compressor->zstd_reads);
    ZSTD_freeCCtx(compressor->zstd_writes);
    free(compressor);
}

void compressor_set_strong(struct compressor *compressor, bool is_strong)
{
    compressor->is_strong = is_strong;
}

static enum error gzip_decompress(struct compressor *compressor, struct span in, uint8_t *out,
                                  size_t out_size, size_t *size)
{
    z_stream *stream = &compressor->inflate;
    inflateReset(stream);
    stream->next_in = in.data;
    stream->avail_in = (uInt)in.size;
    stream->next_out = out;
    stream->avail_out = (uInt)out_size;
    int result = inflate(stream, Z_FINISH);
    if (result == Z_BUF_ERROR && stream->avail_out == 0)
        return ERROR_TOO_LARGE;
    if (result != Z_STREAM_END || stream->avail_in > 0)
        return ERROR_INVALID;
    *size = out_size - stream->avail_out;
    return ERROR_NONE;
}

static enum error gzip_compress(struct compressor *compressor, struct span in, uint8_t *out,
                                size_t *size)
{
    z_stream *stream = &compressor->deflate;
    deflateReset(stream);
    deflateParams(stream, compressor->is_strong ? Z_BEST_COMPRESSION : Z_DEFAULT_COMPRESSION,
                  Z_DEFAULT_STRATEGY);
    stream->next_in = in.data;
    stream->avail_in = (uInt)in.size;
    stream->next_out = out;
    stream->avail_out = (uInt)COMPRESSED_SIZE_MAX(in.size);
    CHECK(deflate(stream, Z_FINISH) == Z_STREAM_END);
    *size = stream->total_out;
    return ERROR_NONE;
}

static enum error snappy_decompress_block(struct span in, uint8_t *out, size_t out_size,
                                          size_t *size)
{
    *size = out_size;
    switch (snappy_uncompress((const char *)in.data, in.size, (char *)out, size)) {
    case SNAPPY_OK:
        return ERROR_NONE;
    case SNAPPY_BUFFER_TOO_SMALL:
        return ERROR_TOO_LARGE;
    default:
        return ERROR_INVALID;
    }
}

// Java's clients frame snappy's blocks (https://github.com/xerial/snappy-java, SnappyOutputStream):
// these eight bytes, two versions of four, and of each block its size and itself.
static const uint8_t xerial[8] = {0x82, 'S', 'N', 'A', 'P', 'P', 'Y', 0};
#define XERIAL_HEADER_SIZE 16u

static enum error snappy_decompress(struct compressor *compressor, struct span in, uint8_t *out,
                                    size_t out_size, size_t *size)
{
    struct cursor cursor = cursor_of(in);
    const uint8_t *header = cursor_take(&cursor, XERIAL_HEADER_SIZE);
    if (!header || memcmp(header, xerial, sizeof(xerial)) != 0)
        return snappy_decompress_block(in, out, out_size, size);
    size_t written = 0;
    while (cursor_left(&cursor) > 0) {
        size_t block_size = cursor_be32(&cursor), block_written;
        const uint8_t *block = cursor_take(&cursor, block_size);
        if (!block)
            return ERROR_INVALID;
        enum error error = snappy_decompress_block(span_of(block, block_size), out + written,
                                                   out_size - written, &block_written);
        if (error)
            return error;
        written += block_written;
    }
    *size = written;
    return ERROR_NONE;
}

// Without a frame, as librdkafka does: every client reads that, too.
static enum error snappy_compress_block(struct compressor *compressor, struct span in, uint8_t *out,
                                        size_t *size)
{
    *size = COMPRESSED_SIZE_MAX(in.size);
    CHECK(snappy_compress((const char *)in.data, in.size, (char *)out, size) == SNAPPY_OK);
    return ERROR_NONE;
}

static enum error lz4_decompress(struct compressor *compressor, struct span in, uint8_t *out,
                                 size_t out_size, size_t *size)
{
    const LZ4F_decompressOptions_t options = {.stableDst = 1}; // saves a copy
    size_t taken = in.size, written = out_size;
    LZ4F_resetDecompressionContext(compressor->lz4);
    size_t expected = LZ4F_decompress(compressor->lz4, out, &written, in.data, &taken, &options);
    if (LZ4F_isError(expected))
        return ERROR_INVALID;
    if (expected > 0 && written == out_size)
        return ERROR_TOO_LARGE;
    if (expected > 0 || taken < in.size)
        return ERROR_INVALID;
    *size = written;
    return ERROR_NONE;
}

static enum error lz4_compress(struct compressor *compressor, struct span in, uint8_t *out,
                               size_t *size)
{
    // Java's clients refuse blocks that depend on those before them.
    const LZ4F_preferences_t preferences = {.frameInfo = {.blockMode = LZ4F_blockIndependent},
                                            .compressionLevel =
                                                compressor->is_strong ? STRONG_LEVEL_LZ4 : 0};
    size_t written =
        LZ4F_compressFrame(out, COMPRESSED_SIZE_MAX(in.size), in.data, in.size, &preferences);
    if (LZ4F_isError(written))
        return ERROR_NO_MEMORY;
    *size = written;
    return ERROR_NONE;
}

static enum error zstd_decompress(struct compressor *compressor, struct span in, uint8_t *out,
                                  size_t out_size, size_t *size)
{
    size_t written = ZSTD_decompressDCtx(compressor->zstd_reads, out, out_size, in.data, in.size);
    if (ZSTD_getErrorCode(written) == ZSTD_error_dstSize_tooSmall)
        return ERROR_TOO_LARGE;
    if (ZSTD_isError(written))
        return ERROR_INVALID;
    *size = written;
    return ERROR_NONE;
}

static enum error zstd_compress(struct compressor *compressor, struct span in, uint8_t *out,
                                size_t *size)
{
    size_t written =
        ZSTD_compressCCtx(compressor->zstd_writes, out, COMPRESSED_SIZE_MAX(in.size), in.data,
                          in.size, compressor->is_strong ? STRONG_LEVEL_ZSTD : ZSTD_CLEVEL_DEFAULT);
    if (ZSTD_isError(written))
        return ERROR_NO_MEMORY;
    *size = written;
    return ERROR_NONE;
}

static const struct {
    enum error (*decompress)(struct compressor *compressor, struct span in, uint8_t *out,
                             size_t out_size, size_t *size);
    enum error (*compress)(struct compressor *compressor, struct span in, uint8_t *out,
                           size_t *size);
} codecs[COMPRESSION_COUNT] = {
    [COMPRESSION_GZIP] = {gzip_decompress, gzip_compress},
    [COMPRESSION_SNAPPY] = {snappy_decompress, snappy_compress_block},
    [COMPRESSION_LZ4] = {lz4_decompress, lz4_compress},
    [COMPRESSION_ZSTD] = {zstd_decompress, zstd_compress},
};

static bool is_supported(enum compression compression)
{
    return (unsigned)compression < COMPRESSION_COUNT && codecs[compression].decompress;
}

enum error compressor_decompress(struct compressor *compressor, enum compression compression,
                                 struct span in, uint8_t *out, size_t out_size, size_t *size)
{
    CHECK(in.size <= COMPRESSION_BYTES_MAX && out_size <= COMPRESSION_BYTES_MAX);
    if (!is_supported(compression))
        return ERROR_UNSUPPORTED;
    size_t written;
    enum error error = codecs[compression].decompress(compressor, in, out, out_size, &written);
    if (!error)
        *size = written;
    return error;
}

enum error compressor_compress(struct compressor *compressor, enum compression compression,
                               struct span in, uint8_t *out, size_t *size)
{
    CHECK(COMPRESSED_SIZE_MAX(in.size) <= COMPRESSION_BYTES_MAX);
    if (!is_supported(compression))
        return ERROR_UNSUPPORTED;
    return codecs[compression].compress(compressor, in, out, size);
}
