// An HTTP/2 peer of either role that a test scripts frame by frame, on a socket of stream_rig.h.
// Header blocks are written as text, one "name: value\n" for each field. A `*` before the name
// marks a field as never indexed.
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum {
    DATA,
    HEADERS,
    PRIORITY,
    RST_STREAM,
    SETTINGS,
    PUSH_PROMISE,
    PING,
    GOAWAY,
    WINDOW_UPDATE,
    CONTINUATION
};
enum {
    END_STREAM = 1,
    ACK = 1,
    END_HEADERS = 4,
    PADDED = 8
};

#define FRAME_SIZE_MAX 16384

struct frame {
    uint8_t type, flags;
    uint32_t stream, size;
    uint8_t payload[FRAME_SIZE_MAX + 1]; // terminated; of HEADERS, the decoded text
};

struct peer {
    int fd;
    void *inflater;
    bool withholds_acks;    // peer_next() returns SETTINGS, instead of acknowledging them
    int64_t window;         // of the connection, for what this peer sends
    int64_t initial_window; // of a stream
    uint32_t max_streams;   // of the last SETTINGS that had the limit
    int64_t credit[64];     // by stream: WINDOW_UPDATE received, less DATA sent
};

// Takes a connection as the client, and sends the preface with empty SETTINGS.
void peer_open_client(struct peer *peer, int fd);
// Takes a connection as the server, and reads the preface. The test then sends SETTINGS.
void peer_open_server(struct peer *peer, int fd);
void peer_close(struct peer *peer);

void peer_send(struct peer *peer, uint8_t type, uint8_t flags, uint32_t stream, const void *payload,
               size_t size);
// Sends a frame whose payload is one number, as that of RST_STREAM or WINDOW_UPDATE.
void peer_send_number(struct peer *peer, uint8_t type, uint32_t stream, uint32_t number);
// Sends SETTINGS with one setting, or with none if `id` is 0.
void peer_send_setting(struct peer *peer, uint16_t id, uint32_t value);
void peer_send_goaway(struct peer *peer, uint32_t last_stream, uint32_t code);
// In `text`, a backslash followed by `n` stands for a line feed inside a field.
void peer_send_headers(struct peer *peer, uint32_t stream, uint8_t flags, const char *text);
void peer_send_text(struct peer *peer, uint32_t stream, uint8_t flags, const char *text);
// Sends as many of `size` bytes as the windows allow, and returns that number.
size_t peer_fill_window(struct peer *peer, uint32_t stream, size_t size);

// Reads the next frame. SETTINGS, PING requests and WINDOW_UPDATE are handled and skipped. Returns
// false at the end of the connection.
bool peer_next(struct peer *peer, struct frame *frame);
// Makes a round trip with PING, and fails the test if a frame that peer_next() returns comes first.
void peer_sync(struct peer *peer);

// Each fails the test unless the next frame is as described.
void peer_expect(struct peer *peer, uint8_t type, uint32_t stream, struct frame *frame);
// The block must have each line of `lines`. A line that starts with `!` must occur nowhere in it.
void peer_expect_headers(struct peer *peer, uint32_t stream, bool end, const char *lines);
void peer_expect_reset(struct peer *peer, uint32_t stream, uint32_t code);
// Reads DATA frames until all of `text` has come, and the end of the stream if `end`.
// Reads the whole body of Weir's own error, which has this phrase and a generated request ID.
void peer_expect_error(struct peer *peer, uint32_t stream, const char *phrase);
void peer_expect_text(struct peer *peer, uint32_t stream, bool end, const char *text);
// Reads to the end of the connection and closes it. Returns the code of the last GOAWAY, or -1.
int64_t peer_expect_end(struct peer *peer);
