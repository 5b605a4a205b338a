// Clients of controlplane/coordination, for simulations: they ask for keys and locks by chance,
// remember what they were told and when, and judge in the end whether all of it could be true. How
// requests and answers travel, and what is lost on the way, is the simulation's affair.
//
// No lease of theirs ends: when one could is for the machine's own tests to say, to the
// millisecond.
#pragma once

#include <jansson.h>

#include "base/hash/random.h"
#include "base/ipc/ipc.h"
#include "tests/controlplane/linear.h"

#define CLIENTS_COUNT 6u
#define CLIENTS_KEYS  3u
#define CLIENTS_LOCKS 2u

struct client {
    uint64_t lease; // 0: none yet
    bool is_asking;
    struct linear_operation asked;
    struct {
        uint64_t value, revision;
    } known[CLIENTS_KEYS]; // what it read or wrote last
};

struct clients {
    struct random random;
    struct client clients[CLIENTS_COUNT];
    uint64_t values;                  // given to keys so far, each of them once
    struct linear_operation *history; // owned
    size_t count, room;
};

void clients_init(struct clients *clients, uint64_t seed);
void clients_fini(struct clients *clients);

// What a client that waits for nothing asks now. Returns the method; the arguments are the
// caller's.
const char *clients_ask(struct clients *clients, uint32_t client, uint64_t now, json_t **arguments);
// It is answered, or NULL: it gives up waiting, and whether it was done nobody knows. It must not
// be done twice.
void clients_answer(struct clients *clients, uint32_t client, uint64_t now,
                    const struct ipc_reply *reply);

// `object`: of which it is not right. Keys come first, then locks.
enum linear_verdict clients_judge(struct clients *clients, uint64_t *object);
