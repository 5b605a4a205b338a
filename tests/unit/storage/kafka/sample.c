#include "tests/unit/storage/kafka/sample.h"

#include <ctype.h>
#include <stdarg.h>
#include <stdio.h>

#include "base/check.h"

#define PIECES 256u

static void *take(struct kafka_arena *arena, size_t size)
{
    size = (size + 7) & ~(size_t)7;
    CHECK(size <= arena->left);
    void *taken = arena->next;
    arena->next += size;
    arena->left -= size;
    return taken;
}

static void fill(struct sample *sample, const struct kafka_layout *layout, uint8_t *message,
                 bool nulls);

static void fill_field(struct sample *sample, const struct kafka_field *field, void *value,
                       bool nulls)
{
    unsigned number = sample->number++;
    if (field->kind == KAFKA_KIND_boolean) {
        *(bool *)value = number & 1;
    } else if (field->kind <= KAFKA_KIND_uuid) {
        memset(value, 0, kafka_number_size(field->kind));
        memcpy(value, &number, field->kind == KAFKA_KIND_int8 ? 1 : 2);
    } else if (nulls && field->nullable >> sample->version & 1) {
        memset(value, 0, sizeof(void *));
    } else if (field->kind == KAFKA_KIND_array) {
        const struct kafka_layout *elements = field->elements();
        uint8_t *items = take(sample->arena, 2u * elements->size);
        *(struct kafka_array *)value = (struct kafka_array){items, 2};
        fill(sample, elements, items, false);
        fill(sample, elements, items + elements->size, true);
    } else {
        char *text = take(sample->arena, 16);
        struct span bytes = span_of(text, (size_t)snprintf(text, 16, "text-%u", number));
        if (field->kind == KAFKA_KIND_lent) {
            struct span *item = take(sample->arena, sizeof(*item));
            *item = bytes;
            *(struct kafka_array *)value = (struct kafka_array){item, 1};
        } else
            *(struct span *)value = bytes;
    }
}

static void fill(struct sample *sample, const struct kafka_layout *layout, uint8_t *message,
                 bool nulls)
{
    memcpy(message, layout->defaults, layout->size);
    for (uint32_t i = 0; i < layout->field_count; i++)
        if (kafka_has(&layout->fields[i], sample->version))
            fill_field(sample, &layout->fields[i], message + layout->fields[i].offset, nulls);
}

const void *sample_make(struct sample *sample, const struct kafka_layout *layout)
{
    uint8_t *message = take(sample->arena, layout->size);
    fill(sample, layout, message, false);
    return message;
}

struct text {
    char *at;
    size_t left;
};

__attribute__((format(printf, 2, 3))) static void say(struct text *text, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    int size = vsnprintf(text->at, text->left, format, arguments);
    va_end(arguments);
    CHECK(size >= 0 && (size_t)size < text->left);
    text->at += size;
    text->left -= (size_t)size;
}

static void say_bytes(struct text *text, const struct span *span)
{
    bool readable = true;
    for (size_t i = 0; i < span->size; i++)
        readable &= isgraph(span->data[i]) != 0;
    if (!span->data)
        say(text, "NULL");
    else if (readable)
        say(text, "%.*s", (int)span->size, (const char *)span->data);
    else
        say(text, "<%zu-bytes>", span->size);
}

static void say_number(struct text *text, const struct kafka_field *field, const void *value)
{
    int64_t number = 0;
    size_t size = kafka_number_size(field->kind);
    memcpy(&number, value, size > 8 ? 8 : size);
    unsigned unused = size < 8 ? 64 - 8 * (unsigned)size : 0;
    say(text, "%lld", (long long)((int64_t)((uint64_t)number << unused) >> unused));
}

static void say_message(struct text *text, const struct kafka_layout *layout, int16_t version,
                        const uint8_t *message);

