// Established tunnels and responses release the configuration in which they began, and then work,
// end and are logged as before.
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "tests/stream/stream_rig.h"
#include "tests/test.h"

#define KEY     "Authorization: Bearer abc\r\n"
#define EVENTS  "GET /events HTTP/1.1\r\nHost: h\r\nAccept-Encoding: gzip\r\n" KEY "\r\n"
#define UPLOAD  "POST /events HTTP/1.1\r\nHost: h\r\nTransfer-Encoding: chunked\r\n" KEY "\r\n"
#define STREAMS "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n"
#define UPGRADE "Connection: upgrade\r\nUpgrade: websocket\r\n\r\n"
#define CHUNK   "1\r\nx\r\n"
#define SERVER  "servers: [{name: a, address: %/a}],"
#define OTHER   "servers: [{name: b, address: %/b}],"
#define GUARDED "authentication: [keys], rate-limits: [one, dry], backend: app,"

static struct stream_rig rig;
static const char *section; // that only a start can add

struct settings {
    const char *backend, *listener, *route; // keys, each followed by a comma
    const char *route_name, *backend_name;
    uint32_t revision; // moves the route and the backend, and replaces the table of `one`
};

static void configure(struct settings settings)
{
    bool is_odd = settings.revision % 2;
    rig_configure(
        &rig,
        "node: {name: test}\nstream: {cores: [0], connections: 256, memory: 8MiB,\n"
        " tracing: {endpoint: 'http://127.0.0.1:1/', sample-one-in: 1}, access-log: {path: "
        "%%/log,\n"
        "  format: '{route} {backend} {server} {user} {rate_limit} {refusal}'}}\n"
        "rate-limits: [{name: one, key: address, algorithm: concurrent, max-concurrent: 1,\n"
        "  max-keys: %u}, {name: dry, key: address, rate: 1/d, dry-run: on}]\n"
        "authentication: [{name: keys, api-key: {file: %%/keys}}]\n"
        "backends: [%s {%s name: %s}]\n"
        "listeners: [{%s name: web, address: %%/web}]\n"
        "routes: [%s {%s name: %s}]\n%s",
        1024U << (settings.revision / 2), is_odd ? "{" OTHER " name: first}," : "",
        settings.backend ? settings.backend : SERVER,
        settings.backend_name ? settings.backend_name : "app",
        settings.listener ? settings.listener : "",
        is_odd ? "{name: first, paths: [/first], backend: first}," : "",
        settings.route ? settings.route : GUARDED,
        settings.route_name ? settings.route_name : "chat", section);
}

static int set_up(void **state)
{
    section = *state ? *state : "";
    rig_clock_stop();
    char text[256];
    snprintf(text, sizeof(text), RIG_HEAD "listeners: [{name: web, address: %%/web}]\n%s", section);
    rig_open_as(&rig, text);
    rig_write_file(&rig, "keys",
                   "ann:ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad\n");
    configure((struct settings){0});
    return 0;
}

// A request that a stop cuts off would leak its user's name.
static int tear_down(void **state)
{
    RIG_AWAIT(rig_count(&rig, STREAM_LISTENER, LEDGER_LISTENER) == 0);
    rig_close(&rig);
    return 0;
}

static uint32_t old_generations(void)
{
    uint32_t count = 0;
    for (const struct generation_holders *it = streams_generations(rig.streams)->next; it;
         it = it->next)
        count += it->workers;
    return count;
}

static void reload(struct settings settings)
{
    configure(settings);
    RIG_AWAIT(old_generations() == 0);
}

static bool log_has(const char *line)
{
    char path[128], text[4096];
    snprintf(path, sizeof(path), "%s/log", rig.folder);
    FILE *log = fopen(path, "r");
    assert_non_null(log);
    text[fread(text, 1, sizeof(text) - 1, log)] = '\0';
    fclose(log);
    return strstr(text, line);
}

struct work {
    int client, server;
};

static struct work begin(const char *request, const char *response)
{
    struct work work = {.client = rig_request(&rig, request)};
    work.server = rig_accept(&rig, NULL);
    rig_read_head(work.server);
    rig_say(work.server, response);
    rig_read_head(work.client);
    return work;
}

static void end(struct work work)
{
    close(work.server);
    close(work.client);
}

