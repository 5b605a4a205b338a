// Parses multipart/form-data (RFC 7578, RFC 2046 section 5.1).
//
// Rules inspect the content of fields, but not of files. Weir and the server must therefore agree
// on where a part ends and on whether it is a file. Input on which servers disagree is malformed.
#include "dataplane/stream/filter/waf/engine/decode/parse_priv.h"

enum {
    BOUNDARY_SIZE_MAX = 200
}; // RFC 2046 allows 70, and some clients send more

struct reader {
    struct waf_parse *parse;
    struct span rest;
    uint8_t delimiter[2 + BOUNDARY_SIZE_MAX]; // two hyphens and the boundary
    size_t delimiter_size;
    const char *newline; // the line ending of the first delimiter, which all lines must have
};

struct parameter {
    struct span name;
    struct span value; // without its quotes, but with its escapes
    bool quoted;
};

// A span without data is a parameter that the part does not have.
struct part {
    struct span name;
    struct span filename;
    struct span extended_filename; // `filename*`, RFC 8187
    struct span headers[WAF_PART_HEADERS_MAX];
    size_t header_count;
};

static bool malformed_with_flag(struct waf_parse *parse, uint32_t flag, const char *message)
{
    parse->result.flags |= flag;
    return parse_malformed(parse, message);
}

// Takes bytes up to a space, a control character or one of `stops`.
static struct span take_word(struct span *rest, const char *stops)
{
    struct span word = span_of(rest->data, 0);
    while (byte_at(*rest, word.size) > ' ' && !strchr(stops, word.data[word.size]))
        word.size++;
    *rest = span_after(*rest, word.size);
    return word;
}

// Takes `; name=value`. Returns false at the end of the header and after an error.
static bool take_parameter(struct waf_parse *parse, struct span *rest, struct parameter *parameter)
{
    *rest = trim_left(trim_right(*rest));
    if (rest->size == 0 || equals_nocase(*rest, ";"))
        return false;
    if (rest->data[0] != ';')
        return malformed_with_flag(parse, WAF_MULTIPART_MISSING_SEMICOLON,
                                   "multipart: expected a semicolon between parameters");
    *rest = trim_left(span_after(*rest, 1));
    parameter->name = take_word(rest, "=;\"'");
    if (!has_prefix(*rest, "="))
        return parse_malformed(parse, "multipart: a parameter has no value");
    *rest = span_after(*rest, 1);
    parameter->quoted = has_prefix(*rest, "\"");
    if (!parameter->quoted) {
        parameter->value = take_word(rest, ";,\"\\");
        // PHP takes single quotes for quotes. `filename*` has a pair of them around its language.
        size_t quotes = 0;
        for (size_t i = 0; i < parameter->value.size; i++)
            quotes += parameter->value.data[i] == '\'';
        return quotes == (equals_nocase(parameter->name, "filename*") ? 2 : 0) ||
               malformed_with_flag(parse, WAF_MULTIPART_INVALID_QUOTING,
                                   "multipart: a parameter has misplaced single quotes");
    }
    size_t end = 1;
    while (end < rest->size && rest->data[end] != '"')
        end += rest->data[end] == '\\' ? 2 : 1;
    if (end >= rest->size)
        return malformed_with_flag(parse, WAF_MULTIPART_INVALID_QUOTING,
                                   "multipart: a parameter has no closing quote");
    parameter->value = span_of(rest->data + 1, end - 1);
    *rest = span_after(*rest, end + 1);
    return true;
}

static bool mentions_boundary(struct span text)
{
    while (text.size && !span_has_prefix_nocase(text, "boundary"))
        text = span_after(text, 1);
    return text.size > 0;
}

