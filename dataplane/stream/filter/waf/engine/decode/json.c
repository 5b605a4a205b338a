// Turns JSON (RFC 8259) into one argument per scalar, named by its path.
//
// jansson cannot do this job. Rules must see every value of a repeated key, numbers as they were
// written, and the values in a prefix of a document.
#include "base/bytes/utf8.h"
#include "dataplane/stream/filter/waf/engine/decode/parse_priv.h"

enum {
    PATH_SIZE_MAX = 8192,
    // Each name repeats the keys above it. A budget keeps the sum of all names linear.
    NAME_BUDGET_MIN = 256 * 1024,
    NAME_BUDGET_PER_BYTE = 16,
};

struct container {
    uint32_t count;     // members so far
    uint16_t path_size; // length of the container's own name
    uint8_t closer;     // `}` or `]`
};

struct reader {
    struct waf_parse *parse;
    struct span rest;
    size_t name_budget;
    size_t depth;
    size_t path_size;
    struct container *stack; // WAF_DEPTH_MAX entries
    uint8_t *path;           // PATH_SIZE_MAX bytes: the name of the current value
};

static bool syntax_error(struct reader *reader, const char *message)
{
    if (reader->rest.size == 0)
        return parse_incomplete(reader->parse, "JSON: the document is incomplete");
    return parse_malformed(reader->parse, message);
}

static bool skip_byte(struct reader *reader, uint8_t byte)
{
    if (byte_at(reader->rest, 0) != byte)
        return false;
    reader->rest = span_after(reader->rest, 1);
    return true;
}

static bool skip_token(struct reader *reader, uint8_t byte)
{
    reader->rest = trim_left(reader->rest);
    return skip_byte(reader, byte);
}

static const uint8_t escapes[256] = {['"'] = '"',  ['\\'] = '\\', ['/'] = '/',  ['b'] = '\b',
                                     ['f'] = '\f', ['n'] = '\n',  ['r'] = '\r', ['t'] = '\t'};

static size_t write_utf8(int code, uint8_t *out)
{
    size_t length = code < 0x80 ? 1 : code < 0x800 ? 2 : code < 0x10000 ? 3 : 4;
    for (size_t i = length - 1; i > 0; i--, code >>= 6)
        out[i] = (uint8_t)(0x80 | (code & 0x3f));
    out[0] = (uint8_t)(length == 1 ? code : code | 0xf00 >> length);
    return length;
}

// All escapes in `text` are valid.
static size_t unescape(struct span text, uint8_t *out)
{
    size_t size = 0;
    for (size_t i = 0; i < text.size;) {
        if (text.data[i] != '\\') {
            out[size++] = text.data[i++];
        } else if (text.data[i + 1] != 'u') {
            out[size++] = escapes[text.data[i + 1]];
            i += 2;
        } else {
            int code = hex_at(text, i + 2, 4);
            i += 6;
            if ((code & 0xfc00) == 0xd800 && has_prefix(span_after(text, i), "\\u") &&
                (hex_at(text, i + 2, 4) & 0xfc00) == 0xdc00) {
                code = 0x10000 + ((code & 0x3ff) << 10 | (hex_at(text, i + 2, 4) & 0x3ff));
                i += 6;
            }
            size += write_utf8(code, out + size);
        }
    }
    return size;
}

// Returns the number of valid bytes before the closing quote.
static size_t scan_string(struct span text, bool *escaped)
{
    static const bool special[256] = {
        [0 ... 0x1f] = true, ['"'] = true, ['\\'] = true, [0x80 ... 0xff] = true};
    for (size_t i = 0;;) {
        while (i < text.size && !special[text.data[i]])
            i++;
        size_t length = 0;
        if (byte_at(text, i) >= 0x80) {
            length = utf8_length(text.data + i, text.size - i);
        } else if (byte_at(text, i) == '\\') {
            uint8_t letter = byte_at(text, i + 1);
            length = escapes[letter] ? 2 : letter == 'u' && hex_at(text, i + 2, 4) >= 0 ? 6 : 0;
            *escaped = true;
        }
        if (length == 0)
            return i;
        i += length;
    }
}

// Reads what follows an opening quote.
static bool read_string(struct reader *reader, struct span *string)
{
    bool escaped = false;
    *string = span_of(reader->rest.data, scan_string(reader->rest, &escaped));
    reader->rest = span_after(reader->rest, string->size);
    if (!skip_byte(reader, '"')) {
        // A prefix may end in the middle of an escape or a character.
        if (!reader->parse->truncated || reader->rest.size >= strlen("\\u0000"))
            return syntax_error(reader, "JSON: invalid escape, control character or UTF-8");
        reader->rest.size = 0;
    }
    if (!escaped || string->size == 0)
        return true;
    uint8_t *decoded = parse_allocate(reader->parse, string->size);
    if (decoded)
        *string = span_of(decoded, unescape(*string, decoded));
    return decoded != NULL;
}

