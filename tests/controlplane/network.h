// Connections between members: what goes from one to another arrives in order after a while, or is
// lost.
#pragma once

#include "base/bytes/span.h"
#include "base/hash/random.h"

#define NETWORK_MEMBERS 6u // ids from 1

struct packet;

struct network {
    struct random *random;
    struct {
        struct packet *begin, **end;
        uint64_t last_ms; // when the last that is under way arrives
        bool is_cut;
    } ways[NETWORK_MEMBERS][NETWORK_MEMBERS];
    struct packet *express[NETWORK_MEMBERS][NETWORK_MEMBERS]; // in any order
    uint32_t delay_ms_max;
    uint32_t bytes_per_ms; // of each connection; 0: any number
    uint32_t loss;         // one in so many; 0: none
};

void network_init(struct network *network, struct random *random);
void network_fini(struct network *network);

void network_send(struct network *network, uint64_t from, uint64_t to, struct span message,
                  uint64_t now_ms);
// The message overtakes those that wait, and other express ones.
void network_send_express(struct network *network, uint64_t from, uint64_t to, struct span message,
                          uint64_t now_ms);
// The next message that arrives at `to` from `from`; the caller frees it. Data NULL: none does.
struct span network_take(struct network *network, uint64_t from, uint64_t to, uint64_t now_ms);
// Whatever is under way is lost.
void network_break(struct network *network, uint64_t from, uint64_t to);
// Puts the members whose bits are set apart from the others; sometimes only one way is cut.
void network_split(struct network *network, uint64_t side);
void network_heal(struct network *network);
