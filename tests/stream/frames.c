#include "tests/stream/frames.h"

#include <arpa/inet.h>
#include <errno.h>
#include <nghttp2/nghttp2.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "tests/stream/stream_rig.h"
#include "tests/test.h"

#define PATIENCE_MS 20000
#define PREFACE     "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"

static void open_peer(struct peer *peer, int fd)
{
    nghttp2_hd_inflater *inflater;
    assert_int_equal(nghttp2_hd_inflate_new(&inflater), 0);
    *peer = (struct peer){.fd = fd, .inflater = inflater, .window = 65535, .initial_window = 65535};
}

void peer_open_client(struct peer *peer, int fd)
{
    open_peer(peer, fd);
    rig_say(fd, PREFACE);
    peer_send_setting(peer, 0, 0);
}

void peer_open_server(struct peer *peer, int fd)
{
    open_peer(peer, fd);
    rig_hear(fd, PREFACE);
}

void peer_close(struct peer *peer)
{
    nghttp2_hd_inflate_del(peer->inflater);
    close(peer->fd);
}

static int64_t *credit_of(struct peer *peer, uint32_t stream)
{
    return &peer->credit[stream / 2 % COUNT_OF(peer->credit)];
}

// The other side may have closed. The test sees that when it reads.
void peer_send(struct peer *peer, uint8_t type, uint8_t flags, uint32_t stream, const void *payload,
               size_t size)
{
    uint8_t head[9] = {(uint8_t)(size >> 16), (uint8_t)(size >> 8), (uint8_t)size, type, flags};
    memcpy(head + 5, &(uint32_t){htonl(stream)}, 4);
    struct iovec parts[] = {{head, sizeof(head)}, {(void *)(uintptr_t)payload, size}};
    ssize_t sent =
        sendmsg(peer->fd, &(struct msghdr){.msg_iov = parts, .msg_iovlen = 2}, MSG_NOSIGNAL);
    assert_true(sent > 0 || errno == EPIPE || errno == ECONNRESET);
    if (type == DATA) {
        peer->window -= (int64_t)size;
        *credit_of(peer, stream) -= (int64_t)size;
    }
}

void peer_send_number(struct peer *peer, uint8_t type, uint32_t stream, uint32_t number)
{
    peer_send(peer, type, 0, stream, &(uint32_t){htonl(number)}, 4);
}

void peer_send_setting(struct peer *peer, uint16_t id, uint32_t value)
{
    uint8_t setting[6] = {(uint8_t)(id >> 8), (uint8_t)id};
    memcpy(setting + 2, &(uint32_t){htonl(value)}, 4);
    peer_send(peer, SETTINGS, 0, 0, setting, id ? sizeof(setting) : 0);
}

void peer_send_goaway(struct peer *peer, uint32_t last_stream, uint32_t code)
{
    const uint32_t payload[] = {htonl(last_stream), htonl(code)};
    peer_send(peer, GOAWAY, 0, 0, payload, sizeof(payload));
}

// A string literal without Huffman coding (RFC 7541 section 5.2).
static uint8_t *put_string(uint8_t *out, const char *text, const char *end)
{
    size_t size = (size_t)(end - text);
    for (const char *at = text; at + 1 < end; at++)
        size -= at[0] == '\\' && at[1] == 'n';
    *out++ = (uint8_t)(size < 127 ? size : 127);
    if (size >= 127) {
        for (size -= 127; size >= 128; size /= 128)
            *out++ = (uint8_t)(size | 128);
        *out++ = (uint8_t)size;
    }
    for (; text < end; text++) {
        bool line_feed = text + 1 < end && text[0] == '\\' && text[1] == 'n';
        *out++ = line_feed ? '\n' : (uint8_t)*text;
        text += line_feed;
    }
    return out;
}

