// The API at a port and a socket of its own, and clients that say any bytes to it, in one thread.
#pragma once

#include "tests/test.h"

#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "base/os/clock.h"
#include "controlplane/api/api.h"
#include "tests/loopback.h"

#define COUNT(array) (sizeof(array) / sizeof((array)[0]))
#define TURNS        2000 // of a millisecond, until an answer is missed

static char directory[] = "/tmp/weir-api-XXXXXX";
static char path[64], address[32], noted[64], noted_apart[64];
static struct rights *tokens;
static struct audit *audit, *strangers;
static uint16_t port;
static uint64_t ahead_ns; // of the clock, the time that a test has let go by

// A port that nobody has now.
static inline uint16_t free_port(void)
{
    struct sockaddr_in any;
    close(loopback_bind(SOCK_STREAM, &any));
    return ntohs(any.sin_port);
}

// A handler that responds with the caller's name and role.
static inline void describe_caller(void *context, const struct api_request *request,
                                   struct api_answer *answer)
{
    api_answer_json(answer, json_pack("{s:s, s:s}", "who", request->caller->name, "role",
                                      rights_role_name(request->caller->role)));
}

static inline int set_up(void **state)
{
    signal(SIGPIPE, SIG_IGN);
    if (!mkdtemp(directory))
        return -1;
    snprintf(path, sizeof(path), "%s/socket", directory);
    port = free_port();
    snprintf(address, sizeof(address), "127.0.0.1:%u", port);
    snprintf(noted, sizeof(noted), "%s/audit.log", directory);
    snprintf(noted_apart, sizeof(noted_apart), "%s/strangers.log", directory);
    char why[ERRBUF_SIZE];
    return rights_create(&tokens) || audit_open(directory, "audit.log", &audit, why) ||
           audit_open(directory, "strangers.log", &strangers, why);
}

static inline int tear_down(void **state)
{
    rights_destroy(tokens);
    audit_close(audit);
    audit_close(strangers);
    unlink(noted);
    unlink(noted_apart);
    return rmdir(directory); // fails where a socket was left
}

static inline uint64_t read_time_ms(void *context)
{
    return clock_realtime_ms();
}

static inline bool knows_rights(void *context, bool stale)
{
    return true;
}

static inline struct api_options options_of(const struct api_route *routes, void *context)
{
    return (struct api_options){.address = address,
                                .knows_rights = knows_rights,
                                .time_ms = read_time_ms,
                                .socket = path,
                                .key = "open",
                                .rights = tokens,
                                .audit = audit,
                                .strangers = strangers,
                                .routes = routes,
                                .context = context};
}

static inline struct api *open_api(const struct api_options *options)
{
    char why[ERRBUF_SIZE] = "";
    struct api *api = NULL;
    api_create(options, &api, why);
    assert_string_equal(why, "");
    assert_non_null(api);
    return api;
}

// From one of 127.0.1.0/24.
static inline int connect_from(uint8_t number)
{
    struct sockaddr_in from = {.sin_family = AF_INET,
                               .sin_addr.s_addr = htonl(0x7f000100 | number)};
    struct sockaddr_in to = {
        .sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK), .sin_port = htons(port)};
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    assert_int_equal(bind(fd, (struct sockaddr *)&from, sizeof(from)), 0);
    assert_int_equal(connect(fd, (struct sockaddr *)&to, sizeof(to)), 0);
    return fd;
}

static inline int connect_to(bool local)
{
    struct sockaddr_un at_path = {.sun_family = AF_UNIX};
    struct sockaddr_in at_port = {
        .sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK), .sin_port = htons(port)};
    strcpy(at_path.sun_path, path);
    int fd = socket(local ? AF_UNIX : AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    assert_int_equal(local ? connect(fd, (struct sockaddr *)&at_path, sizeof(at_path))
                           : connect(fd, (struct sockaddr *)&at_port, sizeof(at_port)),
                     0);
    return fd;
}

// As a loop has it: only when something is readable, or due.
static inline void turn(struct api *api)
{
    static uint64_t due_ns;
    struct pollfd ready = {.fd = api_fd(api), .events = POLLIN};
    uint64_t now_ns = clock_monotonic_ns() + ahead_ns;
    if (poll(&ready, 1, now_ns < due_ns) == 1 || now_ns >= due_ns)
        due_ns = api_turn(api, now_ns);
}

// Turns until the answer is there as far as `until`, or, where that is NULL, until the API hangs
// up. Returns what came.
static inline const char *receive(struct api *api, int fd, const char *until)
{
    static char text[65536];
    size_t size = 0;
    text[0] = '\0';
    for (int i = 0; i < TURNS && !(until && strstr(text, until)); i++) {
        turn(api);
        ssize_t n = recv(fd, text + size, sizeof(text) - 1 - size, MSG_DONTWAIT);
        if (n == 0 || (n < 0 && errno == ECONNRESET))
            return text;
        size += n > 0 ? (size_t)n : 0;
        text[size] = '\0';
    }
    assert_true(until && strstr(text, until));
    return text;
}

static inline void send_text(int fd, const char *text)
{
    assert_int_equal(send(fd, text, strlen(text), MSG_NOSIGNAL), (int)strlen(text));
}
