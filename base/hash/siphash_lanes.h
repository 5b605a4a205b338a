// SipHash-1-3 of several messages at once, in the lanes of vector registers.
#pragma once

#if defined(__AVX2__)
#include <immintrin.h>
#endif

#include "base/hash/siphash.h"

#define SIPHASH_LANES 4
typedef uint64_t siphash_lanes __attribute__((vector_size(SIPHASH_LANES * sizeof(uint64_t))));

// AVX2 cannot rotate. Where whole bytes move, one shuffle replaces two shifts and an OR.
#if defined(__AVX2__)
#define SIPHASH_ROTATE_LANES(value, bits)                                                    \
    ((bits) == 32   ? (siphash_lanes)_mm256_shuffle_epi32((__m256i)(value), 0xb1)            \
     : (bits) == 16 ? (siphash_lanes)_mm256_shuffle_epi8((__m256i)(value), SIPHASH_BYTES_16) \
                    : SIPHASH_ROTATE(value, bits))
#define SIPHASH_BYTES_16                                                          \
    _mm256_set_epi64x(0x0d0c0b0a09080f0e, 0x0504030201000706, 0x0d0c0b0a09080f0e, \
                      0x0504030201000706)
#else
#define SIPHASH_ROTATE_LANES SIPHASH_ROTATE
#endif

#define SIPHASH_VECTORS_MAX 2

// siphash13_words() of `vectors` times SIPHASH_LANES messages of `count` words each. Word w of
// message i is columns[w][i]. A round's steps depend on each other, so a second vector costs less.
static inline __attribute__((always_inline)) void siphash13_columns(struct siphash_key key,
                                                                    const uint64_t *const *columns,
                                                                    size_t count, size_t vectors,
                                                                    uint64_t *hashes)
{
    const struct siphash_state start = siphash_start(key);
    const siphash_lanes zero = {0};
    struct {
        siphash_lanes v0, v1, v2, v3;
    } s[SIPHASH_VECTORS_MAX] = {
        {start.v0 + zero, start.v1 + zero, start.v2 + zero, start.v3 + zero}};
    s[1] = s[0];
    // One round for each word, one for the length, and three to finish.
#pragma GCC unroll 16
    for (size_t w = 0; w < count + 4; w++) {
#pragma GCC unroll 2
        for (size_t n = 0; n < vectors; n++) {
            siphash_lanes word = (w == count ? (uint64_t)(count * 8) << 56 : 0) + zero;
            if (w < count)
                memcpy(&word, columns[w] + n * SIPHASH_LANES, sizeof(word));
            s[n].v3 ^= word;
            SIPHASH_ROUND_BY(SIPHASH_ROTATE_LANES, s[n].v0, s[n].v1, s[n].v2, s[n].v3);
            s[n].v0 ^= word;
            if (w == count)
                s[n].v2 ^= 0xff;
        }
    }
    for (size_t n = 0; n < vectors; n++) {
        const siphash_lanes hash = s[n].v0 ^ s[n].v1 ^ s[n].v2 ^ s[n].v3;
        memcpy(hashes + n * SIPHASH_LANES, &hash, sizeof(hash));
    }
}

// The same for messages of two words: message i is first[i], second[i].
static inline void siphash13_lanes(struct siphash_key key, const uint64_t first[SIPHASH_LANES],
                                   const uint64_t second[SIPHASH_LANES],
                                   uint64_t hashes[SIPHASH_LANES])
{
    siphash13_columns(key, (const uint64_t *const[]){first, second}, 2, 1, hashes);
}
