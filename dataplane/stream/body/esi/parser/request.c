#include "dataplane/stream/body/esi/parser/request.h"

#include "base/bytes/byte_writer.h"
#include "base/bytes/span_text.h"
#include "dataplane/stream/http/path.h"

#define REFERENCE_SIZE_MAX 8U // of a character reference, after its ampersand
#define BIT(name)          HTTP_FIELD_BIT(HTTP_##name)

// These describe the page, its request body or the client's connection.
static const uint64_t page_fields =
    BIT(HOST) | BIT(ACCEPT_ENCODING) | BIT(RANGE) | BIT(IF_RANGE) | BIT(IF_MATCH) |
    BIT(IF_NONE_MATCH) | BIT(IF_MODIFIED_SINCE) | BIT(IF_UNMODIFIED_SINCE) | BIT(CONTENT_LENGTH) |
    BIT(CONTENT_TYPE) | BIT(CONTENT_ENCODING) | BIT(CONTENT_RANGE) | BIT(TRANSFER_ENCODING) |
    BIT(TRAILER) | BIT(TE) | BIT(EXPECT) | BIT(UPGRADE);

static const uint64_t cross_host_fields = BIT(ACCEPT) | BIT(ACCEPT_LANGUAGE) | BIT(USER_AGENT) |
                                          BIT(X_FORWARDED_FOR) | BIT(X_FORWARDED_PROTO) |
                                          BIT(X_REQUEST_ID) | BIT(TRACEPARENT);

// Returns the ASCII character of a name such as "amp", "#38" or "#x26", or else 0.
static uint8_t character_of(struct span name)
{
    static const char *const names[] = {"amp", "lt", "gt", "quot", "apos"};
    static const uint8_t characters[] = "&<>\"'";
    for (size_t i = 0; i < COUNT_OF(names); i++) {
        if (span_equal(name, span_of_string(names[i])))
            return characters[i];
    }
    if (name.size < 2 || name.data[0] != '#')
        return 0;
    int radix = (name.data[1] | 0x20) == 'x' ? 16 : 10, value = 0;
    for (size_t i = radix == 16 ? 2 : 1; i < name.size; i++) {
        int digit = hex_value(name.data[i]);
        if (digit < 0 || digit >= radix)
            return 0;
        value = (value * radix) + digit;
    }
    return value < 0x80 ? (uint8_t)value : 0;
}

// An ampersand that starts no reference stays, because Symfony does not escape its queries.
static uint8_t decode_next(struct span src, size_t *at)
{
    uint8_t byte = src.data[(*at)++];
    if (byte != '&')
        return byte;
    size_t size = MIN(src.size - *at, REFERENCE_SIZE_MAX);
    struct span rest = span_of(src.data + *at, size), name = span_cut(&rest, ';');
    uint8_t character = name.size < size ? character_of(name) : 0;
    *at += character ? name.size + 1 : 0;
    return character ? character : byte;
}

// Returns the end of the reference, without its "#fragment".
static uint8_t *put_reference(uint8_t *out, struct span src)
{
    for (size_t at = 0; at < src.size;) {
        uint8_t byte = decode_next(src, &at);
        if (byte == '#')
            break;
        if (byte > ' ' && byte < 0x7f)
            *out++ = byte;
        else
            out = append_percent(out, byte);
    }
    return out;
}

static uint8_t *end_of_segment(uint8_t *at, const uint8_t *end)
{
    while (at < end && *at != '/' && *at != '?')
        at++;
    return at;
}

// `begin` follows the two slashes, which leave space for a missing "/".
static struct esi_url split_authority(uint8_t *begin, const uint8_t *end)
{
    uint8_t *target = end_of_segment(begin, end);
    size_t size = (size_t)(target - begin);
    if (target == end || *target != '/') {
        begin = memmove(begin - 1, begin, size);
        *--target = '/';
    }
    return (struct esi_url){span_of(begin, size),
                            span_of(target, size > 0 ? (size_t)(end - target) : 0)};
}

struct esi_url esi_url_resolve(struct esi_url base, struct span src, uint8_t *out)
{
    const struct esi_url invalid = {.target.size = 0};
    if (src.size == 0)
        return invalid;
    uint8_t *begin = out + base.target.size, *end = put_reference(begin, src);
    uint8_t *rest = end_of_segment(begin, end);
    struct span first = span_of(begin, (size_t)(rest - begin));
    if (end - rest >= 2 && memcmp(rest, "//", 2) == 0 &&
        (first.size == 0 || http_same(first, span_of_string("http:")) ||
         http_same(first, span_of_string("https:"))))
        return split_authority(rest + 2, end);
    if (begin == end || memchr(first.data, ':', first.size)) // another scheme
        return invalid;
    if (*begin != '/') {
        struct span prefix = span_cut(&base.target, '?');
        while (*begin != '?' && prefix.size > 0 && prefix.data[prefix.size - 1] != '/')
            prefix.size--;
        begin = memcpy(begin - prefix.size, prefix.data, prefix.size);
    }
    return (struct esi_url){base.authority, span_of(begin, (size_t)(end - begin))};
}

// Cookies do not depend on the port (RFC 6265 section 8.5).
static struct span host_of(struct span authority)
{
    const uint8_t *colon = memrchr(authority.data, ':', authority.size);
    if (colon && authority.data[authority.size - 1] != ']')
        authority.size = (size_t)(colon - authority.data);
    return authority;
}

static struct span line_of(const struct http_message *message, const struct http_field *field)
{
    return span_of(message->bytes + field->name_at,
                   (size_t)field->value_at + field->value_size - field->name_at);
}

size_t esi_request_capacity(const struct http_message *page, struct esi_url url,
                            struct span traceparent)
{
    const size_t fixed_text_size = 80;
    size_t size = fixed_text_size + url.authority.size + url.target.size + traceparent.size;
    for (uint32_t i = 0; i < page->field_count; i++)
        size += line_of(page, &page->fields[i]).size + 2;
    return size;
}

size_t esi_request_write(const struct http_message *page, struct esi_url url,
                         struct span traceparent, uint8_t *out)
{
    bool is_same_host =
        http_same(host_of(url.authority), host_of(http_part(page, page->authority)));
    uint64_t kept = is_same_host ? ~page_fields : cross_host_fields;
    uint8_t *end = append_span(append_span(out, span_of_string("GET ")), url.target);
    end = append_span(append_span(end, span_of_string(" HTTP/1.1\r\nHost: ")), url.authority);
    if (traceparent.size > 0) {
        end = append_span(append_span(end, span_of_string("\r\ntraceparent: ")), traceparent);
        kept &= ~BIT(TRACEPARENT);
    }
    for (uint32_t i = 0; i < page->field_count; i++) {
        if (kept & HTTP_FIELD_BIT(page->fields[i].id))
            end = append_span(append_span(end, span_of_string("\r\n")),
                              line_of(page, &page->fields[i]));
    }
    return (size_t)(append_span(end, span_of_string("\r\nAccept-Encoding: identity\r\n\r\n")) -
                    out);
}
