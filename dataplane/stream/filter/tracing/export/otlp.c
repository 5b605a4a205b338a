#include "dataplane/stream/filter/tracing/export/otlp.h"

#include "base/bytes/cursor.h"
#include "base/bytes/utf8.h"
#include "base/bytes/varint.h"
#include "base/check.h"

// https://protobuf.dev/programming-guides/encoding/
enum wire_type {
    WIRE_VARINT = 0,
    WIRE_FIXED64 = 1,
    WIRE_LENGTH = 2,
    WIRE_FIXED32 = 5,
};

// Field numbers, by message.
enum {
    REQUEST_RESOURCE_SPANS = 1,
    RESOURCE_SPANS_RESOURCE = 1,
    RESOURCE_SPANS_SCOPE_SPANS = 2,
    RESOURCE_ATTRIBUTES = 1,
    SCOPE_SPANS_SCOPE = 1,
    SCOPE_SPANS_SPANS = 2,
    SCOPE_NAME = 1,
    SCOPE_VERSION = 2,
    SPAN_TRACE_ID = 1,
    SPAN_ID = 2,
    SPAN_PARENT_ID = 4,
    SPAN_NAME = 5,
    SPAN_KIND = 6,
    SPAN_START = 7,
    SPAN_END = 8,
    SPAN_ATTRIBUTES = 9,
    SPAN_STATUS = 15,
    SPAN_FLAGS = 16,
    STATUS_CODE = 3,
    KEY_VALUE_KEY = 1,
    KEY_VALUE_VALUE = 2,
    VALUE_STRING = 1,
    VALUE_INT = 3,
    RESPONSE_PARTIAL_SUCCESS = 1,
    PARTIAL_REJECTED_SPANS = 1,
    PARTIAL_MESSAGE = 2,
};

#define STATUS_CODE_ERROR   2U
#define FLAGS_SAMPLED       0x001U
#define FLAGS_HAS_IS_REMOTE 0x100U
#define FLAGS_IS_REMOTE     0x200U

// A length precedes its content, so it is written afterwards, as a varint of a fixed width.
#define SHORT_LENGTH 2U
#define LONG_LENGTH  4U

static uint8_t *reserve(struct byte_writer *writer, size_t size)
{
    CHECK(size <= writer->capacity - writer->size);
    writer->size += size;
    return writer->data + writer->size - size;
}

static void put_varint(struct byte_writer *writer, uint64_t value)
{
    uvarint_write(reserve(writer, uvarint_size(value)), value);
}

static void put_tag(struct byte_writer *writer, uint32_t field, enum wire_type type)
{
    put_varint(writer, field << 3 | type);
}

static void put_number(struct byte_writer *writer, uint32_t field, uint64_t value)
{
    put_tag(writer, field, WIRE_VARINT);
    put_varint(writer, value);
}

static void put_fixed(struct byte_writer *writer, uint32_t field, uint64_t value, size_t size)
{
    put_tag(writer, field, size == 8 ? WIRE_FIXED64 : WIRE_FIXED32);
    uint8_t *out = reserve(writer, size);
    for (size_t i = 0; i < size; i++, value >>= 8)
        out[i] = (uint8_t)value;
}

static void put_id(struct byte_writer *writer, uint32_t field, const uint64_t *words, size_t count)
{
    put_tag(writer, field, WIRE_LENGTH);
    put_varint(writer, 8 * count);
    for (size_t i = 0; i < count; i++)
        store_be64(reserve(writer, 8), words[i]);
}

// Returns the offset of the content.
static size_t open_field(struct byte_writer *writer, uint32_t field, size_t width)
{
    put_tag(writer, field, WIRE_LENGTH);
    reserve(writer, width);
    return writer->size;
}

static void close_field(struct byte_writer *writer, size_t content, size_t width)
{
    size_t size = writer->size - content;
    for (size_t i = 0; i < width; i++, size >>= 7)
        writer->data[content - width + i] = (uint8_t)((size & 0x7f) | (i + 1 < width ? 0x80 : 0));
    CHECK(size == 0);
}

static void put_text(struct byte_writer *writer, uint32_t field, struct span text)
{
    size_t content = open_field(writer, field, SHORT_LENGTH);
    uint8_t *out = writer->data + content;
    size_t size = 0;
    CHECK(OTLP_TEXT_MAX <= writer->capacity - content);
    for (size_t at = 0; at < text.size && size < OTLP_TEXT_MAX;) {
        if (text.data[at] < 0x80) {
            out[size++] = text.data[at++];
            continue;
        }
        size_t length = utf8_length(text.data + at, text.size - at);
        struct span character = length ? span_of(text.data + at, length) : span_of("\ufffd", 3);
        if (character.size > OTLP_TEXT_MAX - size)
            break;
        memcpy(out + size, character.data, character.size);
        size += character.size;
        at += length ? length : 1;
    }
    writer->size += size;
    close_field(writer, content, SHORT_LENGTH);
}

// Writes a KeyValue with `text`, or with `number` if `text` is empty.
static void put_attribute(struct byte_writer *writer, uint32_t field, const char *key,
                          struct span text, uint64_t number)
{
    size_t pair = open_field(writer, field, SHORT_LENGTH), key_size = strlen(key);
    put_tag(writer, KEY_VALUE_KEY, WIRE_LENGTH);
    put_varint(writer, key_size);
    memcpy(reserve(writer, key_size), key, key_size);
    size_t value = open_field(writer, KEY_VALUE_VALUE, SHORT_LENGTH);
    if (text.size > 0)
        put_text(writer, VALUE_STRING, text);
    else
        put_number(writer, VALUE_INT, number);
    close_field(writer, value, SHORT_LENGTH);
    close_field(writer, pair, SHORT_LENGTH);
}

