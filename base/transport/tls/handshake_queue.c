#include "base/transport/tls/handshake_queue.h"

#include <stddef.h>

#include "base/check.h"
#include "base/number.h"

// The time for steps in an otherwise idle iteration.
#define BUDGET_MIN_NS (200ULL * NANOSECONDS_PER_MICROSECOND)

void handshake_queue_init(struct handshake_queue *queue)
{
    *queue = (struct handshake_queue){.count = 0};
    queue->first_steps.next = queue->first_steps.previous = &queue->first_steps;
    queue->later_steps.next = queue->later_steps.previous = &queue->later_steps;
}

void handshake_queue_add(struct handshake_queue *queue, struct handshake_step *step, bool is_first)
{
    struct handshake_step *head = is_first ? &queue->first_steps : &queue->later_steps;
    CHECK(!step->next);
    step->next = head;
    step->previous = head->previous;
    head->previous = step->previous->next = step;
    queue->count++;
}

void handshake_queue_remove(struct handshake_queue *queue, struct handshake_step *step)
{
    if (!step->next)
        return;
    step->next->previous = step->previous;
    step->previous->next = step->next;
    step->next = NULL;
    queue->count--;
}

static struct handshake_step *next_first_step(const struct handshake_queue *queue, uint64_t now_ns)
{
    struct handshake_step *oldest = queue->first_steps.next;
    bool is_overdue = oldest->overdue_ns > 0 && oldest->overdue_ns <= now_ns;
    return is_overdue ? queue->first_steps.previous : oldest;
}

// Returns false if `step` is the head of an empty ring.
static bool run_step(struct handshake_queue *queue, struct handshake_step *step)
{
    if (step->next == step)
        return false;
    handshake_queue_remove(queue, step);
    step->run(step);
    return true;
}

void handshake_queue_run(struct handshake_queue *queue, uint64_t began_ns)
{
    uint64_t now_ns = clock_monotonic_ns(), budget_ns = now_ns - began_ns;
    budget_ns = MAX(BUDGET_MIN_NS, budget_ns);
    uint64_t until_ns = now_ns + budget_ns;
    // Each ring runs at least one step, so neither can starve the other.
    while (run_step(queue, queue->later_steps.next) && clock_monotonic_ns() < until_ns)
        ;
    while (run_step(queue, next_first_step(queue, began_ns)) && clock_monotonic_ns() < until_ns)
        ;
}
