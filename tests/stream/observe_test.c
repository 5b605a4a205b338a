// What the stream plane tells of itself: counts, how servers stand, and a record of each request.
#include "tests/test.h"

#include <errno.h>
#include <fcntl.h>
#include <jansson.h>
#include <stdio.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <time.h>
#include <unistd.h>

#include "base/os/clock.h"
#include "dataplane/stream/worker/streams_priv.h"
#include "tests/stream/stream_rig.h"

#define HEAD                                                \
    "GET /a?b=c HTTP/1.1\r\nHost: h\r\nX-Request-Id: 7\r\n" \
    "User-Agent: \xe2\x82\xac\\\"\xff\r\n"
#define GET    HEAD "\r\n"
#define ASKED  HEAD "X-Forwarded-Proto: http\r\n\r\n"
#define OK     "HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok"
#define FAILED "HTTP/1.1 503 Service Unavailable\r\nContent-Length: 0\r\n\r\n"

// The sum of all workers, in a slot that the configuration's first of a kind has.
static uint64_t counted(const struct stream_rig *rig, const char *family, enum ledger_kind kind,
                        uint32_t parts, uint32_t part)
{
    rig_settle(rig);
    uint32_t slot = kind == LEDGER_KINDS ? 0 : streams_slot(rig->streams, kind, 0);
    return rig_sum(rig, rig_family(rig, family), slot * parts + part);
}

// A request that a server answers, from one end to the other.
static uint32_t ask(const struct stream_rig *rig, const char *answer)
{
    int client = rig_connect(rig);
    uint32_t which;
    rig_say(client, GET);
    int server = rig_accept(rig, &which);
    rig_hear(server, ASKED);
    rig_relay(server, client, answer);
    close(client);
    rig_hear_end(server);
    return which;
}

// Appends to `line`, because a reader can see a part of a write. Returns true once it is whole.
static bool complete_line(FILE *log, char *line, size_t capacity)
{
    size_t used = strlen(line);
    clearerr(log);
    return fgets(line + used, (int)(capacity - used), log) && strchr(line, '\n');
}

// What the log's file has once it has something; the caller's to free.
static json_t *next_record(FILE *log)
{
    static char line[65536];
    line[0] = '\0';
    RIG_AWAIT(complete_line(log, line, sizeof(line)));
    json_error_t error;
    json_t *record = json_loads(line, 0, &error);
    if (!record)
        fail_msg("%s: %s", error.text, line);
    return record;
}

static FILE *open_log(const struct stream_rig *rig, const char *name)
{
    char path[128];
    snprintf(path, sizeof(path), "%s/%s", rig->folder, name);
    FILE *log = NULL;
    const struct timespec moment = {.tv_nsec = 5000000};
    for (int i = 0; i < 4000 && !(log = fopen(path, "r")); i++)
        nanosleep(&moment, NULL);
    assert_non_null(log);
    return log;
}

static void assert_text(const json_t *record, const char *key, const char *value)
{
    const char *text = json_string_value(json_object_get(record, key));
    assert_non_null(text);
    assert_string_equal(text, value);
}

static json_int_t number(const json_t *record, const char *key)
{
    const json_t *value = json_object_get(record, key);
    assert_true(json_is_integer(value));
    return json_integer_value(value);
}