static long status_of(const char *request)
{
    int client = rig_request(&rig, request);
    long status = strtol(rig_read_head(client) + strlen("HTTP/1.1"), NULL, 10);
    close(client);
    return status;
}

static void a_response_keeps_its_limit_its_server_and_its_log_line(void **state)
{
    end(begin(EVENTS, "HTTP/1.1 204 No\r\nConnection: close\r\n\r\n")); // uses up the dry run
    struct work work = begin(EVENTS, STREAMS);
    reload((struct settings){.revision = 1});
    assert_int_equal(status_of(EVENTS), 429);
    reload((struct settings){.revision = 0});
    assert_int_equal(rig_count(&rig, STREAM_SERVER, LEDGER_SERVER), 1);
    for (uint32_t revision = 2; revision < 5; revision++) {
        reload((struct settings){.backend = OTHER, .revision = revision});
        rig_relay(work.server, work.client, CHUNK);
    }
    rig_relay(work.server, work.client, "0\r\n\r\n");
    RIG_AWAIT(log_has("chat app a ann dry -\n"));
    end(work);
}

static void a_response_keeps_its_timeout(void **state)
{
    reload((struct settings){.backend = SERVER "timeout: 20s,"});
    struct work work = begin(EVENTS, STREAMS);
    reload((struct settings){.backend = SERVER "timeout: 1s,"});
    rig_relay(work.server, work.client, CHUNK);
    rig_outlast_ms(&rig, 15000);
    rig_relay(work.server, work.client, CHUNK);
    rig_outlast_ms(&rig, 25000);
    rig_hear_end(work.client);
    close(work.server);
}

static void a_compressed_and_buffered_response_migrates(void **state)
{
    const char *route = "backend: app, compression: on, buffering: {response: on},";
    reload((struct settings){.route = route});
    struct work work = begin(EVENTS, "HTTP/1.1 200 OK\r\nContent-Type: text/html\r\n"
                                     "Transfer-Encoding: chunked\r\n\r\n" CHUNK);
    reload((struct settings){.route = route, .revision = 1, .backend = OTHER});
    rig_say(work.server, CHUNK "0\r\n\r\n");
    RIG_AWAIT(log_has("chat app a - - -\n"));
    end(work);
}

// The second response ends early, after its client's FIN. Its backend has been removed by then.
static void a_response_that_the_cache_passes_on_migrates(void **state)
{
    const char *request = "GET /events HTTP/1.1\r\nHost: h\r\n\r\n";
    const char *response =
        "HTTP/1.1 200 OK\r\nCache-Control: no-store\r\nTransfer-Encoding: chunked\r\n\r\n";
    reload((struct settings){.route = "backend: app, cache: on,"});
    struct work whole = begin(request, response), cut = begin(request, response);
    reload((struct settings){.route = "backend: app, cache: on,", .revision = 1});
    rig_relay(whole.server, whole.client, CHUNK);
    reload((struct settings){.route = "backend: new, cache: on,", .backend_name = "new"});
    rig_relay(whole.server, whole.client, CHUNK "0\r\n\r\n");
    RIG_AWAIT(log_has("chat app a - - -\n"));
    shutdown(cut.client, SHUT_WR);
    rig_settle(&rig);
    rig_relay(cut.server, cut.client, CHUNK);
    shutdown(cut.server, SHUT_WR);
    rig_hear_end(cut.client);
    close(cut.server);
    end(whole);
}

// The sender of a file polls for acknowledgements, so the stopped clock must advance.
static bool has_more(int client)
{
    if (rig_is_readable(client, 1))
        return true;
    rig_outlast_ms(&rig, 2);
    return false;
}

static void a_download_of_a_file_migrates(void **state)
{
    const size_t size = 8U << 20;
    char *text = calloc(1, size + 1);
    memset(text, 'x', size);
    text[size - 1] = '.';
    rig_write_file(&rig, "events", text);
    const char *route = "files: {root: %/},";
    reload((struct settings){.route = route});
    int client = rig_request(&rig, EVENTS);
    rig_read_head(client);
    reload((struct settings){.route = route, .revision = 1});
    assert_false(log_has("chat"));
    for (size_t done = 0; done < size;) {
        RIG_AWAIT(has_more(client));
        ssize_t got = recv(client, text + done, size - done, 0);
        assert_true(got > 0);
        done += (size_t)got;
    }
    assert_int_equal(strspn(text, "x"), size - 1);
    RIG_AWAIT(log_has("chat - - - - -\n"));
    close(client);
    free(text);
}

