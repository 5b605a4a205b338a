// Texts as members send them to each other and keep them. A member has each one several times: in
// its history, its snapshot, its entries and their journal. Lists of members shrink to a tenth and
// less.
//
// A packed text is MARK and a frame of Zstandard (RFC 8878), each byte as two letters from `a` to
// `p`, since JSON has no bytes. Any other string is the text itself.
#include <stdlib.h>
#include <string.h>
#include <zstd.h>

#include "base/bytes/cursor.h"
#include "base/check.h"
#include "base/memory.h"
#include "controlplane/commit/history_priv.h"

#define MARK      "zstd "
#define MARK_SIZE (sizeof(MARK) - 1)

static bool is_packed(const json_t *text)
{
    return strncmp(json_string_value(text), MARK, MARK_SIZE) == 0;
}

static json_t *spell(const uint8_t *frame, size_t size)
{
    char *letters = memory_need(MARK_SIZE + 2 * size), *to = mempcpy(letters, MARK, MARK_SIZE);
    for (size_t i = 0; i < size; i++) {
        *to++ = (char)('a' + (frame[i] >> 4));
        *to++ = (char)('a' + (frame[i] & 15));
    }
    json_t *string = json_stringn_nocheck(letters, (size_t)(to - letters));
    free(letters);
    return string;
}

json_t *commit_pack(json_t *text)
{
    if (!json_is_string(text))
        return json_incref(text);
    size_t size = json_string_length(text), room = ZSTD_compressBound(size);
    uint8_t *frame = memory_need(room);
    size_t frame_size =
        ZSTD_compress(frame, room, json_string_value(text), size, ZSTD_CLEVEL_DEFAULT);
    CHECK(!ZSTD_isError(frame_size)); // but for want of memory
    // What only looks packed must come back as it is: rights were judged by that.
    bool packs = MARK_SIZE + 2 * frame_size < size || is_packed(text);
    json_t *packed = packs ? spell(frame, frame_size) : json_incref(text);
    free(frame);
    return packed;
}

static json_t *decompress(const uint8_t *frame, size_t frame_size)
{
    unsigned long long size = ZSTD_getFrameContentSize(frame, frame_size);
    if (size > CONFIG_BYTES_MAX) // as are those that stand for errors
        return NULL;
    char *bytes = memory_need(size + 1);
    bool whole = ZSTD_decompress(bytes, size, frame, frame_size) == size;
    json_t *text = whole ? json_stringn(bytes, size) : NULL;
    free(bytes);
    return text;
}

json_t *history_unpack(json_t *text)
{
    if (!text || !is_packed(text))
        return json_incref(text);
    struct cursor letters = cursor_of(
        span_of(json_string_value(text) + MARK_SIZE, json_string_length(text) - MARK_SIZE));
    size_t size = cursor_left(&letters) / 2;
    uint8_t *frame = memory_need(size + 1);
    for (size_t i = 0; i < size; i++) {
        unsigned high = cursor_u8(&letters), low = cursor_u8(&letters);
        frame[i] = (uint8_t)((high - 'a') << 4 | (low - 'a'));
    }
    json_t *unpacked = decompress(frame, size);
    free(frame);
    return unpacked;
}
