#include "tests/stream/stream_rig.h"

#include <errno.h>
#include <poll.h>
#include <pthread.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/un.h>
#include <unistd.h>

#include "base/config/config.h"
#include "base/ipc/json_get.h"
#include "base/os/clock.h"
#include "base/os/file.h"
#include "dataplane/stream/worker/services.h"
#include "tests/files.h"
#include "tests/loopback.h"
#include "tests/test.h"

#define MOMENT_MS 50
#define STEP_MS   100  // of skipped time, so that a periodic timer fires more than once
#define STEPS_MAX 2000 // each takes a millisecond

// The thread sanitizer does not see io_uring open and close descriptors. If it saw a worker use
// one, it would report a race with the test's use of the same number for another file. These
// functions replace its interceptors.
#if __has_feature(thread_sanitizer)
ssize_t recv(int fd, void *memory, size_t size, int flags)
{
    return syscall(SYS_recvfrom, fd, memory, size, flags, NULL, NULL);
}

ssize_t sendmsg(int fd, const struct msghdr *message, int flags)
{
    return syscall(SYS_sendmsg, fd, message, flags);
}
#endif

static struct sockaddr_un address_of(const struct stream_rig *rig, const char *name)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    snprintf(address.sun_path, sizeof(address.sun_path), "%s/%s", rig->folder, name);
    return address;
}

static int listen_at(const struct stream_rig *rig, const char *name)
{
    struct sockaddr_un address = address_of(rig, name);
    int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    assert_true(fd >= 0);
    assert_return_code(bind(fd, (struct sockaddr *)&address, sizeof(address)), errno);
    assert_return_code(listen(fd, 64), errno);
    return fd;
}

static struct config *read_text(struct span text)
{
    struct config *config;
    struct config_problems problems;
    if (config_read_text(text, &config, &problems) != ERROR_NONE) {
        config_problems_print(&problems, "configuration", stderr);
        fail();
    }
    config_problems_fini(&problems);
    // Most tests want a quick failure from a dead server, and many have stopped the clock.
    const bool waits = memmem(text.data, text.size, "restart-wait", strlen("restart-wait"));
    for (uint32_t i = 0; !waits && i < config->backend_count; i++)
        config->backends[i].restart_wait_ns = 0;
    return config;
}

static struct config *read_configuration(const struct stream_rig *rig, const char *listener,
                                         const char *backend)
{
    char text[4096];
    int size =
        snprintf(text, sizeof(text),
                 "node: {name: test}\n"
                 "stream: {cores: [0], connections: %u, memory: %uMiB,\n"
                 "  access-log: {path: %s/log}}\n"
                 "backends: [{name: app, %s servers: [{name: a, address: %s/a},\n"
                 " {name: b, address: %s/b, weight: %u, state: %s}]}]\n"
                 "listeners: [{name: web, %s address: %s/web, backend: app}]\n",
                 rig->many ? 8192 : 256, rig->many ? 64 : 8, rig->folder, backend ? backend : "",
                 rig->folder, rig->folder, !rig->alone, rig->maintained ? "maintenance" : "active",
                 listener ? listener : "", rig->folder);
    return read_text(span_of(text, (size_t)size));
}

static void open_servers(struct stream_rig *rig)
{
    strcpy(rig->folder, "/tmp/weir-stream-XXXXXX");
    assert_non_null(mkdtemp(rig->folder));
    for (uint32_t i = 0; i < RIG_SERVERS; i++)
        rig->servers[i] = listen_at(rig, i ? "b" : "a");
}

static void start(struct stream_rig *rig, struct config *config)
{
    rig->config = config;
    char why[ERRBUF_SIZE] = "";
    assert_int_equal(bans_create(&rig->bans), ERROR_NONE);
    if (streams_create(rig->config, NULL, NULL, rig->bans, NULL, NULL, NULL, &rig->streams, why) !=
        ERROR_NONE)
        fail_msg("%s", why);
}

static void open_rig(struct stream_rig *rig, const char *listener, const char *backend)
{
    open_servers(rig);
    start(rig, read_configuration(rig, listener, backend));
}

void rig_open(struct stream_rig *rig, const char *listener, const char *backend)
{
    *rig = (struct stream_rig){.alone = false};
    open_rig(rig, listener, backend);
}

void rig_open_alone(struct stream_rig *rig, const char *listener, const char *backend)
{
    *rig = (struct stream_rig){.alone = true};
    open_rig(rig, listener, backend);
}

