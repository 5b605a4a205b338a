#include "controlplane/cluster/inbox.h"

#include <stdlib.h>

#include "base/bytes/byteorder.h"

#define ROOM_MIN 4096u

// Moves up to `size` bytes to those of the message that is not whole.
static bool keep(struct inbox *inbox, struct span *bytes, uint32_t size)
{
    uint32_t moved = bytes->size < size ? (uint32_t)bytes->size : size;
    uint32_t needed = inbox->got + moved;
    if (needed > inbox->room) {
        uint32_t room = inbox->room * 2 > needed ? inbox->room * 2 : needed;
        room = room < ROOM_MIN ? ROOM_MIN : room;
        uint8_t *grown = realloc(inbox->bytes, room);
        if (!grown)
            return false;
        inbox->bytes = grown;
        inbox->room = room;
    }
    memcpy(inbox->bytes + inbox->got, bytes->data, moved);
    inbox->got = needed;
    *bytes = span_of(bytes->data + moved, bytes->size - moved);
    return true;
}

static bool is_good(const struct inbox *inbox, uint32_t size)
{
    return size > 0 && size <= inbox->size_max;
}

// The messages that are whole in `bytes` are taken from there.
static bool take_whole(const struct inbox *inbox, struct span *bytes,
                       bool (*take)(void *context, struct span message), void *context)
{
    while (bytes->size >= INBOX_SIZE_BYTES) {
        uint32_t size = load_be32(bytes->data);
        if (!is_good(inbox, size))
            return false;
        if (bytes->size - INBOX_SIZE_BYTES < size)
            return true;
        struct span message = span_of(bytes->data + INBOX_SIZE_BYTES, size);
        *bytes = span_of(message.data + size, bytes->size - INBOX_SIZE_BYTES - size);
        if (!take(context, message))
            return false;
    }
    return true;
}

bool inbox_take(struct inbox *inbox, struct span bytes,
                bool (*take)(void *context, struct span message), void *context)
{
    while (inbox->got > 0 && bytes.size > 0) {
        if (inbox->got < INBOX_SIZE_BYTES) {
            if (!keep(inbox, &bytes, INBOX_SIZE_BYTES - inbox->got))
                return false;
            continue;
        }
        uint32_t size = load_be32(inbox->bytes);
        if (!is_good(inbox, size) || !keep(inbox, &bytes, size + INBOX_SIZE_BYTES - inbox->got))
            return false;
        if (inbox->got < size + INBOX_SIZE_BYTES)
            return true;
        inbox->got = 0;
        if (!take(context, span_of(inbox->bytes + INBOX_SIZE_BYTES, size)))
            return false;
    }
    return take_whole(inbox, &bytes, take, context) &&
           (bytes.size == 0 || keep(inbox, &bytes, (uint32_t)bytes.size));
}

void inbox_fini(struct inbox *inbox)
{
    free(inbox->bytes);
    *inbox = (struct inbox){.size_max = inbox->size_max};
}
