// What a trial came to, for people and for programs. Pure: writes to the stream it is given.
#pragma once

#include <stdio.h>

#include "bench/pktgen/expect.h"
#include "bench/pktgen/receiver.h"
#include "bench/pktgen/search.h"

struct result {
    double seconds;
    uint64_t wanted; // packets, by the rate; 0: as many as went
    struct receiver receiver;
    uint64_t missed; // came back, and found the generator's own device full
    // Between two looks at the devices of which the later one found packets. A packet's latency
    // begins up to a turn before it is sent, and ends up to a turn after it came.
    struct latency turns;
};

// Packets that were sent and did not come back.
uint64_t result_lost(const struct result *result);
// What a search wants to know of it.
struct search_trial result_trial(const struct result *result);

struct report {
    const struct result *result; // borrowed
    const struct search *search; // borrowed; NULL: there was none
    const struct damage *damage; // borrowed; NULL: frames were not checked
    uint16_t size;               // of a frame with FCS, or FRAMES_IMIX
    double wire_bits;            // that a frame takes of the link
    uint64_t hz;                 // cycles a second
    enum pattern pattern;
    bool interrupted; // it ended before its time
};

#define REPORT_SIZE_TEXT 8
// "1518", "imix".
void report_format_size(uint16_t size, char *out);

// Writes a line about the ICMP errors, if there were any.
void report_write_icmp(FILE *out, const struct icmp_errors *errors);

// The form of all is told in docs/reference/benchmarking.md.

void report_write(FILE *out, const struct report *report);
void report_write_json(FILE *out, const struct report *report);
// One row a report, for frames of several sizes.
void report_write_table(FILE *out, const struct report *reports, uint32_t count);
