#include "tests/stream/content.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "dataplane/stream/worker/streams_priv.h"
#include "tests/test.h"

#define PATIENCE_S 20

struct stream_rig rig;
struct content_message received;

int content_open(void **unused)
{
    rig_open(&rig, NULL, NULL);
    return chdir(rig.folder);
}

int content_close(void **unused)
{
    free(received.body);
    received.body = NULL;
    rig_close(&rig);
    return chdir("/");
}

void content_configure(const char *listener, const char *routes)
{
    rig_configure(&rig,
                  RIG_HEAD "backends: [{name: app, servers: [{name: a, address: %%/a}]},\n"
                           "           {name: shadow, servers: [{name: b, address: %%/b}]}]\n"
                           "listeners: [{%s name: web, address: %%/web}]\n"
                           "routes: [%s]\n",
                  listener, routes);
}

void content_write(const char *path, const char *text)
{
    FILE *file = fopen(path, "w");
    assert_non_null(file);
    assert_true(fputs(text, file) >= 0);
    assert_int_equal(fclose(file), 0);
}

char *content_pattern(size_t size)
{
    char *text = calloc(size + 1, 1);
    assert_non_null(text);
    uint32_t state = 1;
    for (size_t i = 0; i < size; i++) {
        state = state * 1664525 + 1013904223;
        text[i] = (char)('a' + (state >> 28));
    }
    return text;
}

long content_read_head(int fd)
{
    const struct timeval patience = {.tv_sec = PATIENCE_S};
    assert_int_equal(setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &patience, sizeof(patience)), 0);
    const char *head = rig_read_head(fd);
    assert_true(strlen(head) < sizeof(received.head));
    memcpy(received.head, head, strlen(head) + 1);
    return strtol(received.head + strlen("HTTP/1.1 "), NULL, 10);
}

long content_read(int fd)
{
    long status = content_read_head(fd);
    received.body_size = strtoul(content_header("Content-Length"), NULL, 10);
    free(received.body);
    received.body = calloc(received.body_size + 1, 1);
    assert_non_null(received.body);
    for (size_t size = 0; size < received.body_size;) {
        ssize_t more = read(fd, received.body + size, received.body_size - size);
        assert_true(more > 0);
        size += (size_t)more;
    }
    return status;
}

long content_finish(int fd)
{
    long status = content_read(fd);
    close(fd);
    return status;
}

int content_accept(void)
{
    int fd = rig_accept(&rig, NULL);
    content_read_head(fd);
    return fd;
}

int content_accept_at(uint32_t server)
{
    uint32_t reached;
    int fd = rig_accept(&rig, &reached);
    assert_int_equal(reached, server);
    content_read_head(fd);
    return fd;
}

void content_respond(int fd, const char *status)
{
    char text[512];
    snprintf(text, sizeof(text), "HTTP/1.1 %s\r\nConnection: close\r\nContent-Length: 0\r\n\r\n",
             status);
    rig_say(fd, text);
    close(fd);
}

int content_request(const char *request, const char *headers)
{
    return rig_requestf(&rig, "%s HTTP/1.1\r\nHost: h\r\n%s\r\n", request, headers);
}

long content_fetch(const char *request, const char *headers)
{
    int fd = rig_requestf(&rig, "%s HTTP/1.1\r\nHost: h\r\nConnection: close\r\n%s\r\n", request,
                          headers);
    long status = strncmp(request, "HEAD", 4) == 0 ? content_read_head(fd) : content_read(fd);
    rig_hear_end(fd);
    return status;
}

const char *content_header(const char *name)
{
    static char value[1024];
    snprintf(value, sizeof(value), "\r\n%s: ", name);
    const char *line = strstr(received.head, value);
    const char *text = line ? line + strlen(value) : "";
    snprintf(value, sizeof(value), "%.*s", (int)strcspn(text, "\r"), text);
    return value;
}

uint64_t content_count(size_t family, uint32_t instance)
{
    const uint64_t *slot = stats_slot(ledger_stats(rig.streams->ledger), family, 0, instance);
    return __atomic_load_n(slot, __ATOMIC_RELAXED);
}

void content_await(size_t family, uint32_t instance, uint64_t value)
{
    for (uint32_t i = 0; i < PATIENCE_S * 1000 && content_count(family, instance) != value; i++)
        usleep(1000);
    assert_int_equal(content_count(family, instance), value);
}

void content_expect_error(const char *phrase)
{
    char body[256];
    const char *id = content_header("X-Request-Id");
    assert_true(id[0] != '\0');
    snprintf(body, sizeof(body), "%s\nRequest ID: %.100s\n", phrase, id);
    assert_string_equal(received.body, body);
}

void content_expect_parts(const char *whole, const char *type, const char *ranges)
{
    char boundary[71], *expected, *next = (char *)(uintptr_t)ranges;
    size_t size;
    assert_string_equal(content_header("Content-Range"), "");
    assert_int_equal(
        sscanf(content_header("Content-Type"), "multipart/byteranges; boundary=%70s", boundary), 1);
    FILE *out = open_memstream(&expected, &size);
    for (; *next; next += *next == ',') {
        long first = strtol(next, &next, 10), last = strtol(next + 1, &next, 10);
        fprintf(out, "\r\n--%s\r\nContent-Type: %s\r\nContent-Range: bytes %ld-%ld/%zu\r\n\r\n%.*s",
                boundary, type, first, last, strlen(whole), (int)(last - first + 1), whole + first);
    }
    fprintf(out, "\r\n--%s--\r\n", boundary);
    fclose(out);
    assert_int_equal(received.body_size, size);
    assert_true(strcmp(received.body, expected) == 0);
    free(expected);
}
