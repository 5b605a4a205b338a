#include "dataplane/stream/http/write.h"

#include "base/bytes/span_text.h"
#include "base/check.h"
#include "dataplane/stream/http/parse_priv.h"
#include "dataplane/stream/http/scan_priv.h"

// RFC 9110 section 7.6.1: what is for one hop alone, whether Connection names it or not, and what
// is written here. HTTP2-Settings would ask the next hop for another protocol behind our back.
#define OURS                                                                   \
    (HTTP_FIELD_BIT(HTTP_CONNECTION) | HTTP_FIELD_BIT(HTTP_CONTENT_LENGTH) |   \
     HTTP_FIELD_BIT(HTTP_HOST) | HTTP_FIELD_BIT(HTTP_HTTP2_SETTINGS) |         \
     HTTP_FIELD_BIT(HTTP_KEEP_ALIVE) | HTTP_FIELD_BIT(HTTP_PROXY_CONNECTION) | \
     HTTP_FIELD_BIT(HTTP_TE) | HTTP_FIELD_BIT(HTTP_TRANSFER_ENCODING) |        \
     HTTP_FIELD_BIT(HTTP_UPGRADE))

// In a response, Host means nothing to HTTP. It may be metadata of a gRPC call.
#define OURS_IN_RESPONSE (OURS & ~HTTP_FIELD_BIT(HTTP_HOST))

#define BY_NAME HTTP_FIELD_BIT(HTTP_OTHER) // in a set of fields to leave out: some without a number

// Where the next byte goes. What does not fit makes it full, and so it stays.
struct writer {
    uint8_t *at, *end;
    bool full;
};

static inline void put(struct writer *writer, const void *data, size_t size)
{
    if (__builtin_expect((size_t)(writer->end - writer->at) < size, 0)) {
        writer->full = true;
        return;
    }
    memcpy(writer->at, data, size);
    writer->at += size;
}

static inline void put_span(struct writer *writer, struct span text)
{
    put(writer, text.data, text.size);
}

#define PUT(writer, literal) put(writer, literal, sizeof(literal) - 1)

static void put_number(struct writer *writer, uint64_t number)
{
    uint8_t digits[20];
    struct span text = span_format_decimal(digits + sizeof(digits), number);
    put(writer, text.data, text.size);
}

static void put_line(struct writer *writer, struct span name, struct span value)
{
    const size_t size = name.size + value.size + 4;
    if ((size_t)(writer->end - writer->at) < size) {
        writer->full = true;
        return;
    }
    uint8_t *at = mempcpy(writer->at, name.data, name.size);
    writer->at += size;
    at = mempcpy(at, ": ", 2);
    memcpy(mempcpy(at, value.data, value.size), "\r\n", 2);
}

// RFC 9110 section 5.5: nothing in a value ends its line. Visible ASCII, blanks, or bytes of other
// texts.
static bool is_value(struct span text)
{
    static const struct scan_set visible = {{0xfc, 0xfc, 0xfc, 0xfc, 0xfc, 0xfc, 0xfc, 0xfc, 0xfc,
                                             0xfd, 0xfc, 0xfc, 0xfc, 0xfc, 0xfc, 0x7c}};
    size_t at = scan_span(&visible, text);
    while (at < text.size && (text.data[at] >= 0x80 || scan_in_set(&visible, text.data[at])))
        at++;
    return at == text.size;
}

bool http_is_editable(struct span name)
{
    return !(HTTP_FIELD_BIT(http_field_id(name)) & OURS);
}

// The fields that edits leave out, or false if one is not to be written.
static bool read_edits(const struct http_changes *changes, uint64_t *gone)
{
    for (size_t i = 0; i < changes->edit_count; i++) {
        const struct http_edit *edit = &changes->edits[i];
        if (edit->name.size == 0 || scan_span(&scan_token, edit->name) != edit->name.size ||
            !is_value(edit->value))
            return false;
        uint64_t bit = HTTP_FIELD_BIT(http_field_id(edit->name));
        if (bit & OURS)
            return false;
        *gone |= edit->kind == HTTP_ADD ? 0 : bit;
    }
    return true;
}