void otlp_add_text(struct byte_writer *writer, const char *key, struct span value)
{
    if (value.size > 0)
        put_attribute(writer, SPAN_ATTRIBUTES, key, value, 0);
}

void otlp_add_number(struct byte_writer *writer, const char *key, uint64_t value)
{
    put_attribute(writer, SPAN_ATTRIBUTES, key, span_of(NULL, 0), value);
}

size_t otlp_span_begin(struct byte_writer *writer, const struct otlp_span *span)
{
    size_t begin = open_field(writer, SCOPE_SPANS_SPANS, SHORT_LENGTH);
    put_id(writer, SPAN_TRACE_ID, span->trace_id, 2);
    put_id(writer, SPAN_ID, &span->id, 1);
    if (span->parent_id)
        put_id(writer, SPAN_PARENT_ID, &span->parent_id, 1);
    put_fixed(writer, SPAN_FLAGS,
              FLAGS_SAMPLED | FLAGS_HAS_IS_REMOTE | (span->parent_is_remote ? FLAGS_IS_REMOTE : 0),
              4);
    put_text(writer, SPAN_NAME, span_of_string(span->name));
    put_number(writer, SPAN_KIND, span->kind);
    put_fixed(writer, SPAN_START, span->start_ns, 8);
    put_fixed(writer, SPAN_END, span->end_ns, 8);
    if (span->error) {
        size_t status = open_field(writer, SPAN_STATUS, SHORT_LENGTH);
        put_number(writer, STATUS_CODE, STATUS_CODE_ERROR);
        close_field(writer, status, SHORT_LENGTH);
        otlp_add_text(writer, "error.type", span_of_string(span->error));
    }
    return begin;
}

void otlp_span_end(struct byte_writer *writer, size_t begin)
{
    close_field(writer, begin, SHORT_LENGTH);
}

size_t otlp_batch_begin(struct byte_writer *writer, const struct otlp_resource *resource)
{
    const char *const attributes[][2] = {
        {"service.name", resource->service_name},
        {"service.version", resource->service_version},
        {"service.instance.id", resource->instance_id},
    };
    CHECK(writer->size == 0);
    open_field(writer, REQUEST_RESOURCE_SPANS, LONG_LENGTH);
    size_t field = open_field(writer, RESOURCE_SPANS_RESOURCE, SHORT_LENGTH);
    for (size_t i = 0; i < COUNT_OF(attributes); i++) {
        if (attributes[i][1][0])
            put_attribute(writer, RESOURCE_ATTRIBUTES, attributes[i][0],
                          span_of_string(attributes[i][1]), 0);
    }
    close_field(writer, field, SHORT_LENGTH);
    size_t begin = open_field(writer, RESOURCE_SPANS_SCOPE_SPANS, LONG_LENGTH);
    field = open_field(writer, SCOPE_SPANS_SCOPE, SHORT_LENGTH);
    put_text(writer, SCOPE_NAME, span_of_string("weir"));
    put_text(writer, SCOPE_VERSION, span_of_string(resource->service_version));
    close_field(writer, field, SHORT_LENGTH);
    return begin;
}

void otlp_batch_end(struct byte_writer *writer, size_t begin)
{
    close_field(writer, begin, LONG_LENGTH);
    close_field(writer, 1 + LONG_LENGTH, LONG_LENGTH); // the first field, after its tag
}

// Returns the value of the last field with this number, a varint as its bytes; or an empty span.
static struct span find_field(struct span message, uint32_t field, enum wire_type type)
{
    struct cursor cursor = cursor_of(message);
    struct span found = span_of(NULL, 0);
    while (cursor_ok(&cursor) && cursor_left(&cursor) > 0) {
        uint64_t tag = uvarint_read(&cursor);
        size_t size = (tag & 7) == WIRE_LENGTH ? uvarint_read(&cursor) : 0;
        const uint8_t *value = cursor.at;
        switch (tag & 7) {
        case WIRE_VARINT:
            uvarint_read(&cursor);
            break;
        case WIRE_LENGTH:
            cursor_take(&cursor, size);
            break;
        case WIRE_FIXED64:
        case WIRE_FIXED32:
            cursor_take(&cursor, (tag & 7) == WIRE_FIXED64 ? 8 : 4);
            break;
        default:
            cursor.failed = true;
        }
        if (tag == (field << 3 | type))
            found = span_of(value, (size_t)(cursor.at - value));
    }
    return cursor_ok(&cursor) ? found : span_of(NULL, 0);
}

struct otlp_partial_success otlp_parse_response(struct span body)
{
    struct span partial = find_field(body, RESPONSE_PARTIAL_SUCCESS, WIRE_LENGTH);
    struct cursor rejected = cursor_of(find_field(partial, PARTIAL_REJECTED_SPANS, WIRE_VARINT));
    return (struct otlp_partial_success){
        .rejected_spans = uvarint_read(&rejected),
        .message = find_field(partial, PARTIAL_MESSAGE, WIRE_LENGTH),
    };
}
