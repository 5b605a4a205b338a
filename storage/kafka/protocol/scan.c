// Finds the records of a Produce request while it comes in, so that they can be received straight
// to where they are kept. It walks the table like read.c, but keeps its place between two calls,
// takes no memory, and steps over a field only when all of it is there.
#include "storage/kafka/protocol/layout.h"

// What a scan waits for, records aside, is passed anew with each call until it is there. No client
// has anything this long; who sends it may do so, but its records are not looked for.
#define AWAITED_BYTES_MAX 4096u

enum step {
    STEP_ON,
    STEP_MORE,
    STEP_RECORDS,
    STEP_BROKEN,
};

static void enter(struct kafka_scan *scan, const struct kafka_layout *layout, uint32_t count)
{
    scan->levels[scan->depth].layout = layout;
    scan->levels[scan->depth].field = 0;
    scan->levels[scan->depth].left = count;
    scan->depth++;
}

static enum step begin(struct kafka_scan *scan, struct cursor *cursor)
{
    int16_t key = (int16_t)cursor_be16(cursor);
    scan->version = (int16_t)cursor_be16(cursor);
    if (cursor->failed)
        return STEP_MORE;
    const struct kafka_api_entry *api = kafka_api_find(key);
    if (key != KAFKA_PRODUCE || scan->version < api->from || scan->version > api->to)
        return STEP_BROKEN;
    scan->flexible = scan->version >= api->flexible;
    struct kafka_header header;
    kafka_header_read(cursor, scan->flexible, &header);
    if (cursor->failed)
        return STEP_MORE;
    enter(scan, api->request(), 1);
    return STEP_ON;
}

// After the last field of an element: to the next one, or out of its array.
static enum step leave(struct kafka_scan *scan, struct cursor *cursor)
{
    if (scan->flexible && !scan->levels[scan->depth - 1].layout->bare)
        kafka_tags_skip(cursor);
    if (cursor->failed)
        return STEP_MORE;
    scan->levels[scan->depth - 1].field = 0;
    if (--scan->levels[scan->depth - 1].left == 0)
        scan->depth--;
    scan->ended = scan->depth == 0;
    return STEP_ON;
}

static enum step pass_field(struct kafka_scan *scan, struct cursor *cursor,
                            const struct kafka_field *field)
{
    if (field->kind <= KAFKA_KIND_uuid) {
        if (field->kind == KAFKA_KIND_int32) // the last one before records
            scan->partition = cursor_be32(cursor);
        else
            cursor_take(cursor, kafka_number_size(field->kind));
        return cursor->failed ? STEP_MORE : STEP_ON;
    }
    int64_t length = kafka_length_read(cursor, field->kind, scan->flexible);
    if (cursor->failed)
        return STEP_MORE;
    size_t size = length > 0 ? (size_t)length : 0;
    if (field->kind == KAFKA_KIND_array) {
        if (size > 0)
            enter(scan, field->elements(), (uint32_t)size);
        return STEP_ON;
    }
    if (field->kind == KAFKA_KIND_records && size > cursor_left(cursor)) {
        scan->found = size;
        return STEP_RECORDS;
    }
    const uint8_t *bytes = cursor_take(cursor, size);
    if (field->kind == KAFKA_KIND_string && bytes)
        scan->topic = span_of(bytes, size);
    return cursor->failed ? STEP_MORE : STEP_ON;
}

static enum step go_on(struct kafka_scan *scan, struct cursor *cursor)
{
    if (scan->depth == 0)
        return begin(scan, cursor);
    size_t level = scan->depth - 1;
    const struct kafka_layout *layout = scan->levels[level].layout;
    if (scan->levels[level].field == layout->field_count)
        return leave(scan, cursor);
    const struct kafka_field *field = &layout->fields[scan->levels[level].field];
    enum step step = STEP_ON;
    if (kafka_has(field, scan->version) && !field->tag)
        step = pass_field(scan, cursor, field);
    if (step == STEP_ON)
        scan->levels[level].field++;
    return step;
}

enum kafka_scan_verdict kafka_scan_next(struct kafka_scan *scan, struct span bytes,
                                        size_t *position, size_t *size)
{
    while (!scan->ended) {
        struct cursor cursor = cursor_of(bytes);
        cursor_take(&cursor, scan->at);
        const uint8_t *from = cursor.at;
        enum step step = go_on(scan, &cursor);
        if (step == STEP_MORE && bytes.size - scan->at <= AWAITED_BYTES_MAX)
            return KAFKA_SCAN_MORE;
        size_t passed = (size_t)(cursor.at - from);
        size_t sent = scan->at + passed;
        scan->ended |= step == STEP_MORE || step == STEP_BROKEN || sent > scan->request_bytes ||
                       (step == STEP_RECORDS && scan->found > scan->request_bytes - sent);
        if (step == STEP_RECORDS && !scan->ended) {
            *position = sent;
            *size = scan->found;
            return KAFKA_SCAN_RECORDS;
        }
        scan->at += passed;
    }
    return KAFKA_SCAN_END;
}
