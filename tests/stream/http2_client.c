#include "tests/stream/http2_client.h"

#include <stdio.h>
#include <unistd.h>

struct peer client;

static const char *configuration(const char *listener)
{
    static char text[1024];
    snprintf(text, sizeof(text),
             "node: {name: test}\nstream: {cores: [0], connections: 256, memory: 64MiB}\n"
             "cache: {memory: 16MiB}\n"
             "backends: [{name: app, servers: [{name: a, address: %%/a}]}]\n"
             "listeners: [{%s name: web, address: %%/web, backend: app}]\n"
             "routes: [{name: ok, paths: [/ok], respond: {status: 200, body: ok}},\n"
             "  {name: connect, methods: [CONNECT], backend: app},\n"
             "  {name: cached, paths: [/cached], backend: app, cache: on},\n"
             "  {name: files, paths: [/files], files: {root: %%}}]\n",
             listener);
    return text;
}

int client_open_rig(void **unused)
{
    rig_open_as(&rig, configuration(""));
    return chdir(rig.folder);
}

void client_configure(const char *listener)
{
    rig_change_to(&rig, configuration(listener));
}

void client_connect(void)
{
    peer_open_client(&client, rig_connect(&rig));
    peer_sync(&client);
    peer_sync(&client);
}

void client_expect_service(uint32_t stream)
{
    peer_send_headers(&client, stream, END_STREAM, REQUEST("GET", "/ok"));
    peer_expect_headers(&client, stream, false, ":status: 200\n");
    peer_expect_text(&client, stream, true, "ok");
}

void await_refusals(enum refusal refusal, uint64_t count)
{
    content_await(STREAM_REFUSALS, refusal, count);
}
