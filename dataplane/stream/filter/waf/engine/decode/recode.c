// Transformations that convert a value to or from another encoding.
#include <stdio.h>

#include "base/bytes/base64.h"
#include "dataplane/stream/filter/waf/engine/decode/transform_priv.h"

// Skips every byte that is no base64 digit.
size_t waf_base64_decode_ext(struct span in, uint8_t *out)
{
    size_t size = 0;
    uint32_t bits = 0, bit_count = 0;
    for (size_t i = 0; i < in.size; i++) {
        int digit = base64_value(in.data[i], BASE64_STANDARD);
        if (digit < 0)
            continue;
        bits = (bits & 0xff) << 6 | (uint32_t)digit;
        bit_count += 6;
        if (bit_count >= 8) {
            bit_count -= 8;
            out[size++] = (uint8_t)(bits >> bit_count);
        }
    }
    return size;
}

// The result is empty unless the value consists of digits, line breaks and optional padding.
size_t waf_base64_decode(struct span in, uint8_t *out)
{
    in = trim_right(in);
    while (in.size && in.data[in.size - 1] == '=')
        in.size--;
    for (size_t i = 0; i < in.size; i++) {
        uint8_t byte = in.data[i];
        if (base64_value(byte, BASE64_STANDARD) < 0 && byte != '\r' && byte != '\n')
            return 0;
    }
    return waf_base64_decode_ext(in, out);
}

size_t waf_base64_encode(struct span in, uint8_t *out)
{
    return strlen(base64_encode(in, (char *)out));
}

// Decodes pairs of digits up to the first invalid pair.
size_t waf_hex_decode(struct span in, uint8_t *out)
{
    size_t size = 0;
    for (; hex_at(in, 2 * size, 2) >= 0; size++)
        out[size] = (uint8_t)hex_at(in, 2 * size, 2);
    return size;
}

size_t waf_sql_hex_decode(struct span in, uint8_t *out)
{
    size_t size = 0;
    for (size_t i = 0; i < in.size;) {
        bool literal = in.data[i] == '0' && ascii_lower(byte_at(in, i + 1)) == 'x';
        size_t decoded = literal ? waf_hex_decode(span_after(in, i + 2), out + size) : 0;
        if (decoded) {
            size += decoded;
            i += 2 + 2 * decoded;
        } else {
            out[size++] = in.data[i++];
        }
    }
    return size;
}

size_t waf_hex_encode(struct span in, uint8_t *out)
{
    for (size_t i = 0; i < in.size; i++)
        hex_write(in.data[i], 2, out + 2 * i);
    return 2 * in.size;
}

size_t waf_url_encode(struct span in, uint8_t *out)
{
    size_t size = 0;
    for (size_t i = 0; i < in.size; i++) {
        uint8_t byte = in.data[i], letter = ascii_lower(byte);
        if (isdigit(byte) || (letter >= 'a' && letter <= 'z') || byte == '*') {
            out[size++] = byte;
        } else if (byte == ' ') {
            out[size++] = '+';
        } else {
            out[size++] = '%';
            size += hex_write(byte, 2, out + size);
        }
    }
    return size;
}

// Returns the length of the sequence that starts with a lead byte, or 0 if it is incomplete.
// Overlong forms are accepted, so that rules see the character that such a form hides.
static size_t read_multibyte(struct span text, uint32_t *code)
{
    size_t length = text.data[0] < 0xe0 ? 2 : text.data[0] < 0xf0 ? 3 : 4;
    *code = text.data[0] & (0x7fU >> length);
    for (size_t i = 1; i < length; i++) {
        if ((byte_at(text, i) & 0xc0) != 0x80)
            return 0;
        *code = *code << 6 | (text.data[i] & 0x3fU);
    }
    return length;
}

// Writes each multibyte character as `%uXXXX`. Drops NULs and the lead bytes of broken sequences.
size_t waf_utf8_to_unicode(struct span in, uint8_t *out)
{
    size_t size = 0;
    for (size_t i = 0; i < in.size; i++) {
        uint8_t byte = in.data[i];
        if (byte < 0xc0 || byte >= 0xf8) {
            out[size] = byte;
            size += byte != 0;
            continue;
        }
        uint32_t code;
        size_t length = read_multibyte(span_after(in, i), &code);
        if (length) {
            out[size++] = '%';
            out[size++] = 'u';
            size += hex_write(code, code > 0xfffff ? 6 : code > 0xffff ? 5 : 4, out + size);
            i += length - 1;
        }
    }
    return size;
}

size_t waf_length(struct span in, uint8_t *out)
{
    return (size_t)snprintf((char *)out, waf_transform_capacity(WAF_T_LENGTH, 0), "%zu", in.size);
}
