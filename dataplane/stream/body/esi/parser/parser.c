#include "dataplane/stream/body/esi/parser/parser.h"

#ifdef __AVX2__
#include <immintrin.h>
#endif

#include "base/bytes/span_text.h"
#include "base/check.h"

static bool is_space(uint8_t byte)
{
    return byte == ' ' || byte == '\t' || byte == '\r' || byte == '\n';
}

static void skip_spaces(struct span *text)
{
    while (text->size > 0 && is_space(text->data[0]))
        *text = span_after(*text, 1);
}

static struct span take_name(struct span *text)
{
    struct span name = span_of(text->data, 0);
    while (name.size < text->size && !is_space(name.data[name.size]) && name.data[name.size] != '=')
        name.size++;
    *text = span_after(*text, name.size);
    skip_spaces(text);
    return name;
}

// Takes `="value"` or `='value'`.
static bool take_value(struct span *text, struct span *value)
{
    if (text->size == 0 || text->data[0] != '=')
        return false;
    *text = span_after(*text, 1);
    skip_spaces(text);
    uint8_t quote = text->size > 0 ? text->data[0] : 0;
    if (quote != '"' && quote != '\'')
        return false;
    *text = span_after(*text, 1);
    *value = span_cut(text, quote);
    skip_spaces(text);
    return true;
}

static enum esi_token_kind read_include(struct span attributes, struct esi_token *token)
{
    while (attributes.size > 0) {
        struct span name = take_name(&attributes), value;
        if (!take_value(&attributes, &value))
            return ESI_TOKEN_INVALID;
        if (span_is_text(name, "src"))
            token->src = value;
        else if (span_is_text(name, "alt"))
            token->alt = value;
        else if (span_is_text(name, "onerror"))
            token->continues = span_is_text(value, "continue");
    }
    return token->src.size > 0 ? ESI_TOKEN_INCLUDE : ESI_TOKEN_INVALID;
}

// `tag` is the text between the angle brackets.
static enum esi_token_kind interpret_tag(struct esi_parser *parser, struct span tag,
                                         struct esi_token *token)
{
    bool is_empty_element = tag.data[tag.size - 1] == '/';
    tag.size -= is_empty_element;
    struct span name = take_name(&tag);
    if (parser->in_remove)
        parser->in_remove = !span_is_text(name, "/esi:remove");
    else if (span_is_text(name, "esi:include"))
        return read_include(tag, token);
    else if (span_is_text(name, "esi:remove"))
        parser->in_remove = !is_empty_element;
    else if (!span_is_text(name, "esi:comment") && name.data[0] != '/')
        return ESI_TOKEN_INVALID;
    return ESI_TOKEN_REMOVED;
}

static struct esi_token read_tag(struct esi_parser *parser, struct span input, bool last)
{
    size_t end = MIN(input.size, ESI_TAG_SIZE_MAX);
    size_t at = parser->tag_scanned;
    uint8_t quote = parser->quote;
    CHECK(at <= end);
    for (; at < end && (quote || input.data[at] != '>'); at++) {
        if (input.data[at] == quote)
            quote = 0;
        else if (!quote && (input.data[at] == '"' || input.data[at] == '\''))
            quote = input.data[at];
    }
    bool needs_more = at == end && end < ESI_TAG_SIZE_MAX && !last;
    parser->tag_scanned = needs_more ? (uint32_t)at : 0;
    parser->quote = needs_more ? quote : 0;
    if (needs_more)
        return (struct esi_token){.kind = ESI_TOKEN_MORE};
    if (at == end)
        return (struct esi_token){.kind = ESI_TOKEN_INVALID, .size = end};
    struct esi_token token = {.size = at + 1};
    token.kind = interpret_tag(parser, span_of(input.data + 1, at - 1), &token);
    return token;
}

#ifdef __AVX2__
static __m256i compare(const uint8_t *bytes, char wanted)
{
    return _mm256_cmpeq_epi8(_mm256_loadu_si256((const void *)bytes), _mm256_set1_epi8(wanted));
}
#endif

