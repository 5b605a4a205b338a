// Section numbers are those of RFC 9113. RFC 9114 has the same rules in its sections 4.2 and 4.3.
#include "dataplane/stream/http/field_block.h"

#include "base/bytes/span_text.h"
#include "base/hash/random.h"
#include "dataplane/stream/http/scan_priv.h"

#define PARTS_MAX  20U
#define KEY_DIGITS 21U // of the 22 in 16 bytes of base64; the last has two bits

#define TEXT(literal) span_of(literal, sizeof(literal) - 1)

// Only the defined names get here.
static enum field_pseudo pseudo_of(struct span name)
{
    switch (name.data[2]) {
    case 'e':
        return FIELD_METHOD;
    case 'c':
        return FIELD_SCHEME;
    case 'u':
        return FIELD_AUTHORITY;
    case 'a':
        return FIELD_PATH;
    case 'r':
        return FIELD_PROTOCOL;
    default:
        return FIELD_STATUS;
    }
}

static struct span keep_value(struct field_block *block, struct span value)
{
    uint8_t *kept = memcpy(block->values + block->values_size, value.data, value.size);
    block->values_size += (uint32_t)value.size;
    return span_of(kept, value.size);
}

// Section 8.2.3. Pseudo-header fields come first, so the crumbs stand next to each other.
static void add_cookie(struct field_block *block, struct span value)
{
    if (value.size == 0)
        return;
    if (block->cookie.size == 0) {
        block->cookie = keep_value(block, value);
        return;
    }
    block->cookie.size += keep_value(block, TEXT("; ")).size;
    block->cookie.size += keep_value(block, value).size;
}

static bool add_field(struct field_block *block, struct span name, struct span value)
{
    if (span_equal(name, TEXT("host")) && block->pseudo[FIELD_AUTHORITY].data) { // section 8.3.1
        if (!http_same(value, block->pseudo[FIELD_AUTHORITY]))
            block->fault = HTTP_FAULT_HOST;
        return false;
    }
    block->has_key |= span_equal(name, TEXT("sec-websocket-key"));
    uint8_t *out = mempcpy(block->lines + block->lines_size, name.data, name.size);
    out = mempcpy(mempcpy(mempcpy(out, ": ", 2), value.data, value.size), "\r\n", 2);
    block->lines_size = (uint32_t)(out - block->lines);
    return true;
}

bool field_name_is_valid(struct span name)
{
    static const struct scan_set lower_token = {{0xc8, 0xcc, 0xc8, 0xcc, 0xcc, 0xcc, 0xcc, 0xcc,
                                                 0xc8, 0xc8, 0xc4, 0x44, 0xc0, 0x44, 0xe4, 0x60}};
    return name.size > 0 && scan_span(&lower_token, name) == name.size;
}

bool field_value_has_control(struct span value)
{
    uint64_t found = 0;
    for (size_t at = 0; at < value.size; at += SCAN_BYTES) {
        struct scan scan =
            value.size - at < SCAN_BYTES ? scan_rest(value, at) : scan_block(value.data + at);
        found |= scan.wrong | scan.cr | scan.lf;
    }
    return found;
}

bool field_value_is_one_line(struct span value)
{
    return !memchr(value.data, '\0', value.size) && !memchr(value.data, '\r', value.size) &&
           !memchr(value.data, '\n', value.size);
}

uint64_t field_name_bit(struct span name)
{
    if (span_equal(name, TEXT(":authority"))) // either may become the other
        name = TEXT("host");
    uint32_t hash = 0;
    for (size_t i = 0; i < name.size; i++)
        hash = hash * 31 + (name.data[i] | 0x20U);
    return 1ULL << hash % 61;
}

void field_block_init(struct field_block *block, uint32_t max_bytes, bool from_client)
{
    DCHECK(max_bytes <= HTTP_HEAD_SIZE_MAX);
    memset(block, 0, offsetof(struct field_block, lines));
    block->max_bytes = max_bytes;
    block->joins_cookies = from_client;
}

bool field_block_add(struct field_block *block, struct span name, struct span value,
                     bool never_indexed)
{
    if (never_indexed)
        block->never_indexed |= field_name_bit(name);
    bool is_pseudo = name.data[0] == ':';
    bool is_cookie = block->joins_cookies && span_equal(name, TEXT("cookie"));
    block->size += field_text_size(name, value, is_cookie);
    if (block->size > block->max_bytes) {
        if (!block->fault)
            block->fault = is_pseudo && pseudo_of(name) == FIELD_PATH ? HTTP_FAULT_START_LINE_LONG
                                                                      : HTTP_FAULT_HEAD_LARGE;
        return false;
    }
    if (is_pseudo)
        block->pseudo[pseudo_of(name)] = keep_value(block, value);
    else if (is_cookie)
        add_cookie(block, value);
    else
        return add_field(block, name, value);
    return false;
}