// Of a field without a number: whether an edit replaces it, or Connection names it.
static bool is_named(const struct http_message *message, const struct http_changes *changes,
                     struct span name)
{
    for (size_t i = 0; i < changes->edit_count; i++) {
        if (changes->edits[i].kind != HTTP_ADD && http_same_variable(changes->edits[i].name, name))
            return true;
    }
    return message->nominates_other && http_field_lists(message, HTTP_CONNECTION, name);
}

// Whether its line stands in the message as it would be written: one space, the value, CR LF.
static inline bool is_plain(const uint8_t *bytes, const struct http_field *field)
{
    return field->value_at - field->name_at == field->name_size + 2 &&
           bytes[field->value_at - 1] == ' ' && bytes[field->value_at + field->value_size] == '\r';
}

static void put_fields(struct writer *writer, const struct http_message *message,
                       const struct http_changes *changes, uint64_t gone)
{
    const uint8_t *bytes = message->bytes;
    uint32_t run = 0, run_end = 0; // lines that stand together and pass as they are
    for (uint32_t i = 0; i < message->field_count; i++) {
        const struct http_field *field = &message->fields[i];
        if (gone >> field->id & 1 &&
            (field->id != HTTP_OTHER || is_named(message, changes, http_name(message, field))))
            continue;
        bool plain = is_plain(bytes, field);
        if (!plain || field->name_at != run_end) {
            put(writer, bytes + run, run_end - run);
            run = run_end = field->name_at;
        }
        if (plain)
            run_end = field->value_at + field->value_size + 2u;
        else
            put_line(writer, http_name(message, field), http_value(message, field));
    }
    put(writer, bytes + run, run_end - run);
}

// RFC 9112 section 6: one way to say where the content ends, or none.
static void put_framing(struct writer *writer, const struct http_message *message)
{
    if (message->body == HTTP_BODY_CHUNKED) {
        PUT(writer, "Transfer-Encoding: chunked\r\n");
    } else if (message->body == HTTP_BODY_LENGTH || message->body == HTTP_BODY_OMITTED) {
        PUT(writer, "Content-Length: ");
        put_number(writer, message->body_size);
        PUT(writer, "\r\n");
    }
}

static void put_upgrade(struct writer *writer, const struct http_message *message)
{
    PUT(writer, "Connection: upgrade\r\nUpgrade: ");
    const uint8_t *first = writer->at;
    struct http_elements list = {.message = message, .id = HTTP_UPGRADE};
    for (struct span protocol; http_elements_next(&list, &protocol);) {
        if (!http_may_upgrade_to(protocol))
            continue;
        if (writer->at != first)
            PUT(writer, ", ");
        put_span(writer, protocol);
    }
    PUT(writer, "\r\n");
}

static void put_connection(struct writer *writer, const struct http_message *message,
                           const struct http_changes *changes)
{
    enum http_connection connection = changes->connection;
    if (connection == HTTP_CONNECTION_CLOSES)
        PUT(writer, "Connection: close\r\n");
    else if (connection == HTTP_CONNECTION_KEEPS_ALIVE)
        PUT(writer, "Connection: keep-alive\r\n");
    else if (connection == HTTP_CONNECTION_UPGRADES)
        put_upgrade(writer, changes->upgrade ? changes->upgrade : message);
}

// All that follows the start line, and Host.
static enum error finish(struct writer *writer, const struct http_message *message,
                         const struct http_changes *changes, uint64_t ours, uint8_t *out,
                         size_t *size)
{
    uint64_t edited = 0;
    if (!read_edits(changes, &edited))
        return ERROR_INVALID;
    put_fields(writer, message, changes,
               ours | edited | message->nominated |
                   (message->nominates_other || message->has_aliases ? BY_NAME : 0));
    if (message->nominated & ~edited & HTTP_FIELD_BIT(HTTP_EXPECT) && message->expects_continue)
        PUT(writer, "Expect: 100-continue\r\n");
    for (size_t i = 0; i < changes->edit_count; i++) {
        if (changes->edits[i].kind != HTTP_REMOVE)
            put_line(writer, changes->edits[i].name, changes->edits[i].value);
    }
    put_framing(writer, message);
    put_connection(writer, message, changes);
    PUT(writer, "\r\n");
    if (writer->full)
        return ERROR_FULL;
    *size = (size_t)(writer->at - out);
    return ERROR_NONE;
}

