#include "dataplane/stream/files/gate.h"

enum error gates_init(struct gates *gates, uint32_t tickets)
{
    *gates = (struct gates){.buckets = {NULL}};
    return pool_init(&gates->pool, tickets, sizeof(struct gate));
}

void gates_fini(struct gates *gates)
{
    if (gates->pool.objects)
        pool_fini(&gates->pool);
}

static struct gate **find(struct gates *gates, uint64_t key)
{
    struct gate **at = &gates->buckets[key % GATE_BUCKETS];
    while (*at && (*at)->key != key)
        at = &(*at)->next;
    return at;
}

bool gate_enter(struct gates *gates, uint64_t key, uint32_t limit, struct gate_ticket *ticket,
                uint64_t now_ns)
{
    CHECK(!ticket->gate && limit > 0);
    struct gate **at = find(gates, key), *gate = *at;
    if (!gate) {
        uint32_t number = pool_acquire(&gates->pool);
        CHECK(number != POOL_NONE);
        gate = *at = pool_at(&gates->pool, number);
        *gate = (struct gate){.key = key, .moved_ns = now_ns};
        TAILQ_INIT(&gate->queue);
    }
    *ticket = (struct gate_ticket){.gate = gate, .waits = gate->taken >= limit};
    if (ticket->waits)
        TAILQ_INSERT_TAIL(&gate->queue, ticket, link);
    else
        gate->taken++;
    return !ticket->waits;
}

struct gate_ticket *gate_leave(struct gates *gates, struct gate_ticket *ticket, uint64_t now_ns)
{
    struct gate *gate = ticket->gate;
    if (!gate)
        return NULL;
    ticket->gate = NULL;
    if (ticket->waits) {
        TAILQ_REMOVE(&gate->queue, ticket, link);
        ticket->waits = false;
        return NULL;
    }
    gate->moved_ns = now_ns;
    struct gate_ticket *next = TAILQ_FIRST(&gate->queue);
    if (next) {
        TAILQ_REMOVE(&gate->queue, next, link);
        next->waits = false;
    } else if (--gate->taken == 0) {
        *find(gates, gate->key) = gate->next;
        pool_release(&gates->pool, pool_index(&gates->pool, gate));
    }
    return next;
}
