// Reads TTLs from a raw DNS message: c-ares 1.18 reports none for SRV records.
#include "base/bytes/cursor.h"
#include "base/resolver/resolver_priv.h"

#define COMPRESSION_POINTER 0xc0u

// RFC 1035 section 4.1.4.
static void skip_name(struct cursor *cursor)
{
    for (uint8_t length = cursor_u8(cursor); length > 0; length = cursor_u8(cursor)) {
        if (length >= COMPRESSION_POINTER) {
            cursor_u8(cursor);
            return;
        }
        cursor_take(cursor, length);
    }
}

// RFC 1035 section 4.1.
uint32_t resolver_message_ttl_s(struct span message)
{
    struct cursor cursor = cursor_of(message);
    cursor_take(&cursor, 4);
    uint16_t questions = cursor_be16(&cursor);
    uint16_t answers = cursor_be16(&cursor);
    cursor_take(&cursor, 4);
    for (uint16_t i = 0; i < questions && cursor_ok(&cursor); i++) {
        skip_name(&cursor);
        cursor_take(&cursor, 4);
    }
    uint32_t min_s = answers ? UINT32_MAX : 0;
    for (uint16_t i = 0; i < answers && cursor_ok(&cursor); i++) {
        skip_name(&cursor);
        cursor_take(&cursor, 4);
        uint32_t ttl_s = cursor_be32(&cursor);
        cursor_take(&cursor, cursor_be16(&cursor));
        if (ttl_s > INT32_MAX) // RFC 2181 section 8
            ttl_s = 0;
        min_s = MIN(ttl_s, min_s);
    }
    return cursor_ok(&cursor) ? min_s : 0;
}
