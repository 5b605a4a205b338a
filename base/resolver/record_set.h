// The records of one name and type, followed over many answers, because one answer may be only a
// sample. A record counts from the first answer that lists it, until several in a row lack it.
//
// Whether a source sends samples is a guess. A source that is wrongly taken to send them keeps a
// removed record longer: in a pool, at most 30 s beyond its delay. In the opposite case, a record
// is missing until it is listed again.
//
// Pure: the caller supplies the time.
#pragma once

#include "base/wire/ip.h"

// An address, or an SRV record.
struct dns_record {
    char *name; // owned: the SRV target, or the owner of an additional address; otherwise NULL
    struct ip_address address;
    uint16_t port;
    uint16_t priority;
    uint16_t weight;
    uint32_t ttl_s;
};

struct record_set_entry {
    struct dns_record record;
    uint64_t unlisted_ns;     // time of the first of `misses`, or 0
    uint64_t unlisted_age_ns; // the set's `age_ns` at that time
    uint32_t misses;          // answers in a row that lack the record
    bool gone;                // the entry only serves to notice the record's return
};

// All zeros is an empty set.
struct record_set {
    struct record_set_entry *entries; // owned; in the order of dns_record_compare()
    uint32_t count;
    uint32_t live;     // entries that are not gone
    uint32_t listed;   // entries in the last answer
    uint32_t agreeing; // equal answers in a row
    uint32_t answers;  // without repeats of a cached sample
    uint64_t delay_ns; // set by the caller: the removal delay of a pool; otherwise 0
    uint64_t age_ns;   // time since the first answer, without long pauses between answers
    uint64_t updated_ns;
    uint64_t answered_ns;
    uint32_t ttl_s;
    // In a swap, an answer of unchanged size lists an earlier record again.
    uint32_t swaps;
    uint32_t answers_since_swap;
    uint32_t longest_gap; // most misses of a record that returned in a swap
    bool sampled;
};

// Orders two `struct dns_record` by name, address and port.
int dns_record_compare(const void *left, const void *right);

void record_set_clear(struct record_set *set);

// Adds an answer, whose records are sorted and distinct. Returns false if out of memory.
bool record_set_update(struct record_set *set, const struct dns_record *records, uint32_t count,
                       uint32_t ttl_s, uint64_t now_ns);

// Returns the number of answers in a row that must lack a record.
uint32_t record_set_misses_needed(const struct record_set *set);

// Returns true while the answers are too few to rule out a record that none of them has listed.
bool record_set_is_learning(const struct record_set *set);
