// All numbers are big-endian. A message begins with the form's number, its kind, the sender's
// address with a zero behind it, and the term.
#include "controlplane/cluster/message.h"

#include <stdlib.h>

#include "base/bytes/cursor.h"
#include "base/check.h"
#include "controlplane/cluster/commands.h"
#include "controlplane/cluster/membership.h"

#define FORM          1u
#define FLAG_GRANTED  1u
#define FLAG_PROBE    2u
#define FLAG_DISRUPTS 4u

static uint64_t take_number(struct cursor *cursor)
{
    uint64_t number = cursor_be64(cursor);
    cursor->failed |= number > MESSAGE_INDEX_MAX;
    return number;
}

static struct span take_bytes(struct cursor *cursor, uint32_t size_max)
{
    uint32_t size = cursor_be32(cursor);
    cursor->failed |= size > size_max;
    return cursor_span(cursor, size);
}

static uint8_t take_flags(struct cursor *cursor, uint32_t known)
{
    uint8_t flags = cursor_u8(cursor);
    cursor->failed |= (flags & ~known) != 0;
    return flags;
}

bool message_entry_is_valid(const struct entry *entry)
{
    struct membership membership;
    switch (entry->kind) {
    case ENTRY_COMMAND:
        return commands_are_valid(entry->data);
    case ENTRY_BARRIER:
        return true;
    case ENTRY_MEMBERSHIP:
        return membership_parse(entry->data, &membership);
    }
    return false;
}

// An entry's place is a term and an index: either both are there, or none.
static bool is_place(uint64_t index, uint64_t term, uint64_t term_max)
{
    return (index == 0) == (term == 0) && term <= term_max;
}

static bool parse_append(struct cursor *cursor, struct message *message)
{
    message->append.prev_index = take_number(cursor);
    message->append.prev_term = take_number(cursor);
    message->append.commit = take_number(cursor);
    message->append.count = cursor_be16(cursor);
    if (!cursor_ok(cursor) || message->append.count > MESSAGE_ENTRIES_MAX ||
        !is_place(message->append.prev_index, message->append.prev_term, message->term))
        return false;
    uint64_t term = message->append.prev_term ? message->append.prev_term : 1;
    for (uint32_t i = 0; i < message->append.count; i++) {
        struct entry *entry = &message->append.entries[i];
        entry->term = take_number(cursor);
        entry->kind = (enum entry_kind)cursor_u8(cursor);
        entry->data = take_bytes(cursor, MESSAGE_ENTRY_MAX);
        if (!cursor_ok(cursor) || entry->term < term || entry->term > message->term ||
            !message_entry_is_valid(entry))
            return false;
        term = entry->term;
    }
    // The first entry of all says who belongs to the cluster.
    return message->append.prev_index > 0 || message->append.count == 0 ||
           message->append.entries[0].kind == ENTRY_MEMBERSHIP;
}

static bool parse_snapshot(struct cursor *cursor, struct message *message)
{
    struct snapshot *snapshot = &message->snapshot;
    struct membership membership;
    snapshot->index = take_number(cursor);
    snapshot->term = take_number(cursor);
    snapshot->membership_index = take_number(cursor);
    snapshot->membership = take_bytes(cursor, MESSAGE_ENTRY_MAX);
    snapshot->state = take_bytes(cursor, MESSAGE_STATE_MAX);
    return cursor_ok(cursor) && snapshot->index > 0 &&
           is_place(snapshot->index, snapshot->term, message->term) &&
           snapshot->membership_index > 0 && snapshot->membership_index <= snapshot->index &&
           membership_parse(snapshot->membership, &membership);
}

static bool parse_body(struct cursor *cursor, struct message *message)
{
    uint8_t flags;
    switch (message->kind) {
    case MESSAGE_APPEND:
        return parse_append(cursor, message);
    case MESSAGE_APPENDED:
        message->appended.rejected = take_number(cursor);
        message->appended.last_index = take_number(cursor);
        return message->appended.rejected == 0 ||
               message->appended.last_index < message->appended.rejected;
    case MESSAGE_VOTE:
        message->vote.last_index = take_number(cursor);
        message->vote.last_term = take_number(cursor);
        flags = take_flags(cursor, FLAG_PROBE | FLAG_DISRUPTS);
        message->vote.is_probe = flags & FLAG_PROBE;
        message->vote.disrupts = flags & FLAG_DISRUPTS;
        return is_place(message->vote.last_index, message->vote.last_term, message->term);
    case MESSAGE_VOTED:
        flags = take_flags(cursor, FLAG_PROBE | FLAG_GRANTED);
        message->voted.is_probe = flags & FLAG_PROBE;
        message->voted.granted = flags & FLAG_GRANTED;
        return true;
    case MESSAGE_SNAPSHOT:
        return parse_snapshot(cursor, message);
    case MESSAGE_TAKE_OVER:
        message->take_over.last_index = take_number(cursor);
        message->take_over.last_term = take_number(cursor);
        return is_place(message->take_over.last_index, message->take_over.last_term, message->term);
    case MESSAGE_READ:
    case MESSAGE_READ_ANSWERED:
        message->round = cursor_be64(cursor);
        return true;
    case MESSAGE_PULSE:
    case MESSAGE_PULSE_ANSWERED:
        return true;
    }
    return false;
}