void rig_open_many(struct stream_rig *rig, const char *backend)
{
    pthread_attr_t usual, shallow;
    assert_int_equal(pthread_getattr_default_np(&usual), 0);
    assert_int_equal(pthread_attr_init(&shallow), 0);
    assert_int_equal(pthread_attr_setstacksize(&shallow, 256 * 1024), 0);
    assert_int_equal(pthread_setattr_default_np(&shallow), 0);
    *rig = (struct stream_rig){.alone = true, .many = true};
    open_rig(rig, NULL, backend);
    assert_int_equal(pthread_setattr_default_np(&usual), 0);
    pthread_attr_destroy(&shallow);
    pthread_attr_destroy(&usual);
}

static void change(struct stream_rig *rig, struct config *config)
{
    struct streams_plan *plan;
    char why[ERRBUF_SIZE] = "";
    if (streams_prepare(rig->streams, config, &plan, why) != ERROR_NONE)
        fail_msg("%s", why);
    streams_commit(rig->streams, plan);
    config_destroy(rig->config);
    rig->config = config;
}

void rig_change(struct stream_rig *rig, const char *listener, const char *backend)
{
    change(rig, read_configuration(rig, listener, backend));
}

static struct config *read_filled(const struct stream_rig *rig, const char *text)
{
    char filled[16384];
    size_t size = 0;
    for (const char *at = text; *at; at++) {
        assert_true(size + sizeof(rig->folder) < sizeof(filled));
        if (*at == '%')
            size += (size_t)snprintf(filled + size, sizeof(filled) - size, "%s", rig->folder);
        else
            filled[size++] = *at;
    }
    return read_text(span_of(filled, size));
}

void rig_open_as(struct stream_rig *rig, const char *text)
{
    *rig = (struct stream_rig){.alone = false};
    open_servers(rig);
    start(rig, read_filled(rig, text));
}

void rig_change_to(struct stream_rig *rig, const char *text)
{
    change(rig, read_filled(rig, text));
}

void rig_configure(struct stream_rig *rig, const char *format, ...)
{
    char *text;
    va_list arguments;
    va_start(arguments, format);
    assert_true(vasprintf(&text, format, arguments) >= 0);
    va_end(arguments);
    rig_change_to(rig, text);
    free(text);
}

void rig_refuse_change(struct stream_rig *rig, const char *text)
{
    struct config *config = read_filled(rig, text);
    struct streams_plan *plan;
    char why[ERRBUF_SIZE] = "";
    assert_int_not_equal(streams_prepare(rig->streams, config, &plan, why), ERROR_NONE);
    config_destroy(config);
}

void rig_close(struct stream_rig *rig)
{
    if (rig->streams)
        streams_stop(rig->streams, 0);
    streams_destroy(rig->streams);
    rig_clock_reset();
    bans_destroy(rig->bans);
    config_destroy(rig->config);
    for (uint32_t i = 0; i < RIG_SERVERS; i++)
        close(rig->servers[i]);
    remove_tree(rig->folder);
}

void rig_write_file(const struct stream_rig *rig, const char *name, const char *text)
{
    char path[128];
    snprintf(path, sizeof(path), "%s/%s", rig->folder, name);
    assert_true(file_replace(path, span_of_string(text), 0600));
}

int rig_connect(const struct stream_rig *rig)
{
    struct sockaddr_un address = address_of(rig, "web");
    int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    assert_return_code(connect(fd, (struct sockaddr *)&address, sizeof(address)), errno);
    return fd;
}

int rig_request(const struct stream_rig *rig, const char *text)
{
    int fd = rig_connect(rig);
    rig_say(fd, text);
    return fd;
}

int rig_requestf(const struct stream_rig *rig, const char *format, ...)
{
    char *text;
    va_list arguments;
    va_start(arguments, format);
    assert_true(vasprintf(&text, format, arguments) >= 0);
    va_end(arguments);
    int fd = rig_request(rig, text);
    free(text);
    return fd;
}

int rig_accept(const struct stream_rig *rig, uint32_t *server)
{
    struct pollfd ready[RIG_SERVERS];
    for (uint32_t i = 0; i < RIG_SERVERS; i++)
        ready[i] = (struct pollfd){.fd = rig->servers[i], .events = POLLIN};
    if (poll(ready, RIG_SERVERS, RIG_PATIENCE_MS) <= 0)
        fail_msg("no server is asked");
    uint32_t which = ready[0].revents ? 0 : 1;
    if (server)
        *server = which;
    return rig_accept_at(rig, which);
}

