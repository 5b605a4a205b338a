// Character encodings of bodies. Only supersets of ASCII are accepted. A server may ignore the
// label of a body, and in UTF-7 or EBCDIC it would then read other text than the rules do.
#include <errno.h>
#include <fnmatch.h>
#include <iconv.h>

#include "dataplane/stream/filter/waf/engine/decode/parse_priv.h"

#define NAME_SIZE   32U
#define REPLACEMENT "\xef\xbf\xbd" // U+FFFD

// As in the WHATWG Encoding Standard, some labels stand for a superset. iconv's own Shift_JIS has
// no backslash.
static const struct {
    const char *labels;    // a pattern
    const char *converter; // NULL: the label
} encodings[] = {
    {"@(utf?(-)8|?(us-)ascii|binary)", "UTF-8"},
    {"@(shift[-_]jis|?(x-)sjis|windows-31j|@(cp|ms)932)", "CP932"},
    {"@(gb2312|gbk|gb18030|cp936)", "GB18030"},
    {"@(euc-kr|ks_c_5601-1987|cp949)", "CP949"},
    {"latin-1", "ISO-8859-1"},
    {"@(iso?([-_])8859-+([0-9])|latin+([0-9])|@(windows-|cp)@(125[0-8]|874))", NULL},
    {"@(koi8-[rut]|@(ibm|cp)@(437|85[02]|866)|macintosh|tis-620)", NULL},
    {"@(euc-@(jp|cn|tw)|big5?(-hkscs)|cp950)", NULL},
};

// Returns iconv's name for a label, or NULL.
static const char *find_converter(struct span label, char name[static NAME_SIZE])
{
    if (equals_nocase(label, "utf-8")) // fnmatch() is slow
        return "UTF-8";
    if (label.size >= NAME_SIZE || memchr(label.data, 0, label.size))
        return NULL;
    *(char *)mempcpy(name, label.data, label.size) = '\0';
    for (size_t i = 0; i < COUNT_OF(encodings); i++) {
        if (fnmatch(encodings[i].labels, name, FNM_EXTMATCH | FNM_CASEFOLD) == 0)
            return encodings[i].converter ? encodings[i].converter : name;
    }
    return NULL;
}

static bool is_ascii(struct span text)
{
    size_t at = 0;
    while (at < text.size && text.data[at] < 0x80)
        at++;
    return at == text.size;
}

// Some servers search the whole header for the word, so each occurrence counts.
bool waf_find_charset(const struct waf_body *body, struct span *charset)
{
    *charset = span_of("", 0);
    for (struct span rest = body->content_type; rest.size > 0; rest = span_after(rest, 1)) {
        if (!span_has_prefix_nocase(rest, "charset"))
            continue;
        struct span label = assigned_word(span_after(rest, strlen("charset")));
        char name[NAME_SIZE];
        if (label.size == 0 || (span_has_prefix_nocase(label, "utf-16") && is_utf16(body->bytes) &&
                                body->type == WAF_BODY_XML))
            continue;
        if (!find_converter(label, name))
            return false;
        *charset = label;
    }
    return true;
}

// An invalid byte becomes U+FFFD, and the bytes after it keep their meaning.
static bool convert(iconv_t converter, struct span text, bool truncated, uint8_t *out, size_t *size)
{
    char *from = (char *)(uintptr_t)text.data, *to = (char *)out;
    size_t left = text.size, space = *size;
    while (iconv(converter, &from, &left, &to, &space) == (size_t)-1) {
        if (errno == EINVAL && truncated) // it ends inside a character
            break;
        if (errno == E2BIG || space < strlen(REPLACEMENT))
            return false;
        to = mempcpy(to, REPLACEMENT, strlen(REPLACEMENT));
        space -= strlen(REPLACEMENT);
        from += left > 0;
        left -= left > 0;
    }
    bool is_flushed = iconv(converter, NULL, NULL, &to, &space) != (size_t)-1;
    *size -= space;
    return is_flushed;
}

bool waf_parse_convert(struct waf_parse *parse, struct span encoding, struct span *text)
{
    char buffer[NAME_SIZE];
    const char *name = find_converter(encoding, buffer);
    if (!name)
        return parse_malformed(parse, "the document has an unknown encoding");
    if (strcmp(name, "UTF-8") == 0 || is_ascii(*text))
        return true;
    if (!parse->sink->may_block)
        return parse_fail(parse, WAF_PARSE_LIMIT, "the encoding needs a converter");
    size_t size = 3 * text->size;
    uint8_t *out = parse_allocate(parse, size);
    if (!out)
        return false;
    iconv_t converter = iconv_open("UTF-8", name);
    bool is_open = (intptr_t)converter != -1;
    bool is_converted = is_open && convert(converter, *text, parse->truncated, out, &size);
    if (is_open)
        iconv_close(converter);
    *text = span_of(out, size);
    return is_converted || parse_malformed(parse, "the C library cannot convert the encoding");
}
