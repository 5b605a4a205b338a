// A request through the stream rig, seen from both of its ends.
#pragma once

#include <sys/socket.h>
#include <unistd.h>

#include "tests/stream/stream_rig.h"
#include "tests/test.h"

#define REQUEST(method, path, fields) method " " path " HTTP/1.1\r\nHost: h\r\n" fields "\r\n"
#define RESPONSE(status, fields)      "HTTP/1.1 " status "\r\n" fields "Content-Length: 0\r\n\r\n"

#define GET         REQUEST("GET", "/", "")
#define OK          "HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok"
#define OK_EMPTY    RESPONSE("200 OK", "")
#define UNAVAILABLE RESPONSE("503 Service Unavailable", "")
#define SWITCHED \
    "HTTP/1.1 101 Switching Protocols\r\nConnection: upgrade\r\nUpgrade: websocket\r\n\r\n"

// Weir gives a request without an ID a random one. So that a server's bytes can be compared, this
// request has its own.
#define ID            "X-Request-Id: 7\r\n"
#define GET_WITH_ID   REQUEST("GET", "/", ID)
#define GET_FORWARDED REQUEST("GET", "/", ID "X-Forwarded-Proto: http\r\n")

struct call {
    int client, server;
    uint32_t which; // server: 0 is a, 1 is b
};

// Waits for a short message, and discards it.
static inline void call_receive(int fd)
{
    assert_true(rig_is_readable(fd, RIG_PATIENCE_MS));
    rig_hear_some(fd);
}

// Sends a request from a new client. It must arrive on a new server connection.
static inline struct call call_begin(const struct stream_rig *rig, const char *request)
{
    struct call call = {.client = rig_request(rig, request)};
    call.server = rig_accept(rig, &call.which);
    call_receive(call.server);
    return call;
}

static inline void call_respond(struct call call, const char *response)
{
    rig_say(call.server, response);
    call_receive(call.client);
}

// Sends another request, which must arrive on the same server connection.
static inline void call_again(struct call call, const char *request)
{
    rig_say(call.client, request);
    call_receive(call.server);
}

static inline void call_close(struct call call)
{
    close(call.client);
    close(call.server);
}

// Sends a response, which must arrive unchanged, and closes both ends.
static inline void call_finish(struct call call, const char *response)
{
    rig_relay(call.server, call.client, response);
    call_close(call);
}

// A whole call. Returns the server that got it.
static inline uint32_t call_serve(const struct stream_rig *rig, const char *request,
                                  const char *response)
{
    struct call call = call_begin(rig, request);
    call_finish(call, response);
    return call.which;
}

// Sends a request that no server gets. The response must begin with `start`.
static inline void call_expect_local(const struct stream_rig *rig, const char *request,
                                     const char *start)
{
    int client = rig_request(rig, request);
    rig_hear(client, start);
    close(client);
}

static inline void call_expect_no_other(const struct stream_rig *rig)
{
    for (uint32_t i = 0; i < RIG_SERVERS; i++)
        assert_true(rig_is_silent(rig->servers[i]));
}
