// The table of transformations, the byte classes that trigger them, and the validators.
#include "base/bytes/utf8.h"
#include "base/check.h"
#include "base/hash/weak_digest.h"
#include "dataplane/stream/filter/waf/engine/decode/transform_priv.h"

enum byte_class {
    ANY = 1 << 0, // every value has this class, also an empty one
    NUL = 1 << 1,
    SPACE = 1 << 2,
    UPPER = 1 << 3,
    HIGH = 1 << 4,
    URL_ESCAPE = 1 << 5,
    AMPERSAND = 1 << 6,
    SLASH = 1 << 7,
    BACKSLASH = 1 << 8,
    STAR = 1 << 9,
    LINE_COMMENT = 1 << 10,
    SHELL = 1 << 11,
};

static const uint16_t byte_classes[256] = {
    [0] = NUL,
    ['\t' ... '\r'] = SPACE,
    [' '] = SPACE,
    ['A' ... 'Z'] = UPPER,
    [0x80 ... 0xff] = HIGH,
    ['%'] = URL_ESCAPE,
    ['+'] = URL_ESCAPE,
    ['&'] = AMPERSAND,
    ['/'] = SLASH,
    ['\\'] = BACKSLASH,
    ['*'] = STAR,
    ['-'] = LINE_COMMENT,
    ['#'] = LINE_COMMENT,
    ['"'] = SHELL,
    ['\''] = SHELL,
    ['^'] = SHELL,
    [','] = SHELL,
    [';'] = SHELL,
};

static const struct {
    const char *name;
    waf_transform_function *apply;
    uint32_t triggers;
    uint8_t growth; // the most bytes that each input byte adds to the result
    uint8_t extra;  // the most bytes that the result has in addition
    const char *alias;
} transforms[WAF_TRANSFORM_COUNT] = {
    [WAF_T_BASE64_DECODE] = {"base64Decode", waf_base64_decode, .triggers = ANY},
    [WAF_T_BASE64_DECODE_EXT] = {"base64DecodeExt", waf_base64_decode_ext, .triggers = ANY},
    [WAF_T_BASE64_ENCODE] = {"base64Encode", waf_base64_encode, .triggers = ANY, .growth = 1,
                             .extra = 4},
    [WAF_T_CMD_LINE] = {"cmdLine", waf_cmd_line, .triggers = UPPER | SPACE | BACKSLASH | SHELL},
    [WAF_T_COMPRESS_WHITESPACE] = {"compressWhitespace", waf_compress_whitespace,
                                   .triggers = SPACE},
    [WAF_T_CSS_DECODE] = {"cssDecode", waf_css_decode, .triggers = BACKSLASH},
    [WAF_T_ESCAPE_SEQ_DECODE] = {"escapeSeqDecode", waf_escape_seq_decode, .triggers = BACKSLASH},
    [WAF_T_HEX_DECODE] = {"hexDecode", waf_hex_decode, .triggers = ANY},
    [WAF_T_HEX_ENCODE] = {"hexEncode", waf_hex_encode, .triggers = ANY, .growth = 1},
    [WAF_T_HTML_ENTITY_DECODE] = {"htmlEntityDecode", waf_html_entity_decode,
                                  .triggers = AMPERSAND},
    [WAF_T_JS_DECODE] = {"jsDecode", waf_js_decode, .triggers = BACKSLASH},
    [WAF_T_LENGTH] = {"length", waf_length, .triggers = ANY, .extra = 21},
    [WAF_T_LOWERCASE] = {"lowercase", waf_lowercase, .triggers = UPPER},
    [WAF_T_MD5] = {"md5", weak_digest_md5, .triggers = ANY, .extra = 16},
    [WAF_T_NORMALIZE_PATH] = {"normalizePath", waf_normalize_path, .triggers = SLASH,
                              .alias = "normalisePath"},
    [WAF_T_NORMALIZE_PATH_WIN] = {"normalizePathWin", waf_normalize_path_win,
                                  .triggers = SLASH | BACKSLASH, .alias = "normalisePathWin"},
    [WAF_T_REMOVE_COMMENTS] = {"removeComments", waf_remove_comments,
                               .triggers = STAR | LINE_COMMENT},
    [WAF_T_REMOVE_COMMENTS_CHAR] = {"removeCommentsChar", waf_remove_comments_char,
                                    .triggers = STAR | LINE_COMMENT},
    [WAF_T_REMOVE_NULLS] = {"removeNulls", waf_remove_nulls, .triggers = NUL},
    [WAF_T_REMOVE_WHITESPACE] = {"removeWhitespace", waf_remove_whitespace,
                                 .triggers = SPACE | HIGH},
    [WAF_T_REPLACE_COMMENTS] = {"replaceComments", waf_replace_comments, .triggers = STAR},
    [WAF_T_REPLACE_NULLS] = {"replaceNulls", waf_replace_nulls, .triggers = NUL},
    [WAF_T_SHA1] = {"sha1", weak_digest_sha1, .triggers = ANY, .extra = 20},
    [WAF_T_SQL_HEX_DECODE] = {"sqlHexDecode", waf_sql_hex_decode, .triggers = ANY},
    [WAF_T_TRIM] = {"trim", waf_trim, .triggers = SPACE},
    [WAF_T_TRIM_LEFT] = {"trimLeft", waf_trim_left, .triggers = SPACE},
    [WAF_T_TRIM_RIGHT] = {"trimRight", waf_trim_right, .triggers = SPACE},
    [WAF_T_UPPERCASE] = {"uppercase", waf_uppercase, .triggers = ANY},
    [WAF_T_URL_DECODE] = {"urlDecode", waf_url_decode, .triggers = URL_ESCAPE},
    [WAF_T_URL_DECODE_UNI] = {"urlDecodeUni", waf_url_decode_uni, .triggers = URL_ESCAPE},
    [WAF_T_URL_ENCODE] = {"urlEncode", waf_url_encode, .triggers = ANY, .growth = 2},
    [WAF_T_UTF8_TO_UNICODE] = {"utf8toUnicode", waf_utf8_to_unicode, .triggers = HIGH | NUL,
                               .growth = 2},
};