static void a_request_is_written_down(void **state)
{
    struct stream_rig rig;
    rig_open_alone(&rig, NULL, "connections: {max-idle: 0},");
    ask(&rig, OK);
    FILE *log = open_log(&rig, "log");
    json_t *record = next_record(log);
    assert_text(record, "path", "/a?b=c");
    assert_text(record, "user_agent", "\xe2\x82\xac\\\"\xef\xbf\xbd"); // not all of it is UTF-8
    assert_text(record, "method", "GET");
    assert_text(record, "id", "7");
    assert_text(record, "listener", "web");
    assert_text(record, "backend", "app");
    assert_text(record, "server", "a");
    assert_true(json_is_null(json_object_get(record, "route")));
    assert_int_equal(number(record, "status"), 200);
    assert_int_equal(number(record, "tries"), 1);
    assert_int_equal(number(record, "received_bytes"), strlen(GET));
    assert_int_equal(number(record, "sent_bytes"), strlen(OK));
    json_int_t phases = number(record, "head_us") + number(record, "waiting_us") +
                        number(record, "connect_us") + number(record, "first_byte_us");
    assert_true(phases > 0 && phases <= number(record, "whole_us"));
    assert_null(json_object_get(record, "refusal"));
    json_decref(record);
    fclose(log);
    rig_close(&rig);
}

static void who_leaves_early_is_written_down_as_well(void **state)
{
    struct stream_rig rig;
    rig_open_alone(&rig, NULL, NULL);
    FILE *log = open_log(&rig, "log");
    static const struct {
        const char *said, *refusal;
        uint16_t status;
    } cases[] = {
        {"GET / HTTP/1.1\r\n\r\n", "host", 400},
        {"GET / HTTP/1.1\r\nHost: ", "client-gone", 0},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        int client = rig_request(&rig, cases[i].said);
        if (cases[i].status)
            rig_hear(client, "HTTP/1.1 400 ");
        close(client);
        json_t *record = next_record(log);
        assert_text(record, "refusal", cases[i].refusal);
        assert_int_equal(number(record, "status"), cases[i].status);
        json_decref(record);
    }
    fclose(log);
    rig_close(&rig);
}

#define CUT "HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\no"

static void the_reason_says_what_the_server_did(void **state)
{
    static const struct {
        const char *backend, *answer, *heard, *refusal;
    } cases[] = {
        {"", "", "HTTP/1.1 502 ", "server-failed"},
        {"", "220 mail.example.test ESMTP\r\n\r\n", "HTTP/1.1 502 ", "bad-answer"},
        {"", CUT, CUT, "server-gone"},
        {"timeout: 100ms,", NULL, "HTTP/1.1 504 ", "server-late"},
        {"connections: {tls: on},", "", "HTTP/1.1 502 ", "server-tls"},
    };
    struct stream_rig rig;
    rig_clock_stop();
    rig_open_alone(&rig, NULL, NULL);
    FILE *log = open_log(&rig, "log");
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        char backend[128];
        snprintf(backend, sizeof(backend), "retry: {attempts: 1}, %s", cases[i].backend);
        rig_change(&rig, NULL, backend);
        int client = rig_request(&rig, GET);
        int server = rig_accept(&rig, NULL);
        rig_hear(server, strstr(cases[i].backend, "tls") ? "\x16\x03" : ASKED);
        if (cases[i].answer) {
            rig_say(server, cases[i].answer);
            close(server);
        } else {
            rig_outlast_ms(&rig, 200);
        }
        rig_hear(client, cases[i].heard);
        json_t *record = next_record(log);
        assert_text(record, "refusal", cases[i].refusal);
        json_decref(record);
        close(client);
        if (!cases[i].answer)
            rig_hear_end(server);
        assert_int_equal(counted(&rig, "weir_backend_unserved_total", LEDGER_BACKEND, 1, 0), i + 1);
    }
    fclose(log);
    rig_close(&rig);
}

static void a_log_that_was_moved_away_is_opened_anew(void **state)
{
    struct stream_rig rig;
    rig_open_alone(&rig, NULL, "connections: {max-idle: 0},");
    char path[128], moved[128], why[ERRBUF_SIZE];
    snprintf(path, sizeof(path), "%s/log", rig.folder);
    snprintf(moved, sizeof(moved), "%s/log.1", rig.folder);
    fclose(open_log(&rig, "log"));
    assert_int_equal(rename(path, moved), 0);
    assert_int_equal(streams_reopen_log(rig.streams, why), ERROR_NONE);
    access_log_wait(rig.streams->log, 60 * NANOSECONDS_PER_SECOND);
    ask(&rig, OK);
    FILE *log = open_log(&rig, "log");
    json_decref(next_record(log));
    fclose(log);
    assert_int_equal(unlink(moved), 0);
    rig_close(&rig);
}