// Returns the first position from `at` on where "<!", "<esi:" or "</esi:" may start. HTML has a tag
// every few dozen bytes, so a search for `<` alone would stop too often.
static size_t find_markup(struct span text, size_t at)
{
    const size_t lookahead = 5;
#ifdef __AVX2__
    for (; at + sizeof(__m256i) + lookahead <= text.size; at += sizeof(__m256i)) {
        const uint8_t *bytes = text.data + at;
        __m256i follows =
            compare(bytes + 1, '!') | compare(bytes + 4, ':') | compare(bytes + 5, ':');
        uint32_t found = (uint32_t)_mm256_movemask_epi8(compare(bytes, '<') & follows);
        if (found)
            return at + (size_t)__builtin_ctz(found);
    }
#endif
    for (const uint8_t *tag; (tag = memchr(text.data + at, '<', text.size - at)) != NULL; at++) {
        at = (size_t)(tag - text.data);
        if (at + lookahead >= text.size || tag[1] == '!' || tag[4] == ':' || tag[5] == ':')
            return at;
    }
    return text.size;
}

// Returns the size of a run of text. Its first byte is known to start no markup.
static size_t text_size(const struct esi_parser *parser, struct span text)
{
    if (parser->section_end) {
        const uint8_t *end = memchr(text.data + 1, parser->section_end[0], text.size - 1);
        return end ? (size_t)(end - text.data) : text.size;
    }
    if (!parser->in_esi_comment)
        return find_markup(text, 1);
    size_t size = 1;
    while (size < text.size && text.data[size] != '<' && text.data[size] != '-')
        size++;
    return size;
}

struct prefix_match {
    struct span input;
    bool last;
    bool undecided; // the input is the start of a prefix, so no later prefix may match
    size_t size;    // of the prefix that matched
};

static inline bool starts_with(struct prefix_match *match, const char *prefix)
{
    match->size = strlen(prefix);
    if (match->input.size >= match->size)
        return !match->undecided && memcmp(match->input.data, prefix, match->size) == 0;
    match->undecided |= !match->last && memcmp(match->input.data, prefix, match->input.size) == 0;
    return false;
}

// Returns true if the input starts with the delimiter of a comment or of a CDATA section.
static bool read_delimiter(struct esi_parser *parser, struct prefix_match *match,
                           enum esi_token_kind *kind)
{
    if (parser->section_end) {
        if (!starts_with(match, parser->section_end))
            return false;
        parser->section_end = NULL;
    } else if (starts_with(match, parser->in_esi_comment ? "-->" : "<!--esi")) {
        parser->in_esi_comment = !parser->in_esi_comment;
        *kind = ESI_TOKEN_REMOVED;
    } else if (starts_with(match, "<!--")) {
        parser->section_end = "-->";
        match->size = 2; // HTML takes "<!-->" for a whole comment
    } else if (starts_with(match, "<![CDATA[")) {
        parser->section_end = "]]>";
    } else {
        return false;
    }
    return true;
}

struct esi_token esi_parse(struct esi_parser *parser, struct span input, bool last, size_t text_max)
{
    CHECK(input.size > 0 && text_max > 0);
    struct prefix_match match = {.input = input, .last = last};
    enum esi_token_kind kind = parser->in_remove ? ESI_TOKEN_REMOVED : ESI_TOKEN_TEXT;
    if (!parser->section_end && (starts_with(&match, "<esi:") || starts_with(&match, "</esi:")))
        return read_tag(parser, input, last);
    if (read_delimiter(parser, &match, &kind))
        return (struct esi_token){.kind = kind, .size = match.size};
    if (match.undecided)
        return (struct esi_token){.kind = ESI_TOKEN_MORE};
    input.size = MIN(input.size, text_max);
    return (struct esi_token){.kind = kind, .size = text_size(parser, input)};
}