int rig_accept_at(const struct stream_rig *rig, uint32_t server)
{
    assert_true(rig_is_readable(rig->servers[server], RIG_PATIENCE_MS));
    int fd = accept(rig->servers[server], NULL, NULL);
    assert_return_code(fd, errno);
    return fd;
}

int rig_bind_loopback(struct sockaddr_in *address)
{
    return loopback_bind(SOCK_STREAM | SOCK_CLOEXEC, address);
}

struct sockaddr_in rig_free_address(void)
{
    struct sockaddr_in address;
    close(rig_bind_loopback(&address));
    return address;
}

void rig_say(int fd, const char *text)
{
    size_t size = strlen(text);
    for (size_t sent = 0; sent < size;) {
        ssize_t more = send(fd, text + sent, size - sent, MSG_NOSIGNAL);
        assert_return_code(more, errno);
        sent += (size_t)more;
    }
}

bool rig_is_readable(int fd, int within_ms)
{
    struct pollfd ready = {.fd = fd, .events = POLLIN};
    return poll(&ready, 1, within_ms) > 0;
}

bool rig_is_silent(int fd)
{
    return !rig_is_readable(fd, MOMENT_MS);
}

bool rig_is_held_up(int fd)
{
    struct pollfd ready = {.fd = fd, .events = POLLOUT};
    return poll(&ready, 1, MOMENT_MS) == 0;
}

void rig_pause_at(uint32_t polls, const char *condition, const char *file, int line)
{
    if (polls == RIG_PATIENCE_MS)
        fail_msg("%s:%d: timed out waiting for %s", file, line, condition);
    usleep(1000);
}

size_t rig_family(const struct stream_rig *rig, const char *name)
{
    size_t family = 0;
    assert_int_equal(stats_reader_find(streams_stats(rig->streams), name, &family), ERROR_NONE);
    return family;
}

uint64_t rig_sum(const struct stream_rig *rig, size_t family, uint32_t instance)
{
    return stats_reader_sum(streams_stats(rig->streams), family, instance);
}

uint64_t rig_count(const struct stream_rig *rig, enum stream_counter family, enum ledger_kind kind)
{
    return rig_sum(rig, family, streams_slot(rig->streams, kind, 0));
}

struct streams_backend_view rig_backend_view(const struct stream_rig *rig)
{
    struct streams_backend_view view;
    streams_backend_view(rig->streams, 0, 0, &view);
    return view;
}

struct streams_server_view rig_server_view(const struct stream_rig *rig, uint32_t server)
{
    struct streams_server_view view;
    streams_server_view(rig->streams, &rig->config->backends[0].servers[server],
                        streams_slot(rig->streams, LEDGER_SERVER, server), &view);
    return view;
}

uint32_t rig_rate_limit_remaining(const struct stream_rig *rig, uint32_t limit, const char *key,
                                  bool reset)
{
    const char *method = reset ? "rate-limit.reset" : "rate-limit.show";
    uint32_t view = 0;
    while (strcmp(filter_services_view_at(view)->method, method) != 0)
        view++;
    json_t *arguments =
        json_pack("{s:s, s:s}", "name", rig->config->rate_limits[limit].name, "key", key);
    struct ipc_reply reply = {.fd = -1};
    filter_services_show(rig->streams, rig->config, (struct limit_viewer){0}, view, arguments,
                         &reply);
    assert_non_null(reply.result);
    uint32_t remaining = (uint32_t)get_integer(reply.result, "remaining");
    json_decref(reply.result);
    json_decref(arguments);
    return remaining;
}

static bool add_client(void *context, uint32_t worker, const struct proxy_client_view *view)
{
    struct rig_clients *clients = context;
    assert_int_equal(worker, 0);
    clients->count++;
    clients->received_bytes += view->received_bytes;
    clients->last = *view;
    return true;
}

static bool skip_client(void *context, uint32_t worker, const struct proxy_client_view *view)
{
    return true;
}

// A busy worker may miss the deadline of one request.
static void walk_clients(const struct stream_rig *rig, struct rig_clients *clients)
{
    for (struct streams_place place = {.worker = 0}; place.worker < streams_workers(rig->streams);)
        RIG_AWAIT(streams_walk_clients(rig->streams, &place, clients ? add_client : skip_client,
                                       clients) == ERROR_NONE);
}

