// Memory for answers. Most do with what is left of their request's; the others share a limit. Who
// would begin above half of it waits until others have ended: so there is always some left to end
// with, and nobody is refused because many ask at once.
#include <stdlib.h>

#include "base/containers/link.h"
#include "base/log.h"
#include "storage/kafka/request/response.h"

struct memory_piece {
    struct memory_piece *next;
    uint32_t size;
    uint64_t bytes[];
};

static void *add_piece(struct broker_exchange *exchange, size_t size, uint64_t limit)
{
    struct broker_context *broker = exchange->broker;
    if (size > BROKER_MEMORY_MAX - exchange->more_size)
        return NULL;
    bool starves = broker->memory.bytes + size > limit;
    struct memory_piece *piece = starves ? NULL : calloc(1, sizeof(*piece) + size);
    exchange->starves |= starves;
    if (!piece)
        return NULL;
    exchange->more_size += (uint32_t)size;
    broker->memory.bytes += size;
    piece->size = (uint32_t)size;
    piece->next = exchange->more;
    exchange->more = piece;
    return piece->bytes;
}

void *memory_lend(struct broker_context *broker, struct broker_exchange *exchange, size_t size)
{
    exchange->broker = broker;
    return add_piece(exchange, size, BROKER_MEMORY_ALL / 2);
}

void *broker_take(struct broker_exchange *exchange, size_t size)
{
    struct kafka_arena *arena = &exchange->arena;
    size = (size + 7) / 8 * 8;
    if (size > arena->left)
        return add_piece(exchange, size, BROKER_MEMORY_ALL / (exchange->has_begun ? 1 : 2));
    void *taken = arena->next;
    arena->next += size;
    arena->left -= size;
    return memset(taken, 0, size);
}

void *broker_copies(struct broker_exchange *exchange, const void *value, size_t size, size_t count)
{
    uint8_t *items = count > SIZE_MAX / size ? NULL : broker_take(exchange, size * count);
    for (size_t i = 0; items && i < count; i++)
        memcpy(items + i * size, value, size);
    return items;
}

struct span broker_copy(struct broker_exchange *exchange, struct span bytes)
{
    void *copy = bytes.data ? broker_take(exchange, bytes.size) : NULL;
    return copy ? span_of(memcpy(copy, bytes.data, bytes.size), bytes.size) : span_of(NULL, 0);
}

// Gives back what was taken since then.
static void give_back(struct broker_exchange *exchange, const struct memory_piece *since)
{
    while (exchange->more != since) {
        struct memory_piece *piece = exchange->more;
        exchange->more = piece->next;
        exchange->more_size -= piece->size;
        exchange->broker->memory.bytes -= piece->size;
        free(piece);
    }
}

void memory_begin(struct broker_exchange *exchange)
{
    exchange->output = (struct kafka_output){.piece_count = 0};
    exchange->state = NULL;
    exchange->has_begun = exchange->starves = false;
    exchange->lent = exchange->more;
    exchange->unused = exchange->arena;
}

static void explain(const struct broker_context *broker)
{
    static struct log_limit limit = LOG_LIMIT(1, 60ull * NANOSECONDS_PER_SECOND);
    log_limited(&limit, LOG_WARNING, "Kafka requests are delayed: response memory is exhausted",
                LOG_UINT("bytes", broker->memory.bytes),
                LOG_STRING("remedy", "configure clients to request fewer partitions at once"));
}

// In order: who was asked again comes first.
bool memory_wait(struct broker_exchange *exchange)
{
    struct broker_context *broker = exchange->broker;
    struct broker_exchange **at = &broker->memory.waiting;
    if (!exchange->starves || exchange->has_begun)
        return false;
    explain(broker);
    give_back(exchange, exchange->lent);
    exchange->arena = exchange->unused;
    while (*at && !exchange->has_waited)
        at = &(*at)->next;
    broker->memory.waited += !exchange->has_waited;
    exchange->waits = exchange->has_waited = true;
    exchange->next = *at;
    *at = exchange;
    return true;
}

bool memory_cancel(struct broker_exchange *exchange)
{
    if (!exchange->waits)
        return false;
    LINK_FIND_AND_REMOVE(exchange, &exchange->broker->memory.waiting);
    exchange->waits = false;
    return true;
}

void memory_look(struct timer *timer, uint64_t now_ns, void *context)
{
    struct broker_context *broker = CONTAINER_OF(timer, struct broker_context, memory.look);
    struct broker_exchange *exchange = NULL;
    broker->now_ns = now_ns;
    while (broker->memory.waiting && broker->memory.waiting != exchange) {
        exchange = broker->memory.waiting;
        memory_cancel(exchange);
        memory_begin(exchange);
        broker->memory.retry(broker->memory.owner, exchange);
    }
}

// Who waits is asked again later: this one may belong to a client that is just being closed.
void memory_end(struct broker_exchange *exchange)
{
    struct broker_context *broker = exchange->broker;
    if (!exchange->more)
        return;
    give_back(exchange, NULL);
    if (broker->memory.is_gone)
        memory_leave(broker);
    else if (broker->memory.waiting)
        timer_start(broker->options.timers, &broker->memory.look, broker->now_ns);
}

void memory_leave(struct broker_context *broker)
{
    broker->memory.is_gone = true;
    if (broker->memory.bytes == 0)
        free(broker);
}
