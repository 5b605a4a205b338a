#include "base/bytes/escape.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "base/bytes/utf8.h"
#include "base/check.h"

// Characters that some reader takes for an end of line or a command.
static bool is_control(const uint8_t *at, size_t length)
{
    if (length == 1)
        return at[0] < 0x20 || at[0] == 0x7f;
    if (length == 2)
        return at[0] == 0xc2 && at[1] < 0xa0; // C1, U+0080 to U+009F
    return length == 3 && at[0] == 0xe2 && at[1] == 0x80 && (at[2] | 1) == 0xa9; // U+2028, U+2029
}

__attribute__((format(printf, 2, 3))) static size_t spell(char *out, const char *format, ...)
{
    char text[ESCAPE_SIZE + 1];
    va_list arguments;
    va_start(arguments, format);
    int size = vsnprintf(text, sizeof(text), format, arguments);
    va_end(arguments);
    CHECK(size > 0 && size <= ESCAPE_SIZE);
    memcpy(out, text, (size_t)size);
    return (size_t)size;
}

static size_t spell_control(const uint8_t *at, size_t length, bool json, char *out)
{
    if (length == 1 && (*at == '\n' || *at == '\t' || *at == '\r'))
        return spell(out, "\\%c", *at == '\n' ? 'n' : *at == '\t' ? 't' : 'r');
    if (!json) {
        size_t size = 0;
        for (size_t i = 0; i < (length ? length : 1); i++)
            size += spell(out + size, "\\x%02x", at[i]);
        return size;
    }
    if (length == 0)
        return spell(out, "\\ufffd");
    if (length == 1)
        return spell(out, "\\u%04x", at[0]);
    if (length == 2)
        return spell(out, "\\u%04x", (at[0] & 0x1fu) << 6 | (at[1] & 0x3fu));
    return spell(out, "\\u20%02x", at[2] & 0x3fu); // only U+2028 and U+2029 come here
}

size_t escape_character(const uint8_t *at, size_t left, bool json, char *out, size_t *taken)
{
    size_t length = utf8_length(at, left);
    *taken = length ? length : 1;
    if (length == 0 || is_control(at, length))
        return spell_control(at, length, json, out);
    if (*at == '"' || *at == '\\')
        return spell(out, "\\%c", *at);
    memcpy(out, at, length);
    return length;
}

// Bidirectional embeddings, overrides and isolates: U+202A to U+202E, and U+2066 to U+2069.
static bool reorders(const uint8_t *at, size_t length)
{
    return length == 3 && at[0] == 0xe2 &&
           ((at[1] == 0x80 && at[2] >= 0xaa && at[2] <= 0xae) ||
            (at[1] == 0x81 && at[2] >= 0xa6 && at[2] <= 0xa9));
}

bool escape_is_printable(const uint8_t *at, size_t left, size_t *taken)
{
    size_t length = utf8_length(at, left);
    *taken = length ? length : 1;
    return length > 0 && !is_control(at, length) && !reorders(at, length);
}

void escape_print(const void *text, size_t size, const char *kept, FILE *out)
{
    const uint8_t *bytes = text;
    size_t written = 0;
    for (size_t at = 0, taken; at < size; at += taken) {
        if (escape_is_printable(bytes + at, size - at, &taken) ||
            (bytes[at] && strchr(kept, bytes[at])))
            continue;
        fwrite(bytes + written, 1, at - written, out);
        fputc('?', out);
        written = at + taken;
    }
    if (written < size)
        fwrite(bytes + written, 1, size - written, out);
}

void escape_hex(const uint8_t *bytes, size_t size, char *text)
{
    static const char digits[] = "0123456789abcdef";
    for (size_t i = 0; i < size; i++) {
        *text++ = digits[bytes[i] >> 4];
        *text++ = digits[bytes[i] & 15];
    }
    *text = '\0';
}
