// Notices that a peer has gone while its connection is not read. One poll serves a connection for
// its whole life, because a peer closes only once.
#include <linux/tcp.h>
#include <poll.h>

#include "base/os/shortage.h"
#include "base/transport/socket/liveness.h"
#include "base/transport/socket/socket_priv.h"

// The kernel knows how long after the last data the FIN came, whether or not that data was read.
// In TLS the last data is close_notify, so there only the end of reading can stand for that time.
static bool has_given_up(struct socket_connection *self, bool is_encrypted)
{
    uint64_t waited_ns = self->transport->now_ns - self->watched_ns;
    struct tcp_info info;
    if (!is_encrypted &&
        getsockopt(self->fd, IPPROTO_TCP, TCP_INFO, &info, &(socklen_t){sizeof(info)}) == 0)
        waited_ns =
            (info.tcpi_last_data_recv - MIN(info.tcpi_last_data_recv, info.tcpi_last_ack_recv)) *
            (uint64_t)NANOSECONDS_PER_MILLISECOND;
    return connection_has_waited(&self->base, waited_ns, CONNECTION_HALF_CLOSE_NS);
}

static void closed(struct ring_operation *operation, int32_t result, uint32_t flags)
{
    struct socket_connection *self = SOCKET_FROM(operation, watch_operation);
    self->watches = false;
    if (!socket_is_open(self) || result < 0) {
        shortage_report("watch a connection", -result);
        socket_may_go(self);
        return;
    }
    struct connection *top = &self->base;
    while (top->user && top->user->above)
        top = top->user->above(top);
    if (!top->user || top->receives)
        return;
    if (top->user->peer_closed) {
        top->user->peer_closed(top, result & POLLERR);
    } else if (result & POLLERR || has_given_up(self, top != &self->base)) {
        top->has_left = true;
        if (top->user->left)
            top->user->left(top);
    }
}

void connection_watch(struct connection *connection)
{
    struct socket_connection *self = socket_below(connection);
    self->watched_ns = self->transport->now_ns;
    if (self->watch_operation.done || !socket_is_open(self)) // it has had its poll
        return;
    self->watches = true;
    self->watch_operation.done = closed;
    ring_poll_closed(self->transport->ring, self->fd, &self->watch_operation);
}