static void a_line_is_as_the_configuration_has_it(void **state)
{
    struct stream_rig rig;
    rig_open_alone(&rig, NULL, NULL);
    rig_change_to(&rig,
                  "node: {name: test}\n"
                  "stream: {cores: [0], connections: 256, memory: 8MiB, access-log:\n"
                  "  {path: %/log, format: '{{\"asked\": \"{path}\", \"said\": {status}}}'}}\n"
                  "backends: [{name: app, connections: {max-idle: 0},\n"
                  "  servers: [{name: a, address: %/a}]}]\n"
                  "listeners: [{name: web, address: %/web, backend: app}]\n");
    ask(&rig, OK);
    FILE *log = open_log(&rig, "log");
    json_t *record = next_record(log);
    assert_text(record, "asked", "/a?b=c");
    assert_int_equal(number(record, "said"), 200);
    assert_int_equal(json_object_size(record), 2);
    json_decref(record);
    fclose(log);
    rig_close(&rig);
}

// Appends all that is in a pipe to the string `text`.
static void read_pipe(int log, char *text, size_t capacity)
{
    size_t used = strlen(text);
    ssize_t size = read(log, text + used, capacity - used - 1);
    assert_true(size > 0);
    text[used + (size_t)size] = '\0';
}

// Returns how many lines are whole records. Each write that fails can leave a part of a line.
static uint32_t count_records(char *text)
{
    uint32_t count = 0;
    for (char *rest, *line = strtok_r(text, "\n", &rest); line;
         line = strtok_r(NULL, "\n", &rest)) {
        json_t *record = json_loads(line, 0, NULL);
        count += record != NULL;
        json_decref(record);
    }
    return count;
}

static void a_log_that_was_full_begins_with_a_whole_line(void **state)
{
    struct stream_rig rig;
    rig_open_alone(&rig, NULL, NULL);
    char path[128], request[2400];
    snprintf(path, sizeof(path), "%s/pipe", rig.folder);
    assert_int_equal(mkfifo(path, 0600), 0);
    int log = open(path, O_RDONLY | O_NONBLOCK);
    rig_change_to(&rig, "node: {name: test}\n"
                        "stream: {cores: [0], connections: 256, memory: 8MiB,\n"
                        "  access-log: {path: %/pipe}}\n"
                        "listeners: [{name: web, address: %/web}]\n"
                        "routes: [{name: none, respond: {status: 204}}]\n");
    char slashes[1501] = "";
    memset(slashes, '\\', sizeof(slashes) - 1); // their escapes make a line that a pipe may cut
    snprintf(request, sizeof(request),
             "GET /?%s%0500d HTTP/1.1\r\nHost: h\r\nUser-Agent: %.250s\r\n\r\n", slashes, 0,
             slashes);
    int client = rig_connect(&rig);
    for (uint32_t i = 0; i < 60; i++) { // more than a pipe takes
        rig_say(client, request);
        rig_hear(client, "HTTP/1.1 204 No Content\r\n\r\n");
    }
    rig_settle(&rig);
    access_log_wait(rig.streams->log, 60 * NANOSECONDS_PER_SECOND); // it ends the wait for a reader
    assert_true(counted(&rig, "weir_access_log_lost_total", LEDGER_KINDS, 1, 0) > 0);
    static char text[1 << 20];
    read_pipe(log, text, sizeof(text));
    rig_say(client, request);
    rig_hear(client, "HTTP/1.1 204 No Content\r\n\r\n");
    rig_settle(&rig);
    access_log_wait(rig.streams->log, 60 * NANOSECONDS_PER_SECOND);
    read_pipe(log, text, sizeof(text));
    uint64_t lost = counted(&rig, "weir_access_log_lost_total", LEDGER_KINDS, 1, 0);
    assert_int_equal(count_records(text) + lost, 61);
    close(client);
    close(log);
    rig_close(&rig);
}

