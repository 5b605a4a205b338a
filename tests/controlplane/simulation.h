// A cluster in one process: members with their disks and clocks, the network between them, clients,
// and the judge of it all. Chance decides everything, and a seed decides chance.
#pragma once

#include <jansson.h>

#include "controlplane/cluster/replica_priv.h"
#include "tests/controlplane/judge.h"
#include "tests/controlplane/model_disk.h"
#include "tests/controlplane/network.h"

#define SIMULATION_READS_MAX 64u

// What is wrong, and should be seen.
enum flaw {
    FLAW_NONE,
    FLAW_VOTE_EARLY,     // messages are sent before a vote lasts
    FLAW_APPEND_EARLY,   // entries are acknowledged that do not last
    FLAW_READ_ALONE,     // a leader believes that it leads without asking
    FLAW_VOTE_FORGOTTEN, // by a member that starts again
    FLAW_READ_STALE,     // any member tells keys and locks as it has them
    FLAW_RETRY_ANEW,     // who asks again elsewhere does so without an id
    FLAW_NO_PULSES,      // heartbeats wait behind large messages
};

struct service;
struct simulation;

struct actor {
    struct simulation *simulation;
    uint64_t id;
    char address[8];
    struct model_disk disk;
    struct replica *replica; // NULL: it is down
    struct judged_state state;
    bool founds;      // a cluster, until it has one
    int64_t clock_ms; // ahead of the others
    uint64_t lives;   // starts
    uint32_t disk_ms_max;
    struct {
        uint64_t due_ms; // 0: no snapshot is being encoded
        struct judged_state state;
        json_t *image, *copy; // owned; NULL without a service
    } saving;
    struct {
        uint64_t known; // when it was asked
        bool is_open;
    } reads[SIMULATION_READS_MAX];
};

struct simulation {
    struct service *service; // borrowed, and set before simulation_init(); NULL: Raft alone
    enum flaw flaw;
    struct random random;
    struct network network;
    struct judge judge;
    struct actor actors[NETWORK_MEMBERS];
    uint64_t now_ms;
    uint64_t commands; // that were submitted
    uint64_t reads, snapshots, crashes, changes;
};

// `voters` members have a cluster; the others are new. 0: the first begins one.
void simulation_init(struct simulation *simulation, uint64_t seed, enum flaw flaw, uint32_t voters);
void simulation_fini(struct simulation *simulation);

void simulation_start(struct actor *actor);
void simulation_crash(struct actor *actor);
// Time passes, and what is due happens.
void simulation_pass(struct simulation *simulation, uint64_t ms);

void simulation_submit(struct actor *actor);
void simulation_read(struct actor *actor);
// The leader of the latest term, or NULL.
struct actor *simulation_leader(struct simulation *simulation);
