// Datagrams through the packet plane's ports. The worker polls its link while datagrams arrive, and
// makes no system call for them.
#include <sys/eventfd.h>

#include "base/os/shortage.h"
#include "dataplane/stream/http3/http3_priv.h"

#define RECEIVE_COUNT 64U
#define FLUSH_COUNT   64U // the packet worker starts to send before a long iteration ends
// A wake-up costs both planes a system call, so the worker bridges short pauses by polling.
#define POLL_NS (50 * NANOSECONDS_PER_MICROSECOND)

// A dual-stack socket has IPv4 addresses in their mapped form.
static ngtcp2_sockaddr_union socket_address(int family, const struct ip_address *ip, uint16_t port)
{
    ngtcp2_sockaddr_union address = {
        .in6 = {.sin6_family = (sa_family_t)family, .sin6_port = port}};
    if (family == AF_INET)
        memcpy(&address.in.sin_addr, ip->bytes + 12, 4);
    else
        memcpy(&address.in6.sin6_addr, ip->bytes, 16);
    return address;
}

static bool dispatch_as(struct http3_worker *worker, int family,
                        const struct datagram_addresses *addresses, struct span payload)
{
    struct datagram_path path = {
        .local = socket_address(family, &addresses->local, addresses->local_port),
        .remote = socket_address(family, &addresses->remote, addresses->remote_port),
        .via_link = true};
    struct http3_endpoint *endpoint = endpoint_find_local(worker, &path.local);
    if (endpoint)
        dispatch_datagram(worker, endpoint, &path, payload);
    return endpoint;
}

static void receive(void *context, const struct datagram_addresses *addresses, struct span payload)
{
    struct http3_worker *worker = context;
    transport_count_bytes(worker->transport, payload.size, 0);
    if (!(ip_is_v4(&addresses->local) && dispatch_as(worker, AF_INET, addresses, payload)) &&
        !dispatch_as(worker, AF_INET6, addresses, payload))
        stats_add(&worker->options.counts->dropped, 1);
}

bool link_poll(struct http3_worker *worker)
{
    struct link_port *port = &worker->port;
    if (!port->polls)
        return false;
    const uint64_t now_ns = worker_now_ns(worker);
    if (port->empty_ns)
        port->polled_ns += now_ns - port->empty_ns;
    stats_set(&worker->options.counts->polled_us, port->polled_ns / NANOSECONDS_PER_MICROSECOND);
    if (datagram_queue_take(&port->link->inbound, RECEIVE_COUNT, receive, worker) > 0)
        port->active_ns = now_ns;
    port->polls = now_ns - port->active_ns < POLL_NS || !datagram_link_sleep(port->link);
    port->empty_ns = port->polls && port->active_ns != now_ns && !worker->due ? now_ns : 0;
    return port->polls;
}

static void woken(struct ring_operation *operation, int32_t result, uint32_t flags)
{
    if (result < 0)
        shortage_back_off("wait for events", -result);
    struct http3_worker *worker = CONTAINER_OF(operation, struct http3_worker, port.woken);
    eventfd_t count;
    eventfd_read(worker->port.link->wake_fd, &count);
    link_start(worker);
}

void link_start(struct http3_worker *worker)
{
    struct link_port *port = &worker->port;
    port->polls = true;
    port->woken.done = woken;
    ring_poll(transport_ring(worker->transport), port->link->wake_fd, &port->woken);
    worker_schedule(worker);
}

void link_set_open(struct http3_worker *worker, bool is_open)
{
    if (worker->port.link)
        atomic_store(&worker->port.link->is_open, is_open);
}

// A full queue drops the datagram, as the queue of a device does.
bool link_send(struct http3_worker *worker, const struct datagram_path *path, struct span datagram)
{
    if (!path->via_link || !worker->port.link || worker->shares)
        return false;
    const struct http3_addresses ends = path_addresses(path);
    const struct datagram_addresses addresses = {.local = ends.local,
                                                 .remote = ends.client,
                                                 .local_port = path->local.in.sin_port,
                                                 .remote_port = path->remote.in.sin_port};
    if (datagram_queue_put(&worker->port.link->outbound, &addresses, datagram))
        transport_count_bytes(worker->transport, 0, datagram.size);
    else
        stats_add(&worker->options.counts->dropped, 1);
    if (++worker->port.sent_count % FLUSH_COUNT == 0)
        link_flush(worker);
    return true;
}

void link_flush(struct http3_worker *worker)
{
    if (worker->port.link)
        datagram_queue_publish(&worker->port.link->outbound);
}
