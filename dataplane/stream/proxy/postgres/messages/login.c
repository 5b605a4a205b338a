#include "dataplane/stream/proxy/postgres/messages/login.h"

#include "base/bytes/cursor.h"

#define AUTHENTICATION      'R'
#define BACKEND_KEY_DATA    'K'
#define ERROR_RESPONSE      'E'
#define READY_FOR_QUERY     'Z'
#define AUTHENTICATION_SASL 10U

static void begin_message(struct postgres_login *login)
{
    uint8_t type = login->header[0];
    uint32_t length = load_be32(login->header + 1);
    login->left = length - 4;
    login->is_refused = type == ERROR_RESPONSE;
    login->is_over = length < 4 || type == ERROR_RESPONSE || type == READY_FOR_QUERY ||
                     (type == BACKEND_KEY_DATA && login->left > POSTGRES_KEY_MAX);
}

void postgres_login_read(struct postgres_login *login, struct span bytes)
{
    struct cursor cursor = cursor_of(bytes);
    while (!login->is_over && cursor_left(&cursor) > 0) {
        if (login->header_size < sizeof(login->header)) {
            login->header[login->header_size++] = cursor_u8(&cursor);
            if (login->header_size < sizeof(login->header))
                continue;
            begin_message(login);
            if (login->is_over)
                return;
        }
        bool is_key = login->header[0] == BACKEND_KEY_DATA;
        uint32_t size =
            cursor_left(&cursor) < login->left ? (uint32_t)cursor_left(&cursor) : login->left;
        const uint8_t *part = cursor_take(&cursor, size);
        if (is_key && part) {
            memcpy(login->key + login->key_size, part, size);
            login->key_size += size;
        }
        login->left -= size;
        if (login->left == 0) {
            login->header_size = 0;
            login->is_over = is_key;
        }
    }
}

uint32_t postgres_remove_channel_binding(uint8_t *bytes, uint32_t size)
{
    static const char mechanism[] = "SCRAM-SHA-256-PLUS";
    struct cursor cursor = cursor_of(span_of(bytes, size));
    for (;;) {
        uint8_t *message = bytes + (size - cursor_left(&cursor));
        uint8_t type = cursor_u8(&cursor);
        uint32_t length = cursor_be32(&cursor);
        const uint8_t *body = length >= 4 ? cursor_take(&cursor, length - 4) : NULL;
        if (!body)
            return size;
        if (type != AUTHENTICATION || length < 8 || load_be32(body) != AUTHENTICATION_SASL)
            continue;
        uint8_t *found = memmem(message + 9, length - 8, mechanism, sizeof(mechanism));
        if (!found)
            return size;
        const uint8_t *rest = found + sizeof(mechanism);
        memmove(found, rest, (size_t)(bytes + size - rest));
        store_be32(message + 1, length - (uint32_t)sizeof(mechanism));
        return size - (uint32_t)sizeof(mechanism);
    }
}
