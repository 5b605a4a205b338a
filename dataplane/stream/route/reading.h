// The readings of a path: the few ways in which servers interpret it. A reading is the path after
// some of the steps below, in their order. Pure.
#pragma once

#include <stdint.h>

#include "base/bytes/span.h"

#define READINGS_MAX 32U

enum reading_step {
    READING_PARAMETERS = 1 << 0,  // servlet containers drop `;parameters` from each segment
    READING_BACKSLASH = 1 << 1,   // servers on Windows take a backslash for a slash
    READING_DECODED = 1 << 2,     // `%2F` is a slash
    READING_CLEANED = 1 << 3,     // slashes are merged, and dot segments are resolved
    READING_FINAL_SLASH = 1 << 4, // Express, Flask and others ignore a final slash
    READING_CASE = 1 << 5,        // case is ignored in comparisons; the text does not change
};

// Borrowed from its reader until the next reading.
struct reading {
    struct span text; // percent-encoded, like the path
    uint8_t steps;    // enum reading_step
};

// One worker's space for the readings of a path.
struct reading_buffers;

struct reading_buffers *reading_buffers_create(void); // for free(); NULL: no memory

// A quick test. Returns true if, after its first byte, the path has no escape, `;`, backslash,
// upper-case letter or non-ASCII byte, and no `//` or `/.`.
bool reading_is_plain(struct span path);

// Returns the steps that would change this path directly. An ordinary path has none.
uint8_t reading_steps_of(struct span path);

// Visits each distinct reading of a path that starts with a slash, first the one without steps.
// `steps` is its reading_steps_of(). `*forced` holds steps that count as a change in any case, and
// `visit` may add to it. Returns false if the path has more than READINGS_MAX readings.
bool readings_visit(struct reading_buffers *buffers, struct span path, uint8_t steps,
                    const uint8_t *forced,
                    void (*visit)(void *context, const struct reading *reading), void *context);

// Returns the one reading with these steps.
struct span reading_text(struct reading_buffers *buffers, struct span path, uint8_t steps);

// For a reading with READING_FINAL_SLASH: returns a neighbouring path that has a final slash.
struct span reading_neighbour(const struct reading *reading);
