// What came back of a trial: how many packets, which of them twice or out of order, and how long
// they took. Pure: it is given frames and the time.
#pragma once

#include "base/bytes/span.h"
#include "bench/pktgen/latency.h"
#include "dataplane/packet/wire/parse.h"

// A packet that comes so many packets late counts as reordered, and is not known as a duplicate.
#define RECEIVER_WINDOW 8192u

struct icmp_errors {
    uint64_t count;
    struct ip_address sender; // of the first error, like `type` and `code`
    uint8_t type, code;
};

struct receiver {
    uint16_t trial;
    uint64_t sent;                       // sequences below are under way
    uint64_t next;                       // one past the highest sequence that came
    uint64_t received;                   // without duplicates
    uint64_t received_even;              // those with an even sequence: the heavy sender's
    uint64_t syn_acks;                   // SYN-ACKs for the trial's SYNs
    uint64_t duplicates;                 //
    uint64_t reordered;                  // came after a packet that was sent later
    uint64_t foreign;                    // not of this trial
    uint64_t seen[RECEIVER_WINDOW / 64]; // bit: sequence modulo the window
    struct icmp_errors icmp;
    struct latency latency;
};

enum received {
    RECEIVED_PACKET,
    RECEIVED_NEIGHBOUR, // of ARP or neighbour discovery; `packet` describes it
    RECEIVED_ICMP_ERROR,
    RECEIVED_FOREIGN,
};

struct receiver receiver_start(uint16_t trial);

// Counts the packet of a sequence below `sent`, which took so many cycles.
void receiver_count(struct receiver *receiver, uint64_t sequence, uint64_t cycles);

// Returns true for any ICMP message. It is no packet of a trial, even if it quotes the signature.
bool receiver_is_icmp(const struct wire_packet *packet);

// Takes one frame, at `now` of the time-stamp counter. `packet` is filled for a neighbour's only.
enum received receiver_take(struct receiver *receiver, struct span frame, uint64_t now,
                            struct wire_packet *packet);
