#include "dataplane/stream/filter/waiting_room/queue.h"

#include "base/check.h"
#include "base/number.h"

#define FIRST_BASE (UINT64_C(1) << 32) // leaves numbers below it for the first burst
#define NEVER_NS   (UINT64_C(1) << 63) // a duration can be added to it without overflow

struct schedule {
    uint64_t since_ns, base, interval_ns;
};

// A reader could mix two schedules only if it slept through two changes of the rate.
static struct schedule read_schedule(const struct visitor_queue *queue)
{
    const struct queue_schedule *shared = &queue->schedules[queue->current & 1];
    return (struct schedule){shared->since_ns, shared->base, shared->interval_ns};
}

static uint64_t last_called(struct schedule schedule, uint64_t now_ns)
{
    CHECK(schedule.interval_ns > 0);
    uint64_t elapsed_ns = now_ns > schedule.since_ns ? now_ns - schedule.since_ns : 0;
    return schedule.base + (elapsed_ns / schedule.interval_ns);
}

static uint64_t turn_of(struct schedule schedule, uint64_t number)
{
    uint64_t ns;
    bool overflows = __builtin_mul_overflow(number - schedule.base, schedule.interval_ns, &ns) ||
                     __builtin_add_overflow(ns, schedule.since_ns, &ns);
    return overflows || ns > NEVER_NS ? NEVER_NS : ns;
}

static void write_schedule(struct visitor_queue *queue, struct schedule schedule)
{
    struct queue_schedule *spare = &queue->schedules[~queue->current & 1];
    spare->since_ns = schedule.since_ns;
    spare->base = schedule.base;
    spare->interval_ns = schedule.interval_ns;
    queue->current++;
}

void visitor_queue_set_rate(struct visitor_queue *queue, uint64_t interval_ns, uint64_t now_ns)
{
    CHECK(interval_ns > 0);
    struct schedule old = read_schedule(queue);
    if (old.interval_ns == interval_ns)
        return;
    uint64_t base = old.interval_ns > 0 ? last_called(old, now_ns) : FIRST_BASE;
    write_schedule(queue, (struct schedule){now_ns, base, interval_ns});
}

void visitor_queue_rewind(struct visitor_queue *queue, uint64_t before_ns, uint64_t now_ns)
{
    struct schedule old = read_schedule(queue);
    uint64_t base = last_called(old, before_ns);
    write_schedule(queue, (struct schedule){now_ns, base, old.interval_ns});
}

bool visitor_queue_join(struct visitor_queue *queue, uint32_t burst, uint64_t max_wait_ns,
                        uint64_t now_ns, struct queue_place *place)
{
    CHECK(burst > 0);
    struct schedule schedule = read_schedule(queue);
    uint64_t called = last_called(schedule, now_ns);
    uint64_t oldest = called + 1 - burst; // earlier numbers were called in vain, and are lost
    uint64_t next = queue->next;
    do {
        place->number = MAX(next, oldest);
        place->turn_ns = place->number > called ? turn_of(schedule, place->number) : now_ns;
        if (place->turn_ns - now_ns > max_wait_ns)
            return false;
    } while (!atomic_compare_exchange_weak(&queue->next, &next, place->number + 1));
    return true;
}

uint64_t visitor_queue_turn_ns(const struct visitor_queue *queue, struct queue_place place)
{
    struct schedule schedule = read_schedule(queue);
    if (place.number > schedule.base)
        return turn_of(schedule, place.number);
    // It was called at an earlier rate, which is no longer known.
    return MIN(place.turn_ns, schedule.since_ns);
}

uint64_t visitor_queue_length(const struct visitor_queue *queue, uint64_t now_ns)
{
    uint64_t first = last_called(read_schedule(queue), now_ns) + 1, next = queue->next;
    return next > first ? next - first : 0;
}
