// The stream plane between a test's own ends: the test is the client, and the server that the
// request comes to, both by Unix sockets and in one thread, while a worker runs in another.
//
// `restart-wait` is 0 unless the configuration names that key.
#pragma once

#include <netinet/in.h>
#include <stdbool.h>
#include <stddef.h>

#include "dataplane/ban/bans.h"
#include "dataplane/stream/observe/counters.h"
#include "dataplane/stream/worker/streams.h"
#include "tests/stream/rig_clock.h"

#define RIG_SERVERS     2
#define RIG_PATIENCE_MS 20000 // a busy machine is no fault

struct stream_rig {
    char folder[64];
    bool alone, many;
    bool maintained; // b is, from the next rig_change() on
    struct config *config;
    struct streams *streams;
    struct bans *bans;
    int servers[RIG_SERVERS]; // listen
};

// A listener `web` (protocol and limits as in `listener`), whose backend `app` has the servers a
// and b, and what `backend` says: keys of the configuration, each followed by a comma. NULL: none.
void rig_open(struct stream_rig *rig, const char *listener, const char *backend);
// The access log is the folder's `log`. The same with server a alone:
void rig_open_alone(struct stream_rig *rig, const char *listener, const char *backend);
// The same for thousands of clients, and a worker whose stack does not grow with their number.
void rig_open_many(struct stream_rig *rig, const char *backend);
// The same with any configuration, written as for rig_change_to().
void rig_open_as(struct stream_rig *rig, const char *text);
// Requests in progress are cut off at once. Removes the folder with all that is in it.
void rig_close(struct stream_rig *rig);

// Another configuration of the same shape.
void rig_change(struct stream_rig *rig, const char *listener, const char *backend);

// Another configuration of any shape that begins with RIG_HEAD. Each `%` is the rig's folder, with
// the servers a and b and the listener `web`.
#define RIG_HEAD "node: {name: test}\nstream: {cores: [0], connections: 256, memory: 8MiB}\n"
void rig_change_to(struct stream_rig *rig, const char *text);
// The same of one that must be refused.
void rig_refuse_change(struct stream_rig *rig, const char *text);
// rig_change_to() with a format of printf(), in which the folder is `%%`.
__attribute__((format(printf, 2, 3))) void rig_configure(struct stream_rig *rig, const char *format,
                                                         ...);

// Replaces a file in the rig's folder.
void rig_write_file(const struct stream_rig *rig, const char *name, const char *text);

// Writes `key` and `chain`, a self-signed certificate for the name h.
void rig_make_certificate(const char *directory);

// A new connection to the listener.
int rig_connect(const struct stream_rig *rig);
// The same, after it has sent a request or a part of one.
int rig_request(const struct stream_rig *rig, const char *text);
__attribute__((format(printf, 2, 3))) int rig_requestf(const struct stream_rig *rig,
                                                       const char *format, ...);

// The next connection that comes to a server, whichever it is; `*server` says which, if not NULL.
int rig_accept(const struct stream_rig *rig, uint32_t *server);
// The next connection that comes to this server, whatever waits at the other.
int rig_accept_at(const struct stream_rig *rig, uint32_t server);

// Returns a TCP socket that is bound to a free port of 127.0.0.1.
int rig_bind_loopback(struct sockaddr_in *address);
// Returns such an address, which is free now.
struct sockaddr_in rig_free_address(void);

void rig_say(int fd, const char *text);

// Fails the test unless exactly this comes next. It skips a Date header that `text` does not have.
#define rig_hear(fd, text) rig_hear_at(fd, text, __FILE__, __LINE__)
void rig_hear_at(int fd, const char *text, const char *file, int line);

// Says a text at one end, and fails the test unless it comes out unchanged at the other.
#define rig_relay(from, to, text) rig_relay_at(from, to, text, __FILE__, __LINE__)
void rig_relay_at(int from, int to, const char *text, const char *file, int line);

// Fails the test unless the other side finishes, or breaks off, and says nothing more.
#define rig_await_end(fd) rig_await_end_at(fd, __FILE__, __LINE__)
void rig_await_end_at(int fd, const char *file, int line);
// The same, and then closes `fd`.
#define rig_hear_end(fd) rig_hear_end_at(fd, __FILE__, __LINE__)
void rig_hear_end_at(int fd, const char *file, int line);

// All that is there at once.
void rig_hear_some(int fd);

// Reads up to the end of `text` and no further. Returns all that it has read, which is valid until
// the next call.
const char *rig_read_through(int fd, const char *text);
// The same for a header block.
const char *rig_read_head(int fd);

// Whether something comes within this time. A listening socket has a connection then.
bool rig_is_readable(int fd, int within_ms);

// Whether nothing comes for a moment.
bool rig_is_silent(int fd);

// Whether it takes nothing for a moment.
bool rig_is_held_up(int fd);

// Polls until the condition holds. Fails the test if it never does.
#define RIG_AWAIT(condition)                        \
    for (uint32_t polls = 0; !(condition); polls++) \
    rig_pause_at(polls, #condition, __FILE__, __LINE__)
void rig_pause_at(uint32_t polls, const char *condition, const char *file, int line);

// Returns a counter or gauge, summed over the workers.
uint64_t rig_sum(const struct stream_rig *rig, size_t family, uint32_t instance);
// The same of the first listener, backend or server in the configuration.
uint64_t rig_count(const struct stream_rig *rig, enum stream_counter family, enum ledger_kind kind);

// Returns the number of the metric with this name.
size_t rig_family(const struct stream_rig *rig, const char *name);

// How the first backend stands, and one of its servers.
struct streams_backend_view rig_backend_view(const struct stream_rig *rig);
struct streams_server_view rig_server_view(const struct stream_rig *rig, uint32_t server);

// Returns what a key has left of a rate limit. With `reset`, the limit then forgets the key.
uint32_t rig_rate_limit_remaining(const struct stream_rig *rig, uint32_t limit, const char *key,
                                  bool reset);

// The open client connections.
struct rig_clients {
    uint32_t count;
    uint64_t received_bytes; // by all of them
    struct proxy_client_view last;
};
struct rig_clients rig_list_clients(const struct stream_rig *rig);

// Waits until the worker has handled all that the test has sent, and moves no more bytes.
void rig_settle(const struct stream_rig *rig);

// Skips time, for tests whose input is time itself, such as a peer that is slower than a timeout.
// The worker settles before and after. Unless the test has called rig_clock_stop(), any longer
// delay must give the same result.
void rig_outlast_ms(const struct stream_rig *rig, uint32_t time_ms);
