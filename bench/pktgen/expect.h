// Compares received frames with what a load balancer must make of the frames that were sent. It
// uses none of the packet plane's rewriting code, and sums each checksum in full. Pure.
#pragma once

#include "bench/pktgen/frames.h"
#include "bench/pktgen/receiver.h"

enum expect_mode {
    EXPECT_NOTHING,
    EXPECT_DIRECT,
    EXPECT_NAT,
    EXPECT_FULLNAT, // this mode and the later ones have a source address of their own
    EXPECT_IPIP,
    EXPECT_GRE,
    EXPECT_GUE,
    EXPECT_MODES,
};

struct expectation {
    enum expect_mode mode;
    struct ip_address server, source;
    const struct frames *frames;    // borrowed
    const uint8_t *destination_mac; // borrowed
    const uint8_t *source_mac;      // borrowed; NULL: unknown
};

#define DAMAGE_BYTES_MAX 128U // enough for the headers in any tunnel

struct damage {
    uint64_t checked, damaged; // frames
    const char *first;         // the wrong part of the first damaged frame; static
    char first_frame[(2 * DAMAGE_BYTES_MAX) + 1]; // the beginning of that frame, in hexadecimal
};

// Counts the frame in `damage`, if it belongs to the receiver's trial.
void expect_frame(const struct expectation *expectation, const struct receiver *receiver,
                  struct span frame, struct damage *damage);
