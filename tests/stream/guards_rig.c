#include "tests/stream/guards_rig.h"

#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include "tests/test.h"

char server_got[4096];
size_t server_got_size;

static void respond_as_server(uint32_t index)
{
    static const char http[] = "HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: 0\r\n\r\n";
    static const char fastcgi[] = "\1\6\0\1\0\x15\0\0Content-Length: 0\r\n\r\n"
                                  "\1\3\0\1\0\x08\0\0\0\0\0\0\0\0\0";
    int server = accept4(rig.servers[index], NULL, NULL, SOCK_CLOEXEC);
    ssize_t size = recv(server, server_got, sizeof(server_got), 0);
    assert_true(size > 0);
    server_got_size = (size_t)size;
    size_t length = index == 0 ? sizeof(http) - 1 : sizeof(fastcgi);
    assert_int_equal(send(server, index == 0 ? http : fastcgi, length, MSG_NOSIGNAL), length);
    close(server);
}

long guards_fetch(const char *request, const char *headers)
{
    int client = rig_connect(&rig);
    dprintf(client, "%s HTTP/1.1\r\nHost: h\r\n%s\r\n", request, headers ? headers : "");
    struct pollfd fds[] = {
        {rig.servers[0], POLLIN, 0}, {rig.servers[1], POLLIN, 0}, {client, POLLIN, 0}};
    assert_true(poll(fds, 3, 20000) > 0);
    bool is_forwarded = fds[2].revents == 0;
    if (is_forwarded)
        respond_as_server(fds[0].revents ? 0 : 1);
    long status = content_finish(client);
    return is_forwarded ? SERVER : status;
}

void guards_configure(const char *listener, const char *routes)
{
    static uint32_t count; // a limit of another name is unused
    rig_configure(&rig,
                  RIG_HEAD
                  "backends: [{name: app, servers: [{name: a, address: %%/a}]},\n"
                  "  {name: other, servers: [{name: a, address: %%/a}]},\n"
                  "  {name: php, connections: {protocol: fastcgi},\n"
                  "   servers: [{name: b, address: %%/b}]}]\n"
                  "authentication: [{name: staff, basic: {file: %%/users}},\n"
                  "  {name: guests, basic: {file: %%/guests}}]\n"
                  "waf: {rule-set: [%%/rules]}\n"
                  "waiting-rooms: [{name: room, rate: 1/h, burst: 1, key-file: %%/secret}]\n"
                  "rate-limits: [{name: &once n%u, key: [address, path], rate: 1/h},\n"
                  "  {name: &forty f%u, key: address, rate: 40/d}]\n"
                  "listeners: [{%s name: web, address: %%/web}]\n"
                  "routes: [%s]\n",
                  count, count, listener, routes);
    count++;
}

void check_sites(const struct site *sites, size_t count)
{
    static const char *const files[] = {
        "index.html",  "index.php",    "a.php",          "a.html",           "a.html.gz",
        "b.css",       "b.css.gz",     "401.html",       "admin/index.html", "admin/index.php",
        "admin/a.php", "admin/a.html", "pub/index.html", "pub/a b.html"};
    mkdir("admin", 0700);
    mkdir("pub", 0700);
    for (size_t i = 0; i < COUNT_OF(files); i++)
        content_write(files[i], files[i]);
    content_write("users", "alice:{SHA}rXguzax3D8brmmLkT5CHP7l/sms=\n");
    content_write("guests", "guest:{SHA}rXguzax3D8brmmLkT5CHP7l/sms=\n");
    content_write("rules", "SecRule ARGS \"@contains evil\" \"id:1000,phase:1,deny\"\n");
    content_write("secret", "1:0123456789abcdef0123456789abcdef\n");
    for (const struct site *site = sites; site < sites + count; site++) {
        guards_configure(site->listener ? site->listener : "", site->routes);
        for (const struct step *step = site->steps; step->request; step++) {
            long status = guards_fetch(step->request, step->headers);
            if (status != step->status || (status >= 400 && strstr(received.body, "a.html")))
                fail_msg("%s got %ld, not %ld, from %s", step->request, status, step->status,
                         site->routes);
        }
    }
}
