// Parses lists of `name=value`: query strings, forms and cookies.
#include "dataplane/stream/filter/waf/engine/decode/parse_priv.h"
#include "dataplane/stream/filter/waf/engine/decode/transform_priv.h"

bool waf_parse_url_decode(struct waf_parse *parse, struct span *text)
{
    if (!memchr(text->data, '%', text->size) && !memchr(text->data, '+', text->size))
        return true;
    uint8_t *decoded = parse_allocate(parse, text->size);
    if (decoded)
        *text = span_of(decoded, waf_url_decode(*text, decoded));
    return decoded != NULL;
}

void waf_parse_form(struct waf_parse *parse, struct span text)
{
    // The last two bytes of a prefix may be the start of a valid escape.
    if (waf_find_invalid_url_encoding(text) + (parse->truncated ? 2 : 0) < text.size)
        parse->result.flags |= WAF_URLENCODED_ERROR;
    while (text.size) {
        struct span value = span_cut(&text, '&');
        if (value.size == 0)
            continue;
        struct span name = span_cut(&value, '=');
        if (!waf_parse_url_decode(parse, &name) || !waf_parse_url_decode(parse, &value) ||
            !parse_emit(parse, WAF_FIELD_ARGUMENT, name, value))
            return;
    }
}

struct waf_parse_result waf_parse_query(struct span query, const struct waf_sink *sink)
{
    struct waf_parse parse = {.sink = sink};
    waf_parse_form(&parse, query);
    return parse.result;
}

struct waf_parse_result waf_parse_cookies(struct span header, const struct waf_sink *sink)
{
    struct waf_parse parse = {.sink = sink};
    header = trim_right(header);
    while (header.size) {
        struct span value = trim_left(span_cut(&header, ';'));
        if (value.size == 0)
            continue;
        struct span name = span_cut(&value, '=');
        if (!parse_emit(&parse, WAF_FIELD_COOKIE, name, value))
            break;
    }
    return parse.result;
}
