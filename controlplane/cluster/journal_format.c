#include <string.h>

#include "base/bytes/byte_writer.h"
#include "base/hash/crc32c.h"
#include "controlplane/cluster/journal_priv.h"

#define MAGIC UINT64_C(0x576569724a726e31) // "WeirJrn1": the last letter is the version

#define SNAPSHOT_HEADER_SIZE 32u
#define ENTRY_HEADER_SIZE    16u

void journal_frame_write(struct journal_frame *frame, uint8_t *memory)
{
    size_t used = JOURNAL_HEADER_SIZE + frame->size;
    frame->payload_sum = crc32c(0, span_of(memory + JOURNAL_HEADER_SIZE, frame->size));
    uint8_t *to = append_be64(memory, MAGIC);
    to = append_be64(to, frame->volume);
    to = append_be64(to, frame->name);
    to = append_be64(to, frame->number);
    to = append_be64(to, frame->term);
    to = append_be64(to, frame->vote);
    to = append_be64(to, frame->first);
    to = append_be32(to, frame->before);
    to = append_be32(to, frame->size);
    to = append_be32(to, frame->payload_sum);
    frame->sum = crc32c(0, span_of(memory, (size_t)(to - memory)));
    append_be32(to, frame->sum);
    memset(memory + used, 0, journal_round_up(used) - used);
}

bool journal_frame_read(struct span file, size_t at, struct journal_frame *frame,
                        struct span *payload)
{
    if (at >= file.size)
        return false;
    struct cursor cursor = cursor_of(span_of(file.data + at, file.size - at));
    const uint8_t *memory = cursor.at;
    if (cursor_be64(&cursor) != MAGIC)
        return false;
    frame->volume = cursor_be64(&cursor);
    frame->name = cursor_be64(&cursor);
    frame->number = cursor_be64(&cursor);
    frame->term = cursor_be64(&cursor);
    frame->vote = cursor_be64(&cursor);
    frame->first = cursor_be64(&cursor);
    frame->before = cursor_be32(&cursor);
    frame->size = cursor_be32(&cursor);
    frame->payload_sum = cursor_be32(&cursor);
    size_t summed = (size_t)(cursor.at - memory);
    frame->sum = cursor_be32(&cursor);
    if (!cursor_ok(&cursor) || frame->sum != crc32c(0, span_of(memory, summed)))
        return false;
    *payload = span_of(cursor_take(&cursor, frame->size), frame->size);
    return true;
}

bool journal_frame_is_whole(const struct journal_frame *frame, struct span payload)
{
    return payload.data && crc32c(0, payload) == frame->payload_sum;
}

size_t journal_snapshot_size(const struct snapshot *snapshot)
{
    return SNAPSHOT_HEADER_SIZE + snapshot->membership.size + snapshot->state.size;
}

uint8_t *journal_snapshot_write(const struct snapshot *snapshot, uint8_t *to)
{
    to = append_be64(to, snapshot->index);
    to = append_be64(to, snapshot->term);
    to = append_be64(to, snapshot->membership_index);
    to = append_be32(to, (uint32_t)snapshot->membership.size);
    to = append_be32(to, (uint32_t)snapshot->state.size);
    return append_span(append_span(to, snapshot->membership), snapshot->state);
}

void journal_snapshot_read(struct cursor *cursor, struct snapshot *snapshot)
{
    snapshot->index = cursor_be64(cursor);
    snapshot->term = cursor_be64(cursor);
    snapshot->membership_index = cursor_be64(cursor);
    uint32_t membership_size = cursor_be32(cursor), state_size = cursor_be32(cursor);
    snapshot->membership = cursor_span(cursor, membership_size);
    snapshot->state = cursor_span(cursor, state_size);
}

size_t journal_entry_size(const struct entry *entry)
{
    return ENTRY_HEADER_SIZE + entry->data.size;
}

void journal_entry_write(const struct entry *entry, uint8_t *to)
{
    to = append_be64(to, entry->term);
    to = append_be32(to, (uint32_t)entry->kind);
    to = append_be32(to, (uint32_t)entry->data.size);
    append_span(to, entry->data);
}

void journal_entry_read(struct cursor *cursor, struct entry *entry)
{
    entry->term = cursor_be64(cursor);
    entry->kind = (enum entry_kind)cursor_be32(cursor);
    uint32_t size = cursor_be32(cursor);
    entry->data = cursor_span(cursor, size);
}
