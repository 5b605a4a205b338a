// Simulates a node's backend, with default settings, while servers fail. The proxy's own server
// selection and retry code runs; the clock, the clients and the servers are simulated. A run
// depends only on its scenario.
#pragma once

#include <stdbool.h>
#include <stdint.h>

#define OUTAGE_SERVERS_MAX 10u

enum outage_pattern {
    OUTAGE_REFUSED,
    OUTAGE_BLACK_HOLED, // connection attempts time out
    OUTAGE_FLAPPING,    // refuses for two seconds, serves for two seconds
    OUTAGE_ROLLING,     // all servers take turns to be among those that refuse, 15 s each
    OUTAGE_SLOW,        // responds after two seconds
    OUTAGE_RESET,       // accepts the connection, then resets it
    OUTAGE_STATUS_503,
    OUTAGE_STATUS_500,
    OUTAGE_HANGING,    // accepts requests and never responds
    OUTAGE_GIVEN_UP,   // the same, and clients leave after five seconds
    OUTAGE_BAD_URL,    // every server responds with 503 to one URL, which half of the requests have
    OUTAGE_LONG_POLLS, // every server holds half of the requests for 25 s
    OUTAGE_PATTERNS,
};

struct outage {
    enum outage_pattern pattern;
    const char *balancer;
    bool tcp;
    uint32_t workers; // each request arrives at a random one
    uint32_t servers, broken;
    bool weighted;       // the weights are 1, 2, 3 and so on; otherwise all are 1
    uint32_t rate;       // requests per second
    uint32_t duration_s; // of the fault; as much time follows it
    uint64_t seed;
};

// Counts of requests, by the time at which they began. The bad URL's requests are not counted.
struct outage_result {
    uint32_t requests, failed;           // during the fault
    uint32_t late_requests, late_failed; // in its second half
    uint32_t failed_outside;             // before or after the fault
    uint32_t repeated;                   // times that a request was received again
    uint32_t repeated_on_same;           // by a server that had received it before
    uint32_t moved;                      // served by another server than the client's first request
    uint32_t servers_used_after;         // servers that served a request after the fault
    uint32_t served[OUTAGE_SERVERS_MAX]; // in the whole run, by server
};

struct outage_result outage_run(const struct outage *outage);
