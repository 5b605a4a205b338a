// Structs become answers, by the table. Records stay where they are: an answer is a list of pieces.
#include <stdint.h>
#include <string.h>

#include "base/check.h"
#include "storage/kafka/protocol/layout.h"

static uint8_t *put(struct kafka_output *output, size_t size)
{
    if (__builtin_expect(output->failed || output->room - output->used < size, 0)) {
        output->failed = true;
        return NULL;
    }
    uint8_t *at = output->bytes + output->used;
    output->used += size;
    return at;
}

static void put_bytes(struct kafka_output *output, const void *bytes, size_t size)
{
    uint8_t *at = put(output, size);
    if (at && size > 0)
        memcpy(at, bytes, size);
}

static void put_be16(struct kafka_output *output, uint16_t value)
{
    uint8_t *at = put(output, sizeof(value));
    if (at)
        store_be16(at, value);
}

static void put_be32(struct kafka_output *output, uint32_t value)
{
    uint8_t *at = put(output, sizeof(value));
    if (at)
        store_be32(at, value);
}

static void put_be64(struct kafka_output *output, uint64_t value)
{
    put_be32(output, (uint32_t)(value >> 32));
    put_be32(output, (uint32_t)value);
}

static void put_varint(struct kafka_output *output, uint32_t value)
{
    uint8_t *out = put(output, uvarint_size(value));
    if (out)
        uvarint_write(out, value);
}

static void add_piece(struct kafka_output *output, const void *bytes, size_t size)
{
    if (output->piece_count == output->piece_room) {
        output->failed = true;
        return;
    }
    output->pieces[output->piece_count++] =
        (struct iovec){.iov_base = (void *)(uintptr_t)bytes, .iov_len = size};
}

static void end_piece(struct kafka_writer *writer)
{
    struct kafka_output *output = writer->output;
    size_t size = output->used - writer->piece_from;
    if (size > 0)
        add_piece(output, output->bytes + writer->piece_from, size);
    writer->piece_from = output->used;
}

static void lend(struct kafka_writer *writer, const struct kafka_array *records)
{
    const struct span *items = records->items;
    for (uint32_t i = 0; i < records->count; i++) {
        if (items[i].size == 0)
            continue;
        end_piece(writer);
        add_piece(writer->output, items[i].data, items[i].size);
        writer->borrowed += items[i].size;
    }
}

static size_t size_of(const struct kafka_array *records)
{
    const struct span *items = records->items;
    size_t size = 0;
    for (uint32_t i = 0; i < records->count; i++)
        size += items[i].size;
    return size;
}

// Of what may not be NULL in this version, NULL means that it is empty.
static void write_length(struct kafka_writer *writer, const struct kafka_field *field,
                         const void *data, size_t size)
{
    struct kafka_output *output = writer->output;
    bool null = !data && field->nullable >> writer->version & 1;
    bool is_short = field->kind == KAFKA_KIND_string;
    if (size > (size_t)(is_short ? INT16_MAX : INT32_MAX))
        output->failed = true;
    else if (writer->flexible)
        put_varint(output, null ? 0 : (uint32_t)size + 1);
    else if (is_short)
        put_be16(output, null ? UINT16_MAX : (uint16_t)size);
    else
        put_be32(output, null ? UINT32_MAX : (uint32_t)size);
}

static void write_array(struct kafka_writer *writer, const struct kafka_field *field,
                        const struct kafka_array *array)
{
    const struct kafka_layout *layout = field->elements();
    write_length(writer, field, array->items, array->count);
    const uint8_t *item = array->items;
    for (uint32_t i = 0; i < array->count && !writer->output->failed; i++, item += layout->size)
        kafka_message_write(writer, layout, item);
}

static void write_field(struct kafka_writer *writer, const struct kafka_field *field,
                        const void *value)
{
    struct kafka_output *output = writer->output;
    const struct span *span = value;
    switch (field->kind) {
    case KAFKA_KIND_int16:
        put_be16(output, *(const uint16_t *)value);
        break;
    case KAFKA_KIND_int32:
        put_be32(output, *(const uint32_t *)value);
        break;
    case KAFKA_KIND_int64:
        put_be64(output, *(const uint64_t *)value);
        break;
    case KAFKA_KIND_string:
    case KAFKA_KIND_bytes:
        write_length(writer, field, span->data, span->size);
        put_bytes(output, span->data, span->size);
        break;
    case KAFKA_KIND_records:
        write_length(writer, field, span->data, span->size);
        lend(writer, &(struct kafka_array){span, 1});
        break;
    case KAFKA_KIND_lent:
        write_length(writer, field, value, size_of(value));
        lend(writer, value);
        break;
    case KAFKA_KIND_array:
        write_array(writer, field, value);
        break;
    default: // single bytes, and a uuid
        put_bytes(output, value, kafka_number_size(field->kind));
    }
}