static bool skip_digits(struct reader *reader)
{
    size_t count = 0;
    while (isdigit(byte_at(reader->rest, count)))
        count++;
    reader->rest = span_after(reader->rest, count);
    return count > 0;
}

static bool skip_number(struct reader *reader)
{
    skip_byte(reader, '-');
    if (!skip_byte(reader, '0') && !skip_digits(reader))
        return false;
    if (skip_byte(reader, '.') && !skip_digits(reader))
        return false;
    if (!skip_byte(reader, 'e') && !skip_byte(reader, 'E'))
        return true;
    if (!skip_byte(reader, '+'))
        skip_byte(reader, '-');
    return skip_digits(reader);
}

static bool skip_word(struct reader *reader, const char *word)
{
    while (*word && skip_byte(reader, (uint8_t)*word))
        word++;
    return *word == '\0';
}

// `null` has an empty value.
static bool read_scalar(struct reader *reader, struct span *value)
{
    if (skip_byte(reader, '"'))
        return read_string(reader, value);
    *value = reader->rest;
    uint8_t first = byte_at(reader->rest, 0);
    const char *word = first == 't'   ? "true"
                       : first == 'f' ? "false"
                       : first == 'n' ? "null"
                                      : NULL;
    if (word ? !skip_word(reader, word) : !skip_number(reader))
        return syntax_error(reader, "JSON: expected a value");
    value->size = first == 'n' ? 0 : value->size - reader->rest.size;
    return true;
}

static bool extend_path(struct reader *reader, struct span text)
{
    if (text.size > PATH_SIZE_MAX - reader->path_size)
        return parse_fail(reader->parse, WAF_PARSE_LIMIT, "JSON: a path of keys is too long");
    memcpy(reader->path + reader->path_size, text.data, text.size);
    reader->path_size += text.size;
    return true;
}

static bool emit_value(struct reader *reader, struct span value)
{
    struct span name = span_of(reader->path, reader->path_size);
    if (name.size > reader->name_budget)
        return parse_fail(reader->parse, WAF_PARSE_LIMIT, "JSON: too many values under long keys");
    reader->name_budget -= name.size;
    return parse_keep(reader->parse, &name) &&
           parse_emit(reader->parse, WAF_FIELD_ARGUMENT, name, value);
}

static bool name_element(struct reader *reader, uint32_t index)
{
    uint8_t digits[10];
    return extend_path(reader, span_of_string(".array_")) &&
           extend_path(reader, span_format_decimal(digits + sizeof(digits), index));
}

static bool read_key(struct reader *reader)
{
    struct span key;
    if (!skip_token(reader, '"'))
        return syntax_error(reader, "JSON: expected a key");
    return read_string(reader, &key) && extend_path(reader, span_of_string(".")) &&
           extend_path(reader, key.size ? key : span_of_string("empty-key")) &&
           (skip_token(reader, ':') || syntax_error(reader, "JSON: expected a colon"));
}

// Emits a scalar, or opens a container.
static bool begin_value(struct reader *reader)
{
    uint8_t closer = skip_token(reader, '{') ? '}' : skip_byte(reader, '[') ? ']' : 0;
    if (!closer) {
        struct span value;
        return read_scalar(reader, &value) && emit_value(reader, value);
    }
    if (reader->depth == WAF_DEPTH_MAX)
        return parse_fail(reader->parse, WAF_PARSE_LIMIT, "JSON: nested too deeply");
    reader->stack[reader->depth++] =
        (struct container){.path_size = (uint16_t)reader->path_size, .closer = closer};
    return true;
}

// Reads the next member of the innermost container, or its end.
static bool continue_container(struct reader *reader)
{
    struct container *container = &reader->stack[reader->depth - 1];
    reader->path_size = container->path_size;
    if (skip_token(reader, container->closer)) {
        reader->depth--;
        // An empty container counts as an empty value, so that rules see its key.
        return container->count > 0 || reader->depth == 0 || emit_value(reader, span_of("", 0));
    }
    uint32_t index = container->count++;
    if (index > 0 && !skip_byte(reader, ','))
        return syntax_error(reader, "JSON: expected a comma or a closing bracket");
    bool named = container->closer == '}' ? read_key(reader) : name_element(reader, index);
    return named && begin_value(reader);
}

void waf_parse_json(struct waf_parse *parse, struct span text)
{
    struct container stack[WAF_DEPTH_MAX];
    uint8_t path[PATH_SIZE_MAX];
    struct reader reader = {
        .parse = parse,
        .rest = span_without_bom(text),
        .name_budget = NAME_BUDGET_MIN + NAME_BUDGET_PER_BYTE * text.size,
        .stack = stack,
        .path = path,
    };
    bool ok = extend_path(&reader, span_of_string("json")) && begin_value(&reader);
    while (ok && reader.depth)
        ok = continue_container(&reader);
    if (ok && trim_left(reader.rest).size)
        parse_malformed(parse, "JSON: text after the end of the document");
}