// The only connection, once it is in that state.
static struct proxy_client_view wait_for_state(const struct stream_rig *rig, const char *state)
{
    const struct timespec moment = {.tv_nsec = 5000000};
    rig_settle(rig);
    struct rig_clients seen = rig_list_clients(rig);
    for (int i = 0; i < 4000 && (seen.count != 1 || strcmp(seen.last.state, state) != 0); i++) {
        nanosleep(&moment, NULL);
        seen = rig_list_clients(rig);
    }
    assert_int_equal(seen.count, 1);
    assert_string_equal(seen.last.state, state);
    assert_string_equal(seen.last.listener, "web");
    assert_null(seen.last.tls);
    assert_int_equal(seen.last.port, 0); // by a Unix socket
    return seen.last;
}

static void a_connection_is_shown_with_what_it_does(void **state)
{
    struct stream_rig rig;
    rig_open_alone(&rig, NULL, "connections: {max-idle: 0},");
    int client = rig_connect(&rig);
    struct proxy_client_view view = wait_for_state(&rig, "idle");
    assert_int_equal(view.requests, 0);
    assert_int_equal(view.request_age_ns, UINT64_MAX);
    rig_say(client, HEAD);
    view = wait_for_state(&rig, "reading");
    assert_int_equal(view.received_bytes, strlen(HEAD));
    assert_string_equal(view.backend, "");
    rig_say(client, "\r\n");
    view = wait_for_state(&rig, "asking");
    assert_string_equal(view.backend, "app");
    assert_string_equal(view.server, "a");
    assert_true(view.request_age_ns <= view.age_ns);
    int server = rig_accept(&rig, NULL);
    rig_hear(server, ASKED);
    rig_say(server, "HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\no");
    view = wait_for_state(&rig, "answering");
    assert_int_equal(view.requests, 1);
    rig_say(server, "k");
    rig_hear(client, OK);
    view = wait_for_state(&rig, "idle");
    assert_int_equal(view.sent_bytes, strlen(OK));
    assert_string_equal(view.server, "");
    close(client);
    rig_hear_end(server);
    while (rig_list_clients(&rig).count > 0)
        ;
    rig_close(&rig);
}

#define UPGRADE                                            \
    "GET / HTTP/1.1\r\nHost: h\r\nConnection: upgrade\r\n" \
    "Upgrade: websocket\r\nSec-WebSocket-Version: 13\r\n"  \
    "Sec-WebSocket-Key: eA==\r\n\r\n"
#define SWITCHES                                                  \
    "HTTP/1.1 101 Switching Protocols\r\nConnection: upgrade\r\n" \
    "Upgrade: websocket\r\n\r\n"

static void assert_passed(const json_t *record, const char *protocol, const char *refusal)
{
    assert_text(record, "protocol", protocol);
    assert_text(record, "listener", "web");
    assert_true(json_is_null(json_object_get(record, "method")));
    if (refusal)
        assert_text(record, "refusal", refusal);
    else
        assert_null(json_object_get(record, "refusal"));
}