static bool read_boundary(struct reader *reader, struct span content_type)
{
    struct waf_parse *parse = reader->parse;
    struct parameter parameter, boundary = {0};
    if (content_type.size == 0 || mentions_boundary(take_word(&content_type, ";,")))
        return parse_malformed(parse, "multipart: Content-Type is invalid");
    while (take_parameter(parse, &content_type, &parameter)) {
        // Some servers search the whole header for the word.
        if (!boundary.name.size && equals_nocase(parameter.name, "boundary"))
            boundary = parameter;
        else if (mentions_boundary(parameter.name) || mentions_boundary(parameter.value))
            return parse_malformed(parse, "multipart: Content-Type has more than one boundary");
    }
    struct span value = boundary.value;
    if (value.size == 0 || value.size > BOUNDARY_SIZE_MAX || span_has_text(value, "\\") ||
        span_has_text(value, ";") || trim_left(trim_right(value)).size != value.size)
        return parse_malformed(parse, "multipart: Content-Type has no valid boundary");
    if (boundary.quoted)
        parse->result.flags |= WAF_MULTIPART_BOUNDARY_QUOTED;
    if (span_has_text(value, " "))
        parse->result.flags |= WAF_MULTIPART_BOUNDARY_WHITESPACE;
    memset(reader->delimiter, '-', 2);
    memcpy(reader->delimiter + 2, value.data, value.size);
    reader->delimiter_size = 2 + value.size;
    return parse->result.status == WAF_PARSE_OK;
}

// Decodes `\"` and `\\`. Any other backslash is literal, as in a Windows path.
static bool unquote(struct waf_parse *parse, struct span *text)
{
    if (!span_has_text(*text, "\\"))
        return true;
    uint8_t *out = parse_allocate(parse, text->size);
    if (!out)
        return false;
    size_t size = 0;
    for (size_t i = 0; i < text->size; i++) {
        uint8_t next = byte_at(*text, i + 1);
        i += text->data[i] == '\\' && (next == '"' || next == '\\');
        out[size++] = text->data[i];
    }
    *text = span_of(out, size);
    return true;
}

static bool read_disposition(struct waf_parse *parse, struct span header, struct part *part)
{
    if (part->name.data || !equals_nocase(take_word(&header, ";"), "form-data"))
        return parse_malformed(parse,
                               "multipart: Content-Disposition is repeated or not form-data");
    struct parameter parameter;
    while (take_parameter(parse, &header, &parameter)) {
        struct span name = parameter.name;
        if (!span_has_prefix_nocase(name, "name") && !span_has_prefix_nocase(name, "filename"))
            continue;
        struct span *field = span_equal(name, span_of_string("name"))       ? &part->name
                             : span_equal(name, span_of_string("filename")) ? &part->filename
                             : span_equal(name, span_of_string("filename*"))
                                 ? &part->extended_filename
                                 : NULL;
        if (!field || field->data)
            return parse_malformed(parse, "multipart: a part has an ambiguous name or file name");
        *field = parameter.value;
        if (!unquote(parse, field))
            return false;
    }
    if (!part->name.data)
        return parse_malformed(parse, "multipart: a part has no name");
    return parse->result.status == WAF_PARSE_OK;
}

static const uint8_t *find_delimiter(const struct reader *reader, struct span text)
{
    return memmem(text.data, text.size, reader->delimiter, reader->delimiter_size);
}

// Takes the text before the next delimiter, and skips the delimiter. Without a delimiter, takes all
// text and returns false.
static bool take_until_delimiter(struct reader *reader, struct span *text)
{
    const uint8_t *found = find_delimiter(reader, reader->rest);
    *text = reader->rest;
    if (!found)
        return false;
    text->size = (size_t)(found - text->data);
    reader->rest = span_after(reader->rest, text->size + reader->delimiter_size);
    return true;
}

static bool remove_newline(const struct reader *reader, struct span *text)
{
    size_t size = strlen(reader->newline);
    if (text->size < size || !has_prefix(span_after(*text, text->size - size), reader->newline))
        return false;
    text->size -= size;
    return true;
}

static bool take_line(struct reader *reader, struct span *line)
{
    *line = reader->rest;
    const uint8_t *end = memchr(line->data, '\n', line->size);
    if (!end)
        return parse_incomplete(reader->parse, "multipart: the final boundary is missing");
    line->size = (size_t)(end - line->data) + 1;
    reader->rest = span_after(reader->rest, line->size);
    if (!remove_newline(reader, line) || span_has_text(*line, "\r"))
        return malformed_with_flag(reader->parse, WAF_MULTIPART_LF_LINE,
                                   "multipart: line endings are mixed");
    return true;
}

