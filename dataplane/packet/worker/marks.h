// What is said of members besides their configuration: an operator drains them, health checks find
// them down. It goes by names, outlives reloads and ends with the member. Main thread.
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "base/config/model/model.h"
#include "base/error.h"
#include "dataplane/resilience/health.h"

struct registry;

struct marks {
    struct registry *names;     // owned: gives members their slots
    struct marks_slot *slots;   // owned
    struct health_table health; // by slot
    uint32_t round;             // of looking through a configuration
};

struct marks_slot {
    uint32_t round; // in which a configuration had the member last; 0: nobody's slot
    bool drained;
};

// ERROR_NO_MEMORY; `marks` is for marks_fini() then, too.
enum error marks_init(struct marks *marks);
void marks_fini(struct marks *marks);

// The members of `config` have slots from now on, beside those that have some. ERROR_NO_MEMORY.
enum error marks_extend(struct marks *marks, const struct config *config);

// Binds the health table to the members of `config`, which must have slots. Applies the drains and
// the renames of the table's context.
void marks_track_health(struct marks *marks, const struct config *config);

// Applies a report. marks_review_health() must follow.
void marks_hear_health(struct marks *marks, struct health_report *report);

// Decides which new members wait for their first health check. Returns true if that has changed.
bool marks_review_health(struct marks *marks, const struct config *config);

// Forgets members that `config`, for which there was a marks_extend(), does not have.
void marks_prune(struct marks *marks, const struct config *config);

// A member's slot; 0: there is no such member.
uint32_t marks_find(const struct marks *marks, const char *pool, const char *member);
