// Handshakes with clients wait here for their turn. One step of a handshake takes as long as
// dozens of requests, so a worker runs only a few steps between two rounds of other I/O.
//
// Reusing key shares would be cheaper, but weakens forward secrecy. Threads for signatures would
// take the CPUs of other workers.
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "base/os/clock.h"

// A longer wait means overload. In order of arrival, every client would then wait until it gives up
// or times out, so the newest one goes first.
#define HANDSHAKE_OVERDUE_NS NANOSECONDS_PER_SECOND

struct transport;

// Embedded in a connection.
struct handshake_step {
    struct handshake_step *next, *previous; // `next` is NULL unless the step is queued
    void (*run)(struct handshake_step *step);
    // From this time on, newer first steps overtake this one. 0: never, for a step without a
    // timeout.
    uint64_t overdue_ns;
};

struct handshake_queue {
    // The heads of two rings. A client whose ClientHello is answered does not wait behind new ones.
    struct handshake_step first_steps, later_steps;
    uint32_t count;
};

struct handshake_queue *transport_handshakes(struct transport *transport);

void handshake_queue_init(struct handshake_queue *queue);
// The step must not be queued.
void handshake_queue_add(struct handshake_queue *queue, struct handshake_step *step, bool is_first);
// Removes the step if it is queued.
void handshake_queue_remove(struct handshake_queue *queue, struct handshake_step *step);

// Runs at least one step, and further ones for as long as the iteration that began at `began_ns`
// has taken until now. Handshakes thus get half of a busy worker.
void handshake_queue_run(struct handshake_queue *queue, uint64_t began_ns);
