// Parses FastCGI records and CGI response headers.

#include "base/bytes/cursor.h"
#include "base/check.h"
#include "base/wire/cgi_priv.h"

#define END_REQUEST_SIZE   8U
#define PROTOCOL_STATUS_AT 4U

static struct span take_up_to(struct cursor *input, size_t wanted)
{
    size_t size = wanted < cursor_left(input) ? wanted : cursor_left(input);
    const uint8_t *taken = cursor_take(input, size);
    CHECK(taken);
    return span_of(taken, size);
}

// Returns true once the header of the current record is complete and valid.
static bool read_record_header(struct fastcgi_decoder *decoder, struct cursor *input)
{
    const uint8_t *header = decoder->header;
    if (decoder->header_size == FASTCGI_HEADER_SIZE)
        return true;
    while (decoder->header_size < FASTCGI_HEADER_SIZE && cursor_left(input) > 0)
        decoder->header[decoder->header_size++] = cursor_u8(input);
    if (decoder->header_size < FASTCGI_HEADER_SIZE)
        return false;
    decoder->content_left = load_be16(header + 4);
    decoder->padding_left = header[6];
    bool is_known = header[1] == FCGI_STDOUT || header[1] == FCGI_STDERR ||
                    (header[1] == FCGI_END_REQUEST && decoder->content_left == END_REQUEST_SIZE);
    if (header[0] != FCGI_VERSION)
        decoder->fault = "the server does not speak FastCGI; check `connections.protocol`";
    else if (!is_known || load_be16(header + 2) != FCGI_REQUEST_ID)
        decoder->fault = "unexpected FastCGI record";
    return !decoder->fault;
}

// FastCGI section 5.5
static void read_end_request(struct fastcgi_decoder *decoder, struct span content)
{
    size_t at = END_REQUEST_SIZE - decoder->content_left;
    if (at <= PROTOCOL_STATUS_AT && PROTOCOL_STATUS_AT < at + content.size &&
        content.data[PROTOCOL_STATUS_AT - at] != 0)
        decoder->fault = "the FastCGI server is overloaded, or is not a responder";
}

struct span fastcgi_decode(struct fastcgi_decoder *decoder, uint8_t *data, size_t size,
                           fastcgi_stderr_handler *on_stderr, void *context)
{
    struct cursor input = cursor_of(span_of(data, size));
    struct span output = span_of(data, 0);
    while (cursor_left(&input) > 0 && !decoder->ended && !decoder->fault &&
           read_record_header(decoder, &input)) {
        uint8_t type = decoder->header[1];
        struct span content = take_up_to(&input, decoder->content_left);
        if (type == FCGI_STDOUT && output.size == 0) {
            output = content;
        } else if (type == FCGI_STDOUT) {
            memmove(data + (output.data - data) + output.size, content.data, content.size);
            output.size += content.size;
        } else if (type == FCGI_END_REQUEST) {
            read_end_request(decoder, content);
        } else if (on_stderr && content.size > 0) {
            on_stderr(context, content);
        }
        decoder->content_left -= (uint16_t)content.size;
        decoder->padding_left -= (uint8_t)take_up_to(&input, decoder->padding_left).size;
        if (decoder->content_left == 0 && decoder->padding_left == 0) {
            decoder->header_size = 0;
            decoder->ended = type == FCGI_END_REQUEST && !decoder->fault;
        }
    }
    decoder->has_surplus |= decoder->ended && cursor_left(&input) > 0;
    return output;
}

size_t cgi_head_size(struct span received, size_t searched)
{
    for (size_t at = searched; at < received.size; at++) {
        const uint8_t *lf = memchr(received.data + at, '\n', received.size - at);
        if (!lf)
            break;
        at = (size_t)(lf - received.data);
        size_t line_end = at - (at > 0 && lf[-1] == '\r');
        if (line_end == 0 || received.data[line_end - 1] == '\n')
            return at + 1;
    }
    return 0;
}

static uint16_t parse_status(struct span text, struct span *reason)
{
    text = span_trim_left(text);
    if (text.size < 3 || (text.size > 3 && text.data[3] != ' '))
        return 0;
    uint64_t status;
    if (!span_parse_decimal(span_of(text.data, 3), 3, &status))
        return 0;
    *reason = span_after(text, text.size > 3 ? 4 : 3);
    return status >= 100 ? (uint16_t)status : 0;
}

uint16_t cgi_head_status(struct span head, struct span *reason)
{
    struct span line = span_take_line(&head);
    *reason = span_of(line.data, 0);
    if (span_has_prefix_nocase(line, "HTTP/")) {
        const uint8_t *space = memchr(line.data, ' ', line.size);
        return space ? parse_status(span_after(line, (size_t)(space - line.data)), reason) : 0;
    }
    uint16_t status = 200;
    for (; line.size > 0; line = span_take_line(&head)) {
        if (span_has_prefix_nocase(line, "Status:"))
            return parse_status(span_after(line, strlen("Status:")), reason);
        if (span_has_prefix_nocase(line, "Location:"))
            status = 302;
    }
    return status;
}

static uint8_t *put_line(uint8_t *out, struct span line)
{
    return mempcpy(mempcpy(out, line.data, line.size), "\r\n", 2);
}

size_t cgi_head_to_http(struct span head, uint16_t status, struct span reason, uint8_t *out)
{
    uint8_t *at = mempcpy(out, "HTTP/1.1 ", 9);
    for (int place = 100; place > 0; place /= 10)
        *at++ = (uint8_t)('0' + status / place % 10);
    *at++ = ' ';
    at = put_line(at, reason);
    if (span_has_prefix_nocase(head, "HTTP/"))
        span_take_line(&head);
    while (head.size > 0) {
        struct span line = span_take_line(&head);
        // RFC 3875 section 6.3.4: a script has no say in the framing.
        if (!span_has_prefix_nocase(line, "Status:") &&
            !span_has_prefix_nocase(line, "Transfer-Encoding:"))
            at = put_line(at, line);
    }
    return (size_t)(at - out);
}