static void what_cannot_migrate_is_shown_and_keeps_its_rules(void **state)
{
    static const struct settings rows[] = {{.route_name = "renamed"},
                                           {.route = GUARDED "max-body-size: 1,"}};
    for (size_t i = 0; i < COUNT_OF(rows); i++) {
        reload((struct settings){0});
        struct work work = begin(UPLOAD, STREAMS);
        configure(rows[i]);
        rig_outlast_ms(&rig, 2000);
        const struct generation_holders *old = streams_generations(rig.streams)->next;
        RIG_AWAIT(old->counts[HOLDER_REQUEST] == 1);
        rig_relay(work.client, work.server, "2\r\nxx\r\n");
        end(work);
        RIG_AWAIT(old->workers == 0 && old->counts[HOLDER_REQUEST] == 0);
    }
}

static void work_that_is_established_after_the_reload_migrates_later(void **state)
{
    struct work work = {.client = rig_request(&rig, "GET / HTTP/1.1\r\nHost: h\r\n" KEY UPGRADE)};
    work.server = rig_accept(&rig, NULL);
    rig_read_head(work.server);
    configure((struct settings){.revision = 1});
    rig_settle(&rig);
    rig_say(work.server, "HTTP/1.1 101 Go\r\n" UPGRADE);
    rig_read_head(work.client);
    RIG_AWAIT(streams_generations(rig.streams)->next->counts[HOLDER_TUNNEL] == 1);
    rig_outlast_ms(&rig, 1100);
    RIG_AWAIT(old_generations() == 0);
    rig_relay(work.client, work.server, "x");
    end(work);
}

static void a_websocket_outlives_its_route_and_its_server(void **state)
{
    struct work work =
        begin("GET / HTTP/1.1\r\nHost: h\r\n" KEY UPGRADE, "HTTP/1.1 101 Go\r\n" UPGRADE);
    reload((struct settings){.revision = 1});
    reload((struct settings){.backend = OTHER, .route_name = "renamed"});
    reload((struct settings){.backend = OTHER, .route_name = "renamed", .revision = 1});
    rig_relay(work.server, work.client, "x");
    assert_string_equal(rig_list_clients(&rig).last.route, "chat");
    uint64_t count = 0;
    assert_int_equal(streams_end_connections(rig.streams, "app", "a", &count), ERROR_NONE);
    assert_int_equal(count, 1);
    RIG_AWAIT(log_has("chat app a ann - server-reset\n"));
    end(work);
}

static void a_migrated_tunnel_is_reset_when_its_server_goes(void **state)
{
    struct settings settings = {.listener = "protocol: tcp, backend: app, rate-limits: [one],",
                                .backend = SERVER "reset-connections: down-or-removed,",
                                .route = "paths: [/], backend: app,"};
    reload(settings);
    struct work work = {.client = rig_request(&rig, "x")};
    work.server = rig_accept(&rig, NULL);
    rig_hear(work.server, "x");
    settings.revision = 2;
    reload(settings);
    rig_relay(work.server, work.client, "y");
    settings.backend = OTHER "reset-connections: down-or-removed,";
    reload(settings);
    rig_hear_end(work.client);
    close(work.server);
}

int main(void)
{
#define TEST(test) cmocka_unit_test_setup_teardown(test, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        TEST(a_response_keeps_its_limit_its_server_and_its_log_line),
        TEST(a_response_keeps_its_timeout),
        TEST(a_compressed_and_buffered_response_migrates),
        cmocka_unit_test_prestate_setup_teardown(a_response_that_the_cache_passes_on_migrates,
                                                 set_up, tear_down, "cache: {memory: 8MiB}\n"),
        TEST(a_download_of_a_file_migrates),
        TEST(what_cannot_migrate_is_shown_and_keeps_its_rules),
        TEST(work_that_is_established_after_the_reload_migrates_later),
        TEST(a_websocket_outlives_its_route_and_its_server),
        TEST(a_migrated_tunnel_is_reset_when_its_server_goes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
