#include "base/transport/tls/client_hello.h"

#include <string.h>

#include "base/bytes/cursor.h"

enum {
    RECORD_HANDSHAKE = 22,
    HANDSHAKE_CLIENT_HELLO = 1,
    EXTENSION_SERVER_NAME = 0,
    NAME_HOST = 0,
};

// The bytes of the handshake without their records' headers (RFC 8446 section 5.1). False: these
// are no records of it.
static bool join_records(struct span received, uint8_t *out, size_t *size)
{
    struct cursor cursor = cursor_of(received);
    *size = 0;
    while (cursor_left(&cursor) > 0) {
        uint8_t type = cursor_u8(&cursor), major = cursor_u8(&cursor);
        cursor_u8(&cursor);
        size_t length = cursor_be16(&cursor);
        if (type != RECORD_HANDSHAKE || (cursor_ok(&cursor) && (major != 3 || length == 0)))
            return false;
        if (!cursor_ok(&cursor))
            return true;
        size_t there = cursor_left(&cursor) < length ? cursor_left(&cursor) : length;
        memcpy(out + *size, cursor_take(&cursor, there), there);
        *size += there;
    }
    return true;
}

static struct cursor take_part(struct cursor *cursor, size_t size)
{
    return cursor_of(cursor_span(cursor, size));
}

// RFC 6066 section 3: a list of names, of which one is a host's.
static enum client_hello_verdict read_names(struct cursor extension, char *name)
{
    struct cursor names = take_part(&extension, cursor_be16(&extension));
    while (cursor_ok(&names) && cursor_left(&names) > 0) {
        uint8_t type = cursor_u8(&names);
        size_t size = cursor_be16(&names);
        const uint8_t *text = cursor_take(&names, size);
        if (!text || type != NAME_HOST)
            continue;
        if (size == 0 || size > CLIENT_HELLO_NAME_MAX || memchr(text, '\0', size))
            return CLIENT_HELLO_BAD;
        memcpy(name, text, size);
        name[size] = '\0';
        return CLIENT_HELLO_NAMED;
    }
    return cursor_ok(&names) ? CLIENT_HELLO_UNNAMED : CLIENT_HELLO_BAD;
}

// RFC 8446 section 4.1.2, as all versions from TLS 1.0 on have it.
static enum client_hello_verdict read_hello(struct cursor hello, char *name)
{
    cursor_take(&hello, 2 + 32); // version, random
    cursor_take(&hello, cursor_u8(&hello));
    cursor_take(&hello, cursor_be16(&hello));
    cursor_take(&hello, cursor_u8(&hello));
    if (cursor_ok(&hello) && cursor_left(&hello) == 0)
        return CLIENT_HELLO_UNNAMED;
    struct cursor extensions = take_part(&hello, cursor_be16(&hello));
    while (cursor_ok(&hello) && cursor_ok(&extensions) && cursor_left(&extensions) > 0) {
        uint16_t type = cursor_be16(&extensions);
        struct cursor extension = take_part(&extensions, cursor_be16(&extensions));
        if (cursor_ok(&extensions) && type == EXTENSION_SERVER_NAME)
            return read_names(extension, name);
    }
    return cursor_ok(&hello) && cursor_ok(&extensions) ? CLIENT_HELLO_UNNAMED : CLIENT_HELLO_BAD;
}

enum client_hello_verdict client_hello_read(struct span received, char *name)
{
    uint8_t joined[CLIENT_HELLO_BYTES_MAX];
    size_t size;
    if (received.size > 0 && received.data[0] != RECORD_HANDSHAKE)
        return CLIENT_HELLO_NOT_TLS;
    if (received.size > sizeof(joined) || !join_records(received, joined, &size))
        return CLIENT_HELLO_BAD;
    struct cursor cursor = cursor_of(span_of(joined, size));
    uint8_t type = cursor_u8(&cursor);
    size_t length = (size_t)cursor_u8(&cursor) << 16;
    length |= cursor_be16(&cursor);
    if (size > 0 && type != HANDSHAKE_CLIENT_HELLO)
        return CLIENT_HELLO_BAD;
    if (cursor_ok(&cursor) && length > sizeof(joined))
        return CLIENT_HELLO_BAD;
    if (!cursor_ok(&cursor) || cursor_left(&cursor) < length)
        return received.size == sizeof(joined) ? CLIENT_HELLO_BAD : CLIENT_HELLO_MORE;
    return read_hello(take_part(&cursor, length), name);
}
