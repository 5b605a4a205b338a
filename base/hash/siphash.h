// SipHash: a keyed hash that a peer who chooses the input but does not know the key cannot steer
// (Aumasson and Bernstein, "SipHash: a fast short-input PRF", 2012). Tables that are filled with
// what clients choose are hashed by it.
//
// siphash13_words() is the form for hot paths: whole 64-bit words, one compression round a word and
// three at the end, length folded in as in the standard. siphash24() is the standard SipHash-2-4.
#pragma once

#include <stddef.h>
#include <stdint.h>
#include <string.h>

struct siphash_key {
    uint64_t k0;
    uint64_t k1;
};

// SipHash-2-4 of `size` bytes at `data`.
uint64_t siphash24(struct siphash_key key, const void *data, size_t size);

// Hashes a string, where NULL counts as empty. `seed` may be an earlier result.
static inline uint64_t siphash_text(uint64_t seed, const char *text)
{
    return siphash24((struct siphash_key){.k0 = seed}, text ? text : "", text ? strlen(text) : 0);
}

// The variant of SipHash-2-4 with a result of 128 bits.
void siphash24_wide(struct siphash_key key, const void *data, size_t size, uint64_t out[2]);

// SipHash-1-3 of `size` bytes at `data`, in about half the time.
uint64_t siphash13(struct siphash_key key, const void *data, size_t size);

struct siphash_state {
    uint64_t v0, v1, v2, v3;
};

#define SIPHASH_ROTATE(value, bits) (((value) << (bits)) | ((value) >> (64 - (bits))))

// Of words, and of vectors of words (siphash_lanes.h).
#define SIPHASH_ROUND_BY(ROTATE, v0, v1, v2, v3) \
    do {                                         \
        (v0) += (v1);                            \
        (v1) = ROTATE(v1, 13) ^ (v0);            \
        (v0) = ROTATE(v0, 32);                   \
        (v2) += (v3);                            \
        (v3) = ROTATE(v3, 16) ^ (v2);            \
        (v0) += (v3);                            \
        (v3) = ROTATE(v3, 21) ^ (v0);            \
        (v2) += (v1);                            \
        (v1) = ROTATE(v1, 17) ^ (v2);            \
        (v2) = ROTATE(v2, 32);                   \
    } while (0)

static inline void siphash_round(struct siphash_state *s)
{
    SIPHASH_ROUND_BY(SIPHASH_ROTATE, s->v0, s->v1, s->v2, s->v3);
}

static inline struct siphash_state siphash_start(struct siphash_key key)
{
    return (struct siphash_state){
        .v0 = key.k0 ^ 0x736f6d6570736575u,
        .v1 = key.k1 ^ 0x646f72616e646f6du,
        .v2 = key.k0 ^ 0x6c7967656e657261u,
        .v3 = key.k1 ^ 0x7465646279746573u,
    };
}

// SipHash-1-3 of `count` 64-bit words, equal to SipHash-1-3 of their bytes on a little-endian
// machine.
static inline uint64_t siphash13_words(struct siphash_key key, const uint64_t *words, size_t count)
{
    struct siphash_state s = siphash_start(key);
    for (size_t i = 0; i < count; i++) {
        s.v3 ^= words[i];
        siphash_round(&s);
        s.v0 ^= words[i];
    }
    uint64_t length = (uint64_t)(count * 8) << 56;
    s.v3 ^= length;
    siphash_round(&s);
    s.v0 ^= length;
    s.v2 ^= 0xff;
    siphash_round(&s);
    siphash_round(&s);
    siphash_round(&s);
    return s.v0 ^ s.v1 ^ s.v2 ^ s.v3;
}