static void a_tunnel_is_shown_and_written_down_with_its_bytes(void **state)
{
    struct stream_rig rig;
    rig_open_alone(&rig, "protocol: tcp,", NULL);
    FILE *log = open_log(&rig, "log");
    for (uint32_t upgraded = 0; upgraded < 2; upgraded++) {
        int client = rig_connect(&rig);
        if (upgraded)
            rig_say(client, UPGRADE);
        int server = rig_accept(&rig, NULL);
        if (upgraded) {
            char head[1024];
            assert_true(read(server, head, sizeof(head)) > 0);
            rig_relay(server, client, SWITCHES);
        }
        rig_say(client, "abc");
        rig_hear(server, "abc");
        struct proxy_client_view view = wait_for_state(&rig, "tunnel");
        assert_int_equal(view.received_bytes, upgraded ? strlen(UPGRADE) + 3 : 3);
        assert_int_equal(view.sent_bytes, upgraded ? strlen(SWITCHES) : 0);
        assert_int_equal(view.requests, upgraded);
        assert_string_equal(view.server, "a");
        close(client);
        rig_hear_end(server);
        while (rig_list_clients(&rig).count > 0)
            ;
        if (upgraded) {
            json_t *request = next_record(log);
            assert_int_equal(number(request, "status"), 101);
            json_decref(request);
        }
        json_t *record = next_record(log);
        assert_passed(record, upgraded ? "upgraded" : "tcp", NULL);
        assert_int_equal(number(record, "received_bytes"), 3);
        json_decref(record);
        rig_change(&rig, NULL, NULL);
    }
    fclose(log);
    rig_close(&rig);
}

static void a_connection_without_http_is_written_down_at_its_end(void **state)
{
    static const struct {
        const char *listener, *says, *refusal;
    } cases[] = {
        {"protocol: tcp,", "abc", NULL},
        {"protocol: tcp, limits: {idle-timeout: 100ms},", "abc", "idle"},
        {"protocol: tls,", "GET / HTTP/1.1\r\n", "tls"},
        {"protocol: tls, limits: {header-timeout: 100ms},", "\x16\x03", "head-late"},
        {"accept-proxy-protocol: [\"::/0\"],", "GET / HTTP/1.1\r\n", "proxy-header"},
        {"protocol: tls, other-protocols: on,", "abc", NULL},
        {"protocol: tls, other-protocols: on, limits: {header-timeout: 100ms},", "", NULL},
        {"protocol: tls, other-protocols: on,", "\x16 is not TLS", "tls"},
    };
    struct stream_rig rig;
    rig_clock_stop();
    rig_open_alone(&rig, NULL, NULL);
    FILE *log = open_log(&rig, "log");
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        bool is_tls = strstr(cases[i].listener, "tls");
        bool tcp = strstr(cases[i].listener, "tcp") || !cases[i].refusal; // it is relayed
        rig_change(&rig, cases[i].listener, NULL);
        int client = rig_request(&rig, cases[i].says);
        if (strstr(cases[i].listener, "header-timeout"))
            rig_outlast_ms(&rig, 200);
        if (tcp) {
            int server = rig_accept(&rig, NULL);
            rig_hear(server, cases[i].says);
            rig_relay(server, client, "de");
            if (cases[i].refusal)
                rig_outlast_ms(&rig, 200);
            else
                close(server);
            rig_hear_end(client);
            if (cases[i].refusal)
                rig_hear_end(server);
        } else {
            rig_hear_end(client);
        }
        json_t *record = next_record(log);
        assert_passed(record, i == 4 ? "http" : is_tls ? "tls" : "tcp", cases[i].refusal);
        assert_int_equal(number(record, "received_bytes"), strlen(cases[i].says));
        assert_int_equal(number(record, "sent_bytes"), tcp ? 2 : 0);
        assert_int_equal(number(record, "tries"), tcp);
        if (tcp)
            assert_text(record, "server", "a");
        json_decref(record);
    }
    fclose(log);
    rig_close(&rig);
}

static void a_connection_that_finds_no_server_is_written_down(void **state)
{
    struct stream_rig rig;
    rig_open_alone(&rig, NULL, NULL);
    FILE *log = open_log(&rig, "log");
    static const struct {
        const char *server, *refusal;
    } cases[] = {{"", "server-refused"}, {", state: drain", "no-server"}};
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        rig_configure(
            &rig,
            "node: {name: test}\n"
            "stream: {cores: [0], connections: 256, memory: 8MiB, access-log: {path: %%/log}}\n"
            "backends: [{name: app, servers: [{name: gone, address: %%/gone%s}]}]\n"
            "listeners: [{name: web, protocol: tcp, address: %%/web, backend: app}]\n",
            cases[i].server);
        int client = rig_connect(&rig);
        rig_hear_end(client);
        json_t *record = next_record(log);
        assert_passed(record, "tcp", cases[i].refusal);
        json_decref(record);
        assert_int_equal(counted(&rig, "weir_backend_unserved_total", LEDGER_BACKEND, 1, 0), i + 1);
    }
    fclose(log);
    rig_close(&rig);
}

