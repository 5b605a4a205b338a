#include "base/hash/siphash.h"

#include <string.h>

static inline void compress(struct siphash_state *s, uint64_t word, int rounds)
{
    s->v3 ^= word;
    for (int i = 0; i < rounds; i++)
        siphash_round(s);
    s->v0 ^= word;
}

__attribute__((always_inline)) static inline struct siphash_state
absorb(struct siphash_state s, const void *data, size_t size, int rounds)
{
    const uint8_t *bytes = data;
    size_t whole = size & ~(size_t)7;
    for (size_t i = 0; i < whole; i += 8) {
        uint64_t word;
        memcpy(&word, bytes + i, sizeof(word));
        compress(&s, word, rounds);
    }
    uint64_t last = 0;
    for (size_t left = size & 7; left > 0; left--)
        last = last << 8 | bytes[whole + left - 1];
    compress(&s, last | (uint64_t)size << 56, rounds);
    return s;
}

__attribute__((always_inline)) static inline uint64_t squeeze(struct siphash_state *s, int rounds)
{
    for (int i = 0; i < rounds; i++)
        siphash_round(s);
    return s->v0 ^ s->v1 ^ s->v2 ^ s->v3;
}

__attribute__((always_inline)) static inline uint64_t
siphash(struct siphash_key key, const void *data, size_t size, int rounds, int final_rounds)
{
    struct siphash_state s = absorb(siphash_start(key), data, size, rounds);
    s.v2 ^= 0xff;
    return squeeze(&s, final_rounds);
}

void siphash24_wide(struct siphash_key key, const void *data, size_t size, uint64_t out[2])
{
    struct siphash_state s = siphash_start(key);
    s.v1 ^= 0xee;
    s = absorb(s, data, size, 2);
    s.v2 ^= 0xee;
    out[0] = squeeze(&s, 4);
    s.v1 ^= 0xdd;
    out[1] = squeeze(&s, 4);
}

uint64_t siphash24(struct siphash_key key, const void *data, size_t size)
{
    return siphash(key, data, size, 2, 4);
}

uint64_t siphash13(struct siphash_key key, const void *data, size_t size)
{
    return siphash(key, data, size, 1, 3);
}