struct rig_clients rig_list_clients(const struct stream_rig *rig)
{
    struct rig_clients clients = {.count = 0};
    walk_clients(rig, &clients);
    return clients;
}

// The worker lists its clients in an iteration of its loop, and publishes its counters at the end
// of each. So a second list proves that the counters include the iteration of the first.
static bool is_settled(const struct stream_rig *rig, uint64_t *activity)
{
    walk_clients(rig, NULL);
    walk_clients(rig, NULL);
    uint64_t before = *activity;
    *activity = rig_sum(rig, STREAM_ACCEPTED, 0) + rig_sum(rig, STREAM_RECEIVED, 0) +
                rig_sum(rig, STREAM_SENT, 0);
    return *activity == before;
}

void rig_settle(const struct stream_rig *rig)
{
    uint64_t activity = UINT64_MAX;
    is_settled(rig, &activity); // the first reading needs no pause
    RIG_AWAIT(is_settled(rig, &activity));
}

void rig_outlast_ms(const struct stream_rig *rig, uint32_t time_ms)
{
    rig_settle(rig);
    const uint32_t longest_ms = MAX(STEP_MS, time_ms / STEPS_MAX);
    for (uint32_t step_ms; time_ms > 0; time_ms -= step_ms) {
        step_ms = MIN(time_ms, longest_ms);
        rig_clock_skip_ms(step_ms);
        rig_settle(rig);
    }
}

void rig_hear_at(int fd, const char *text, const char *file, int line)
{
    char heard[8192];
    size_t size = strlen(text), got = 0;
    assert_true(size < sizeof(heard));
    while (got < size && rig_is_readable(fd, RIG_PATIENCE_MS)) {
        char date[sizeof("Date: Thu, 01 Jan 1970 00:00:00 GMT\r\n") - 1];
        if (strncmp(text + got, "Date", 4) != 0 && recv(fd, date, 6, MSG_PEEK) == 6 &&
            memcmp(date, "Date: ", 6) == 0)
            recv(fd, date, sizeof(date), MSG_WAITALL);
        size_t line_size = strcspn(text + got, "\n");
        ssize_t more = recv(fd, heard + got, line_size + (got + line_size < size), 0);
        if (more <= 0)
            break;
        got += (size_t)more;
        if (memcmp(heard, text, got) != 0)
            break;
    }
    heard[got] = '\0';
    if (got != size || memcmp(heard, text, size) != 0)
        fail_msg("%s:%d: heard:\n%s\n--- but wanted:\n%s", file, line, heard, text);
}

void rig_relay_at(int from, int to, const char *text, const char *file, int line)
{
    rig_say(from, text);
    rig_hear_at(to, text, file, line);
}

const char *rig_read_through(int fd, const char *text)
{
    static char bytes[32768];
    size_t size = 0, text_size = strlen(text);
    while (size < text_size || memcmp(bytes + size - text_size, text, text_size) != 0) {
        assert_true(size + 1 < sizeof(bytes));
        assert_true(rig_is_readable(fd, RIG_PATIENCE_MS));
        assert_int_equal(read(fd, &bytes[size++], 1), 1);
    }
    bytes[size] = '\0';
    return bytes;
}

const char *rig_read_head(int fd)
{
    return rig_read_through(fd, "\r\n\r\n");
}

void rig_hear_some(int fd)
{
    char bytes[4096];
    assert_true(recv(fd, bytes, sizeof(bytes), 0) > 0);
}

void rig_await_end_at(int fd, const char *file, int line)
{
    char heard[256];
    if (!rig_is_readable(fd, RIG_PATIENCE_MS))
        fail_msg("%s:%d: the connection goes on", file, line);
    ssize_t got = recv(fd, heard, sizeof(heard) - 1, 0);
    if (got > 0)
        fail_msg("%s:%d: heard %.*s instead of the end", file, line, (int)got, heard);
}

void rig_hear_end_at(int fd, const char *file, int line)
{
    rig_await_end_at(fd, file, line);
    close(fd);
}

void rig_make_certificate(const char *directory)
{
    char command[512];
    snprintf(command, sizeof(command),
             "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2 "
             "-subj /CN=h -keyout %s/key -out %s/chain 2>/dev/null",
             directory, directory);
    assert_int_equal(system(command), 0);
}
