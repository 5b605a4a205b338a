#include "base/transport/accept/descriptor_queue.h"

#include "base/log.h"
#include "base/transport/socket/socket_priv.h"

#define SPARE_REQUESTS 16U // that any client may have beyond one for each of its connections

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

// The requests of such a client must leave the last descriptors to those of other clients.
static bool has_greedy_client(const struct transport *transport)
{
    return transport->greedy_quarters[RESOURCE_DESCRIPTORS] > 0;
}

static bool is_greedy(const struct transport *transport, const struct descriptor_waiter *waiter)
{
    return transport->holdings.cells[waiter->cell].is_greedy;
}

// Streams do not pass the listen queue, so one client's burst could take every descriptor before a
// census. Its requests wait in a queue of their own, and leave room for new clients.
static bool is_bulk(const struct transport *transport, uint16_t cell)
{
    const struct holder *holder = &transport->holdings.cells[cell];
    return holder->claims > holder->connections + SPARE_REQUESTS &&
           holder->claims > descriptors_per_account() / HOLDER_MINOR_PART;
}

static bool may_proceed(struct transport *transport, const struct descriptor_waiter *waiter,
                        uint64_t since_ns)
{
    if (waiter->is_bulk && (!TAILQ_EMPTY(&transport->waiters[false]) ||
                            transport_descriptor_room(transport, DESCRIPTORS_BULK) == 0))
        return false;
    const bool has_room =
        transport_descriptor_room(transport, DESCRIPTORS_WORK) > 0 ||
        (waiter->takes_idle && transport->idle_connections > 0 && !has_greedy_client(transport) &&
         transport_descriptor_room(transport, DESCRIPTORS_REUSE) > 0);
    transport->has_grant =
        descriptors_take_turn(DESCRIPTORS_WORK, has_room, since_ns, transport->now_ns);
    return transport->has_grant;
}

bool transport_await_descriptor(struct transport *transport, struct descriptor_waiter *waiter)
{
    CHECK(waiter->since_ns == 0);
    if (has_greedy_client(transport) && !is_greedy(transport, waiter) &&
        transport_descriptor_room(transport, DESCRIPTORS_ALL) > 0) {
        transport->has_grant = true;
        return false;
    }
    waiter->is_bulk = is_bulk(transport, waiter->cell);
    if (TAILQ_EMPTY(&transport->waiters[waiter->is_bulk])) {
        if (may_proceed(transport, waiter, transport->now_ns))
            return false;
        static struct log_limit limit = LOG_LIMIT(1, 60 * NANOSECONDS_PER_SECOND);
        log_limited(&limit, LOG_WARNING, "requests wait for file descriptors",
                    LOG_STRING("remedy", DESCRIPTORS_REMEDY));
    }
    waiter->since_ns = transport->now_ns;
    TAILQ_INSERT_TAIL(&transport->waiters[waiter->is_bulk], waiter, link);
    return true;
}

void transport_cancel_waiter(struct transport *transport, struct descriptor_waiter *waiter)
{
    if (waiter->since_ns)
        TAILQ_REMOVE(&transport->waiters[waiter->is_bulk], waiter, link);
    waiter->since_ns = 0;
}

static void serve_queue(struct transport *transport, bool bulk)
{
    for (struct descriptor_waiter *first; (first = TAILQ_FIRST(&transport->waiters[bulk]));) {
        const bool is_late = transport->now_ns >= first->since_ns + DESCRIPTOR_WAIT_NS;
        // A burst of connections can pass the limits before the census, and must then give way.
        const bool is_overfull =
            !bulk && descriptors_balance(&transport->descriptors, DESCRIPTORS_WORK, 0) < 0;
        first->is_refused = is_greedy(transport, first) && (is_late || is_overfull);
        if (!is_late && !first->is_refused && !may_proceed(transport, first, first->since_ns))
            return;
        transport_cancel_waiter(transport, first);
        first->resume(first);
    }
}

void transport_serve_waiters(struct transport *transport)
{
    serve_queue(transport, false);
    serve_queue(transport, true);
}
