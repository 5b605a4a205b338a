// For tests of error pages, static files and mirrors: a rig with files, and whole messages.
#pragma once

#include <stdint.h>

#include "tests/stream/stream_rig.h"

extern struct stream_rig rig;

// The message that content_read() has read last. Both parts are terminated.
extern struct content_message {
    char head[8192];
    char *body;
    size_t body_size;
} received;

// cmocka's setup and teardown. The working directory is the rig's.
int content_open(void **unused);
int content_close(void **unused);
#define CONTENT_TEST(test) cmocka_unit_test_setup_teardown(test, content_open, content_close)

// The backend `app` has server a, and `shadow` has b. `listener` is keys, each followed by a comma.
void content_configure(const char *listener, const char *routes);

void content_write(const char *path, const char *text);
// Returns `size` bytes in which misplaced parts show; for free().
char *content_pattern(size_t size);

// Reads headers only, or a message with Content-Length. Returns the status of a response.
long content_read_head(int fd);
long content_read(int fd);
// The same, and closes the connection.
long content_finish(int fd);

// Accepts the next connection at either server, and reads the headers of a request.
int content_accept(void);
// The same of one that must come to this server.
int content_accept_at(uint32_t server);
// Sends a response without a body, and closes the connection. Header lines may follow the `status`.
void content_respond(int fd, const char *status);

// Sends a request such as "GET /" on a new connection, which it returns.
int content_request(const char *request, const char *headers);
// The same with `Connection: close`. Reads the response, and returns its status.
long content_fetch(const char *request, const char *headers);

// Returns the value of a header of `received`, or "". It is valid until the next call.
const char *content_header(const char *name);

// Fails the test unless `received` is Weir's own error with this phrase and its request ID.
void content_expect_error(const char *phrase);

// Fails the test unless `received` has exactly these parts of `whole`, as multipart/byteranges.
// `ranges` is as in a Range header, with both positions.
void content_expect_parts(const char *whole, const char *type, const char *ranges);

// Returns a counter of the worker.
uint64_t content_count(size_t family, uint32_t instance);
// Fails the test unless the counter reaches `value`.
void content_await(size_t family, uint32_t instance, uint64_t value);
