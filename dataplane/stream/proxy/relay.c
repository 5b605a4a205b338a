#include "dataplane/stream/proxy/relay.h"

#include "base/os/clock.h"
#include "base/transport/accept/descriptor_queue.h"
#include "base/transport/socket/splice.h"
#include "base/transport/socket/unframed.h"

// Nothing reports the end of a socket that is not being read. io_uring cannot wait for it either,
// because the peer's FIN ends every poll. So the relay looks for it at this interval.
#define DEAD_CHECK_NS (5 * NANOSECONDS_PER_SECOND)
// After one side has failed, the other must take some of what it is owed within each such time.
#define DELIVERY_NS (60 * NANOSECONDS_PER_SECOND)

static struct relay_side *other(struct relay_side *side)
{
    struct relay *relay = side->relay;
    return &relay->sides[side == &relay->sides[0]];
}

static const struct connection_failure no_failure;

static void end(struct relay_side *side, enum relay_end how, struct connection_failure failure)
{
    struct relay *relay = side->relay;
    if (relay->ending)
        relay->ending(relay);
    for (uint32_t i = 0; i < 2; i++) {
        struct relay_side *it = &relay->sides[i];
        // Who said all it had may break for what it is told later: the other side gets the rest.
        if ((how == RELAY_FAILED || how == RELAY_DEAD) && !other(it)->finished)
            connection_break(it->connection);
        else
            connection_close(it->connection, how == RELAY_IDLE);
        it->connection = NULL;
    }
    relay->ended(relay, how, (uint32_t)(side - relay->sides), failure);
}

void relay_abort(struct relay *relay)
{
    end(&relay->sides[0], RELAY_IDLE, no_failure);
}

static void put_off(struct relay *relay)
{
    if (relay->idle_ns)
        connection_expire(relay->transport, relay->sides[0].connection,
                          transport_now_ns(relay->transport) + relay->idle_ns);
}

// The client's deadline is the idle time, and the server's is this check.
static void plan_dead_check(struct relay *relay)
{
    struct connection *member = relay->sides[1].connection;
    if (member->deadline_ns == 0)
        connection_expire(relay->transport, member,
                          transport_now_ns(relay->transport) + DEAD_CHECK_NS);
}

static bool is_read(const struct relay_side *side)
{
    return side->connection->receives && !side->finished;
}

// A side that has not finished may have unread bytes, which a live other side must get first.
static bool is_dead(struct relay_side *side)
{
    struct connection *to = other(side)->connection;
    return !is_read(side) && connection_has_ended(side->connection) &&
           ((side->finished && connection_unacknowledged(to) == 0) || connection_has_ended(to));
}

// A reset would discard what the other side's kernel has not acknowledged, and nothing reports that
// acknowledgement. So the relay looks for it at growing intervals.
static void fail_after_delivery(struct relay_side *side)
{
    struct relay *relay = side->relay;
    struct connection *to = other(side)->connection;
    const uint64_t now_ns = transport_now_ns(relay->transport);
    if (now_ns >= relay->delivery_ns && connection_progresses(to))
        relay->delivery_ns = now_ns + DELIVERY_NS;
    if (side->finished || now_ns >= relay->delivery_ns || connection_unacknowledged(to) == 0 ||
        connection_has_ended(to)) {
        end(side, RELAY_FAILED, relay->failure);
        return;
    }
    relay->wait_ms += (relay->wait_ms / 2) + 1;
    relay->wait_ms = MIN(relay->wait_ms, (uint32_t)(DEAD_CHECK_NS / NANOSECONDS_PER_MILLISECOND));
    connection_expire(relay->transport, relay->sides[1].connection,
                      now_ns + (relay->wait_ms * NANOSECONDS_PER_MILLISECOND));
    connection_receive(to, true); // a peer that is stuck in a send would never read
}

static void check_dead(struct relay *relay)
{
    struct relay_side *client = &relay->sides[0], *member = &relay->sides[1];
    if (client->has_failed || member->has_failed) {
        fail_after_delivery(client->has_failed ? client : member);
        return;
    }
    struct relay_side *dead = is_dead(client) ? client : is_dead(member) ? member : NULL;
    if (dead && dead->finished && !connection_has_error(dead->connection))
        end(dead, RELAY_FINISHED, no_failure);
    else if (dead)
        end(dead, RELAY_DEAD, (struct connection_failure){.fault = CONNECTION_RESET});
    else if (!is_read(client) || !is_read(member))
        plan_dead_check(relay);
}

