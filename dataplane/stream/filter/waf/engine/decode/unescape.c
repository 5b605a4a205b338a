// Transformations that decode the escapes of URLs, HTML, JavaScript, C and CSS. Each escape becomes
// at most one byte, and an invalid escape stays as it is.
#include "dataplane/stream/filter/waf/engine/decode/transform_priv.h"

// Decodes the escape at the start of `text`, appends its byte to `*out`, and returns its length.
// Returns 0 if the text starts with no valid escape.
typedef size_t escape_decoder(struct span text, uint8_t **out);

static inline size_t unescape(struct span in, uint8_t *out, uint8_t introducer,
                              escape_decoder *decode)
{
    uint8_t *end = out;
    for (size_t i = 0; i < in.size;) {
        size_t length = in.data[i] == introducer ? decode(span_after(in, i), &end) : 0;
        if (length)
            i += length;
        else
            *end++ = in.data[i++];
    }
    return (size_t)(end - out);
}

// Maps the fullwidth forms to ASCII, and keeps the low byte of any other code point.
static uint8_t narrow(int code)
{
    return (uint8_t)(code >= 0xff01 && code <= 0xff5e ? code + 0x20 : code);
}

// Returns the ASCII character that a server with a "best fit" conversion sees for a code point.
static uint8_t best_fit(int code)
{
    // The base letters of U+00C0 to U+01FF. A hyphen marks a character that has none.
    static const char latin[] = "AAAAAA-CEEEEIIII-NOOOOO-OUUUUY--aaaaaa-ceeeeiiii-nooooo-ouuuuy-y"
                                "AaAaAaCcCcCcCcDdDdEeEeEeEeEeGgGgGgGgHhHhIiIiIiIiIi--JjKk-LlLlLlL"
                                "lLlNnNnNn---OoOoOo--RrRrRrSsSsSsSsTtTtTtUuUuUuUuUuUuWwYyYZzZzZz-"
                                "bBBb---Cc-DDd----FfG---IKkl--NnOOo--Pp-----tTtTUu-VYyZz---------"
                                "-------------AaIiOoUuUuUuUuUu-AaAa--GgGgKkOoOo--j---Gg--NnAa--Oo";
    if (code >= 0xc0 && code < 0x200 && latin[code - 0xc0] != '-')
        return (uint8_t)latin[code - 0xc0];
    switch (code) {
    case 0xa0:
    case 0x2000 ... 0x2006:
        return ' ';
    case 0xa1:
        return '!';
    case 0xa6:
        return '|';
    case 0xab:
    case 0x2039:
        return '<';
    case 0xbb:
    case 0x203a:
        return '>';
    case 0xad:
    case 0x2010 ... 0x2014:
        return '-';
    case 0xb7:
    case 0x2022:
    case 0x2026:
        return '.';
    case 0xb8:
    case 0x201a:
        return ',';
    case 0x2b9:
    case 0x2bc:
    case 0x2c8:
    case 0x2018 ... 0x2019:
    case 0x2032:
        return '\'';
    case 0x2ba:
    case 0x30e:
    case 0x201c ... 0x201e:
        return '"';
    case 0x2cb:
    case 0x300:
    case 0x2035:
        return '`';
    case 0x2122:
        return 'T';
    default:
        return narrow(code);
    }
}

static inline size_t decode_url(struct span in, uint8_t *out, bool unicode)
{
    size_t size = 0;
    for (size_t i = 0; i < in.size; i++) {
        uint8_t byte = in.data[i];
        if (byte == '+') {
            byte = ' ';
        } else if (byte == '%') {
            bool wide = unicode && ascii_lower(byte_at(in, i + 1)) == 'u';
            int code = wide ? hex_at(in, i + 2, 4) : hex_at(in, i + 1, 2);
            if (code >= 0) {
                byte = wide ? best_fit(code) : (uint8_t)code;
                i += wide ? 5 : 2;
            }
        }
        out[size++] = byte;
    }
    return size;
}

size_t waf_url_decode(struct span in, uint8_t *out)
{
    return decode_url(in, out, false);
}

