// What every layer of a transport may call: tasks, the clock, accounts, counters and addresses.
#include "base/transport/transport.h"

#include <arpa/inet.h>
#include <string.h>

#include "base/containers/link.h"
#include "base/transport/transport_priv.h"

static void put(struct transport_task *task, struct transport_task **list)
{
    if (task->at)
        return;
    LINK_INSERT(task, list);
}

void transport_later(struct transport *transport, struct transport_task *task)
{
    put(task, &transport->tasks);
}

void transport_soon(struct transport *transport, struct transport_task *task)
{
    put(task, &transport->delayed);
}

void transport_forget(struct transport_task *task)
{
    if (!task->at)
        return;
    LINK_REMOVE(task);
    task->at = NULL;
}

// What the tasks bring about may be done in the next turn, which does not wait then.
void tasks_run(struct transport_task **list)
{
    struct transport_task *due = *list;
    *list = NULL;
    while (due) {
        struct transport_task *task = due;
        task->at = &due;
        transport_forget(task);
        task->run(task);
    }
}

void transport_run_tasks(struct transport *transport)
{
    transport->unflushed_bytes = 0;
    tasks_run(&transport->tasks);
}

uint32_t transport_limit_window(struct transport *transport, uint32_t window)
{
    uint32_t share = memory_window(buffers_usage(transport->buffers));
    transport->counters.starved += share < window && share < BUFFER_LARGE_SIZE;
    return share < window ? share : window < WINDOW_MIN ? WINDOW_MIN : window;
}

// With a discount of 3/16, settled connections alone stop just short of DESCRIPTORS_WORK.
void transport_update_account(struct transport *transport)
{
    descriptor_account_set(&transport->descriptors, transport->connections.used + transport->files,
                           transport->idle_connections + (transport->settled * 3 / 16));
}

uint32_t transport_descriptor_room(const struct transport *transport, enum descriptor_use use)
{
    return descriptors_room(&transport->descriptors, use);
}

bool transport_claim_descriptor(struct transport *transport)
{
    const bool has_grant = transport->has_grant;
    transport->has_grant = false;
    return has_grant || transport_descriptor_room(transport, DESCRIPTORS_ALL) > 0;
}

void transport_wake(struct transport *transport)
{
    ring_wake(transport->ring);
}

uint64_t transport_now_ns(const struct transport *transport)
{
    return transport->now_ns;
}

struct ring *transport_ring(struct transport *transport)
{
    return transport->ring;
}

struct timer_wheel *transport_timers(struct transport *transport)
{
    return &transport->timers;
}

struct handshake_queue *transport_handshakes(struct transport *transport)
{
    return &transport->handshakes;
}

struct buffers *transport_buffers(struct transport *transport)
{
    return transport->buffers;
}

struct holdings *transport_holdings(struct transport *transport)
{
    return &transport->holdings;
}

const struct transport_counters *transport_counters(const struct transport *transport)
{
    return &transport->counters;
}

void transport_count_bytes(struct transport *transport, uint64_t received, uint64_t sent)
{
    transport->counters.received_bytes += received;
    transport->counters.sent_bytes += sent;
}

struct transport_usage transport_usage(const struct transport *transport)
{
    return (struct transport_usage){
        .connections = transport->connections.used,
        .connections_max = transport->connections.capacity,
    };
}

struct transport_address transport_address_of(const struct ip_address *address, uint16_t port)
{
    struct transport_address made = {.size = 0};
    if (ip_is_v4(address)) {
        made.socket.v4 = (struct sockaddr_in){.sin_family = AF_INET, .sin_port = htons(port)};
        memcpy(&made.socket.v4.sin_addr, address->bytes + 12, 4);
        made.size = sizeof(made.socket.v4);
    } else {
        made.socket.v6 = (struct sockaddr_in6){.sin6_family = AF_INET6, .sin6_port = htons(port)};
        memcpy(&made.socket.v6.sin6_addr, address->bytes, 16);
        made.size = sizeof(made.socket.v6);
    }
    return made;
}

struct transport_address transport_address_local(const char *path)
{
    struct transport_address made = {.size = sizeof(made.socket.local)};
    made.socket.local.sun_family = AF_UNIX;
    strncpy(made.socket.local.sun_path, path, sizeof(made.socket.local.sun_path) - 1);
    return made;
}

struct ip_address transport_address_ip(const struct transport_address *address, uint16_t *port)
{
    *port = 0;
    switch (address->socket.any.sa_family) {
    case AF_INET:
        *port = ntohs(address->socket.v4.sin_port);
        return ip_from_v4(&address->socket.v4.sin_addr);
    case AF_INET6: // an IPv4 client of an IPv6 socket has its mapped address, which is ours
        *port = ntohs(address->socket.v6.sin6_port);
        return ip_from_v6(&address->socket.v6.sin6_addr);
    default:
        return (struct ip_address){.bytes = {0}};
    }
}
