#include "controlplane/store/message.h"

#include "base/bytes/byte_writer.h"
#include "base/bytes/cursor.h"
#include "base/check.h"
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
    append_span(append_be64(number, message->number), message->payload);
    return bytes;
}

bool file_message_decode(struct span bytes, char id[static MANIFEST_ID_SIZE],
                         struct file_message *message)
{
    struct cursor cursor = cursor_of(bytes);
    message->type = cursor_u8(&cursor);
    struct span name = cursor_span(&cursor, cursor_u8(&cursor));
    message->number = cursor_be64(&cursor);
    message->payload = cursor_span(&cursor, cursor_left(&cursor));
    if (!cursor_ok(&cursor) || name.size >= MANIFEST_ID_SIZE)
        return false;
    memcpy(id, name.data, name.size);
    id[name.size] = '\0';
    message->id = id;
    return strlen(id) == name.size &&
           (message->type == FILE_MESSAGE_DIGESTS || manifest_name_of(id));
}
