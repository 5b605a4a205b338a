#include "controlplane/health/share.h"

#include "base/hash/siphash.h"

uint32_t share_checkers(uint64_t server, const uint64_t members[SHARE_MEMBERS_MAX], uint32_t there)
{
    static const struct siphash_key key = {0};
    uint32_t checkers = 0;
    uint64_t hashes[SHARE_MEMBERS_MAX];
    for (uint32_t left = there; left; left &= left - 1) {
        uint32_t i = (uint32_t)__builtin_ctz(left);
        hashes[i] = siphash13_words(key, (const uint64_t[]){server, members[i]}, 2);
    }
    for (uint32_t count = 0; count < SHARE_CHECKERS && checkers != there; count++) {
        uint32_t best = SHARE_MEMBERS_MAX;
        for (uint32_t left = there & ~checkers; left; left &= left - 1) {
            uint32_t i = (uint32_t)__builtin_ctz(left);
            if (best == SHARE_MEMBERS_MAX || hashes[i] > hashes[best])
                best = i;
        }
        checkers |= 1u << best;
    }
    return checkers;
}

enum health_state share_verdict(const uint8_t states[SHARE_MEMBERS_MAX], uint32_t checkers)
{
    uint32_t up = 0, down = 0;
    for (uint32_t left = checkers; left; left &= left - 1) {
        uint8_t state = states[__builtin_ctz(left)];
        up += state == HEALTH_UP;
        down += state == HEALTH_DOWN;
    }
    if (up + down == 0)
        return HEALTH_UNKNOWN;
    return down > up ? HEALTH_DOWN : HEALTH_UP;
}