static void say_array(struct text *text, const struct kafka_field *field, int16_t version,
                      const struct kafka_array *array)
{
    const struct kafka_layout *layout = field->elements();
    if (array->count == 0)
        say(text, array->items ? "[]" : "NULL");
    for (uint32_t i = 0; i < array->count; i++) {
        say(text, "[");
        say_message(text, layout, version, (const uint8_t *)array->items + i * layout->size);
        say(text, "]");
    }
}

static void say_message(struct text *text, const struct kafka_layout *layout, int16_t version,
                        const uint8_t *message)
{
    const char *between = "";
    for (uint32_t i = 0; i < layout->field_count; i++) {
        const struct kafka_field *field = &layout->fields[i];
        const void *value = message + field->offset;
        if (!kafka_has(field, version))
            continue;
        if (!layout->bare)
            say(text, "%s%s=", between, field->name);
        between = " ";
        if (field->kind == KAFKA_KIND_array)
            say_array(text, field, version, value);
        else if (field->kind <= KAFKA_KIND_uuid)
            say_number(text, field, value);
        else
            say_bytes(text, field->kind == KAFKA_KIND_lent ? *(struct span *const *)value : value);
    }
}

const char *sample_text(const struct kafka_layout *layout, int16_t version, const void *message,
                        char *text, size_t room)
{
    struct text told = {text, room};
    text[0] = '\0';
    say_message(&told, layout, version, message);
    return text;
}

const char *sample_request_text(const struct kafka_request *request, char *text, size_t room)
{
    const struct kafka_header *header = &request->header;
    const struct kafka_layout *layout = kafka_api_find((int16_t)header->api)->request();
    struct text told = {text, room};
    say(&told, "%s %d %d %.*s [", kafka_api_name(header->api), header->version,
        header->correlation_id, (int)header->client_id.size, (const char *)header->client_id.data);
    say_message(&told, layout, header->version, (const uint8_t *)request->produce);
    say(&told, "]");
    return text;
}

struct span sample_bytes(const char *text)
{
    static uint8_t spans[SAMPLE_SPANS][1u << 16];
    static unsigned next;
    uint8_t *bytes = spans[next++ % SAMPLE_SPANS];
    size_t size = 0;
    bool quoted = false;
    for (; *text; text++) {
        unsigned byte = (uint8_t)*text;
        if (*text == '\'') {
            quoted = !quoted;
            continue;
        }
        if (!quoted && isspace(byte))
            continue;
        CHECK(size < sizeof(spans[0]) && (quoted || sscanf(text, "%2x", &byte) == 1));
        bytes[size++] = (uint8_t)byte;
        text += !quoted;
    }
    return span_of(bytes, size);
}

const void *sample_read(const struct kafka_layout *layout, int16_t version, bool flexible,
                        struct span bytes, struct kafka_arena *arena)
{
    struct kafka_reader reader = {
        .cursor = cursor_of(bytes),
        .arena = arena,
        .version = version,
        .flexible = flexible,
    };
    const void *message = kafka_message_read(&reader, layout);
    return cursor_left(&reader.cursor) == 0 ? message : NULL;
}

static size_t gather(struct kafka_output *output, size_t own_from, uint8_t *bytes, size_t room)
{
    size_t size = 0;
    for (size_t i = 0; i <= output->piece_count; i++) {
        bool last = i == output->piece_count; // what no piece has yet
        const void *from = last ? output->bytes + own_from : output->pieces[i].iov_base;
        size_t length = last ? output->used - own_from : output->pieces[i].iov_len;
        CHECK(length <= room - size);
        memcpy(bytes + size, from, length);
        size += length;
    }
    return size;
}

size_t sample_write(const struct kafka_layout *layout, int16_t version, bool flexible,
                    const void *message, uint8_t *bytes, size_t room)
{
    static uint8_t own[1u << 16];
    struct iovec pieces[PIECES];
    struct kafka_output output = {
        .bytes = own, .room = sizeof(own), .pieces = pieces, .piece_room = PIECES};
    struct kafka_writer writer = {.output = &output, .version = version, .flexible = flexible};
    kafka_message_write(&writer, layout, message);
    CHECK(!output.failed);
    return gather(&output, writer.piece_from, bytes, room);
}
