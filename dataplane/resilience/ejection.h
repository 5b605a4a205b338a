// Passive outlier ejection, as Envoy's outlier detection has it: a member that does worse than the
// others of its pool gets no requests for a while. It is ejected at once after several errors in a
// row; and at each review, if its share of successes since the last one is below the mean of all by
// so many standard deviations. Each time it is ejected for longer; a review in which it stood by
// brings that down again.
//
// Where a breaker looks at one member alone, this looks at the pool: at most a part of it is ever
// ejected, and nobody while half of the others fail, too. For then it is not their own fault: of a
// pool that is overloaded, each member taken away overloads the rest, and it would stay down.
//
// One struct a pool and one a member. Zero members are healthy ones.
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "dataplane/resilience/outcome.h"

// From the configuration. What is 0 never ejects.
struct ejection_limits {
    uint32_t errors_in_row;
    uint32_t deviations_percent; // 190: 1.9 standard deviations below the mean
    uint32_t requests_min;       // since the last review, for a member's share to count
    uint32_t members_min;        // so many must have that, for a comparison
    uint32_t ejected_percent_max;
    uint64_t ejected_ns; // at first; then twice, three times as long...
    uint64_t ejected_ns_max;
};

struct ejection_member {
    uint64_t until_ns;  // while ejected
    uint32_t requests;  // since the last review
    uint32_t successes; // of them
    uint32_t errors_in_row;
    uint16_t times; // ejected, less the reviews in which it was not
    bool ejected;
};

struct ejection {
    struct ejection_member *members; // borrowed
    uint32_t count;
    uint32_t ejected;
    uint32_t erring; // whose last request failed
};

// X(name, text), for logs and the labels of counters.
#define EJECTION_REASON_LIST(X)                       \
    X(EJECTION_UNCHANGED, "unchanged")                \
    X(EJECTION_ERRORS_IN_ROW, "errors in a row")      \
    X(EJECTION_SUCCESS_RATE, "worse than the others") \
    X(EJECTION_OVER, "ejection time elapsed")         \
    X(EJECTION_WELL, "health check passed")

enum ejection_reason {
#define EJECTION_ENUMERATOR(name, text) name,
    EJECTION_REASON_LIST(EJECTION_ENUMERATOR)
#undef EJECTION_ENUMERATOR
};

const char *ejection_reason_text(enum ejection_reason reason);

// A request at member `index` ended. EJECTION_UNCHANGED, or why it is now ejected.
enum ejection_reason ejection_end(struct ejection *ejection, const struct ejection_limits *limits,
                                  uint32_t index, enum outcome outcome, uint64_t now_ns);

// Looks at all members, each 10 seconds or so: readmits those whose time is over, and ejects those
// who do worse than the others. `reasons[i]` is EJECTION_UNCHANGED, or what happened to member i.
void ejection_review(struct ejection *ejection, const struct ejection_limits *limits,
                     uint64_t now_ns, enum ejection_reason *reasons);

// Counts several successes at once.
void ejection_add_successes(struct ejection *ejection, uint32_t index, uint32_t count);

// Ends the ejection of a server that passes its health check again. Returns EJECTION_UNCHANGED or
// EJECTION_WELL.
enum ejection_reason ejection_readmit(struct ejection *ejection, uint32_t index);

// Member `index`, which is new, is the one that another pool knew as `before`.
void ejection_take_over(struct ejection *ejection, uint32_t index,
                        const struct ejection_member *before);
