// Splits, compares and converts text that is in a span.
#pragma once

#include <strings.h>

#include "base/bytes/span.h"

// Returns what follows the first `size` bytes, which the text must have.
static inline struct span span_after(struct span text, size_t size)
{
    return span_of(text.data + size, text.size - size);
}

// Removes `prefix` from the start of `*text`. Returns false, and changes nothing, if it is absent.
static inline bool span_take_prefix(struct span *text, const char *prefix)
{
    size_t size = strlen(prefix);
    if (text->size < size || memcmp(text->data, prefix, size) != 0)
        return false;
    *text = span_after(*text, size);
    return true;
}

// Returns the text before the first separator, or all of it, and leaves what follows in `*rest`.
static inline struct span span_cut(struct span *rest, uint8_t separator)
{
    const uint8_t *end = memchr(rest->data, separator, rest->size);
    struct span part = span_of(rest->data, end ? (size_t)(end - rest->data) : rest->size);
    size_t used = part.size + (end != NULL);
    *rest = span_of(rest->data + used, rest->size - used);
    return part;
}

// Skips the byte order mark of UTF-8, if the text starts with one.
static inline struct span span_without_bom(struct span text)
{
    bool has_bom = text.size >= 3 && memcmp(text.data, "\xef\xbb\xbf", 3) == 0;
    return has_bom ? span_of(text.data + 3, text.size - 3) : text;
}

static inline uint8_t ascii_lower(uint8_t byte)
{
    return byte >= 'A' && byte <= 'Z' ? byte | 0x20 : byte;
}

// RFC 9110 section 5.6.3: OWS.
static inline bool ascii_is_blank(uint8_t byte)
{
    return byte == ' ' || byte == '\t';
}

static inline struct span span_trim_left(struct span text)
{
    while (text.size > 0 && ascii_is_blank(text.data[0]))
        text = span_after(text, 1);
    return text;
}

// Returns the text without the blanks around it.
static inline struct span span_trim(struct span text)
{
    text = span_trim_left(text);
    while (text.size > 0 && ascii_is_blank(text.data[text.size - 1]))
        text.size--;
    return text;
}

static inline bool span_is_text(struct span span, const char *text)
{
    return span_equal(span, span_of_string(text));
}

static inline bool span_has_prefix_nocase(struct span text, const char *prefix)
{
    size_t size = strlen(prefix);
    return text.size >= size && strncasecmp((const char *)text.data, prefix, size) == 0;
}

static inline bool span_ends_with(struct span text, struct span end)
{
    return text.size >= end.size &&
           span_equal(span_of(text.data + text.size - end.size, end.size), end);
}

// Returns false unless the text consists of 1 to `digits_max` digits. 19 cannot overflow.
static inline bool span_parse_decimal(struct span text, size_t digits_max, uint64_t *number)
{
    if (text.size == 0 || text.size > digits_max)
        return false;
    uint64_t sum = 0;
    for (size_t i = 0; i < text.size; i++) {
        uint8_t digit = (uint8_t)(text.data[i] - '0');
        if (digit > 9)
            return false;
        sum = sum * 10 + digit;
    }
    *number = sum;
    return true;
}

// Writes a number so that it ends at `end`.
static inline struct span span_format_decimal(uint8_t *end, uint64_t number)
{
    uint8_t *first = end;
    do
        *--first = (uint8_t)('0' + number % 10);
    while (number /= 10);
    return span_of(first, (size_t)(end - first));
}

static inline bool span_starts_with(struct span text, struct span prefix)
{
    return text.size >= prefix.size && span_equal(span_of(text.data, prefix.size), prefix);
}

// Returns the text before the first byte that is NUL or in `ends`, or all of it.
static inline struct span span_until(struct span text, const char *ends)
{
    size_t size = 0;
    while (size < text.size && !strchr(ends, text.data[size]))
        size++;
    return span_of(text.data, size);
}

// As span_until(), and removes the result from `*text`.
static inline struct span span_take_until(struct span *text, const char *ends)
{
    struct span taken = span_until(*text, ends);
    *text = span_after(*text, taken.size);
    return taken;
}

// Removes a line from `*text`, and returns it without its LF or CRLF.
static inline struct span span_take_line(struct span *text)
{
    struct span line = span_cut(text, '\n');
    line.size -= line.size > 0 && line.data[line.size - 1] == '\r';
    return line;
}

static inline bool ascii_is_one_of(int byte, const char *set)
{
    return byte != 0 && strchr(set, byte);
}

// `list` is an array of `count` pointers to strings.
static inline bool span_is_listed(struct span text, const void *list, size_t count,
                                  bool (*same)(struct span, struct span))
{
    for (size_t i = 0; i < count; i++) {
        if (same(text, span_of_string(((const char *const *)list)[i])))
            return true;
    }
    return false;
}
