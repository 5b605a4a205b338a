#include "tests/stream/waf_rig.h"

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

void waf_expect_post(long status, const char *headers, const char *start, int padding,
                     const char *end)
{
    char *body;
    int fd = rig_connect(&rig), size = asprintf(&body, "%s%.*d%s", start, padding, 0, end);
    dprintf(fd, POST "%sContent-Length: %d\r\n\r\n%s", headers, size, body);
    if (status == 200)
        waf_serve(body);
    assert_int_equal(content_read(fd), status);
    waf_assert_no_request();
    close(fd);
    free(body);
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