void peer_send_headers(struct peer *peer, uint32_t stream, uint8_t flags, const char *text)
{
    uint8_t *block = test_malloc(2 * strlen(text) + 16), *out = block;
    for (const char *end; (end = strchr(text, '\n')) != NULL; text = end + 1) {
        const char *colon = strstr(text, ": ");
        bool never_indexed = text[0] == '*';
        *out++ = never_indexed ? 0x10 : 0; // a literal field with a literal name
        out = put_string(put_string(out, text + never_indexed, colon), colon + 2, end);
    }
    const uint8_t *at = block;
    do {
        size_t size = out - at < FRAME_SIZE_MAX ? (size_t)(out - at) : FRAME_SIZE_MAX;
        peer_send(peer, at == block ? HEADERS : CONTINUATION,
                  (uint8_t)((at == block ? flags : 0) | (at + size == out ? END_HEADERS : 0)),
                  stream, at, size);
        at += size;
    } while (at < out);
    test_free(block);
}

void peer_send_text(struct peer *peer, uint32_t stream, uint8_t flags, const char *text)
{
    peer_send(peer, DATA, flags, stream, text, strlen(text));
}

size_t peer_fill_window(struct peer *peer, uint32_t stream, size_t size)
{
    static uint8_t filler[FRAME_SIZE_MAX];
    memset(filler, 'x', sizeof(filler));
    for (size_t sent = 0;;) {
        int64_t part = peer->initial_window + *credit_of(peer, stream);
        part = part < peer->window ? part : peer->window;
        part = part < FRAME_SIZE_MAX ? part : FRAME_SIZE_MAX;
        part = part < (int64_t)(size - sent) ? part : (int64_t)(size - sent);
        if (part <= 0)
            return sent;
        peer_send(peer, DATA, 0, stream, filler, (size_t)part);
        sent += (size_t)part;
    }
}

static bool read_fully(int fd, uint8_t *out, size_t size)
{
    for (size_t got = 0; got < size;) {
        if (poll(&(struct pollfd){.fd = fd, .events = POLLIN}, 1, PATIENCE_MS) <= 0)
            fail_msg("no frame comes");
        ssize_t more = recv(fd, out + got, size - got, 0);
        if (more <= 0)
            return false;
        got += (size_t)more;
    }
    return true;
}

static uint32_t number_at(const uint8_t *bytes)
{
    uint32_t number;
    memcpy(&number, bytes, 4);
    return ntohl(number);
}

static void decode_headers(struct peer *peer, struct frame *frame)
{
    assert_true(frame->flags & END_HEADERS);
    uint8_t block[FRAME_SIZE_MAX];
    const uint8_t *at = memcpy(block, frame->payload, frame->size), *end = at + frame->size;
    frame->size = 0;
    for (int flags = 0; !(flags & NGHTTP2_HD_INFLATE_FINAL);) {
        nghttp2_nv field;
        ssize_t used =
            nghttp2_hd_inflate_hd2(peer->inflater, &field, &flags, at, (size_t)(end - at), 1);
        assert_true(used >= 0);
        at += used;
        if (flags & NGHTTP2_HD_INFLATE_EMIT)
            frame->size += (uint32_t)snprintf(
                (char *)frame->payload + frame->size, FRAME_SIZE_MAX - frame->size, "%s%s: %s\n",
                field.flags & NGHTTP2_NV_FLAG_NO_INDEX ? "*" : "", field.name, field.value);
        assert_true(frame->size < FRAME_SIZE_MAX);
    }
    nghttp2_hd_inflate_end_headers(peer->inflater);
}

