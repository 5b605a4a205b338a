// Decides whether a request that failed at one server is sent to another.
//
// If no connection was established, the request has not run. It fails over at once, whatever its
// method, and uses up neither an attempt nor the budget.
//
// If the server may have received the request, a retry could run it twice. It must be idempotent
// (RFC 9110 section 9.2.2), the client must have no part of a response, and attempts, time and
// budget must remain. After a response timeout the server is probably still working on it, so that
// retry is opt-in. A request is never at two servers at once.
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "base/hash/random.h"
#include "dataplane/resilience/budget.h"
#include "dataplane/resilience/outcome.h"

struct retry_limits {
    uint32_t tries; // servers that may receive the request; 1 also disables connection failover
    uint64_t delay_ns;
    uint64_t delay_ns_max;
    bool after_timeout; // a response timeout may be retried
};

// The state of a request after a failed attempt.
struct retry_facts {
    enum outcome outcome;
    uint32_t tries;       // servers that have received the request, including this one
    bool idempotent;      // by its method
    bool sent;            // part of the request may have reached this server
    bool kept;            // everything that was sent is still buffered
    bool answered;        // part of the response went to the client
    bool client_closed;   // the client has closed its sending side
    uint64_t deadline_ns; // or DEADLINE_NONE
};

enum retry_verdict {
    RETRY_AGAIN,
    RETRY_NOT_NEEDED,   // the attempt did not fail
    RETRY_NOT_POSSIBLE, // the client has part of the response
    RETRY_NOT_SAFE,     // not idempotent, and the server may have received it
    RETRY_NOT_KEPT,     // the request body was too large to buffer
    RETRY_NOT_WANTED,   // the client has probably gone
    RETRY_TIMED_OUT,    // the server may still be working on it
    RETRY_NO_TRIES,
    RETRY_NO_TIME,
    RETRY_NO_BUDGET,
};

// With RETRY_AGAIN, `*at_ns` is the time of the next attempt.
enum retry_verdict retry_decide(const struct retry_facts *facts, const struct retry_limits *limits,
                                struct budget *budget, const struct budget_limits *budget_limits,
                                struct random *random, uint64_t now_ns, uint64_t *at_ns);
