// Any bytes as a request to the data plane's monitor. Its configuration has no interface, and no
// descriptor comes with a request, so it can only open the one file that the configuration names.
#include <string.h>
#include <unistd.h>

#include "base/check.h"
#include "dataplane/daemon/daemon.h"
#include "tests/fuzz/fuzz.h"

#define NAMED "/etc/passwd"

static const char text[] = "node: {name: n}\nstream: {cores: [0]}\n"
                           "listeners: [{name: l, address: ':80'}]\n"
                           "routes: [{name: r, respond: {status: 204}}]\n"
                           "bans: {block-lists: [" NAMED "]}\n";

static struct monitor *create_monitor(void)
{
    static struct daemon daemon = {.user.uid = 1};
    struct monitor *monitor = monitor_create(&(struct monitor_options){
        .user = &daemon.user,
        .config_path = "/nonexistent/weir.yaml",
        .config_text = span_of_string(text),
        .socket_path = "/nonexistent/weir.sock",
        .serve = monitor_requests_serve,
        .context = &daemon,
    });
    static struct config at_fork; // a commit frees the monitor's own
    CHECK(monitor_running(monitor));
    at_fork.port_count = monitor_running(monitor)->port_count;
    daemon.config = &at_fork;
    return monitor;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static struct monitor *monitor;
    monitor = monitor ? monitor : create_monitor();
    struct monitor_reply reply;
    monitor_serve(monitor, span_of(data, size), -1, &reply);
    CHECK(memchr(reply.text, 0, sizeof(reply.text)));
    if (reply.fd >= 0 && memmem(data, size, "/dev/std", strlen("/dev/std"))) {
        close(reply.fd); // the process's own output
    } else if (reply.fd >= 0) {
        struct stat opened;
        struct stat named;
        CHECK(reply.error == 0 && fstat(reply.fd, &opened) == 0 && stat(NAMED, &named) == 0);
        CHECK(opened.st_ino == named.st_ino && write(reply.fd, "", 0) < 0);
        close(reply.fd);
    }
    return 0;
}