bool waf_transform_find(struct span name, enum waf_transform *transform)
{
    for (enum waf_transform i = 0; i < WAF_TRANSFORM_COUNT; i++) {
        if (equals_nocase(name, transforms[i].name) ||
            (transforms[i].alias && equals_nocase(name, transforms[i].alias))) {
            *transform = i;
            return true;
        }
    }
    return false;
}

uint32_t waf_byte_classes(struct span value)
{
    uint32_t classes = ANY;
    for (size_t i = 0; i < value.size; i++)
        classes |= byte_classes[value.data[i]];
    return classes;
}

uint32_t waf_transform_triggers(enum waf_transform transform)
{
    DCHECK(transform < WAF_TRANSFORM_COUNT);
    return transforms[transform].triggers;
}

size_t waf_transform_capacity(enum waf_transform transform, size_t size)
{
    DCHECK(transform < WAF_TRANSFORM_COUNT);
    return size + size * transforms[transform].growth + transforms[transform].extra;
}

bool waf_transform_apply(enum waf_transform transform, struct span input, uint8_t *output,
                         size_t *size)
{
    *size = transforms[transform].apply(input.size ? input : span_of("", 0), output);
    CHECK(*size <= waf_transform_capacity(transform, input.size));
    return !span_equal(input, span_of(output, *size));
}

size_t waf_find_invalid_utf8(struct span value)
{
    size_t offset = 0;
    while (offset < value.size) {
        size_t length = utf8_length(value.data + offset, value.size - offset);
        if (length == 0)
            break;
        offset += length;
    }
    return offset;
}

size_t waf_find_invalid_url_encoding(struct span value)
{
    for (size_t i = 0; i < value.size; i++) {
        if (value.data[i] == '%' && hex_at(value, i + 1, 2) < 0)
            return i;
    }
    return value.size;
}
