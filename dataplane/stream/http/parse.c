#include "dataplane/stream/http/parse.h"

#include "base/check.h"
#include "dataplane/stream/http/field_priv.h"
#include "dataplane/stream/http/grpc.h"
#include "dataplane/stream/http/parse_priv.h"
#include "dataplane/stream/http/scan_priv.h"
#include "dataplane/stream/http/text_priv.h"

#define NOT_MET              UINT32_MAX // of parser.stop
#define EMPTY_LINE_BYTES_MAX 16u        // skipped before a request line

void http_parser_init(struct http_parser *parser, enum http_part_kind kind,
                      const struct http_limits *limits)
{
    CHECK(limits->head_bytes <= HTTP_HEAD_SIZE_MAX);
    *parser = (struct http_parser){.kind = (uint8_t)kind,
                                   .stop = NOT_MET,
                                   .started = kind == HTTP_TRAILERS,
                                   .limits = *limits};
}

void http_parser_init_response(struct http_parser *parser, enum http_method asked,
                               const struct http_limits *limits)
{
    http_parser_init(parser, HTTP_RESPONSE, limits);
    parser->asked = (uint8_t)asked;
}

static enum http_verdict refuse(struct http_parser *parser, enum http_fault fault)
{
    parser->fault = (uint8_t)fault;
    return HTTP_BAD;
}

// What is wrong at a place of the current line. A limit that the line is over by then was broken
// first: in whichever pieces a head arrives, it has the same fault.
static enum http_verdict refuse_at(struct http_parser *parser, uint32_t at, enum http_fault fault)
{
    bool long_line = !parser->started && at >= parser->limits.start_line_bytes;
    return refuse(parser, long_line ? HTTP_FAULT_START_LINE_LONG : fault);
}

// This and settle() are calls, so that the loop over lines has the processor's registers for
// itself.
static __attribute__((noinline)) enum http_fault
start_line(struct http_parser *parser, struct http_message *message, uint32_t end, uint32_t lf)
{
    if (lf >= parser->limits.start_line_bytes)
        return HTTP_FAULT_START_LINE_LONG;
    if (end == parser->line) {
        // RFC 9112 section 2.2: empty lines in front of a request are skipped.
        bool skipped = parser->kind == HTTP_REQUEST && lf < EMPTY_LINE_BYTES_MAX;
        return skipped ? HTTP_FAULT_NONE : HTTP_FAULT_START_LINE;
    }
    parser->started = true;
    parser->bare_lf = end == lf;
    if (parser->kind == HTTP_RESPONSE)
        return parse_status_line(message, parser->line, end);
    return parse_request_line(message, parser->line, parser->stop, end);
}

// RFC 9110 section 5.5: a value, without the blanks around it. Nearly all have one in front.
static inline struct http_part field_value(const uint8_t *bytes, uint32_t at, uint32_t end)
{
    at += bytes[at] == ' ';
    if (__builtin_expect(at >= end || bytes[at] <= ' ' || bytes[end - 1] <= ' ', 0)) {
        while (at < end && ascii_is_blank(bytes[at]))
            at++;
        while (end > at && ascii_is_blank(bytes[end - 1]))
            end--;
    }
    return (struct http_part){.at = (uint16_t)at, .size = (uint16_t)(end - at)};
}

// RFC 9112 section 5: field-name ":" OWS field-value OWS, from `at` to `end`; the name to `colon`.
static inline enum http_fault field_line(struct http_message *message, uint32_t at, uint32_t colon,
                                         uint32_t end)
{
    const uint8_t *bytes = message->bytes;
    uint32_t name_size = colon - at;
    // Section 5.1: no blank between name and colon. Section 5.2: no folded lines, and section 2.2:
    // none that begins with a blank behind the start line.
    if (bytes[colon] != ':' || name_size - 1 >= HTTP_NAME_SIZE_MAX)
        return name_size == 0 && ascii_is_blank(bytes[colon]) ? HTTP_FAULT_FIELD_FOLDED
                                                              : HTTP_FAULT_FIELD_NAME;
    if (message->field_count == message->field_room)
        return HTTP_FAULT_FIELDS_MANY;
    struct http_part value = field_value(bytes, colon + 1, end);
    message->fields[message->field_count++] = (struct http_field){.name_at = (uint16_t)at,
                                                                  .value_at = value.at,
                                                                  .value_size = value.size,
                                                                  .name_size = (uint8_t)name_size};
    return HTTP_FAULT_NONE;
}

