#include "dataplane/stream/filter/tracing/export/traceparent.h"

#include "base/bytes/cursor.h"

// Uppercase digits are invalid.
static uint64_t take_hex(struct cursor *cursor, size_t digits)
{
    const uint8_t *text = cursor_take(cursor, digits);
    uint64_t value = 0;
    bool invalid = false;
    for (size_t i = 0; text && i < digits; i++) {
        uint8_t decimal = (uint8_t)(text[i] - '0'), letter = (uint8_t)(text[i] - 'a');
        invalid |= (decimal > 9) & (letter > 5);
        value = value << 4 | ((text[i] & 0xfU) + 9U * (text[i] >> 6));
    }
    cursor->failed |= invalid;
    return value;
}

static void take_dash(struct cursor *cursor)
{
    if (cursor_u8(cursor) != '-')
        cursor->failed = true;
}

bool traceparent_parse(struct span text, struct traceparent *parent)
{
    struct cursor cursor = cursor_of(text);
    uint64_t version = take_hex(&cursor, 2);
    take_dash(&cursor);
    parent->trace_id[0] = take_hex(&cursor, 16);
    parent->trace_id[1] = take_hex(&cursor, 16);
    take_dash(&cursor);
    parent->span_id = take_hex(&cursor, 16);
    take_dash(&cursor);
    parent->flags = (uint8_t)(take_hex(&cursor, 2) & (TRACEPARENT_SAMPLED | TRACEPARENT_RANDOM));
    if (cursor_left(&cursor) > 0 && version == 0)
        return false;
    if (cursor_left(&cursor) > 0)
        take_dash(&cursor);
    return cursor_ok(&cursor) && version != 0xff && (parent->trace_id[0] || parent->trace_id[1]) &&
           parent->span_id;
}

// Writes 8 digits at once, because every proxied request needs 48.
static void put_hex32(uint32_t value, char *out)
{
    uint64_t nibbles = value;
    nibbles = (nibbles << 16 | nibbles) & 0x0000ffff0000ffffULL;
    nibbles = (nibbles << 8 | nibbles) & 0x00ff00ff00ff00ffULL;
    nibbles = (nibbles << 4 | nibbles) & 0x0f0f0f0f0f0f0f0fULL;
    const uint64_t ones = 0x0101010101010101ULL;
    uint64_t letters = (nibbles + 6 * ones) >> 4 & ones;
    store_be64((uint8_t *)out, nibbles + '0' * ones + letters * ('a' - '0' - 10));
}

static void put_hex64(uint64_t value, char *out)
{
    put_hex32((uint32_t)(value >> 32), out);
    put_hex32((uint32_t)value, out + 8);
}

void trace_id_format(const uint64_t trace_id[static 2], char out[static TRACE_ID_TEXT_SIZE])
{
    put_hex64(trace_id[0], out);
    put_hex64(trace_id[1], out + 16);
}

void traceparent_format(const struct traceparent *parent, char out[static TRACEPARENT_TEXT_SIZE])
{
    out[0] = out[1] = out[53] = '0';
    out[2] = out[35] = out[52] = '-';
    trace_id_format(parent->trace_id, out + 3);
    put_hex64(parent->span_id, out + 36);
    out[54] = (char)('0' + parent->flags);
}