size_t waf_url_decode_uni(struct span in, uint8_t *out)
{
    return decode_url(in, out, true);
}

static size_t decode_numeric_entity(struct span text, uint8_t **out)
{
    int base = ascii_lower(byte_at(text, 2)) == 'x' ? 16 : 10;
    size_t first = base == 16 ? 3 : 2, end = first;
    uint8_t byte = 0;
    for (;; end++) {
        int digit = hex_value(byte_at(text, end));
        if (digit < 0 || digit >= base)
            break;
        byte = (uint8_t)(byte * base + digit);
    }
    if (end == first)
        return 0;
    *(*out)++ = byte;
    return end + (byte_at(text, end) == ';');
}

static size_t decode_entity(struct span text, uint8_t **out)
{
    static const struct {
        const char *name;
        uint8_t byte;
    } entities[] = {{"&lt", '<'}, {"&gt", '>'}, {"&amp", '&'}, {"&quot", '"'}, {"&nbsp", 0xa0}};
    uint8_t initial = ascii_lower(byte_at(text, 1));
    if (initial == '#')
        return decode_numeric_entity(text, out);
    for (size_t i = 0; i < COUNT_OF(entities); i++) {
        if (initial != (uint8_t)entities[i].name[1] ||
            !span_has_prefix_nocase(text, entities[i].name))
            continue;
        size_t length = strlen(entities[i].name);
        uint8_t next = ascii_lower(byte_at(text, length));
        if (isdigit(next) || (next >= 'a' && next <= 'z'))
            return 0;
        *(*out)++ = entities[i].byte;
        return length + (next == ';');
    }
    return 0;
}

size_t waf_html_entity_decode(struct span in, uint8_t *out)
{
    return unescape(in, out, '&', decode_entity);
}

static size_t decode_c_escape(struct span text, uint8_t **out)
{
    static const uint8_t controls[256] = {['a'] = '\a', ['b'] = '\b', ['f'] = '\f', ['n'] = '\n',
                                          ['r'] = '\r', ['t'] = '\t', ['v'] = '\v'};
    if (text.size < 2)
        return 0;
    uint8_t letter = text.data[1];
    if (letter == 'x' && hex_at(text, 2, 2) >= 0) {
        *(*out)++ = (uint8_t)hex_at(text, 2, 2);
        return 4;
    }
    size_t length = 1;
    int octal = 0;
    while (length < 4 && octal < 040 && (byte_at(text, length) & ~7) == '0')
        octal = octal * 8 + text.data[length++] - '0';
    if (length > 1) {
        *(*out)++ = (uint8_t)octal;
        return length;
    }
    *(*out)++ = controls[letter] ? controls[letter] : letter;
    return 2;
}

size_t waf_escape_seq_decode(struct span in, uint8_t *out)
{
    return unescape(in, out, '\\', decode_c_escape);
}

static size_t decode_js_escape(struct span text, uint8_t **out)
{
    int code = byte_at(text, 1) == 'u' ? hex_at(text, 2, 4) : -1;
    if (code < 0)
        return decode_c_escape(text, out);
    *(*out)++ = narrow(code);
    return 6;
}

size_t waf_js_decode(struct span in, uint8_t *out)
{
    return unescape(in, out, '\\', decode_js_escape);
}

// CSS 2.1 section 4.1.3: up to six digits and one space, a line continuation, or a literal.
static size_t decode_css_escape(struct span text, uint8_t **out)
{
    if (text.size == 1)
        return 1;
    size_t digits = 0;
    while (digits < 6 && hex_value(byte_at(text, 1 + digits)) >= 0)
        digits++;
    if (digits) {
        *(*out)++ = narrow(hex_at(text, 1, digits));
        return 1 + digits + is_space(byte_at(text, 1 + digits));
    }
    if (text.data[1] != '\n')
        *(*out)++ = text.data[1];
    return 2;
}

size_t waf_css_decode(struct span in, uint8_t *out)
{
    return unescape(in, out, '\\', decode_css_escape);
}
