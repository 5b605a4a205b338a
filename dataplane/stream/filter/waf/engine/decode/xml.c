// Extracts the text and the attributes of an XML document with Expat.
//
// A document with an internal DTD subset is malformed, and an external DTD is never loaded. Nothing
// can therefore expand: there are no declared entities and no default attributes.
#include <expat.h>
#include <limits.h>

#include "base/check.h"
#include "dataplane/stream/filter/waf/engine/decode/parse_priv.h"

struct reader {
    struct waf_parse *parse;
    XML_Parser expat;
    size_t depth;
    uint8_t *text; // from the sink
    size_t text_size;
    size_t text_capacity;
    size_t node_start; // where the text since the last tag starts
};

// White space between two tags only separates values. The indentation of a whole document would
// add up to one long run, on which many expressions take quadratic time.
static void end_text_node(struct reader *reader)
{
    size_t start = reader->node_start;
    struct span node = span_of(reader->text + start, reader->text_size - start);
    if (node.size > 0 && trim_left(node).size == 0) {
        reader->text_size = start;
        if (start > 0 && !is_space(reader->text[start - 1]))
            reader->text[reader->text_size++] = ' ';
    }
    reader->node_start = reader->text_size;
}

static void start_element(void *context, const char *element, const char **attributes)
{
    struct reader *reader = context;
    struct waf_parse *parse = reader->parse;
    end_text_node(reader);
    bool ok = ++reader->depth <= WAF_DEPTH_MAX ||
              parse_fail(parse, WAF_PARSE_LIMIT, "XML: nested too deeply");
    for (; ok && attributes[0]; attributes += 2) {
        struct span name = span_of_string(attributes[0]), value = span_of_string(attributes[1]);
        // In XPath, a namespace declaration is no attribute.
        if (strcmp(attributes[0], "xmlns") == 0 || has_prefix(name, "xmlns:"))
            continue;
        ok = parse_keep(parse, &name) && parse_keep(parse, &value) &&
             parse_emit(parse, WAF_FIELD_XML_ATTRIBUTE, name, value);
    }
    if (!ok)
        XML_StopParser(reader->expat, XML_FALSE);
}

static void end_element(void *context, const char *element)
{
    struct reader *reader = context;
    end_text_node(reader);
    reader->depth--;
}

static void append_text(void *context, const char *text, int size)
{
    struct reader *reader = context;
    CHECK((size_t)size <= reader->text_capacity - reader->text_size);
    memcpy(reader->text + reader->text_size, text, (size_t)size);
    reader->text_size += (size_t)size;
}

static void start_doctype(void *context, const char *name, const char *system_id,
                          const char *public_id, int has_internal_subset)
{
    struct reader *reader = context;
    if (has_internal_subset) {
        parse_malformed(reader->parse, "XML: the document declares its own DTD or entities");
        XML_StopParser(reader->expat, XML_FALSE);
    }
}

static void skip_entity(void *context, const char *name, int is_parameter_entity)
{
    struct reader *reader = context;
    parse_malformed(reader->parse, "XML: the document uses an entity of an external DTD");
    XML_StopParser(reader->expat, XML_FALSE);
}

// Returns the encoding in the XML declaration, or an empty span.
static struct span declared_encoding(struct span text)
{
    const uint8_t *end = memchr(text.data, '>', text.size);
    if (!end || !has_prefix(text, "<?xml") || !is_space(byte_at(text, strlen("<?xml"))))
        return span_of("", 0);
    for (text.size = (size_t)(end - text.data); text.size > 0; text = span_after(text, 1)) {
        if (is_space(text.data[0]) && has_prefix(span_after(text, 1), "encoding"))
            return assigned_word(span_after(text, 1 + strlen("encoding")));
    }
    return text;
}

// Most servers give the document to a parser without its Content-Type, so the declaration wins.
void waf_parse_xml(struct waf_parse *parse, struct span charset, struct span text)
{
    text = span_without_bom(text);
    struct span declared = declared_encoding(text);
    struct span encoding = declared.size > 0 ? declared : charset;
    bool is_wide = is_utf16(text);
    if (!is_wide && encoding.size > 0 && !waf_parse_convert(parse, encoding, &text))
        return;
    // Conversion from UTF-16 at most doubles the size.
    struct reader reader = {.parse = parse, .text_capacity = 2 * text.size};
    reader.text = parse_allocate(parse, reader.text_capacity);
    reader.expat =
        reader.text && text.size <= INT_MAX ? XML_ParserCreate(is_wide ? NULL : "UTF-8") : NULL;
    if (!reader.expat) {
        parse_fail(parse, WAF_PARSE_LIMIT, "XML: the document needs too much memory");
        return;
    }
    XML_SetUserData(reader.expat, &reader);
    XML_SetElementHandler(reader.expat, start_element, end_element);
    XML_SetCharacterDataHandler(reader.expat, append_text);
    XML_SetStartDoctypeDeclHandler(reader.expat, start_doctype);
    XML_SetSkippedEntityHandler(reader.expat, skip_entity);
    if (XML_Parse(reader.expat, (const char *)text.data, (int)text.size, !parse->truncated) !=
        XML_STATUS_OK)
        parse_malformed(parse, XML_ErrorString(XML_GetErrorCode(reader.expat)));
    XML_ParserFree(reader.expat);
    parse_emit(parse, WAF_FIELD_XML_TEXT, span_of("", 0), span_of(reader.text, reader.text_size));
}
