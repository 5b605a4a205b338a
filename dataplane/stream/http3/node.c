// Creates the node, and carries datagrams through its inboxes.
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/hash/random.h"
#include "base/log.h"
#include "base/memory.h"
#include "base/os/monitor_client.h"
#include "base/os/shortage.h"
#include "base/os/state_store.h"
#include "dataplane/stream/http3/http3_priv.h"

#define INBOX_BYTES (4 << 20)
#define INBOX_BURST 256U // datagrams in one iteration of the event loop

_Static_assert(CONFIG_STREAM_CORES_MAX <= 256, "one byte of a connection ID names the worker");

static void load_secret(uint8_t secret[static SECRET_SIZE], const char *socket_path)
{
    random_os_bytes(secret, SECRET_SIZE);
    if (!socket_path)
        return;
    char path[PATH_MAX];
    (void)snprintf(path, sizeof(path), "%s.quic", socket_path);
    size_t size = 0;
    char *stored = state_store_read(path, STATE_SECRET, &size);
    if (stored && size == SECRET_SIZE)
        memcpy(secret, stored, SECRET_SIZE);
    else
        state_store_write(path, STATE_SECRET, span_of(secret, SECRET_SIZE));
    free(stored);
}

static bool add_own_inbox(struct http3_node *node)
{
    int ends[2];
    if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, ends) < 0)
        return false;
    privileged_grow_buffer(ends[1], SO_SNDBUF, INBOX_BYTES);
    node->all.inboxes[node->all.count++] = (struct http3_inbox){
        .fd = ends[1], .generation = node->generation, .worker = (uint8_t)node->workers};
    node->receivers[node->workers++] = ends[0];
    return true;
}

static bool add_inherited_inbox(struct http3_node *node, struct http3_inbox inbox)
{
    struct pollfd probe = {.fd = inbox.fd};
    if (poll(&probe, 1, 0) == 1) // POLLHUP: its process has exited
        return true;
    inbox.fd = fcntl(inbox.fd, F_DUPFD_CLOEXEC, 0);
    if (inbox.fd >= 0)
        node->all.inboxes[node->all.count++] = inbox;
    return inbox.fd >= 0;
}

enum error http3_node_create(uint32_t workers, struct datagram_links *links,
                             const char *socket_path, const struct http3_handover *inherited,
                             struct http3_node **node, char *errbuf)
{
    CHECK(workers <= CONFIG_STREAM_CORES_MAX);
    uint32_t older = inherited ? inherited->count : 0;
    struct http3_node *made = memory_need(sizeof(*made));
    *made = (struct http3_node){
        .links = links, .all.inboxes = memory_need((workers + older) * sizeof(struct http3_inbox))};
    load_secret(made->secret, socket_path);
    made->boot_time_ns = clock_realtime_ns() - clock_monotonic_ns();
    if (older > 0)
        made->generation = (uint8_t)(inherited->inboxes[0].generation + 1);
    bool good = true;
    while (good && made->workers < workers)
        good = add_own_inbox(made);
    for (uint32_t i = 0; good && i < older; i++)
        good = add_inherited_inbox(made, inherited->inboxes[i]);
    if (good) {
        *node = made;
        return ERROR_NONE;
    }
    error_explain(errbuf, ERRBUF_SIZE, ERROR_SYSTEM, "cannot create a socket for HTTP/3: %s",
                  strerror(errno));
    http3_node_destroy(made);
    return ERROR_SYSTEM;
}

void http3_node_destroy(struct http3_node *node)
{
    if (!node)
        return;
    for (uint32_t i = 0; i < node->workers; i++)
        close(node->receivers[i]);
    for (uint32_t i = 0; i < node->all.count; i++)
        close(node->all.inboxes[i].fd);
    free(node->all.inboxes);
    explicit_bzero(node->secret, sizeof(node->secret));
    free(node);
}

struct http3_handover http3_node_export(struct http3_node *node)
{
    atomic_store(&node->has_successor, true);
    return node->all;
}

enum forward_result node_forward(const struct http3_node *node, const uint8_t *cid,
                                 const struct datagram_path *path, struct span datagram)
{
    for (uint32_t i = 0; i < node->all.count; i++) {
        const struct http3_inbox *inbox = &node->all.inboxes[i];
        if (inbox->generation != cid[CID_GENERATION_AT] || inbox->worker != cid[CID_WORKER_AT])
            continue;
        struct iovec parts[] = {{(void *)path, sizeof(*path)},
                                {(void *)datagram.data, datagram.size}};
        const struct msghdr message = {.msg_iov = parts, .msg_iovlen = 2};
        if (sendmsg(inbox->fd, &message, MSG_NOSIGNAL) >= 0)
            return FORWARD_SENT;
        return errno == EPIPE || errno == ECONNRESET ? FORWARD_UNKNOWN : FORWARD_FULL;
    }
    return FORWARD_UNKNOWN;
}

static void inbox_readable(struct ring_operation *operation, int32_t result, uint32_t flags)
{
    if (result < 0)
        shortage_back_off("wait for events", -result);
    struct http3_worker *worker = CONTAINER_OF(operation, struct http3_worker, inbox_readable);
    for (uint32_t i = 0; i < INBOX_BURST; i++) {
        struct datagram_path path;
        uint8_t datagram[UINT16_MAX];
        struct iovec parts[] = {{&path, sizeof(path)}, {datagram, sizeof(datagram)}};
        ssize_t size = readv(worker->options.node->receivers[worker->options.index], parts, 2);
        if (size <= (ssize_t)sizeof(path))
            break;
        dispatch_datagram(worker, NULL, &path, span_of(datagram, (size_t)size - sizeof(path)));
    }
    inbox_start(worker);
}

void inbox_start(struct http3_worker *worker)
{
    worker->inbox_readable.done = inbox_readable;
    ring_poll(transport_ring(worker->transport),
              worker->options.node->receivers[worker->options.index], &worker->inbox_readable);
}