// Returns false if the frame is for the test.
static bool handle(struct peer *peer, const struct frame *frame)
{
    if (frame->type == WINDOW_UPDATE) {
        *(frame->stream ? credit_of(peer, frame->stream) : &peer->window) +=
            number_at(frame->payload);
    } else if (frame->type == PING && !(frame->flags & ACK)) {
        peer_send(peer, PING, ACK, 0, frame->payload, 8);
    } else if (frame->type == SETTINGS && !(frame->flags & ACK)) {
        for (const uint8_t *at = frame->payload; at < frame->payload + frame->size; at += 6) {
            if (at[1] == NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE)
                peer->initial_window = number_at(at + 2);
            if (at[1] == NGHTTP2_SETTINGS_MAX_CONCURRENT_STREAMS)
                peer->max_streams = number_at(at + 2);
        }
        if (peer->withholds_acks)
            return false;
        peer_send(peer, SETTINGS, ACK, 0, NULL, 0);
    } else {
        return frame->type == SETTINGS;
    }
    return true;
}

bool peer_next(struct peer *peer, struct frame *frame)
{
    do {
        uint8_t head[9];
        if (!read_fully(peer->fd, head, sizeof(head)))
            return false;
        frame->size = number_at(head) >> 8;
        frame->type = head[3];
        frame->flags = head[4];
        frame->stream = number_at(head + 5);
        assert_true(frame->size <= FRAME_SIZE_MAX);
        if (!read_fully(peer->fd, frame->payload, frame->size))
            return false;
    } while (handle(peer, frame));
    if (frame->type == HEADERS)
        decode_headers(peer, frame);
    frame->payload[frame->size] = '\0';
    return true;
}

void peer_expect(struct peer *peer, uint8_t type, uint32_t stream, struct frame *frame)
{
    if (!peer_next(peer, frame))
        fail_msg("the connection ended instead of a frame of type %u on stream %u", type, stream);
    if (frame->type != type || frame->stream != stream)
        fail_msg("got a frame of type %u on stream %u, but wanted type %u on stream %u",
                 frame->type, frame->stream, type, stream);
}

void peer_sync(struct peer *peer)
{
    struct frame frame;
    peer_send(peer, PING, 0, 0, "12345678", 8);
    peer_expect(peer, PING, 0, &frame);
}

void peer_expect_headers(struct peer *peer, uint32_t stream, bool end, const char *lines)
{
    struct frame frame;
    peer_expect(peer, HEADERS, stream, &frame);
    for (const char *next; (next = strchr(lines, '\n')) != NULL; lines = next + 1) {
        bool absent = lines[0] == '!';
        const uint8_t *found = memmem(frame.payload, frame.size, lines + absent,
                                      (size_t)(next + 1 - lines) - (absent ? 2 : 0));
        if (absent == (found != NULL))
            fail_msg("`%.*s` does not hold for:\n%s", (int)(next - lines), lines, frame.payload);
    }
    assert_int_equal(frame.flags & END_STREAM, end);
}

void peer_expect_reset(struct peer *peer, uint32_t stream, uint32_t code)
{
    struct frame frame;
    peer_expect(peer, RST_STREAM, stream, &frame);
    assert_int_equal(number_at(frame.payload), code);
}

void peer_expect_text(struct peer *peer, uint32_t stream, bool end, const char *text)
{
    struct frame frame = {.flags = 0};
    while (*text || (end && !(frame.flags & END_STREAM))) {
        peer_expect(peer, DATA, stream, &frame);
        assert_true(frame.size <= strlen(text));
        assert_memory_equal(frame.payload, text, frame.size);
        text += frame.size;
    }
    assert_int_equal(frame.flags & END_STREAM, end);
}

void peer_expect_error(struct peer *peer, uint32_t stream, const char *phrase)
{
    struct frame frame;
    peer_expect(peer, DATA, stream, &frame);
    assert_int_equal(frame.size, strlen(phrase) + strlen("\nRequest ID: \n") + 32);
    assert_memory_equal(frame.payload, phrase, strlen(phrase));
    peer_expect_text(peer, stream, !(frame.flags & END_STREAM), "");
}

int64_t peer_expect_end(struct peer *peer)
{
    int64_t code = -1;
    struct frame frame;
    while (peer_next(peer, &frame))
        code = frame.type == GOAWAY ? number_at(frame.payload + 4) : code;
    peer_close(peer);
    return code;
}