static bool read_headers(struct reader *reader, struct part *part)
{
    struct waf_parse *parse = reader->parse;
    struct span line;
    while (take_line(reader, &line)) {
        if (line.size == 0)
            return part->name.data || parse_malformed(parse, "multipart: a part has no name");
        if (is_space(line.data[0]))
            return malformed_with_flag(parse, WAF_MULTIPART_HEADER_FOLDING,
                                       "multipart: a part has a folded header");
        if (part->header_count == WAF_PART_HEADERS_MAX)
            return parse_fail(parse, WAF_PARSE_LIMIT, "multipart: a part has too many headers");
        part->headers[part->header_count++] = line;
        struct span value = line, name = take_word(&value, ":");
        if (name.size == 0 || !has_prefix(value, ":") || memchr(line.data, 0, line.size) ||
            find_delimiter(reader, line))
            return parse_malformed(parse, "multipart: a part has an invalid header");
        if (equals_nocase(name, "content-disposition") &&
            !read_disposition(parse, trim_left(span_after(value, 1)), part))
            return false;
    }
    return false;
}

// A server may use either file name, so rules see both.
static bool emit_filenames(struct waf_parse *parse, const struct part *part)
{
    if (part->filename.data && !parse_emit(parse, WAF_FIELD_FILE, part->name, part->filename))
        return false;
    struct span extended = part->extended_filename;
    if (!extended.data)
        return true;
    if (span_has_text(extended, "'")) {
        span_cut(&extended, '\''); // character set
        span_cut(&extended, '\''); // language
    }
    return waf_parse_url_decode(parse, &extended) &&
           ((part->filename.data && span_equal(extended, part->filename)) ||
            parse_emit(parse, WAF_FIELD_FILE, part->name, extended));
}

static bool emit_part(struct waf_parse *parse, const struct part *part, struct span content)
{
    for (size_t i = 0; i < part->header_count; i++) {
        if (!parse_emit(parse, WAF_FIELD_PART_HEADER, part->name, part->headers[i]))
            return false;
    }
    // Some servers take content for a field if its file name is empty or only in `filename*`.
    bool is_file = part->filename.size || (part->filename.data && content.size == 0);
    return emit_filenames(parse, part) &&
           parse_emit(parse, is_file ? WAF_FIELD_FILE_CONTENT : WAF_FIELD_ARGUMENT, part->name,
                      content);
}

// Reads from the end of one delimiter to the end of the next.
static bool read_part(struct reader *reader)
{
    struct waf_parse *parse = reader->parse;
    struct part part = {0};
    struct span line, content;
    if (!take_line(reader, &line))
        return false;
    if (line.size)
        return parse_malformed(parse, "multipart: text follows a boundary on its line");
    if (!read_headers(reader, &part))
        return false;
    if (!take_until_delimiter(reader, &content))
        return emit_part(parse, &part, content) &&
               parse_incomplete(parse, "multipart: the final boundary is missing");
    if (!remove_newline(reader, &content))
        return parse_malformed(parse, "multipart: a boundary does not start its own line");
    return emit_part(parse, &part, content);
}

static bool read_preamble(struct reader *reader)
{
    struct waf_parse *parse = reader->parse;
    struct span preamble;
    if (!take_until_delimiter(reader, &preamble))
        return parse_incomplete(parse, "multipart: the body does not contain its boundary");
    reader->newline = "\r\n";
    if (has_prefix(reader->rest, "\n")) {
        reader->newline = "\n";
        parse->result.flags |= WAF_MULTIPART_LF_LINE;
    }
    if (preamble.size == 0)
        return true;
    parse->result.flags |= WAF_MULTIPART_DATA_BEFORE;
    // Some servers take text with a header for a part, even outside the boundaries.
    return (preamble.data[preamble.size - 1] == '\n' && !span_has_text(preamble, ":")) ||
           parse_malformed(parse, "multipart: data precedes the first boundary");
}

void waf_parse_multipart(struct waf_parse *parse, struct span content_type, struct span text)
{
    struct reader reader = {.parse = parse, .rest = text};
    if (!read_boundary(&reader, content_type) || !read_preamble(&reader))
        return;
    while (!has_prefix(reader.rest, "--")) {
        if (!read_part(&reader))
            return;
    }
    if (trim_left(span_after(reader.rest, 2)).size)
        malformed_with_flag(parse, WAF_MULTIPART_DATA_AFTER,
                            "multipart: data follows the final boundary");
}
