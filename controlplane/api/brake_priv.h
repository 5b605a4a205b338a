// What slows down who tries tokens: after each wrong one from an address, the next one from there
// is looked at only after a while, which doubles. A right one waits as long, so that silence tells
// nothing, but never longer than BRAKE_MOST_MS. Pure: time is given.
#pragma once

#include "base/hash/siphash.h"
#include "base/wire/ip.h"

#define BRAKE_PLACES \
    1024u // of addresses that were wrong last; others have taken older ones' places
#define BRAKE_FIRST_MS  50u
#define BRAKE_MOST_MS   3200u
#define BRAKE_FORGET_MS 60000ull // after the last wrong one

struct brake_place {
    struct ip_address from; // of IPv6 the /64: whoever has one address there has them all
    uint32_t wrong;         // 0: free
    uint64_t until_ns;
};

struct brake {
    struct siphash_key key; // drawn by the owner: nobody chooses whose place he takes
    struct brake_place places[BRAKE_PLACES];
};

// From when on a token from there is looked at. 0: at once.
uint64_t brake_until(const struct brake *brake, const struct ip_address *from);

// A wrong one came.
void brake_press(struct brake *brake, const struct ip_address *from, uint64_t now_ns);
