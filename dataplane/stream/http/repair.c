#include "dataplane/stream/http/repair.h"

#include "base/bytes/byte_writer.h"
#include "dataplane/stream/http/message.h"
#include "dataplane/stream/http/text_priv.h"

#define EMPTY_LINE_BYTES_MAX 4u // skipped before the status line

struct repair {
    struct byte_writer out;
    bool is_coded;      // the head names a transfer coding
    bool closes;        // its framing was faulty, so the server may disagree on where it ends
    struct span length; // the digits of the first Content-Length; empty: none yet
};

static size_t leading_line_ends(struct span text)
{
    size_t size = 0;
    while (size < text.size && size < EMPTY_LINE_BYTES_MAX &&
           (text.data[size] == '\r' || text.data[size] == '\n'))
        size++;
    return size;
}

size_t http_repair_find_end(struct span received, size_t searched)
{
    size_t first = leading_line_ends(received) + 2;
    for (size_t at = MAX(searched, first); at < received.size; at++) {
        const uint8_t *byte = received.data + at;
        if (byte[0] == '\n' && (byte[-1] == '\n' || (byte[-1] == '\r' && byte[-2] == '\n')))
            return at + 1;
    }
    return 0;
}

static void put_text(struct repair *repair, struct span text, bool is_framing)
{
    size_t begin = repair->out.size;
    bytes_put(&repair->out, text);
    for (size_t i = begin; i < repair->out.size && !is_framing; i++) {
        uint8_t byte = repair->out.data[i];
        if ((byte < ' ' && byte != '\0' && byte != '\t' && byte != '\r') || byte == 0x7f)
            repair->out.data[i] = ' ';
    }
}

// Takes the next word, and the blanks after it, out of `line`.
static struct span next_word(struct span *line)
{
    struct span word = span_of(line->data, 0);
    while (word.size < line->size && !ascii_is_blank(line->data[word.size]))
        word.size++;
    *line = span_trim(text_from(*line, word.size));
    return word;
}

static void put_status_line(struct repair *repair, struct span line)
{
    struct span version = next_word(&line);
    bool is_http = version.size == 8 && memcmp(version.data, "HTTP/", 5) == 0;
    bool is_old = is_http && (version.data[5] != '1' || version.data[7] == '0');
    repair->closes = is_old && repair->is_coded;
    if (is_old)
        version = span_of(repair->is_coded ? "HTTP/1.1" : "HTTP/1.0", 8);
    bytes_put(&repair->out, version);
    bytes_put(&repair->out, span_of(" ", 1));
    bytes_put(&repair->out, next_word(&line));
    bytes_put(&repair->out, span_of(" ", 1));
    put_text(repair, line, false);
    bytes_put(&repair->out, span_of("\r\n", 2));
}

// Returns what precedes a line's colon, without blanks; nothing if the line is no field.
static struct span name_of(struct span line)
{
    const uint8_t *colon = memchr(line.data, ':', line.size);
    if (!colon || ascii_is_blank(line.data[0]))
        return span_of(line.data, 0);
    return span_trim(span_of(line.data, (size_t)(colon - line.data)));
}

static bool is_coding(struct span name)
{
    return http_same(name, span_of("transfer-encoding", 17));
}

// `line` has a colon.
static struct span value_of(struct span line)
{
    const uint8_t *colon = memchr(line.data, ':', line.size);
    return span_trim(text_from(line, (size_t)(colon - line.data) + 1));
}

// RFC 2616 had `identity` for a body that is not coded.
static bool means_no_coding(struct span value)
{
    return value.size == 0 || http_same(value, span_of("identity", 8));
}

// Returns the number that every element of a list is, without leading zeros. Returns the list
// itself, for the parser to refuse, if the elements differ.
static struct span single_length(struct span list)
{
    struct span rest = list;
    struct span first = span_of(list.data, 0);
    for (struct span element; http_list_next(&rest, &element); first = element) {
        while (element.size > 1 && element.data[0] == '0')
            element = text_from(element, 1);
        if (first.size > 0 && !span_equal(first, element))
            return list;
    }
    return first;
}

// Writes the field that starts with `line`, and takes its continuation lines out of `rest`.
static void put_field(struct repair *repair, struct span line, struct span *rest)
{
    struct span name = name_of(line);
    if (name.size == 0) {
        bytes_put(&repair->out, line); // for the parser to refuse
        bytes_put(&repair->out, span_of("\r\n", 2));
        return;
    }
    struct span value = value_of(line);
    bool is_length = http_same(name, span_of("content-length", 14));
    bool is_framing = is_length || is_coding(name);
    if (is_framing && (is_length ? repair->is_coded : means_no_coding(value))) {
        repair->closes = true;
        return;
    }
    if (is_length) {
        value = single_length(value);
        if (repair->length.size > 0 && span_equal(repair->length, value))
            return;
        repair->length = value;
    }
    bytes_put(&repair->out, name);
    bytes_put(&repair->out, span_of(": ", 2));
    put_text(repair, value, is_framing);
    while (!is_framing && rest->size > 0 && ascii_is_blank(rest->data[0])) {
        bytes_put(&repair->out, span_of(" ", 1));
        put_text(repair, span_trim(span_take_line(rest)), false);
    }
    bytes_put(&repair->out, span_of("\r\n", 2));
}

size_t http_repair_response(struct span head, uint8_t *out, size_t room)
{
    struct repair repair = {.out = byte_writer_of(out, room)};
    struct span rest = text_from(head, leading_line_ends(head));
    struct span status = span_take_line(&rest);
    for (struct span fields = rest, line; (line = span_take_line(&fields)).size > 0;)
        repair.is_coded |= is_coding(name_of(line)) && !means_no_coding(value_of(line));
    put_status_line(&repair, status);
    for (struct span line; (line = span_take_line(&rest)).size > 0;)
        put_field(&repair, line, &rest);
    if (repair.closes)
        bytes_put(&repair.out, span_of("Connection: close\r\n", 19));
    bytes_put(&repair.out, span_of("\r\n", 2));
    return repair.out.failed ? 0 : repair.out.size;
}
