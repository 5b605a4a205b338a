// Counting semaphores by key, each with a queue in order of arrival. A gate exists only while one
// of its slots is taken. One thread owns a table.
#pragma once

#include <stdbool.h>
#include <sys/queue.h>

#include "base/containers/pool.h"

#define GATE_BUCKETS 256U

// Embedded in what passes a gate.
struct gate_ticket {
    struct gate *gate;             // in which it has a slot or waits; NULL: none
    TAILQ_ENTRY(gate_ticket) link; // in the queue
    bool waits;
};

struct gate {
    struct gate *next; // in its bucket
    TAILQ_HEAD(, gate_ticket) queue;
    uint64_t key;
    uint64_t moved_ns; // when it was created, or a slot last became free
    uint32_t taken;    // slots
};

struct gates {
    struct pool pool;
    struct gate *buckets[GATE_BUCKETS];
};

// `tickets` is the most that are in use at once. ERROR_NO_MEMORY.
enum error gates_init(struct gates *gates, uint32_t tickets);
void gates_fini(struct gates *gates); // also of a zeroed struct

// Takes a slot and returns true, or queues the ticket if `limit` slots are taken. `key` is a hash.
bool gate_enter(struct gates *gates, uint64_t key, uint32_t limit, struct gate_ticket *ticket,
                uint64_t now_ns);

// Gives up the ticket's slot or its place in the queue. Returns the ticket that gets the slot, or
// NULL.
struct gate_ticket *gate_leave(struct gates *gates, struct gate_ticket *ticket, uint64_t now_ns);
