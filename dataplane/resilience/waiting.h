// Where requests wait while all members of a pool are full. The queue is bounded in number and in
// time, and knows three priorities: the important are served first, and who is pushed out of a full
// queue is of the least important. So that these do not starve, each priority has its turn after
// others were served before it so many times. Within a priority clients take turns, by a hash of
// who they are, so that one with a thousand requests does not delay one with a single one.
//
// A queue whose waits have been long for a while is a standing queue: many requests are served
// after their clients have given up. Requests may then wait only a short time, and the newest are
// served first (Maurer, "Fail at scale", ACM Queue, 2015; CoDel, Nichols and Jacobson, 2012).
// A queue that loses hardly any request is never a standing one, because it serves all in time.
//
// Entries lie in the requests. Every operation takes bounded time. All zeros is an empty queue.
#pragma once

#include <stdbool.h>
#include <stdint.h>

#define WAITING_LANES 16u // of clients whose hashes are alike, a priority
#define WAITING_NEVER UINT64_MAX

// So many requests that are more important are served before a priority has its turn.
#define WAITING_PASSED_MAX 8u

enum waiting_priority {
    WAITING_HIGH,
    WAITING_NORMAL,
    WAITING_LOW,
    WAITING_PRIORITIES,
};

// From the configuration.
struct waiting_limits {
    uint32_t entries;
    uint64_t time_ns[WAITING_PRIORITIES];
    uint64_t standing_ns;      // waits stay long for this time: a standing queue
    uint64_t standing_time_ns; // a wait is long from here on; the limit in a standing queue
};

struct waiting_entry;

enum waiting_list_of {
    WAITING_BY_PRIORITY,
    WAITING_BY_LANE,
    WAITING_LISTS,
};

struct waiting_entry {
    struct {
        struct waiting_entry *older, *newer;
    } links[WAITING_LISTS];
    uint64_t since_ns; // set by the caller: when the request began to wait, in any queue
    uint8_t priority;
    uint8_t lane;
};

struct waiting_list {
    struct waiting_entry *oldest, *newest; // borrowed
};

struct waiting {
    uint64_t short_ns; // when it was last empty, or all its waits were short
    uint32_t count;
    uint32_t loss_score; // since `short_ns`
    struct waiting_level {
        struct waiting_list all;
        struct waiting_list lanes[WAITING_LANES];
        uint32_t counts[WAITING_LANES];
        uint16_t occupied; // one bit a lane
        uint8_t turn;      // the lane that is served next, or the first after it that is occupied
        uint8_t passed;    // served before it while it waited, since its last turn
    } levels[WAITING_PRIORITIES];
};

// `entry` waits. NULL, or who has to leave because the queue is full, and is no longer in it: maybe
// `entry` itself. `client` is a hash of who asks.
struct waiting_entry *waiting_add(struct waiting *waiting, const struct waiting_limits *limits,
                                  struct waiting_entry *entry, enum waiting_priority priority,
                                  uint64_t client, uint64_t now_ns);

// These two are for queues that share one bound, and need a queue that is not empty. The queue with
// the highest rank loses a request, which is the one that waiting_add() would return.
uint64_t waiting_displacement_rank(const struct waiting *waiting);
struct waiting_entry *waiting_displace(struct waiting *waiting, const struct waiting_limits *limits,
                                       uint64_t now_ns);

// A member has room: who gets it, no longer in the queue, or NULL. First ask waiting_expire().
struct waiting_entry *waiting_take(struct waiting *waiting, const struct waiting_limits *limits,
                                   uint64_t now_ns);

// One who has waited too long, no longer in the queue; NULL: there is no other.
struct waiting_entry *waiting_expire(struct waiting *waiting, const struct waiting_limits *limits,
                                     uint64_t now_ns);

// Its client has gone. `entry` waits.
void waiting_remove(struct waiting *waiting, struct waiting_entry *entry);

// Returns true if `waiting` has a more important request than `other`, or an older one of the same
// priority.
bool waiting_precedes(const struct waiting *waiting, const struct waiting *other);