// Percent-encodes non-ASCII bytes, and backslashes before the query.
static void put_encoded(struct writer *writer, struct span target)
{
    bool in_query = false;
    for (size_t i = 0; i < target.size; i++) {
        uint8_t byte = target.data[i];
        in_query |= byte == '?';
        const char escape[] = {'%', "0123456789ABCDEF"[byte >> 4], "0123456789ABCDEF"[byte & 15]};
        if (byte >= 0x80 || (byte == '\\' && !in_query))
            put(writer, escape, sizeof(escape));
        else
            put(writer, &byte, 1);
    }
}

// RFC 9112 section 3.2: origin-form, or for CONNECT authority-form.
static void put_target(struct writer *writer, const struct http_message *message,
                       const struct http_changes *changes, struct span authority)
{
    if (message->method == HTTP_CONNECT) {
        put_span(writer, authority);
    } else if (changes->target.size > 0) {
        put_encoded(writer, changes->target);
    } else {
        struct span query = span_of(message->bytes, 0); // with its question mark
        if (message->query.at > 0)
            query = span_of(message->bytes + message->query.at - 1, message->query.size + 1u);
        if (message->unsafe_target) {
            put_encoded(writer, http_path(message));
            put_encoded(writer, query);
        } else {
            put_span(writer, http_path(message));
            put_span(writer, query);
        }
    }
}

enum error http_write_request(const struct http_message *message,
                              const struct http_changes *changes, uint8_t *out, size_t room,
                              size_t *size)
{
    CHECK(message->body != HTTP_BODY_UNTIL_CLOSE); // no request ends so
    struct writer writer = {.at = out, .end = out + room};
    struct span authority = changes->authority;
    if (authority.size == 0)
        authority = http_part(message, message->authority);
    else if (!parse_is_authority(authority))
        return ERROR_INVALID;
    if (changes->target.size > 0 && !parse_is_origin_form(changes->target))
        return ERROR_INVALID;
    put_span(&writer, http_part(message, message->method_text));
    PUT(&writer, " ");
    put_target(&writer, message, changes, authority);
    // HTTP/1.1 needs a Host, servers refuse an empty one, and a made-up one would select a virtual
    // host that the routes never saw. Such a request stays HTTP/1.0.
    if (authority.size == 0 && message->version == HTTP_1_0) {
        PUT(&writer, " HTTP/1.0");
    } else {
        PUT(&writer, " HTTP/1.1\r\nHost: ");
        put_span(&writer, authority);
    }
    PUT(&writer, "\r\n");
    return finish(&writer, message, changes, OURS, out, size);
}

enum error http_write_response(const struct http_message *message,
                               const struct http_changes *changes, uint8_t *out, size_t room,
                               size_t *size)
{
    struct writer writer = {.at = out, .end = out + room};
    struct span reason = http_part(message, message->reason);
    if (reason.size == 0)
        reason = span_of(http_reason(message->status), strlen(http_reason(message->status)));
    PUT(&writer, "HTTP/1.1 ");
    put_number(&writer, message->status);
    PUT(&writer, " ");
    put_span(&writer, reason);
    PUT(&writer, "\r\n");
    return finish(&writer, message, changes, OURS_IN_RESPONSE, out, size);
}

enum error http_write_trailers(const struct http_message *message, uint8_t *out, size_t room,
                               size_t *size)
{
    static const struct http_changes none = {.edit_count = 0};
    struct writer writer = {.at = out, .end = out + room};
    put_fields(&writer, message, &none, OURS_IN_RESPONSE);
    PUT(&writer, "\r\n");
    if (writer.full)
        return ERROR_FULL;
    *size = (size_t)(writer.at - out);
    return ERROR_NONE;
}
