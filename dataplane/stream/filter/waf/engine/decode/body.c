// Selects the parser for a request body.
#include "dataplane/stream/filter/waf/engine/decode/parse_priv.h"
#include "dataplane/stream/filter/waf/engine/decode/transform.h"

static bool has_suffix_nocase(struct span text, const char *suffix)
{
    return text.size >= strlen(suffix) &&
           equals_nocase(span_after(text, text.size - strlen(suffix)), suffix);
}

enum waf_body_type waf_body_type_of(struct span content_type)
{
    // Some servers compare only the start of these two types.
    if (span_has_prefix_nocase(content_type, "application/x-www-form-urlencoded"))
        return WAF_BODY_URLENCODED;
    if (span_has_prefix_nocase(content_type, "multipart/form-data"))
        return WAF_BODY_MULTIPART;
    struct span type = span_until(content_type, ";, \t");
    if (has_suffix_nocase(type, "/json") || has_suffix_nocase(type, "+json"))
        return WAF_BODY_JSON;
    if (has_suffix_nocase(type, "/xml") || has_suffix_nocase(type, "+xml"))
        return WAF_BODY_XML;
    return WAF_BODY_OTHER;
}

struct waf_parse_result waf_parse_body(const struct waf_body *body, const struct waf_sink *sink)
{
    struct waf_parse parse = {.sink = sink, .truncated = body->truncated};
    struct span charset, text = body->bytes;
    if (text.size == 0 || body->type == WAF_BODY_OTHER)
        return parse.result;
    bool is_known = waf_find_charset(body, &charset);
    // Clients often send UTF-8 with another label.
    if (charset.size > 0 && waf_find_invalid_utf8(text) == text.size)
        charset.size = 0;
    switch (body->type) {
    case WAF_BODY_URLENCODED:
        waf_parse_form(&parse, body->bytes);
        break;
    case WAF_BODY_MULTIPART:
        waf_parse_multipart(&parse, body->content_type, body->bytes);
        break;
    case WAF_BODY_JSON:
        if (charset.size == 0 || waf_parse_convert(&parse, charset, &text))
            waf_parse_json(&parse, text);
        break;
    case WAF_BODY_XML:
        waf_parse_xml(&parse, charset, text);
        break;
    case WAF_BODY_OTHER:
        break;
    }
    if (!is_known)
        parse_malformed(&parse, "Content-Type names an unknown encoding");
    return parse.result;
}
