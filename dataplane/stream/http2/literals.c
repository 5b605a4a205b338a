// Encodes the fields of a short header block as HPACK literals (RFC 7541 section 6.2.2).
// Compressing them would cost a sixth of a cache hit's CPU time, to save a few hundred bytes.
// nghttp2 then encodes only `:status` or `:method`, and the literals are appended to its frame.
// They do not touch the dynamic table, so nghttp2's view of that stays right.

#include "dataplane/stream/http2/http2_priv.h"

#define LINES_MAX 512u // bytes
// Space for nghttp2's frame: its header, two updates of the table size, and the first field.
#define HEADROOM 32u

// RFC 7541 section 5.2, without Huffman coding.
static inline uint8_t *put_length(uint8_t *out, size_t length)
{
    if (length >= 127) {
        *out++ = 127;
        for (length -= 127; length >= 128; length /= 128)
            *out++ = (uint8_t)(length | 128);
    }
    *out++ = (uint8_t)length;
    return out;
}

// Writes a name in lower case, eight bytes at a time. A token has only ASCII, so no sum carries.
static inline uint8_t *put_name(uint8_t *out, struct span name)
{
    const uint64_t ones = 0x0101010101010101ULL;
    for (size_t i = 0; name.size < 8 && i < name.size; i++)
        out[i] = (uint8_t)(name.data[i] | ((uint8_t)(name.data[i] - 'A') < 26) << 5);
    for (size_t i = 0; name.size >= 8 && i < name.size; i += 8) {
        size_t at = i + 8 <= name.size ? i : name.size - 8;
        uint64_t word;
        memcpy(&word, name.data + at, sizeof(word));
        uint64_t upper = (word + (0x80 - 'A') * ones) & ~(word + (0x7f - 'Z') * ones);
        word |= (upper & 0x80 * ones) >> 2;
        memcpy(out + at, &word, sizeof(word));
    }
    return out + name.size;
}

static inline uint8_t *put_field(uint8_t *out, struct span name, struct span value,
                                 bool never_indexed)
{
    *out++ = never_indexed ? 0x10 : 0; // section 6.2.3
    out = put_name(put_length(out, name.size), name);
    return mempcpy(put_length(out, value.size), value.data, value.size);
}

static uint8_t *put_lines(uint8_t *out, struct span lines)
{
    while (lines.size > 2) { // an empty line may end them
        struct span name = lines_take_until(&lines, ':');
        out = put_field(out, name, lines_take_value(&lines), false);
    }
    return out;
}

// Returns space for the literals of `size` bytes of lines, or NULL.
static uint8_t *reserve(struct scratch *scratch, size_t size)
{
    uint32_t room;
    // A literal is longer than its line only by the further bytes of a long length.
    return size <= LINES_MAX
               ? scratch_reserve(scratch, (uint32_t)(HEADROOM + size + size / 32), &room)
               : NULL;
}

struct piece literals_encode_fields(struct scratch *scratch, const nghttp2_nv *fields, size_t count)
{
    size_t size = 0;
    for (size_t i = 0; i < count; i++)
        size += fields[i].namelen + fields[i].valuelen + 3;
    uint8_t *first = reserve(scratch, size);
    if (!first)
        return (struct piece){.buffer = NULL};
    uint8_t *out = first + HEADROOM;
    for (const nghttp2_nv *it = fields; it < fields + count; it++)
        out = put_field(out, span_of(it->name, it->namelen), span_of(it->value, it->valuelen),
                        it->flags & NGHTTP2_NV_FLAG_NO_INDEX);
    return scratch_take(scratch, (uint32_t)(out - first));
}

struct piece literals_encode(struct scratch *scratch, const struct span *parts, size_t count)
{
    size_t size = 0;
    for (size_t i = 0; i < count; i++)
        size += parts[i].size;
    uint8_t *first = reserve(scratch, size);
    if (!first)
        return (struct piece){.buffer = NULL};
    uint8_t *out = first + HEADROOM;
    for (size_t i = 0; i < count; i++)
        out = put_lines(out, parts[i]);
    return scratch_take(scratch, (uint32_t)(out - first));
}

struct span literals_join(struct span frame, const struct piece *literals)
{
    CHECK(frame.size <= HEADROOM && frame.data[3] == NGHTTP2_HEADERS);
    uint8_t *first = literals->buffer->data + literals->at + HEADROOM - frame.size;
    size_t size = frame.size + literals->size - HEADROOM;
    memcpy(first, frame.data, frame.size);
    first[1] = (uint8_t)((size - FRAME_HEADER_SIZE) >> 8);
    first[2] = (uint8_t)(size - FRAME_HEADER_SIZE);
    return span_of(first, size);
}
