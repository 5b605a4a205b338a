// For tests of the downstream HTTP/2 codec: a scripted client on the rig of content.h.
#pragma once

#include "dataplane/stream/observe/refusal.h"
#include "tests/stream/content.h"
#include "tests/stream/frames.h"

// RFC 9113 section 7
enum {
    NO_ERROR,
    PROTOCOL_ERROR,
    INTERNAL_ERROR,
    FLOW_CONTROL_ERROR,
    STREAM_CLOSED = 5,
    FRAME_SIZE_ERROR,
    REFUSED_STREAM,
    CANCEL,
    COMPRESSION_ERROR,
    ENHANCE_YOUR_CALM = 11,
};

#define INITIAL_WINDOW_SIZE 4

#define REQUEST(method, path) ":method: " method "\n:scheme: http\n:authority: h\n:path: " path "\n"

extern struct peer client;

// Routes: `/ok` responds locally, `/cached` caches, `/files` serves files, and all else goes to the
// server a.
int client_open_rig(void **unused);
#define CLIENT_TEST(test) cmocka_unit_test_setup_teardown(test, client_open_rig, content_close)

// `listener` is keys, each followed by a comma.
void client_configure(const char *listener);
// Connects, and returns when both sides have acknowledged the SETTINGS.
void client_connect(void);
// Fails the test unless the connection serves a request on this new stream.
void client_expect_service(uint32_t stream);
void await_refusals(enum refusal refusal, uint64_t count);