static bool is_default(const struct kafka_layout *layout, const struct kafka_field *field,
                       const void *message)
{
    size_t size = field->kind <= KAFKA_KIND_uuid ? kafka_number_size(field->kind) : sizeof(void *);
    return memcmp((const uint8_t *)message + field->offset,
                  (const uint8_t *)layout->defaults + field->offset, size) == 0;
}

// The size of the value comes before it, and is known after it.
static void write_tag(struct kafka_writer *writer, const struct kafka_field *field,
                      const void *value)
{
    struct kafka_output *output = writer->output;
    put_varint(output, field->tag - 1u);
    size_t from = output->used;
    write_field(writer, field, value);
    size_t value_size = output->used - from, size = uvarint_size(value_size);
    if (!put(output, size))
        return;
    memmove(output->bytes + from + size, output->bytes + from, value_size);
    uvarint_write(output->bytes + from, value_size);
}

static void write_tags(struct kafka_writer *writer, const struct kafka_layout *layout,
                       const uint8_t *message)
{
    uint64_t set = 0;
    for (uint32_t i = 0; i < layout->field_count; i++) {
        const struct kafka_field *field = &layout->fields[i];
        if (field->tag && kafka_has(field, writer->version) && !is_default(layout, field, message))
            set |= 1ull << i;
    }
    put_varint(writer->output, (uint32_t)__builtin_popcountll(set));
    for (; set; set &= set - 1) {
        const struct kafka_field *field = &layout->fields[__builtin_ctzll(set)];
        write_tag(writer, field, message + field->offset);
    }
}

void kafka_message_write(struct kafka_writer *writer, const struct kafka_layout *layout,
                         const void *message)
{
    const uint8_t *bytes = message;
    const struct kafka_field *end = layout->fields + layout->field_count;
    for (const struct kafka_field *field = layout->fields; field < end; field++)
        if (kafka_has(field, writer->version) && !field->tag)
            write_field(writer, field, bytes + field->offset);
    if (writer->flexible && !layout->bare)
        write_tags(writer, layout, bytes);
}

// The header of an answer has tagged fields in flexible versions, but not that of ApiVersions: who
// asks does not know yet what we speak (KIP-511).
static void write_answer(struct kafka_output *output, const struct kafka_header *to,
                         int16_t version, const void *message)
{
    const struct kafka_api_entry *api = kafka_api_find((int16_t)to->api);
    CHECK(api && version >= api->from && version <= api->to);
    struct kafka_output before = *output;
    struct kafka_writer writer = {
        .output = output,
        .piece_from = output->used,
        .version = version,
        .flexible = version >= api->flexible,
    };
    uint8_t *size = put(output, sizeof(uint32_t));
    put_be32(output, (uint32_t)to->correlation_id);
    if (writer.flexible && to->api != KAFKA_API_VERSIONS)
        put_varint(output, 0);
    kafka_message_write(&writer, api->response(), message);
    end_piece(&writer);
    size_t sent = output->used - before.used + writer.borrowed - sizeof(uint32_t);
    if (output->failed || sent > INT32_MAX) {
        *output = before;
        output->failed = true;
        return;
    }
    store_be32(size, (uint32_t)sent);
}

void kafka_response_write(struct kafka_output *output, const struct kafka_header *to,
                          union kafka_response response)
{
    write_answer(output, to, to->version, response.produce);
}

void kafka_api_versions_write(struct kafka_output *output, const struct kafka_header *to)
{
    static const struct kafka_api_version spoken[] = {
#define SPOKEN(key, enumerator, prefix, name, from, to, flexible) {key, from, to},
        KAFKA_API_LIST(SPOKEN)
#undef SPOKEN
    };
    const struct kafka_api_entry *api = kafka_api_find(KAFKA_API_VERSIONS);
    bool ours = to->version >= api->from && to->version <= api->to;
    struct kafka_api_versions_response answer = {
        .error_code = ours ? KAFKA_ERROR_NONE : KAFKA_ERROR_UNSUPPORTED_VERSION,
        .api_keys = {spoken, sizeof(spoken) / sizeof(spoken[0])},
    };
    write_answer(output, to, ours ? to->version : 0, &answer);
}
