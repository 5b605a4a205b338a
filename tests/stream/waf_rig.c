#include "tests/stream/waf_rig.h"

#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "tests/test.h"

const char *waf_configuration(const char *temp, const char *routes)
{
    static char text[2048];
    snprintf(text, sizeof(text),
             "node: {name: test}\n"
             "stream: {cores: [0], connections: 256, memory: 8MiB, temp-files: {directory: %s},\n"
             "         access-log: {path: %%/log, mask-params: [code],\n"
             "                      format: '{status} {waf} {waf_rules} {waf_details}'}}\n"
             "backends: [{name: app, servers: [{name: a, address: %%/a}]},\n"
             "           {name: php, connections: {protocol: fastcgi},\n"
             "            servers: [{name: a, address: %%/a}]},\n"
             "           {name: shadow, servers: [{name: b, address: %%/b}]},\n"
             "           {name: rpc, connections: {protocol: http2}, servers: [{name: b, address: "
             "%%/b}]}]\n"
             "listeners: [{name: web, address: %%/web, http2: on}]\n"
             "waf: {rule-set: [%%/rules]}\nroutes: [%s]\n",
             temp, routes);
    return text;
}

void waf_configure_rules(const char *rules, const char *routes)
{
    content_write("rules", rules);
    rig_change_to(&rig, waf_configuration("%", routes));
}

void waf_configure(const char *routes)
{
    waf_configure_rules(RULES, routes);
}

void waf_assert_no_request(void)
{
    rig_settle(&rig);
    for (uint32_t i = 0; i < RIG_SERVERS; i++)
        assert_false(rig_is_readable(rig.servers[i], 0));
}

void waf_serve(const char *body)
{
    int server = rig_accept(&rig, NULL);
    content_read(server);
    assert_true(strcmp(received.body, body) == 0);
    content_respond(server, "200 OK");
}

// A failed assertion leaves the caller's frame while the thread may still run.
static struct {
    int fd;
    const char *headers;
    char *body;
} post;

// Has a thread of its own, because the sockets may not hold the body until the server reads it.
static void *send_post(void *unused)
{
    dprintf(post.fd, POST "%sContent-Length: %zu\r\n\r\n%s", post.headers, strlen(post.body),
            post.body);
    return NULL;
}

void waf_expect_post(long status, const char *headers, const char *start, int padding,
                     const char *end)
{
    pthread_t client;
    post.fd = rig_connect(&rig);
    post.headers = headers;
    assert_true(asprintf(&post.body, "%s%.*d%s", start, padding, 0, end) >= 0);
    assert_int_equal(pthread_create(&client, NULL, send_post, NULL), 0);
    if (status == 200)
        waf_serve(post.body);
    assert_int_equal(content_read(post.fd), status);
    assert_int_equal(pthread_join(client, NULL), 0);
    waf_assert_no_request();
    close(post.fd);
    free(post.body);
}

static uint32_t read_log(char *text, size_t capacity)
{
    uint32_t lines = 0;
    FILE *log = fopen("log", "r");
    assert_non_null(log);
    text[fread(text, 1, capacity - 1, log)] = '\0';
    assert_int_equal(fclose(log), 0);
    for (; (text = strchr(text, '\n')) != NULL; text++)
        lines++;
    return lines;
}

const char *waf_await_log(uint32_t lines)
{
    static char text[16384];
    RIG_AWAIT(read_log(text, sizeof(text)) == lines);
    return text;
}
