// Reads all flows of a table in the order of their memory, for a caller that keeps state about each
// of them. A flow's position is the slot of a one-way entry, or the record of a two-way flow. It
// changes only when an insert displaces a one-way entry.
#pragma once

#include "dataplane/packet/flow/flow.h"

#define FLOW_SCAN_STEP 128U // positions that one call reads at most

struct flow_sighting {
    uint32_t position;
    uint32_t expires_ms;
    uint16_t fingerprint; // tells a flow from the earlier ones at its position
    uint8_t state;        // enum flow_state
};

// Returns the number of positions.
uint32_t flow_scan_positions(const struct flow_table *table);

// Returns the number of positions that a whole scan reads now.
uint32_t flow_scan_length(const struct flow_table *table);

// Reads the next positions from `*position`, which is 0 at first and again after the last step.
// Fills `found` with the live flows whose state is in the bit set `states`. Returns their number.
uint32_t flow_scan(const struct flow_table *table, uint32_t *position, uint32_t states,
                   uint32_t now_ms, struct flow_sighting found[static FLOW_SCAN_STEP]);

// Returns true if a live flow with one of these states is at a position, and fills `found`.
bool flow_scan_at(const struct flow_table *table, uint32_t position, uint32_t states,
                  uint32_t now_ms, struct flow_sighting *found);
void flow_scan_prefetch(const struct flow_table *table, uint32_t position);

// Returns what a scan would report for a flow.
struct flow_sighting flow_sighting_of(const struct flow_table *table, const struct flow *flow);

struct flow_scanned {
    struct flow_key client;
    uint16_t member;
    const struct flow_pair *pair; // NULL for a one-way flow
};

// Returns the flow at a position, which must be in use.
struct flow_scanned flow_scan_read(const struct flow_table *table, uint32_t position);
