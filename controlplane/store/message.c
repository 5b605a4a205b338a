#include "controlplane/store/message.h"

#include "base/byteorder.h"
#include "base/check.h"
#include "base/cursor.h"
#include "base/memory.h"

uint8_t *file_message_encode(const struct file_message *message, size_t *size)
{
    size_t length = strlen(message->id);
    CHECK(length < MANIFEST_ID_SIZE);
    *size = 2 + length + sizeof(uint64_t) + message->payload.size;
    uint8_t *bytes = memory_need(*size);
    bytes[0] = message->type;
    bytes[1] = (uint8_t)length;
    uint8_t *number = mempcpy(bytes + 2, message->id, length);
    store_be64(number, message->number);
    if (message->payload.size > 0)
        memcpy(number + sizeof(uint64_t), message->payload.data, message->payload.size);
    return bytes;
}

static struct span take(struct cursor *cursor, size_t size)
{
    return span_of(cursor_take(cursor, size), size);
}

bool file_message_decode(struct span bytes, char id[static MANIFEST_ID_SIZE],
                         struct file_message *message)
{
    struct cursor cursor = cursor_of(bytes);
    message->type = cursor_u8(&cursor);
    struct span name = take(&cursor, cursor_u8(&cursor));
    message->number = cursor_be64(&cursor);
    message->payload = take(&cursor, cursor_left(&cursor));
    if (!cursor_ok(&cursor) || name.size >= MANIFEST_ID_SIZE)
        return false;
    memcpy(id, name.data, name.size);
    id[name.size] = '\0';
    message->id = id;
    return strlen(id) == name.size &&
           (message->type == FILE_MESSAGE_DIGESTS || manifest_name_of(id));
}
