// Requests become structs, by the table. A request is there wholly when it is read, so whatever it
// tells of itself can be held against what there is.
#include "storage/kafka/protocol/layout.h"

static void fail(struct kafka_reader *reader, enum kafka_fault fault, const char *field)
{
    reader->fault = fault;
    reader->field = field;
}

static void *take_memory(struct kafka_reader *reader, size_t size)
{
    struct kafka_arena *arena = reader->arena;
    size = (size + 7) & ~(size_t)7;
    if (size > arena->left)
        return NULL;
    void *taken = arena->next;
    arena->next += size;
    arena->left -= size;
    return taken;
}

// The fewest bytes that one element takes on the wire.
static size_t least_size(const struct kafka_reader *reader, const struct kafka_layout *layout)
{
    size_t size = reader->flexible && !layout->bare;
    for (uint32_t i = 0; i < layout->field_count; i++) {
        const struct kafka_field *field = &layout->fields[i];
        if (!kafka_has(field, reader->version) || field->tag)
            continue;
        if (field->kind <= KAFKA_KIND_uuid)
            size += kafka_number_size(field->kind);
        else
            size += reader->flexible ? 1 : field->kind == KAFKA_KIND_string ? 2 : 4;
    }
    return size;
}

static void read_message(struct kafka_reader *reader, const struct kafka_layout *layout,
                         uint8_t *message);

static void read_array(struct kafka_reader *reader, const struct kafka_field *field, size_t count,
                       struct kafka_array *array)
{
    const struct kafka_layout *layout = field->elements();
    if (count * least_size(reader, layout) > cursor_left(&reader->cursor)) {
        fail(reader, KAFKA_FAULT_LENGTH, field->name);
        return;
    }
    uint8_t *items = take_memory(reader, count * layout->size);
    if (!items) {
        fail(reader, KAFKA_FAULT_TOO_LARGE, field->name);
        return;
    }
    array->items = items;
    array->count = (uint32_t)count;
    for (size_t i = 0; i < count && !reader->fault; i++)
        read_message(reader, layout, items + i * layout->size);
}

static void read_long(struct kafka_reader *reader, const struct kafka_field *field, void *value)
{
    struct cursor *cursor = &reader->cursor;
    int64_t length = kafka_length_read(cursor, field->kind, reader->flexible);
    if (cursor->failed)
        return;
    if (length < 0) {
        if (length < -1 || !(field->nullable >> reader->version & 1))
            fail(reader, KAFKA_FAULT_LENGTH, field->name);
        return; // NULL, as the defaults have it
    }
    size_t size = (size_t)length;
    if (field->kind == KAFKA_KIND_array) {
        read_array(reader, field, size, value);
        return;
    }
    if (size > cursor_left(cursor)) {
        fail(reader, KAFKA_FAULT_LENGTH, field->name);
        return;
    }
    struct span *bytes = value;
    if (field->kind == KAFKA_KIND_lent) {
        bytes = take_memory(reader, sizeof(*bytes));
        if (!bytes) {
            fail(reader, KAFKA_FAULT_TOO_LARGE, field->name);
            return;
        }
        *(struct kafka_array *)value = (struct kafka_array){bytes, 1};
    }
    *bytes = span_of(cursor_take(cursor, size), size);
}

static void read_field(struct kafka_reader *reader, const struct kafka_field *field, void *value)
{
    struct cursor *cursor = &reader->cursor;
    switch (field->kind) {
    case KAFKA_KIND_int8:
        *(uint8_t *)value = cursor_u8(cursor);
        break;
    case KAFKA_KIND_int16:
        *(uint16_t *)value = cursor_be16(cursor);
        break;
    case KAFKA_KIND_int32:
        *(uint32_t *)value = cursor_be32(cursor);
        break;
    case KAFKA_KIND_int64:
        *(uint64_t *)value = cursor_be64(cursor);
        break;
    case KAFKA_KIND_boolean:
        *(bool *)value = cursor_u8(cursor) != 0;
        break;
    case KAFKA_KIND_uuid: {
        const uint8_t *bytes = cursor_take(cursor, sizeof(struct kafka_uuid));
        if (bytes)
            memcpy(value, bytes, sizeof(struct kafka_uuid));
        break;
    }
    default:
        read_long(reader, field, value);
    }
    if (__builtin_expect(cursor->failed && !reader->fault, 0))
        fail(reader, KAFKA_FAULT_TRUNCATED, field->name);
}

