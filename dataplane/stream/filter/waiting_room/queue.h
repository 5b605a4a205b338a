// The queue of a waiting room, as a pure core. Visitors take consecutive numbers, and the clock
// calls one number in each interval, so the queue stores nothing about a visitor.
//
// It has no pointers and no locks, so processes can share it and may die at any point. One thread
// sets the rate, and any thread may call the other functions. A queue starts as zeros.
#pragma once

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

struct queue_schedule {
    _Atomic uint64_t since_ns; // when the rate was set
    _Atomic uint64_t base;     // the last number that had been called then
    _Atomic uint64_t interval_ns;
};

struct visitor_queue {
    _Atomic uint64_t next;    // the lowest number that has not been taken
    _Atomic uint32_t current; // its lowest bit selects the schedule
    struct queue_schedule schedules[2];
};

struct queue_place {
    uint64_t number;
    uint64_t turn_ns; // when the number is called, or was called
};

// Must precede the other functions. Waiting visitors keep their order, and advance at the new rate.
void visitor_queue_set_rate(struct visitor_queue *queue, uint64_t interval_ns, uint64_t now_ns);

// Continues at `now_ns` where the queue stood at `before_ns`, after the clock was set back.
void visitor_queue_rewind(struct visitor_queue *queue, uint64_t before_ns, uint64_t now_ns);

// Takes the last place. An idle queue has `burst` places whose turn is `now_ns`. Returns false, and
// takes none, if the turn would be more than `max_wait_ns` away.
bool visitor_queue_join(struct visitor_queue *queue, uint32_t burst, uint64_t max_wait_ns,
                        uint64_t now_ns, struct queue_place *place);

// Returns the turn of a place that had to wait, at the current rate.
uint64_t visitor_queue_turn_ns(const struct visitor_queue *queue, struct queue_place place);

// Returns the number of places that have been taken and not yet called.
uint64_t visitor_queue_length(const struct visitor_queue *queue, uint64_t now_ns);
