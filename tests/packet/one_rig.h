// The rig of a test program that needs one at a time: each test opens it, and close_rig() is the
// teardown of all.
#pragma once

#include "tests/packet/stage_rig.h"
#include "tests/packet/traffic.h"

static struct stage_rig rig;

static inline int close_rig(void **state)
{
    rig_close(&rig);
    return 0;
}

// The client and the member of most configurations, by both versions.
static inline void meet_stations(void)
{
    rig_neighbours(&rig, FRONT, client_mac, "10.1.0.10", "fd00:1::10");
    rig_neighbours(&rig, BACK, member_mac, "10.2.0.11", "fd00:2::11");
}

// Members 1 to `count`, from 10.2.0.11 on. The last byte of a member's MAC address is its number.
static inline void meet_numbered_members(uint8_t count)
{
    for (uint8_t i = 1; i <= count; i++) {
        char address[IP_TEXT_SIZE];
        (void)snprintf(address, sizeof(address), "10.2.0.%u", 10 + i);
        rig_neighbour(&rig, BACK, address, (const uint8_t[]){2, 0, 0, 0, 1, i});
    }
}

// Puts a packet in at the front. Returns the number of the member that gets it, or 0.
static inline int member_reached(struct frame_spec spec)
{
    struct outcome outcome = rig_put(&rig, FRONT, spec);
    return outcome.kind == OUTCOME_SENT ? outcome.frame.bytes[5] : 0;
}
