// The datagram I/O of http3-load on UDP sockets, with GRO.
#include <err.h>
#include <errno.h>
#include <netinet/udp.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <unistd.h>

#include "base/os/clock.h"
#include "bench/macro/http3/datagrams.h"

#define EVENTS_MAX     64
#define MESSAGES_MAX   8
#define MESSAGE_SIZE   65536
#define RECEIVE_BUFFER (8 << 20)

static struct sockaddr_in server_address;
static int *sockets; // by endpoint; 0: none yet
static int poller;

void datagrams_init(const struct sockaddr_in *server, uint32_t endpoint_count)
{
    server_address = *server;
    sockets = calloc(endpoint_count, sizeof(*sockets));
    poller = epoll_create1(0);
    if (!sockets || poller < 0)
        err(1, "cannot create the poller");
}

struct sockaddr_in datagrams_bind(uint32_t endpoint)
{
    const int on = 1, buffer = RECEIVE_BUFFER;
    struct sockaddr_in local;
    socklen_t size = sizeof(local);
    struct epoll_event event = {.events = EPOLLIN, .data.u32 = endpoint};
    const int fd = socket(AF_INET, SOCK_DGRAM, 0);
    if (fd < 0 || setsockopt(fd, SOL_UDP, UDP_GRO, &on, sizeof(on)) ||
        (setsockopt(fd, SOL_SOCKET, SO_RCVBUFFORCE, &buffer, sizeof(buffer)) &&
         setsockopt(fd, SOL_SOCKET, SO_RCVBUF, &buffer, sizeof(buffer))) ||
        connect(fd, (const struct sockaddr *)&server_address, sizeof(server_address)) ||
        getsockname(fd, (struct sockaddr *)&local, &size) ||
        epoll_ctl(poller, EPOLL_CTL_ADD, fd, &event))
        err(1, "cannot open socket %u", endpoint);
    if (sockets[endpoint])
        close(sockets[endpoint]);
    sockets[endpoint] = fd;
    return local;
}

void datagrams_send(uint32_t endpoint, struct span datagram)
{
    if (send(sockets[endpoint], datagram.data, datagram.size, 0) < 0)
        err(1, "cannot send");
}

static size_t segment_size(struct mmsghdr *message)
{
    const struct cmsghdr *control = CMSG_FIRSTHDR(&message->msg_hdr);
    if (!control)
        return message->msg_len;
    int size;
    memcpy(&size, CMSG_DATA(control), sizeof(size));
    return (size_t)size;
}

static void read_socket(uint32_t endpoint, void (*receive)(uint32_t, struct span))
{
    static uint8_t buffers[MESSAGES_MAX][MESSAGE_SIZE];
    _Alignas(struct cmsghdr) uint8_t controls[MESSAGES_MAX][CMSG_SPACE(sizeof(int))];
    struct iovec vectors[MESSAGES_MAX];
    struct mmsghdr messages[MESSAGES_MAX];
    for (int i = 0; i < MESSAGES_MAX; i++) {
        vectors[i] = (struct iovec){buffers[i], MESSAGE_SIZE};
        messages[i].msg_hdr = (struct msghdr){.msg_iov = &vectors[i],
                                              .msg_iovlen = 1,
                                              .msg_control = controls[i],
                                              .msg_controllen = sizeof(controls[i])};
    }
    const int count = recvmmsg(sockets[endpoint], messages, MESSAGES_MAX, MSG_DONTWAIT, NULL);
    if (count < 0 && errno != EAGAIN)
        err(1, "cannot receive");
    for (int i = 0; i < count; i++) {
        const size_t size = messages[i].msg_len, segment = segment_size(&messages[i]);
        for (size_t at = 0; at < size; at += segment)
            receive(endpoint, span_of(buffers[i] + at, size - at < segment ? size - at : segment));
    }
}

void datagrams_receive(uint64_t timeout_ns, void (*receive)(uint32_t, struct span))
{
    const struct timespec timeout = {.tv_sec = (time_t)(timeout_ns / NANOSECONDS_PER_SECOND),
                                     .tv_nsec = (long)(timeout_ns % NANOSECONDS_PER_SECOND)};
    struct epoll_event events[EVENTS_MAX];
    const int count = epoll_pwait2(poller, events, EVENTS_MAX, &timeout, NULL);
    if (count < 0 && errno != EINTR)
        err(1, "cannot wait for datagrams");
    for (int i = 0; i < count; i++)
        read_socket(events[i].data.u32, receive);
}