enum error message_parse(struct span bytes, struct message *message)
{
    struct cursor cursor = cursor_of(bytes);
    uint8_t form = cursor_u8(&cursor);
    message->kind = (enum message_kind)cursor_u8(&cursor);
    uint8_t address_size = cursor_u8(&cursor);
    message->address = (const char *)cursor_take(&cursor, address_size + 1u);
    message->term = take_number(&cursor);
    if (!cursor_ok(&cursor) || form != FORM || message->term == 0 || address_size == 0 ||
        strnlen(message->address, address_size + 1u) != address_size)
        return ERROR_INVALID;
    bool is_valid = parse_body(&cursor, message);
    return is_valid && cursor_ok(&cursor) && cursor_left(&cursor) == 0 ? ERROR_NONE : ERROR_INVALID;
}

// Writes where there is memory, and counts in any case: a message is measured, then written.
struct writer {
    uint8_t *at; // NULL: only counts
    size_t size;
};

static void put_bytes(struct writer *writer, const void *data, size_t size)
{
    if (writer->at && size)
        memcpy(writer->at + writer->size, data, size);
    writer->size += size;
}

static void put_u8(struct writer *writer, uint8_t value)
{
    put_bytes(writer, &value, 1);
}

static void put_be32(struct writer *writer, uint32_t value)
{
    uint8_t bytes[4];
    store_be32(bytes, value);
    put_bytes(writer, bytes, sizeof(bytes));
}

static void put_be64(struct writer *writer, uint64_t value)
{
    put_be32(writer, (uint32_t)(value >> 32));
    put_be32(writer, (uint32_t)value);
}

static void put_span(struct writer *writer, struct span span)
{
    put_be32(writer, (uint32_t)span.size);
    put_bytes(writer, span.data, span.size);
}

static void put_append(struct writer *writer, const struct message *message)
{
    put_be64(writer, message->append.prev_index);
    put_be64(writer, message->append.prev_term);
    put_be64(writer, message->append.commit);
    put_u8(writer, (uint8_t)(message->append.count >> 8));
    put_u8(writer, (uint8_t)message->append.count);
    for (uint32_t i = 0; i < message->append.count; i++) {
        const struct entry *entry = &message->append.entries[i];
        put_be64(writer, entry->term);
        put_u8(writer, (uint8_t)entry->kind);
        put_span(writer, entry->data);
    }
}

static void put_body(struct writer *writer, const struct message *message)
{
    switch (message->kind) {
    case MESSAGE_APPEND:
        put_append(writer, message);
        break;
    case MESSAGE_APPENDED:
        put_be64(writer, message->appended.rejected);
        put_be64(writer, message->appended.last_index);
        break;
    case MESSAGE_VOTE:
        put_be64(writer, message->vote.last_index);
        put_be64(writer, message->vote.last_term);
        put_u8(writer, (uint8_t)((message->vote.is_probe ? FLAG_PROBE : 0) |
                                 (message->vote.disrupts ? FLAG_DISRUPTS : 0)));
        break;
    case MESSAGE_VOTED:
        put_u8(writer, (uint8_t)((message->voted.is_probe ? FLAG_PROBE : 0) |
                                 (message->voted.granted ? FLAG_GRANTED : 0)));
        break;
    case MESSAGE_SNAPSHOT:
        put_be64(writer, message->snapshot.index);
        put_be64(writer, message->snapshot.term);
        put_be64(writer, message->snapshot.membership_index);
        put_span(writer, message->snapshot.membership);
        put_span(writer, message->snapshot.state);
        break;
    case MESSAGE_TAKE_OVER:
        put_be64(writer, message->take_over.last_index);
        put_be64(writer, message->take_over.last_term);
        break;
    case MESSAGE_READ:
    case MESSAGE_READ_ANSWERED:
        put_be64(writer, message->round);
        break;
    case MESSAGE_PULSE:
    case MESSAGE_PULSE_ANSWERED:
        break;
    }
}

static void put_message(struct writer *writer, const struct message *message)
{
    size_t address_size = strlen(message->address);
    CHECK(address_size > 0 && address_size <= MEMBERSHIP_ADDRESS_MAX);
    put_u8(writer, FORM);
    put_u8(writer, (uint8_t)message->kind);
    put_u8(writer, (uint8_t)address_size);
    put_bytes(writer, message->address, address_size + 1);
    put_be64(writer, message->term);
    put_body(writer, message);
}

enum error message_write(const struct message *message, struct span *bytes)
{
    struct writer writer = {0};
    put_message(&writer, message);
    uint8_t *written = malloc(writer.size);
    if (!written)
        return ERROR_NO_MEMORY;
    writer = (struct writer){.at = written};
    put_message(&writer, message);
    *bytes = span_of(written, writer.size);
    return ERROR_NONE;
}
