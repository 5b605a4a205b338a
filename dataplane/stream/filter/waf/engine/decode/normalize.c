// Transformations that remove differences of case, spacing, path spelling and comments. No result
// is longer than its input.
#include "dataplane/stream/filter/waf/engine/decode/transform_priv.h"

size_t waf_lowercase(struct span in, uint8_t *out)
{
    for (size_t i = 0; i < in.size; i++)
        out[i] = ascii_lower(in.data[i]);
    return in.size;
}

size_t waf_uppercase(struct span in, uint8_t *out)
{
    for (size_t i = 0; i < in.size; i++)
        out[i] = in.data[i] >= 'a' && in.data[i] <= 'z' ? (uint8_t)(in.data[i] - 32) : in.data[i];
    return in.size;
}

static size_t copy(struct span text, uint8_t *out)
{
    memmove(out, text.data, text.size);
    return text.size;
}

size_t waf_trim(struct span in, uint8_t *out)
{
    return copy(trim_left(trim_right(in)), out);
}

size_t waf_trim_left(struct span in, uint8_t *out)
{
    return copy(trim_left(in), out);
}

size_t waf_trim_right(struct span in, uint8_t *out)
{
    return copy(trim_right(in), out);
}

size_t waf_compress_whitespace(struct span in, uint8_t *out)
{
    size_t size = 0;
    bool after_space = false;
    for (size_t i = 0; i < in.size; i++) {
        bool space = is_space(in.data[i]);
        out[size] = space ? ' ' : in.data[i];
        size += !(space && after_space);
        after_space = space;
    }
    return size;
}

size_t waf_remove_whitespace(struct span in, uint8_t *out)
{
    // 0xc2 and 0xa0 are the bytes of a no-break space.
    static const bool removed[256] = {
        ['\t' ... '\r'] = true, [' '] = true, [0xc2] = true, [0xa0] = true};
    size_t size = 0;
    for (size_t i = 0; i < in.size; i++) {
        uint8_t byte = in.data[i];
        out[size] = byte;
        size += !removed[byte];
    }
    return size;
}

size_t waf_remove_nulls(struct span in, uint8_t *out)
{
    size_t size = 0;
    for (size_t i = 0; i < in.size; i++) {
        if (in.data[i])
            out[size++] = in.data[i];
    }
    return size;
}

size_t waf_replace_nulls(struct span in, uint8_t *out)
{
    for (size_t i = 0; i < in.size; i++)
        out[i] = in.data[i] ? in.data[i] : ' ';
    return in.size;
}

// Removes the quoting and the spacing that shells ignore.
size_t waf_cmd_line(struct span in, uint8_t *out)
{
    enum {
        LITERAL,
        QUOTE,
        SEPARATOR,
        OPENER
    };
    static const uint8_t roles[256] = {
        ['"'] = QUOTE,      ['\''] = QUOTE,     ['\\'] = QUOTE,    ['^'] = QUOTE,
        [' '] = SEPARATOR,  [','] = SEPARATOR,  [';'] = SEPARATOR, ['\t'] = SEPARATOR,
        ['\r'] = SEPARATOR, ['\n'] = SEPARATOR, ['/'] = OPENER,    ['('] = OPENER,
    };
    size_t size = 0;
    bool after_space = false;
    for (size_t i = 0; i < in.size; i++) {
        uint8_t role = roles[in.data[i]];
        if (role == QUOTE)
            continue;
        size -= after_space && role != LITERAL; // overwrites the space
        after_space = role == SEPARATOR;
        out[size++] = after_space ? ' ' : ascii_lower(in.data[i]);
    }
    return size;
}

// Removes empty and dot segments. A relative path keeps its leading `..`. Also works in place.
size_t waf_normalize_path(struct span in, uint8_t *out)
{
    if (!memchr(in.data, '/', in.size))
        return copy(in, out);
    size_t root = in.data[0] == '/', size = root, depth = 0;
    bool final_slash = in.data[in.size - 1] == '/';
    out[0] = in.data[0];
    while (in.size) {
        struct span segment = span_cut(&in, '/');
        bool parent = span_equal(segment, span_of("..", 2));
        if (parent && depth) {
            const uint8_t *slash = memrchr(out + root, '/', size - root);
            size = slash ? (size_t)(slash - out) : root;
            depth--;
        } else if (parent ? !root : segment.size && !span_equal(segment, span_of(".", 1))) {
            if (size > root)
                out[size++] = '/';
            size += copy(segment, out + size);
            depth += !parent;
        }
    }
    if (final_slash && size > root)
        out[size++] = '/';
    return size;
}

size_t waf_normalize_path_win(struct span in, uint8_t *out)
{
    for (size_t i = 0; i < in.size; i++)
        out[i] = in.data[i] == '\\' ? '/' : in.data[i];
    return waf_normalize_path(span_of(out, in.size), out);
}

// Replaces each C comment with one space, also a comment that does not end.
size_t waf_replace_comments(struct span in, uint8_t *out)
{
    size_t size = 0;
    for (size_t i = 0; i < in.size;) {
        if (has_prefix(span_after(in, i), "/*")) {
            const uint8_t *end = memmem(in.data + i + 2, in.size - i - 2, "*/", 2);
            i = end ? (size_t)(end - in.data) + 2 : in.size;
            out[size++] = ' ';
        } else {
            out[size++] = in.data[i++];
        }
    }
    return size;
}

// These three return the length of the marker at the start of the text, or 0.
static size_t comment_opener(struct span text)
{
    return has_prefix(text, "/*") ? 2 : has_prefix(text, "<!--") ? 4 : 0;
}

static size_t comment_closer(struct span text)
{
    return has_prefix(text, "*/") ? 2 : has_prefix(text, "-->") ? 3 : 0;
}

static size_t line_comment_opener(struct span text)
{
    return has_prefix(text, "--") ? 2 : has_prefix(text, "#");
}

// Removes C and HTML comments, and everything from `--` or `#` on.
size_t waf_remove_comments(struct span in, uint8_t *out)
{
    size_t size = 0;
    bool inside = false;
    while (in.size && (inside || !line_comment_opener(in))) {
        size_t marker = inside ? comment_closer(in) : comment_opener(in);
        if (marker)
            inside = !inside;
        else if (!inside)
            out[size++] = in.data[0];
        in = span_after(in, marker ?: 1);
    }
    if (inside)
        out[size++] = ' ';
    return size;
}

size_t waf_remove_comments_char(struct span in, uint8_t *out)
{
    size_t size = 0;
    while (in.size) {
        size_t marker = comment_opener(in) ?: comment_closer(in) ?: line_comment_opener(in);
        if (!marker)
            out[size++] = in.data[0];
        in = span_after(in, marker ?: 1);
    }
    return size;
}