struct parts {
    struct span items[PARTS_MAX];
    uint32_t count, size;
    char key[KEY_DIGITS];
};

static inline void put(struct parts *parts, struct span text)
{
    DCHECK(parts->count < PARTS_MAX);
    if (text.size == 0)
        return;
    parts->items[parts->count++] = text;
    parts->size += (uint32_t)text.size;
}

// RFC 8441 section 5: HTTP/2 has no Sec-WebSocket-Key, but a server of HTTP/1.1 requires one.
static void put_upgrade(struct parts *parts, const struct field_block *block)
{
    static const char digits[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
    put(parts, TEXT("\r\nconnection: upgrade\r\nupgrade: "));
    put(parts, block->pseudo[FIELD_PROTOCOL]);
    if (block->has_key || !http_same(block->pseudo[FIELD_PROTOCOL], TEXT("websocket")))
        return;
    random_os_bytes(parts->key, sizeof(parts->key));
    for (size_t i = 0; i < sizeof(parts->key); i++)
        parts->key[i] = digits[(uint8_t)parts->key[i] % 64];
    put(parts, TEXT("\r\nsec-websocket-key: "));
    put(parts, span_of(parts->key, sizeof(parts->key)));
    put(parts, TEXT("A=="));
}

static void put_request_line(struct parts *parts, const struct field_block *block,
                             struct field_head *head)
{
    const struct span *pseudo = block->pseudo;
    head->extended = pseudo[FIELD_PROTOCOL].data;
    head->scheme = http_same(pseudo[FIELD_SCHEME], TEXT("https"))  ? HTTP_SCHEME_HTTPS
                   : http_same(pseudo[FIELD_SCHEME], TEXT("http")) ? HTTP_SCHEME_HTTP
                                                                   : HTTP_SCHEME_UNSAID;
    // Only CONNECT has no path. With another scheme, the libraries allow a path that is a whole
    // URI.
    if (pseudo[FIELD_PATH].size > 0 && head->scheme == HTTP_SCHEME_UNSAID &&
        pseudo[FIELD_PATH].data[0] != '/')
        head->fault = HTTP_FAULT_TARGET;
    put(parts, head->extended ? TEXT("GET") : pseudo[FIELD_METHOD]);
    put(parts, TEXT(" "));
    put(parts, pseudo[FIELD_PATH].data ? pseudo[FIELD_PATH] : pseudo[FIELD_AUTHORITY]);
    put(parts, pseudo[FIELD_AUTHORITY].data ? TEXT(" HTTP/1.1\r\nhost: ") : TEXT(" HTTP/1.1"));
    put(parts, pseudo[FIELD_AUTHORITY]);
    if (head->extended)
        put_upgrade(parts, block);
    put(parts, TEXT("\r\n"));
}

bool field_block_write(const struct field_block *block, enum field_section section,
                       struct buffers *buffers, struct field_head *head)
{
    struct parts parts;
    parts.count = parts.size = 0;
    *head = (struct field_head){.fault = block->fault, .never_indexed = block->never_indexed};
    if (head->fault)
        return true;
    if (section == FIELD_SECTION_REQUEST) {
        put_request_line(&parts, block, head);
    } else if (section == FIELD_SECTION_RESPONSE) {
        put(&parts, TEXT("HTTP/1.1 "));
        put(&parts, block->pseudo[FIELD_STATUS]);
        put(&parts, TEXT("\r\n"));
    }
    put(&parts, span_of(block->lines, block->lines_size));
    if (block->cookie.size > 0) {
        put(&parts, TEXT("cookie: "));
        put(&parts, block->cookie);
        put(&parts, TEXT("\r\n"));
    }
    put(&parts, TEXT("\r\n"));
    if (parts.size > block->max_bytes) {
        head->fault = HTTP_FAULT_HEAD_LARGE;
        return true;
    }
    uint8_t *out = piece_create(buffers, parts.size, &head->text);
    for (uint32_t i = 0; out && i < parts.count; i++)
        out = mempcpy(out, parts.items[i].data, parts.items[i].size);
    return out;
}

static const struct http_limits limits = {.start_line_bytes = HTTP_HEAD_SIZE_MAX,
                                          .head_bytes = HTTP_HEAD_SIZE_MAX};

static enum http_fault parse(struct http_parser *parser, struct span text,
                             struct http_message *message)
{
    enum http_verdict verdict = http_parse(parser, text, message);
    if (verdict == HTTP_BAD)
        return (enum http_fault)parser->fault;
    return verdict == HTTP_DONE && parser->size == text.size ? HTTP_FAULT_NONE
                                                             : HTTP_FAULT_LINE_END;
}

bool field_parse_trailers(struct span text, bool from_client, struct field_trailers *trailers)
{
    struct http_parser parser;
    http_parser_init(&parser, HTTP_TRAILERS, &limits);
    parser.limits.lenient_end = !from_client;
    http_message_init(&trailers->message, trailers->fields, HTTP_TRAILER_FIELDS_MAX);
    // Dropping invalid trailers would drop the status of a gRPC call.
    return !parse(&parser, text, &trailers->message) && !parser.invalid;
}

enum http_fault field_parse_request(const struct field_head *head, enum http_version version,
                                    struct http_message *request)
{
    request->version = (uint8_t)version;
    if (head->fault)
        return (enum http_fault)head->fault;
    struct http_parser parser;
    http_parser_init(&parser, HTTP_REQUEST, &limits);
    enum http_fault fault = parse(&parser, piece_span(&head->text), request);
    if (fault == HTTP_FAULT_CHARACTER) { // section 8.2.1 forbids only NUL, CR and LF
        http_blank_controls(request);
        http_message_init(request, request->fields, request->field_room);
        http_parser_init(&parser, HTTP_REQUEST, &limits);
        fault = parse(&parser, piece_span(&head->text), request);
    }
    request->version = (uint8_t)version;
    if (fault)
        return fault;
    request->scheme = head->scheme;
    request->never_indexed = head->never_indexed;
    if (head->extended && request->body_size > 0)
        return HTTP_FAULT_CONTENT;
    if (head->extended) // the DATA frames of CONNECT are no body
        return request->upgrade ? HTTP_FAULT_NONE : HTTP_FAULT_TARGET;
    if (!head->end && request->method != HTTP_CONNECT && request->body == HTTP_BODY_NONE)
        request->body = HTTP_BODY_CHUNKED;
    return HTTP_FAULT_NONE;
}

enum http_fault field_parse_response(const struct field_head *head, enum http_method asked,
                                     struct http_message *response)
{
    if (head->fault)
        return (enum http_fault)head->fault;
    struct http_parser parser;
    http_parser_init_response(&parser, asked, &limits);
    enum http_fault fault = parse(&parser, piece_span(&head->text), response);
    bool is_empty = response->body == HTTP_BODY_LENGTH && response->body_size == 0;
    if (response->body == HTTP_BODY_UNTIL_CLOSE || is_empty) // trailers may follow an empty body
        response->body = head->end ? HTTP_BODY_LENGTH : HTTP_BODY_CHUNKED;
    response->version = HTTP_2;
    response->persistent = true;
    response->never_indexed = head->never_indexed;
    return fault;
}

// A message that came without a length of 0 gets none.
struct http_message field_without_framing(const struct http_message *message)
{
    struct http_message copy = *message;
    if (copy.body == HTTP_BODY_CHUNKED || (copy.body == HTTP_BODY_LENGTH && copy.body_size == 0 &&
                                           !http_has(message, HTTP_CONTENT_LENGTH)))
        copy.body = HTTP_BODY_NONE;
    return copy;
}

enum error field_response_write(struct field_response *out, const struct http_message *response,
                                const struct http_changes *changes, uint8_t *text, size_t *size)
{
    DCHECK(changes->connection == HTTP_CONNECTION_PERSISTS);
    const struct http_message head = field_without_framing(response);
    enum error error = http_write_response(&head, changes, text, BUFFER_LARGE_SIZE, size);
    if (error)
        return error;
    out->status = response->status;
    out->has_body = http_has_body(response);
    out->never_indexed = response->never_indexed;
    out->part_count = 1;
    out->parts[0] = span_of(text, *size);
    lines_take_until(&out->parts[0], '\n');
    return ERROR_NONE;
}

void field_response_of_lines(struct field_response *out, uint16_t status, struct span lines,
                             struct span more_lines, uint64_t body_size)
{
    const struct span name = TEXT("content-length:");
    uint8_t *end = out->length_line + sizeof(out->length_line) - 2;
    size_t size = name.size + span_format_decimal(end, body_size).size;
    memcpy(end - size, name.data, name.size);
    end[0] = '\r';
    end[1] = '\n';
    out->status = status;
    out->has_body = body_size > 0;
    out->never_indexed = 0;
    out->part_count = 3;
    out->parts[0] = lines;
    out->parts[1] = more_lines;
    out->parts[2] = span_of(end - size, size + 2);
}
