#include "dataplane/stream/http/path.h"

#include <string.h>

// Section 6.2.2.2. Returns the size, which is no larger.
static size_t decode(uint8_t *path, size_t size)
{
    size_t to = 0;
    for (size_t at = 0; at < size;) {
        size_t next = at;
        uint8_t byte = http_decode_next(span_of(path, size), &next);
        bool decodes = http_is_unreserved(byte);
        path[to++] = decodes ? byte : path[at];
        at = decodes ? next : at + 1;
    }
    return to;
}

// Returns true if a `%` that starts no escape would start one after decode(), as in "%%36%31". The
// server would then decode a second time.
static bool forms_escape(struct span path, size_t after_percent)
{
    size_t at = after_percent;
    for (int i = 0; i < 2; i++) {
        if (at == path.size || hex_value(http_decode_next(path, &at)) < 0)
            return false;
    }
    return true;
}

// Returns true if servers disagree on where a path leads. Some take an encoded slash or a backslash
// for a separator, and servlet containers drop ";parameters", before they resolve "..".
static bool is_ambiguous(struct span path)
{
    uint32_t dots = 0;       // of the current segment; over 2 if it has anything else
    bool after_plain = true; // the segment follows a literal slash
    for (size_t at = 0; at < path.size;) {
        size_t begin = at;
        uint8_t byte = http_decode_next(path, &at);
        bool literal = at == begin + 1;
        if (byte == '%' && literal && forms_escape(path, at))
            return true;
        bool separates = byte == '/' || byte == '\\';
        bool plain = byte == '/' && literal;
        if (dots == 2 && (separates ? !plain || !after_plain : byte == ';' && literal))
            return true;
        after_plain = separates ? plain : after_plain;
        dots = separates ? 0 : byte == '.' ? dots + 1 : 3;
    }
    return dots == 2 && !after_plain;
}

// Section 5.2.4. The path begins with a slash.
static size_t remove_dots(uint8_t *path, size_t size)
{
    size_t to = 0;
    for (size_t at = 0; at < size;) {
        const uint8_t *slash = memchr(path + at + 1, '/', size - at - 1);
        size_t end = slash ? (size_t)(slash - path) : size;
        size_t length = end - at - 1; // of the segment behind the slash
        bool dots = length > 0 && length <= 2 && path[at + 1] == '.' && path[end - 1] == '.';
        if (!dots) {
            memmove(path + to, path + at, end - at);
            to += end - at;
        } else if (length == 2 && to > 0) {
            do
                to--;
            while (path[to] != '/');
        }
        if (dots && end == size) // `/a/..` is the folder above, with its slash
            path[to++] = '/';
        at = end;
    }
    return to;
}

size_t http_remove_dot_segments(uint8_t *path, size_t size)
{
    size = remove_dots(path, decode(path, size));
    size_t surplus = 0;
    while (surplus + 1 < size && path[surplus + 1] == '/')
        surplus++;
    memmove(path, path + surplus, size - surplus);
    return size - surplus;
}

// Returns true if a segment starts with a dot. `path` starts with a slash.
static bool has_leading_dot(const uint8_t *path, size_t size)
{
    for (const uint8_t *at = path; (at = memchr(at, '.', size - (size_t)(at - path))); at++) {
        if (at[-1] == '/')
            return true;
    }
    return false;
}

bool http_normalize_path(struct http_message *message)
{
    uint8_t *path = (uint8_t *)(uintptr_t)message->bytes + message->path.at;
    size_t size = message->path.size;
    if (size < 2 || path[0] != '/')
        return true;
    if (!message->unsafe_target && path[1] != '/' && !memchr(path, '%', size) &&
        !has_leading_dot(path, size))
        return true;
    if (is_ambiguous(span_of(path, size)))
        return false;
    size_t normal = http_remove_dot_segments(path, size);
    // Its end stays where it is: the query follows.
    size_t less = size - normal;
    memmove(path + less, path, normal);
    message->path.at = (uint16_t)(message->path.at + less);
    message->path.size = (uint16_t)normal;
    return true;
}
