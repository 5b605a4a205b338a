// What a row of checks says of one server: it comes back after `rise` good ones, and goes after
// `fall` failed ones. While its state is changing, or not known yet, it is asked more often. Pure.
#pragma once

#include <stdbool.h>

#include "base/config/model/model.h"
#include "base/hash/random.h"

enum health_state {
    HEALTH_UNKNOWN, // nobody has asked for long enough
    HEALTH_UP,
    HEALTH_DOWN,
};

const char *health_state_text(enum health_state state);

struct judge {
    enum health_state state;
    uint32_t against; // checks in a row that speak against it
};

// Takes what a check found. True: the state is another one now. What is not known yet is up with
// the first good check.
bool judge_take(struct judge *judge, const struct config_health *how, bool good);

// Returns `timeout`, or its default without the round trips.
uint64_t judge_timeout_ns(const struct config_health *how);

// How long until the next check. A tenth to a fifth is added at random, so that servers that were
// asked together once are not for ever. Within that range, the pause ends at a multiple of 16 ms if
// it can, so that the checks of many servers share their wakeups.
uint64_t judge_pause_ns(const struct judge *judge, const struct config_health *how,
                        struct random *random, uint64_t now_ns);

// The same before the first check: some time within a short pause, and a second.
uint64_t judge_first_ns(const struct config_health *how, struct random *random);
