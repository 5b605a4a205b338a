// Moves received bytes from one socket to another without copying them (decision 74).
#include <unistd.h>

#include "base/transport/socket_priv.h"

// What the target does not take is read into buffers, which are reserved beforehand.
#define RUN_BUFFERS 4U

bool connection_can_splice(const struct connection *connection)
{
    return connection->ops == &socket_ops &&
           !((const struct socket_connection *)connection)->transport->splicer.is_unsupported;
}

// Spliced bytes would overtake queued ones.
static bool is_idle(const struct socket_connection *target)
{
    return target->stage == STAGE_OPEN && target->base.queued_pieces == 0 && !target->finish_wanted;
}

// Empties the pipe into the inbox. Returns how many of the buffers that takes.
static uint32_t receive_rest(struct socket_connection *self, struct buffer *const *buffers,
                             size_t size)
{
    uint32_t count = 0;
    for (; size > 0; count++) {
        uint32_t part = size < BUFFER_LARGE_SIZE ? (uint32_t)size : BUFFER_LARGE_SIZE;
        CHECK(count < RUN_BUFFERS && buffers[count]);
        CHECK(read(self->transport->splicer.pipe[0], buffers[count]->data, part) == part);
        socket_put_in_inbox(self, buffers[count], part);
        size -= part;
    }
    return count;
}

bool socket_splice(struct socket_connection *self)
{
    struct transport *transport = self->transport;
    struct connection *base = &self->base;
    if (!base->receives || self->inbox || self->stage != STAGE_OPEN)
        return false;
    uint64_t size = 0;
    struct connection *to = base->user->splice_target(base, &size);
    const struct socket_connection *target = (const struct socket_connection *)to;
    if (!to || to->ops != &socket_ops || !is_idle(target))
        return false;
    struct buffer *buffers[RUN_BUFFERS] = {NULL};
    uint32_t count = 0;
    while (count < RUN_BUFFERS && (buffers[count] = buffer_take(transport->buffers, BUFFER_LARGE)))
        count++;
    uint64_t capacity = (uint64_t)count * BUFFER_LARGE_SIZE;
    size_t sent = 0;
    size_t received = splicer_relay(&transport->splicer, self->fd, target->fd,
                                    size < capacity ? size : capacity, &sent);
    for (uint32_t i = receive_rest(self, buffers, received - sent); i < count; i++)
        buffer_release(transport->buffers, buffers[i]);
    transport->counters.received_bytes += sent;
    transport->counters.sent_bytes += sent;
    if (sent > 0)
        base->user->spliced(base, (uint32_t)sent);
    return received > 0;
}
