// Estimates what one more request would cost at a server: peak EWMA, as in Finagle's balancer. The
// average latency jumps to a higher sample at once and decays by half in each half-life. The cost
// is that average times the number of requests that the server would then have.
//
// Two corrections keep a broken server from looking like the best one:
//  - A failure never lowers the average, and the cost is divided by the share of successes.
//  - A server that hangs produces no samples, so its average would only decay. While it is silent,
//    the length of the silence counts as its latency. Each unanswered request can at most double
//    the average in this way, so that a single long poll does not make a server look dead.
//
// One struct per server and worker. Zero means that nothing is known.
//
// In a simulation, peak EWMA matched fewest-outstanding with healthy servers, and had the lowest
// p99 with slow ones. Prequal's hot-cold rule needs probes that ordinary servers do not answer.
// Without them its data is stale, and it overloads whichever server was fastest.
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "dataplane/resilience/outcome.h"

struct latency {
    uint64_t updated_ns;
    uint64_t silent_ns;   // start of the first unanswered request
    float average_ns;     // at updated_ns; 0: unknown
    float failures;       // recent share of failures, 0 to 1, at updated_ns
    uint32_t outstanding; // requests and tunnels that have not ended
    uint32_t awaiting;    // outstanding requests without a response header
    uint32_t unanswered;  // awaiting requests that began after the server's latest response
};

// A request passes through latency_begin(), latency_end_wait() and latency_end(), in this order.
static inline void latency_begin(struct latency *latency, uint64_t now_ns)
{
    latency->outstanding++;
    latency->awaiting++;
    if (latency->unanswered++ == 0)
        latency->silent_ns = now_ns;
}

// The response header has arrived (`responded`), or the request has ended without one.
void latency_end_wait(struct latency *latency, bool responded);
void latency_end(struct latency *latency);

// Records how long a request waited for its outcome.
void latency_sample(struct latency *latency, uint64_t half_life_ns, enum outcome outcome,
                    uint64_t elapsed_ns, uint64_t now_ns);

// Returns the cost in nanoseconds, for balance_costs. While nothing is known about a server, its
// first request costs nothing, and a second one costs more than at any known server.
uint64_t latency_cost(const struct latency *latency, uint64_t half_life_ns, uint64_t now_ns);

// Adds one worker's estimate to that of the node, which begins as {.silent_ns = now_ns}. The counts
// add up, and the latest average wins. `responded_ns` is the latest response to any worker.
void latency_merge(struct latency *sum, const struct latency *part, uint64_t responded_ns,
                   uint64_t now_ns);
// Makes a worker's next sample continue the node's average.
void latency_adopt(struct latency *latency, const struct latency *sum, uint64_t responded_ns);
