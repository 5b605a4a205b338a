#include "dataplane/stream/http/retarget.h"

#include "base/bytes/byte_writer.h"
#include "dataplane/stream/http/parse_priv.h"
#include "dataplane/stream/http/path.h"

static bool has_parent_segment(struct span path)
{
    uint32_t dots = 0; // of the current segment; over 2 if it has anything else
    for (size_t at = 0; at < path.size;) {
        uint8_t byte = http_decode_next(path, &at);
        if (byte == '/' && dots == 2)
            return true;
        dots = byte == '/' ? 0 : byte == '.' ? dots + 1 : 3;
    }
    return dots == 2;
}

static uint8_t *put_target(uint8_t *out, struct span target)
{
    for (size_t i = 0; i < target.size; i++) {
        uint8_t byte = target.data[i];
        if (byte > ' ' && byte != 0x7f && byte != '#')
            *out++ = byte;
        else
            out = append_percent(out, byte);
    }
    return out;
}

enum http_fault http_retarget(struct http_message *request, size_t head_size, struct span target,
                              bool as_get, uint8_t *out, size_t *size)
{
    if (target.size == 0 || target.data[0] != '/' || request->method == HTTP_CONNECT)
        return HTTP_FAULT_TARGET;
    uint8_t *begin = mempcpy(mempcpy(out, request->bytes, head_size), "GET", 3);
    uint8_t *end = put_target(begin, target);
    if (end - out > HTTP_HEAD_SIZE_MAX)
        return HTTP_FAULT_HEAD_LARGE;
    struct http_message moved = *request;
    moved.bytes = out;
    moved.query = (struct http_part){0, 0};
    moved.unsafe_target = false;
    const struct http_part part = {(uint16_t)(begin - out), (uint16_t)(end - begin)};
    if (parse_target(&moved, part) || has_parent_segment(http_path(&moved)) ||
        !http_normalize_path(&moved))
        return HTTP_FAULT_TARGET;
    if (as_get && moved.method != HTTP_HEAD) {
        moved.method = HTTP_GET;
        moved.method_text = (struct http_part){(uint16_t)head_size, 3};
    }
    if (as_get) {
        moved.body = HTTP_BODY_NONE;
        moved.body_size = 0;
        moved.expects_continue = false;
    }
    *request = moved;
    *size = (size_t)(end - out);
    return HTTP_FAULT_NONE;
}