static const struct kafka_field *find_tag(const struct kafka_reader *reader,
                                          const struct kafka_layout *layout, uint32_t tag)
{
    for (uint32_t i = 0; i < layout->field_count; i++) {
        const struct kafka_field *field = &layout->fields[i];
        if (field->tag && field->tag - 1u == tag && kafka_has(field, reader->version))
            return field;
    }
    return NULL;
}

// KIP-482: a count, then tag, size and value of each. What we do not know is passed over.
static void read_tags(struct kafka_reader *reader, const struct kafka_layout *layout,
                      uint8_t *message)
{
    struct cursor *cursor = &reader->cursor;
    uint32_t count = uvarint_read32(cursor);
    while (count-- > 0 && !cursor->failed && !reader->fault) {
        uint32_t tag = uvarint_read32(cursor), size = uvarint_read32(cursor);
        const uint8_t *value = cursor_take(cursor, size);
        const struct kafka_field *field = value ? find_tag(reader, layout, tag) : NULL;
        if (!field)
            continue;
        struct cursor after = *cursor;
        *cursor = cursor_of(span_of(value, size));
        read_field(reader, field, message + field->offset);
        if (!reader->fault && cursor_left(cursor) > 0)
            fail(reader, KAFKA_FAULT_LENGTH, field->name);
        *cursor = after;
    }
    if (cursor->failed && !reader->fault)
        fail(reader, KAFKA_FAULT_TRUNCATED, "tagged fields");
}

static void read_message(struct kafka_reader *reader, const struct kafka_layout *layout,
                         uint8_t *message)
{
    memcpy(message, layout->defaults, layout->size);
    const struct kafka_field *end = layout->fields + layout->field_count;
    for (const struct kafka_field *field = layout->fields; field < end; field++) {
        if (!kafka_has(field, reader->version) || field->tag)
            continue;
        read_field(reader, field, message + field->offset);
        if (__builtin_expect(reader->fault, 0))
            return;
    }
    if (reader->flexible && !layout->bare)
        read_tags(reader, layout, message);
}

const void *kafka_message_read(struct kafka_reader *reader, const struct kafka_layout *layout)
{
    uint8_t *message = take_memory(reader, layout->size);
    if (message)
        read_message(reader, layout, message);
    else
        fail(reader, KAFKA_FAULT_TOO_LARGE, "request");
    return reader->fault ? NULL : message;
}

void kafka_tags_skip(struct cursor *cursor)
{
    uint32_t count = uvarint_read32(cursor);
    while (count-- > 0 && !cursor->failed) {
        uvarint_read32(cursor);
        cursor_take(cursor, uvarint_read32(cursor));
    }
}

void kafka_header_read(struct cursor *cursor, bool flexible, struct kafka_header *header)
{
    header->correlation_id = (int32_t)cursor_be32(cursor);
    int16_t length = (int16_t)cursor_be16(cursor);
    size_t size = length > 0 ? (size_t)length : 0;
    const uint8_t *client_id = cursor_take(cursor, size);
    header->client_id = span_of(length < 0 ? NULL : client_id, size);
    if (flexible)
        kafka_tags_skip(cursor);
}

// What is to be answered stands at one place in every version; what follows it may not.
static const struct kafka_api_entry *read_header(struct kafka_reader *reader,
                                                 struct kafka_header *header)
{
    struct cursor *cursor = &reader->cursor;
    int16_t key = (int16_t)cursor_be16(cursor);
    reader->version = (int16_t)cursor_be16(cursor);
    *header = (struct kafka_header){.api = (enum kafka_api)key, .version = reader->version};
    const struct kafka_api_entry *api = kafka_api_find(key);
    bool ours = api && reader->version >= api->from && reader->version <= api->to;
    reader->flexible = ours && reader->version >= api->flexible;
    kafka_header_read(cursor, reader->flexible, header);
    if (cursor->failed)
        fail(reader, KAFKA_FAULT_TRUNCATED, "header");
    else if (!api)
        fail(reader, KAFKA_FAULT_API, "api_key");
    else if (!ours)
        fail(reader, KAFKA_FAULT_VERSION, "api_version");
    return api;
}

enum kafka_fault kafka_request_read(struct span bytes, struct kafka_arena *arena,
                                    struct kafka_request *request)
{
    struct kafka_reader reader = {.cursor = cursor_of(bytes), .arena = arena};
    const struct kafka_api_entry *api = read_header(&reader, &request->header);
    if (!reader.fault)
        request->produce = kafka_message_read(&reader, api->request());
    request->fault_field = reader.fault ? reader.field : NULL;
    return reader.fault;
}
