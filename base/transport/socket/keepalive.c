// TCP keepalive (RFC 9293 section 3.8.4). It finds a peer that has vanished without a FIN or a
// reset, and keeps the state of a quiet connection in firewalls.
#include "base/transport/socket/keepalive.h"

#include <netinet/tcp.h>

#include "base/transport/socket/socket_priv.h"

#define PROBES 5

void keepalive_enable(int fd, uint64_t idle_ns)
{
    int idle_s = (int)((idle_ns + NANOSECONDS_PER_SECOND - 1) / NANOSECONDS_PER_SECOND);
    int interval_s = idle_s > PROBES ? idle_s / (PROBES + 1) : 1;
    if (setsockopt(fd, IPPROTO_TCP, TCP_KEEPIDLE, &idle_s, sizeof(idle_s)) < 0)
        return; // a Unix socket
    setsockopt(fd, IPPROTO_TCP, TCP_KEEPINTVL, &interval_s, sizeof(interval_s));
    setsockopt(fd, IPPROTO_TCP, TCP_KEEPCNT, &(int){PROBES}, sizeof(int));
    setsockopt(fd, SOL_SOCKET, SO_KEEPALIVE, &(int){1}, sizeof(int));
}

void transport_keep_alive(struct connection *connection, uint64_t idle_ns)
{
    CHECK(connection->ops == &socket_ops);
    keepalive_enable(((struct socket_connection *)connection)->fd, idle_ns);
}
