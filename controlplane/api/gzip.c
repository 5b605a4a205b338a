#include "controlplane/api/gzip_priv.h"

#include <stdlib.h>
#include <strings.h>
#include <zlib.h>

#include "base/check.h"

#define WINDOW_BITS  (15 + 16) // the added 16 select the gzip format
#define MEMORY_LEVEL 8

struct gzip {
    struct api_answer plain;
    z_stream stream;
    FILE *piece; // writes to `text`
    char *text;
    size_t size;
};

// `item` is one element of the list, such as "gzip;q=0.5".
static bool has_zero_weight(const char *item, size_t length)
{
    const char *equals = memchr(item, '=', length);
    return equals && equals + 1 + strspn(equals + 1, "0. \t") == item + length;
}

bool gzip_is_accepted(const char *accept_encoding)
{
    bool accepts_any = false;
    for (const char *item = accept_encoding; item && *item;) {
        item += strspn(item, ", \t");
        size_t length = strcspn(item, ",");
        size_t name = strcspn(item, ",; \t");
        if (name == strlen("gzip") && strncasecmp(item, "gzip", name) == 0)
            return !has_zero_weight(item, length);
        if (name == 1 && item[0] == '*')
            accepts_any = !has_zero_weight(item, length);
        item += length;
    }
    return accepts_any;
}

static bool write_piece(void *context, FILE *out)
{
    struct gzip *gzip = context;
    rewind(gzip->piece);
    bool more = gzip->plain.write(gzip->plain.pieces, gzip->piece);
    if (fflush(gzip->piece) != 0)
        return false; // the client sees that the gzip stream has no end
    gzip->stream.next_in = (Bytef *)gzip->text;
    gzip->stream.avail_in = (uInt)gzip->size;
    do {
        Bytef output[16384];
        gzip->stream.next_out = output;
        gzip->stream.avail_out = sizeof(output);
        CHECK(deflate(&gzip->stream, more ? Z_NO_FLUSH : Z_FINISH) != Z_STREAM_ERROR);
        fwrite(output, 1, sizeof(output) - gzip->stream.avail_out, out);
    } while (gzip->stream.avail_out == 0);
    return more;
}

static void gzip_destroy(struct gzip *gzip)
{
    deflateEnd(&gzip->stream);
    if (gzip->piece)
        fclose(gzip->piece);
    free(gzip->text);
    free(gzip);
}

static void release_pieces(void *context)
{
    struct gzip *gzip = context;
    gzip->plain.release(gzip->plain.pieces);
    gzip_destroy(gzip);
}

bool gzip_wrap(struct api_answer *answer)
{
    CHECK(answer->write);
    struct gzip *gzip = calloc(1, sizeof(*gzip));
    if (!gzip)
        return false;
    gzip->piece = open_memstream(&gzip->text, &gzip->size);
    // The loop does this work, so it gets the fastest level.
    if (!gzip->piece || deflateInit2(&gzip->stream, Z_BEST_SPEED, Z_DEFLATED, WINDOW_BITS,
                                     MEMORY_LEVEL, Z_DEFAULT_STRATEGY) != Z_OK) {
        gzip_destroy(gzip);
        return false;
    }
    gzip->plain = *answer;
    answer->write = write_piece;
    answer->release = release_pieces;
    answer->pieces = gzip;
    return true;
}