// Returns the known field of which an unknown name is another spelling, or HTTP_OTHER.
static inline enum http_field_id alias_of(struct span name)
{
    // Letters, digits and the hyphen.
    static const struct scan_set plain = {{0xa8, 0xf8, 0xf8, 0xf8, 0xf8, 0xf8, 0xf8, 0xf8, 0xf8,
                                           0xf8, 0xf0, 0x50, 0x50, 0x54, 0x50, 0x50}};
    if (name.size < FIELD_HYPHENATED_MIN || name.size > FIELD_KNOWN_MAX ||
        scan_span(&plain, name) == name.size)
        return HTTP_OTHER;
    return field_folded_id(name);
}

// Which fields they are. Apart from the lines' loop, since looking up a name waits for memory: so
// the processor looks up several at once.
static void name_fields(struct http_message *message, bool from_client)
{
    uint64_t seen = 0, repeated = 0;
    for (uint32_t i = 0; i < message->field_count; i++) {
        struct http_field field = message->fields[i];
        const uint8_t *name = message->bytes + field.name_at;
        const struct field_known *known = field_slot(name, field.name_size);
        uint32_t id = HTTP_OTHER;
        if (known->size == field.name_size && field_same(name, known->name, field.name_size))
            id = known->id;
        else if (from_client && alias_of(span_of(name, field.name_size)) != HTTP_OTHER)
            message->has_aliases = true;
        message->fields[i].id = (uint8_t)id;
        repeated |= seen & HTTP_FIELD_BIT(id);
        seen |= HTTP_FIELD_BIT(id);
    }
    message->known = seen & ~HTTP_FIELD_BIT(HTTP_OTHER);
    message->repeated = repeated & ~HTTP_FIELD_BIT(HTTP_OTHER);
}

// Drops the fields that CGI would take for known ones. In a gRPC call they are metadata, and pass
// like any custom header. But any client can claim that content type, and the server may be no gRPC
// server. So those that would name the client or describe the body are dropped there too.
static __attribute__((noinline, cold)) void drop_aliases(struct http_message *message, bool is_call)
{
    const uint64_t guarded =
        HTTP_FIELD_BIT(HTTP_X_FORWARDED_FOR) | HTTP_FIELD_BIT(HTTP_X_FORWARDED_HOST) |
        HTTP_FIELD_BIT(HTTP_X_FORWARDED_PORT) | HTTP_FIELD_BIT(HTTP_X_FORWARDED_PROTO) |
        HTTP_FIELD_BIT(HTTP_X_REAL_IP) | HTTP_FIELD_BIT(HTTP_CONTENT_LENGTH) |
        HTTP_FIELD_BIT(HTTP_CONTENT_TYPE) | HTTP_FIELD_BIT(HTTP_TRANSFER_ENCODING);
    uint16_t kept = 0;
    for (uint32_t i = 0; i < message->field_count; i++) {
        enum http_field_id id = alias_of(http_name(message, &message->fields[i]));
        if (id == HTTP_OTHER || (is_call && !(guarded & HTTP_FIELD_BIT(id))))
            message->fields[kept++] = message->fields[i];
    }
    message->field_count = kept;
    message->has_aliases = is_call;
}

// RFC 9110 section 6.5.2: a server might merge a request's trailers into its headers. It would then
// see fields that the routes and filters did not.
static void drop_known_fields(struct http_message *message)
{
    uint16_t kept = 0;
    for (uint32_t i = 0; i < message->field_count; i++) {
        if (message->fields[i].id == HTTP_OTHER)
            message->fields[kept++] = message->fields[i];
    }
    message->field_count = kept;
    message->known = message->repeated = 0;
}

static __attribute__((noinline)) enum http_verdict settle(struct http_parser *parser,
                                                          struct http_message *message)
{
    name_fields(message, parser->kind != HTTP_RESPONSE && !parser->limits.lenient_end);
    if (message->has_aliases)
        drop_aliases(message, parser->kind == HTTP_REQUEST && grpc_is_call(message));
    enum http_fault fault = HTTP_FAULT_NONE;
    if (parser->invalid && parser->kind == HTTP_TRAILERS) // RFC 9110 section 6.5.1
        http_message_init(message, message->fields, message->field_room);
    else if (parser->invalid && !parse_controls_are_harmless(message))
        fault = HTTP_FAULT_CHARACTER;
    else if (parser->kind == HTTP_REQUEST)
        fault = parse_settle_request(message);
    else if (parser->kind == HTTP_RESPONSE)
        fault = parse_settle_response(message, parser->asked);
    else if (!parser->limits.lenient_end)
        drop_known_fields(message);
    return fault ? refuse(parser, fault) : HTTP_DONE;
}