static void every_one_of_many_connections_is_shown_once(void **state)
{
    enum {
        MANY = PROXY_PAGE_CLIENTS + 50
    };
    struct stream_rig rig;
    rig_open_alone(&rig, NULL, NULL);
    int clients[MANY];
    char text[MANY + 8] = "GET /";
    uint64_t said = 0; // something else by each second one: there may be fewer requests
    for (uint32_t i = 0; i < MANY; i++) {
        clients[i] = rig_connect(&rig);
        if (i % 2)
            continue;
        text[strlen(text)] = 'a';
        rig_say(clients[i], text);
        said += strlen(text);
    }
    RIG_AWAIT(rig_list_clients(&rig).count >= MANY);
    RIG_AWAIT(rig_list_clients(&rig).received_bytes >= said);
    assert_int_equal(rig_list_clients(&rig).received_bytes, said);
    assert_int_equal(rig_list_clients(&rig).count, MANY);
    for (uint32_t i = 0; i < MANY; i++)
        close(clients[i]);
    rig_close(&rig);
}

static void requests_are_counted_where_they_went(void **state)
{
    struct stream_rig rig;
    rig_open_alone(&rig, NULL, "connections: {max-idle: 0}, breaker: {consecutive-errors: 0},");
    for (uint32_t i = 0; i < 3; i++)
        ask(&rig, i ? OK : FAILED);
    assert_int_equal(counted(&rig, "weir_listener_accepted_total", LEDGER_LISTENER, 1, 0), 3);
    assert_int_equal(
        counted(&rig, "weir_listener_requests_total", LEDGER_LISTENER, STATUS_CLASSES, 2), 2);
    assert_int_equal(
        counted(&rig, "weir_listener_requests_total", LEDGER_LISTENER, STATUS_CLASSES, 5), 1);
    assert_int_equal(counted(&rig, "weir_listener_received_bytes_total", LEDGER_LISTENER, 1, 0),
                     3 * strlen(GET));
    assert_int_equal(counted(&rig, "weir_backend_requests_total", LEDGER_BACKEND, 1, 0), 3);
    assert_int_equal(
        counted(&rig, "weir_server_requests_total", LEDGER_SERVER, OUTCOMES, OUTCOME_SUCCESS), 2);
    assert_int_equal(
        counted(&rig, "weir_server_requests_total", LEDGER_SERVER, OUTCOMES, OUTCOME_ERROR), 1);
    assert_int_equal(counted(&rig, "weir_server_first_byte_seconds", LEDGER_SERVER, 1, 0), 3);
    assert_int_equal(counted(&rig, "weir_server_duration_seconds", LEDGER_SERVER, 1, 0), 2);
    assert_int_equal(counted(&rig, "weir_server_active_requests", LEDGER_SERVER, 1, 0), 0);
    // It is the same server after a change.
    rig_change(&rig, NULL, "connections: {max-idle: 1},");
    assert_int_equal(counted(&rig, "weir_backend_requests_total", LEDGER_BACKEND, 1, 0), 3);
    rig_close(&rig);
}

