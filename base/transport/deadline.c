// The deadline of a connection of any layer.
#include "base/containers/container.h"
#include "base/transport/transport_priv.h"

#define DELAY_MASK     ((1U << 30) - 1)
#define EXTENSIONS_MAX 3U

struct delay_mark transport_mark(const struct transport *transport)
{
    return (struct delay_mark){transport->delay_ms & DELAY_MASK, EXTENSIONS_MAX};
}

bool transport_extend(const struct transport *transport, struct delay_mark *mark,
                      uint64_t *deadline_ns)
{
    if (mark->extensions == 0)
        return false;
    uint32_t delay_ms = (transport->delay_ms - (uint32_t)mark->delay_ms) & DELAY_MASK;
    *deadline_ns += delay_ms * NANOSECONDS_PER_MILLISECOND;
    *mark = (struct delay_mark){transport->delay_ms & DELAY_MASK, (mark->extensions - 1U) & 3U};
    return *deadline_ns > transport->now_ns;
}

static void expired(struct timer *timer, uint64_t now_ns, void *context)
{
    struct connection *connection = CONTAINER_OF(timer, struct connection, timer);
    struct transport *transport = context;
    if (connection->deadline_ns == 0)
        return;
    if (connection->deadline_ns > now_ns ||
        transport_extend(transport, &connection->mark, &connection->deadline_ns)) {
        timer_start(&transport->timers, timer, connection->deadline_ns);
        return;
    }
    connection->deadline_ns = 0;
    if (connection->user)
        connection->user->expired(connection);
    else if (connection_progresses(connection))
        connection_expire(transport, connection, now_ns + CONNECTION_DRAIN_NS);
    else
        connection->ops->close(connection, true); // it has lingered long enough
}

void connection_init_timer(struct connection *connection)
{
    timer_init(&connection->timer, expired);
}

void connection_expire(struct transport *transport, struct connection *connection,
                       uint64_t deadline_ns)
{
    struct timer *timer = &connection->timer;
    connection->deadline_ns = deadline_ns;
    connection->mark.extensions = 0;
    // A timer that fires before looks again then.
    if (deadline_ns &&
        (!timer_is_running(timer) || deadline_ns < timer->tick * transport->timers.tick_ns))
        timer_start(&transport->timers, timer, deadline_ns);
}

void connection_await(struct transport *transport, struct connection *connection,
                      uint64_t deadline_ns)
{
    connection_expire(transport, connection, deadline_ns);
    connection->mark = transport_mark(transport);
}