// The line whose text ends at `end`, and whose LF is at `lf`.
static inline __attribute__((always_inline)) enum http_verdict
take_line(struct http_parser *parser, struct http_message *message, uint32_t end, uint32_t lf)
{
    enum http_fault fault;
    if (__builtin_expect(!parser->started, 0)) {
        fault = start_line(parser, message, end, lf);
    } else if (end == parser->line) {
        parser->size = lf + 1;
        return settle(parser, message);
    } else {
        fault = field_line(message, parser->line, parser->stop, end);
    }
    parser->line = lf + 1;
    parser->stop = NOT_MET;
    if (__builtin_expect(!fault, 1))
        return HTTP_MORE;
    parser->invalid = true;
    return parser->limits.lenient_end ? HTTP_MORE : refuse(parser, fault);
}

// The byte at `at`, which a strict head cannot have there. The next block starts after it.
static __attribute__((noinline, cold)) enum http_verdict
take_irregular(struct http_parser *parser, struct http_message *message, uint32_t at)
{
    uint8_t byte = message->bytes[at];
    bool is_request = parser->kind == HTTP_REQUEST, lenient = parser->limits.lenient_end;
    bool is_control = (byte < ' ' && byte != '\t' && byte != '\r' && byte != '\n') || byte == 0x7f;
    bool after_cr = at > 0 && message->bytes[at - 1] == '\r';
    parser->size = at + 1;
    // RFC 9112 section 2.2: a bare LF may end a line. Among lines that end in CRLF, however, a
    // proxy in front may have taken it for part of a value.
    if (byte == '\n' && (lenient || parser->bare_lf || (is_request && !parser->started)))
        return take_line(parser, message, at, at);
    if (is_control && byte != '\0' && !after_cr && (lenient || (is_request && parser->started))) {
        parser->invalid = true;
        return HTTP_MORE;
    }
    return refuse_at(parser, at, is_control ? HTTP_FAULT_CHARACTER : HTTP_FAULT_LINE_END);
}

// The next 64 bytes, or what there is: each line that ends in them, then what is wrong behind them.
static enum http_verdict take_block(struct http_parser *parser, struct http_message *message,
                                    struct span text)
{
    uint32_t at = parser->size, left = (uint32_t)text.size - at;
    bool whole = left >= SCAN_BYTES;
    struct scan scan = whole ? scan_block(text.data + at) : scan_rest(text, at);
    uint64_t after_cr = scan.cr << 1 | (at > 0 && text.data[at - 1] == '\r');
    uint64_t unpaired = (after_cr ^ scan.lf) & (whole ? UINT64_MAX : (1ull << left) - 1);
    uint64_t wrong = scan.wrong | unpaired, ends = scan.lf, stops = scan.stop;
    if (__builtin_expect(parser->bare_lf, 0))
        wrong |= scan.cr;
    if (__builtin_expect(wrong != 0, 0))
        ends &= (wrong & -wrong) - 1;
    for (; ends; ends &= ends - 1) {
        uint32_t bit = (uint32_t)__builtin_ctzll(ends);
        if (parser->stop == NOT_MET)
            parser->stop = at + (uint32_t)__builtin_ctzll(stops);
        enum http_verdict verdict = take_line(parser, message, at + bit - 1, at + bit);
        if (verdict != HTTP_MORE)
            return verdict;
        stops &= ~(ends ^ (ends - 1)); // this line's
    }
    if (parser->stop == NOT_MET && stops)
        parser->stop = at + (uint32_t)__builtin_ctzll(stops);
    if (__builtin_expect(wrong != 0, 0))
        return take_irregular(parser, message, at + (uint32_t)__builtin_ctzll(wrong));
    parser->size = at + (whole ? SCAN_BYTES : left);
    return HTTP_MORE;
}

enum http_verdict http_parse(struct http_parser *parser, struct span received,
                             struct http_message *message)
{
    const struct http_limits *limits = &parser->limits;
    struct span text = received;
    if (text.size > limits->head_bytes)
        text.size = limits->head_bytes;
    message->bytes = text.data;
    while (parser->size < text.size) {
        enum http_verdict verdict = take_block(parser, message, text);
        if (verdict != HTTP_MORE)
            return verdict;
    }
    if (!parser->started && parser->size >= limits->start_line_bytes)
        return refuse(parser, HTTP_FAULT_START_LINE_LONG);
    return parser->size >= limits->head_bytes ? refuse(parser, HTTP_FAULT_HEAD_LARGE) : HTTP_MORE;
}