static void a_drained_server_gets_nothing_until_it_is_undrained(void **state)
{
    struct stream_rig rig;
    const char *backend = "connections: {max-idle: 0}, balancer: round-robin,";
    rig_open(&rig, NULL, backend);
    char why[ERRBUF_SIZE];
    bool changed;
    assert_int_equal(streams_drain(rig.streams, "app", "a", true, &changed, why), ERROR_NONE);
    assert_true(changed);
    assert_string_equal(rig_server_view(&rig, 0).state, "drained");
    for (uint32_t i = 0; i < 8; i++) {
        if (i == 4)
            rig_change(&rig, NULL, "connections: {max-idle: 0}, balancer: least-requests,");
        assert_int_equal(ask(&rig, OK), 1);
    }
    assert_int_equal(streams_drain(rig.streams, "app", "a", false, &changed, why), ERROR_NONE);
    assert_true(changed);
    assert_int_equal(streams_drain(rig.streams, "app", "a", false, &changed, why), ERROR_NONE);
    assert_false(changed);
    rig_change(&rig, NULL, backend);
    assert_int_not_equal(ask(&rig, OK), ask(&rig, OK));
    assert_int_equal(streams_drain(rig.streams, "app", "c", true, &changed, why), ERROR_NOT_FOUND);
    assert_string_equal(why, "backend app has no server c");
    assert_int_equal(streams_drain(rig.streams, "ap", "a", true, &changed, why), ERROR_NOT_FOUND);
    rig_close(&rig);
}

static void a_server_that_fails_stands_there_with_the_reason(void **state)
{
    struct stream_rig rig;
    rig_open_alone(
        &rig, NULL,
        "connections: {max-idle: 0}, breaker: {consecutive-errors: 2, open-duration: 1h},");
    assert_string_equal(rig_server_view(&rig, 0).state, "active");
    assert_int_equal(rig_server_view(&rig, 0).workers, 0);
    ask(&rig, FAILED);
    ask(&rig, FAILED);
    rig_settle(&rig);
    struct streams_server_view view = rig_server_view(&rig, 0);
    assert_string_equal(view.state, "breaker-open");
    assert_string_equal(view.why, cause_help(CAUSE_STATUS));
    assert_in_range(view.since_ms, clock_realtime_ms() - 60000, clock_realtime_ms());
    assert_int_equal(view.workers, 1);
    // A change does not mend it.
    rig_change(&rig, NULL, NULL);
    struct streams_server_view after = rig_server_view(&rig, 0);
    assert_string_equal(after.state, "breaker-open");
    assert_string_equal(after.why, view.why);
    assert_int_equal(after.since_ms, view.since_ms);
    assert_int_equal(after.workers, 1);
    rig_close(&rig);
}

static void what_nobody_asked_for_ends_a_kept_connection(void **state)
{
    struct stream_rig rig;
    rig_open_alone(&rig, NULL, NULL);
    int client = rig_request(&rig, GET);
    int server = rig_accept(&rig, NULL);
    rig_hear(server, ASKED);
    rig_relay(server, client, OK);
    rig_say(server, OK);
    rig_hear_end(server);
    assert_int_equal(counted(&rig, "weir_server_unasked_total", LEDGER_SERVER, 1, 0), 1);
    close(client);
    rig_close(&rig);
}

static void a_server_with_a_full_backlog_refuses(void **state)
{
    struct stream_rig rig;
    rig_open_alone(&rig, NULL, "retry: {attempts: 2},");
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    snprintf(address.sun_path, sizeof(address.sun_path), "%s/a", rig.folder);
    int waiting[256], count = 0, failed = 0;
    while (!failed && count < 256) {
        waiting[count] = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
        failed = connect(waiting[count++], (struct sockaddr *)&address, sizeof(address));
    }
    assert_int_equal(errno, EAGAIN);
    int client = rig_request(&rig, GET);
    rig_hear(client, "HTTP/1.1 502 ");
    assert_int_equal(
        counted(&rig, "weir_server_requests_total", LEDGER_SERVER, OUTCOMES, OUTCOME_REFUSED), 1);
    while (count > 0)
        close(waiting[--count]);
    close(client);
    rig_close(&rig);
}