static void connected(struct connection *connection)
{
}

// Accounts for bytes that the other side has been given. Large reads are followed by splices.
static void passed(struct connection *connection, uint32_t size)
{
    struct relay_side *side = connection->context;
    const struct connection *to = other(side)->connection;
    struct listener_counts *counts = *side->relay->counts;
    stats_add(side == side->relay->sides ? &counts->received_bytes : &counts->sent_bytes, size);
    side->bytes += size;
    connection->splices = size >= SPLICE_RUN_MIN && !side->inspect &&
                          connection_can_splice(connection) && connection_can_splice(to);
    if (connection_room(to) == 0 || to->blocked || connection_queued(to) >= WINDOW_MAX) {
        connection_receive(connection, false);
        plan_dead_check(side->relay);
    }
    put_off(side->relay);
}

static void received(struct connection *connection, struct piece piece)
{
    struct relay_side *side = connection->context;
    if (other(side)->has_failed) {
        buffer_release(transport_buffers(side->relay->transport), piece.buffer);
        return;
    }
    if (side->inspect)
        side->inspect(side, &piece);
    connection_send(other(side)->connection, &piece, 1);
    passed(connection, piece.size);
}

static struct connection *splice_target(struct connection *connection, uint64_t *size)
{
    const struct relay_side *to = other(connection->context);
    *size = WINDOW_MAX;
    return to->has_failed ? NULL : to->connection;
}

static uint32_t window(struct connection *connection)
{
    const struct relay_side *to = other(connection->context);
    return to->has_failed ? BUFFER_LARGE_SIZE : connection_window(to->connection, WINDOW_MAX);
}

static void sent(struct connection *connection)
{
    struct relay_side *side = connection->context;
    if (!other(side)->has_failed)
        connection_receive(other(side)->connection, true);
    put_off(side->relay);
}

static void finished(struct connection *connection)
{
    struct relay_side *side = connection->context;
    side->finished = true;
    if (other(side)->has_failed)
        return;
    if (other(side)->finished) {
        end(side, RELAY_FINISHED, no_failure);
        return;
    }
    connection_finish(other(side)->connection);
    plan_dead_check(side->relay);
}

static void failed(struct connection *connection, enum connection_fault fault)
{
    struct relay_side *side = connection->context;
    if (other(side)->has_failed) {
        end(other(side), RELAY_FAILED, side->relay->failure);
        return;
    }
    side->has_failed = true;
    side->relay->wait_ms = 0;
    side->relay->delivery_ns = transport_now_ns(side->relay->transport) + DELIVERY_NS;
    side->relay->failure = connection_failure_of(connection, fault);
    fail_after_delivery(side);
}

static void expired(struct connection *connection)
{
    struct relay_side *side = connection->context;
    if (side == &side->relay->sides[1]) {
        check_dead(side->relay);
        return;
    }
    bool goes_on = !side->has_failed && connection_progresses(connection);
    if ((!other(side)->has_failed && connection_progresses(other(side)->connection)) || goes_on)
        put_off(side->relay);
    else
        end(side, RELAY_IDLE, no_failure);
}

static const struct connection_user relay_user = {
    .connected = connected,
    .received = received,
    .window = window,
    .splice_target = splice_target,
    .spliced = passed,
    .finished = finished,
    .sent = sent,
    .failed = failed,
    .expired = expired,
};

void relay_start(struct relay *relay, struct connection *client, struct connection *member)
{
    relay->sides[0] = (struct relay_side){.relay = relay, .connection = client};
    relay->sides[1] = (struct relay_side){.relay = relay, .connection = member};
    for (uint32_t i = 0; i < 2; i++) {
        connection_use(relay->sides[i].connection, &relay_user, &relay->sides[i]);
        connection_expire(relay->transport, relay->sides[i].connection, 0); // of who had it before
        connection_mark_unframed(relay->sides[i].connection);
        connection_settle(relay->sides[i].connection);
        relay->sides[i].connection->drains = true;
        connection_receive(relay->sides[i].connection, true);
    }
    put_off(relay);
}
