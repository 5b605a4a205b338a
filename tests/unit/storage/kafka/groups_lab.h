// A coordinator with a clock of its own, a log that remembers all records, and consumers that do
// what real ones do.
#pragma once

#include "storage/kafka/groups/groups.h"

#define LAB_RECORDS 16384u
#define LAB_TEXT    65536u

struct lab {
    struct groups *groups;
    struct groups_now now;
    struct groups_record *log; // owned, with their bytes
    uint32_t log_count;
    bool is_slow;    // what is written waits for lab_store()
    bool is_failing; // nothing that is written lasts
    char text[LAB_TEXT];
};

struct consumer {
    struct lab *lab;
    const char *group, *name, *instance; // `instance`: NULL of a dynamic member
    const char *protocols[3];            // that it offers, as long as there are any
    const char *topic;                   // that it reads
    int16_t join_version;
    int32_t session_ms, rebalance_ms;
    char id[512]; // as it was told
    char part[512];
    int32_t generation;
    bool leads, skips;
    char members[8][512]; // of whom the leader was told
    uint32_t member_count;
    char protocol[32];
    char leader[512];
    bool garbles; // its subscription is truncated

    struct groups_waiter waiter;
    enum kafka_api asks;
    bool waits;
    uint64_t asked_ns;
    int error; // of the last answer; LAB_CLOSED: the connection
};
#define LAB_CLOSED 1000

// Starts with these options, or with NULL the usual ones; and again with what is in the log.
void lab_start(struct lab *lab, const struct groups_options *options);
void lab_restart(struct lab *lab, const struct groups_options *options);
void lab_stop(struct lab *lab);
struct groups_options lab_options(void);

// What was written lasts, or fails.
void lab_store(struct lab *lab);

// Time goes by, and everything happens when it is due.
void lab_pass(struct lab *lab, int64_t ms);

// The answer to a request, as sample_text() has it.
const char *lab_ask(struct lab *lab, enum kafka_api api, int16_t version, const void *request);

// Consumers of group "g" with protocol "range" that read topic "t".
struct consumer lab_consumer(struct lab *lab, const char *name);

// Each returns the error of the answer, or -2 when it has yet to come.
#define LAB_WAITS (-2)
int lab_join(struct consumer *consumer);
int lab_sync(struct consumer *consumer); // a leader gives each member its own id as its part
int lab_heartbeat(struct consumer *consumer);
int lab_leave(struct consumer *consumer);
int lab_commit(struct consumer *consumer, int32_t partition, int64_t offset);

// The connection is gone.
void lab_vanish(struct consumer *consumer);

// The committed offset of topic "t".
int64_t lab_offset(struct lab *lab, const char *group, int32_t partition);