// Of a request, its head is kept for the access log.
static void a_download_keeps_no_head_of_its_answer(void **state)
{
    struct stream_rig rig;
    rig_open_alone(&rig, NULL, NULL);
    const char *begun = "HTTP/1.1 200 OK\r\nContent-Length: 1000\r\n\r\nbegun";
    int clients[32], servers[32];
    for (int i = 0; i < 32; i++) {
        clients[i] = rig_request(&rig, GET);
        servers[i] = rig_accept(&rig, NULL);
        rig_hear(servers[i], ASKED);
        rig_relay(servers[i], clients[i], begun);
    }
    assert_true(rig_is_silent(clients[0]));
    assert_in_range(counted(&rig, "weir_stream_small_buffers", LEDGER_KINDS, 1, 0), 0, 4);
    for (int i = 0; i < 32; i++) {
        close(servers[i]);
        close(clients[i]);
    }
    rig_close(&rig);
}

// New descriptors, in all of the process.
static void allow_files(rlim_t count)
{
    struct rlimit limit;
    assert_int_equal(getrlimit(RLIMIT_NOFILE, &limit), 0);
    limit.rlim_cur = count;
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &limit), 0);
}

// Were the next one looked after before this one is done with, many would need a deep stack.
static void those_who_wait_are_refused_one_after_the_other(void **state)
{
    struct stream_rig rig;
    rig_open_alone(&rig, NULL, "max-requests: 1, queue-timeout: 20s,");
    FILE *log = open_log(&rig, "log");
    int clients[10], server = -1;
    for (int i = 0; i < 10; i++) {
        char request[128];
        snprintf(request, sizeof(request), "GET / HTTP/1.1\r\nHost: h\r\nX-Request-Id: %d\r\n\r\n",
                 i);
        clients[i] = rig_request(&rig, request);
        if (i == 0)
            server = rig_accept(&rig, NULL);
        rig_settle(&rig);
        assert_false(rig_is_readable(clients[i], 0));
    }
    int next = dup(server);
    close(next);
    allow_files((rlim_t)next); // no connection can be made
    rig_say(server, "HTTP/1.1 200 OK\r\nContent-Length: 2\r\nConnection: close\r\n\r\nok");
    for (int i = 1; i < 10; i++) {
        char id[8];
        snprintf(id, sizeof(id), "%d", i);
        json_t *record = next_record(log);
        assert_text(record, "refusal", "no-descriptors");
        assert_text(record, "id", id);
        json_decref(record);
    }
    allow_files(1024);
    fclose(log);
    for (int i = 0; i < 10; i++)
        close(clients[i]);
    close(server);
    rig_close(&rig);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_request_is_written_down),
        cmocka_unit_test(who_leaves_early_is_written_down_as_well),
        cmocka_unit_test(a_line_is_as_the_configuration_has_it),
        cmocka_unit_test(a_log_that_was_full_begins_with_a_whole_line),
        cmocka_unit_test(a_connection_is_shown_with_what_it_does),
        cmocka_unit_test(a_tunnel_is_shown_and_written_down_with_its_bytes),
        cmocka_unit_test(a_connection_without_http_is_written_down_at_its_end),
        cmocka_unit_test(a_connection_that_finds_no_server_is_written_down),
        cmocka_unit_test(every_one_of_many_connections_is_shown_once),
        cmocka_unit_test(the_reason_says_what_the_server_did),
        cmocka_unit_test(a_log_that_was_moved_away_is_opened_anew),
        cmocka_unit_test(requests_are_counted_where_they_went),
        cmocka_unit_test(a_drained_server_gets_nothing_until_it_is_undrained),
        cmocka_unit_test(a_server_that_fails_stands_there_with_the_reason),
        cmocka_unit_test(what_nobody_asked_for_ends_a_kept_connection),
        cmocka_unit_test(a_server_with_a_full_backlog_refuses),
        cmocka_unit_test(a_download_keeps_no_head_of_its_answer),
        cmocka_unit_test(those_who_wait_are_refused_one_after_the_other),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
