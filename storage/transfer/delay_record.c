// An envelope, with integers big-endian: the due time (8 bytes), the partition (4), 1 if there is a
// key or else 0 (1), the length of the target's name (1), that name, and the key.

#include "storage/transfer/delay_record_priv.h"

#define DIGITS_MAX 18u

uint32_t delay_level_for(uint64_t remaining_ms)
{
    uint32_t level = 63 - (uint32_t)__builtin_clzll(remaining_ms / DELAY_TICK_MS | 1);
    return level < DELAY_LEVELS ? level : DELAY_LEVELS - 1;
}

bool delay_read_header(const struct record *record, uint64_t *due_ms)
{
    struct cursor headers = cursor_of(record->headers);
    struct record_header header;
    struct span value = span_of_string("0");
    while (record_header_next(&headers, &header))
        if (span_equal(header.key, span_of_string(DELAY_HEADER)))
            value = header.value;
    if (value.size == 0 || value.size > DIGITS_MAX)
        return false;
    uint64_t number = 0;
    for (size_t i = 0; i < value.size; i++) {
        if (value.data[i] < '0' || value.data[i] > '9')
            return false;
        number = 10 * number + (uint64_t)(value.data[i] - '0');
    }
    *due_ms = number;
    return true;
}

void envelope_write(const struct envelope *envelope, uint8_t *out)
{
    store_be32(out, (uint32_t)(envelope->due_ms >> 32));
    store_be32(out + 4, (uint32_t)envelope->due_ms);
    store_be32(out + 8, envelope->partition);
    out[12] = envelope->key.data != NULL;
    out[13] = (uint8_t)envelope->target.size;
    memcpy(out + ENVELOPE_FIXED_SIZE, envelope->target.data, envelope->target.size);
    if (envelope->key.data)
        memcpy(out + ENVELOPE_FIXED_SIZE + envelope->target.size, envelope->key.data,
               envelope->key.size);
}

bool envelope_read(struct span bytes, struct envelope *envelope)
{
    struct cursor cursor = cursor_of(bytes);
    envelope->due_ms = cursor_be64(&cursor);
    envelope->partition = cursor_be32(&cursor);
    uint8_t has_key = cursor_u8(&cursor), target_size = cursor_u8(&cursor);
    envelope->target = span_of(cursor_take(&cursor, target_size), target_size);
    envelope->key = has_key ? span_of(cursor.at, cursor_left(&cursor)) : span_of(NULL, 0);
    return cursor_ok(&cursor) && target_size > 0 &&
           (has_key == 1 || (has_key == 0 && cursor_left(&cursor) == 0));
}
