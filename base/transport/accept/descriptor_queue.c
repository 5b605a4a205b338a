#include "base/transport/accept/descriptor_queue.h"

#include "base/log.h"
#include "base/transport/socket/socket_priv.h"

void connection_settle(struct connection *connection)
{
    struct socket_connection *self = socket_find(connection);
    if (!self)
        return;
    self->transport->settled += !self->is_settled;
    self->is_settled = true;
}

void transport_reserve_clients(struct transport *transport, uint32_t count)
{
    transport->reserved_clients = count;
}

void transport_count_files(struct transport *transport, int change)
{
    transport->files += (uint32_t)change;
    transport_update_account(transport);
}

static bool may_proceed(struct transport *transport, const struct descriptor_waiter *waiter,
                        uint64_t since_ns)
{
    const bool has_room = transport_descriptor_room(transport, DESCRIPTORS_WORK) > 0 ||
                          (waiter->takes_idle && transport->idle_connections > 0 &&
                           transport_descriptor_room(transport, DESCRIPTORS_REUSE) > 0);
    return descriptors_take_turn(DESCRIPTORS_WORK, has_room, since_ns, transport->now_ns);
}

bool transport_await_descriptor(struct transport *transport, struct descriptor_waiter *waiter)
{
    CHECK(waiter->since_ns == 0);
    if (TAILQ_EMPTY(&transport->waiters)) {
        if (may_proceed(transport, waiter, transport->now_ns))
            return false;
        static struct log_limit limit = LOG_LIMIT(1, 60 * NANOSECONDS_PER_SECOND);
        log_limited(&limit, LOG_WARNING, "requests wait for file descriptors",
                    LOG_STRING("remedy", DESCRIPTORS_REMEDY));
    }
    waiter->since_ns = transport->now_ns;
    TAILQ_INSERT_TAIL(&transport->waiters, waiter, link);
    return true;
}

void transport_cancel_waiter(struct transport *transport, struct descriptor_waiter *waiter)
{
    if (waiter->since_ns)
        TAILQ_REMOVE(&transport->waiters, waiter, link);
    waiter->since_ns = 0;
}

void transport_serve_waiters(struct transport *transport)
{
    for (struct descriptor_waiter *first; (first = TAILQ_FIRST(&transport->waiters));) {
        if (transport->now_ns < first->since_ns + DESCRIPTOR_WAIT_NS &&
            !may_proceed(transport, first, first->since_ns))
            return;
        transport_cancel_waiter(transport, first);
        first->resume(first);
    }
}
