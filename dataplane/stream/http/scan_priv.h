// The parser's eyes: what kind of byte stands where, 64 bytes at a time, a bit for each. Written
// for AVX2, for SSSE3 (every processor that DPDK runs on) and in plain C; the widest that the
// compiler may use is taken, and tests/unit/dataplane/stream/http/scan_test.c holds that all say
// the same.
//
// A set of ASCII characters is sixteen bytes: bit H of byte L stands for the character 0xHL. That
// is how a vector looks up the sets of 16 or 32 bytes at once.
#pragma once

#include <stdbool.h>
#include <string.h>

#ifdef __SSSE3__
#include <immintrin.h>
#endif

#include "base/bytes/span.h"

#define SCAN_BYTES 64u
#define SCAN_HALF  32u

struct scan {
    uint64_t lf, cr;
    uint64_t stop;  // no character of a token (RFC 9110 section 5.6.2)
    uint64_t wrong; // a control character that may stand nowhere: all but HTAB, CR and LF
};

struct scan_set {
    _Alignas(16) uint8_t rows[16];
};

static const struct scan_set scan_token = {{0xe8, 0xfc, 0xf8, 0xfc, 0xfc, 0xfc, 0xfc, 0xfc, 0xf8,
                                            0xf8, 0xf4, 0x54, 0xd0, 0x54, 0xf4, 0x70}};

static inline bool scan_in_set(const struct scan_set *set, uint8_t byte)
{
    return byte < 0x80 && set->rows[byte & 0x0f] >> (byte >> 4) & 1;
}

static inline struct scan scan_plain(const uint8_t *bytes)
{
    struct scan scan = {.lf = 0};
    for (uint32_t i = 0; i < SCAN_HALF; i++) {
        uint8_t byte = bytes[i];
        bool control = byte < 0x20 || byte == 0x7f;
        scan.lf |= (uint64_t)(byte == '\n') << i;
        scan.cr |= (uint64_t)(byte == '\r') << i;
        scan.stop |= (uint64_t)!scan_in_set(&scan_token, byte) << i;
        scan.wrong |= (uint64_t)(control && byte != '\t' && byte != '\r' && byte != '\n') << i;
    }
    return scan;
}

#ifdef __SSSE3__
// Which of 16 bytes are in a set: 0 in those that are not.
static inline __m128i scan_members_16(const struct scan_set *set, __m128i bytes)
{
    const __m128i bits = _mm_setr_epi8(1, 2, 4, 8, 16, 32, 64, -128, 0, 0, 0, 0, 0, 0, 0, 0);
    __m128i high = _mm_and_si128(_mm_srli_epi16(bytes, 4), _mm_set1_epi8(0x0f));
    __m128i rows = _mm_load_si128((const __m128i *)(const void *)set->rows);
    return _mm_and_si128(_mm_shuffle_epi8(rows, bytes), _mm_shuffle_epi8(bits, high));
}

static inline uint64_t scan_mask_16(__m128i equal, uint32_t at)
{
    return (uint64_t)(uint32_t)_mm_movemask_epi8(equal) << at;
}

static inline struct scan scan_ssse3(const uint8_t *from)
{
    struct scan scan = {.lf = 0};
    for (uint32_t at = 0; at < SCAN_HALF; at += 16) {
        __m128i bytes = _mm_loadu_si128((const __m128i *)(const void *)(from + at));
        __m128i lf = _mm_cmpeq_epi8(bytes, _mm_set1_epi8('\n'));
        __m128i cr = _mm_cmpeq_epi8(bytes, _mm_set1_epi8('\r'));
        __m128i tab = _mm_cmpeq_epi8(bytes, _mm_set1_epi8('\t'));
        __m128i low = _mm_cmpeq_epi8(_mm_min_epu8(bytes, _mm_set1_epi8(0x1f)), bytes);
        __m128i known = _mm_or_si128(_mm_or_si128(lf, cr), tab);
        __m128i wrong =
            _mm_or_si128(_mm_andnot_si128(known, low), _mm_cmpeq_epi8(bytes, _mm_set1_epi8(0x7f)));
        __m128i stop = _mm_cmpeq_epi8(scan_members_16(&scan_token, bytes), _mm_setzero_si128());
        scan.lf |= scan_mask_16(lf, at);
        scan.cr |= scan_mask_16(cr, at);
        scan.stop |= scan_mask_16(stop, at);
        scan.wrong |= scan_mask_16(wrong, at);
    }
    return scan;
}
#endif

#ifdef __AVX2__
static inline uint64_t scan_mask_32(__m256i equal)
{
    return (uint32_t)_mm256_movemask_epi8(equal);
}

static inline struct scan scan_avx2(const uint8_t *from)
{
    const __m256i rows =
        _mm256_broadcastsi128_si256(_mm_load_si128((const __m128i *)(const void *)scan_token.rows));
    const __m256i bits = _mm256_broadcastsi128_si256(
        _mm_setr_epi8(1, 2, 4, 8, 16, 32, 64, -128, 0, 0, 0, 0, 0, 0, 0, 0));
    __m256i bytes = _mm256_loadu_si256((const __m256i *)(const void *)from);
    __m256i lf = _mm256_cmpeq_epi8(bytes, _mm256_set1_epi8('\n'));
    __m256i cr = _mm256_cmpeq_epi8(bytes, _mm256_set1_epi8('\r'));
    __m256i tab = _mm256_cmpeq_epi8(bytes, _mm256_set1_epi8('\t'));
    __m256i low = _mm256_cmpeq_epi8(_mm256_min_epu8(bytes, _mm256_set1_epi8(0x1f)), bytes);
    __m256i known = _mm256_or_si256(_mm256_or_si256(lf, cr), tab);
    __m256i wrong = _mm256_or_si256(_mm256_andnot_si256(known, low),
                                    _mm256_cmpeq_epi8(bytes, _mm256_set1_epi8(0x7f)));
    __m256i high = _mm256_and_si256(_mm256_srli_epi16(bytes, 4), _mm256_set1_epi8(0x0f));
    __m256i member =
        _mm256_and_si256(_mm256_shuffle_epi8(rows, bytes), _mm256_shuffle_epi8(bits, high));
    return (struct scan){
        .lf = scan_mask_32(lf),
        .cr = scan_mask_32(cr),
        .stop = scan_mask_32(_mm256_cmpeq_epi8(member, _mm256_setzero_si256())),
        .wrong = scan_mask_32(wrong),
    };
}
#endif

static inline struct scan scan_half(const uint8_t *bytes)
{
#if defined(__AVX2__)
    return scan_avx2(bytes);
#elif defined(__SSSE3__)
    return scan_ssse3(bytes);
#else
    return scan_plain(bytes);
#endif
}

// Of the bits of two halves, those of the second `shift` bytes behind the first.
static inline struct scan scan_join(struct scan first, struct scan second, uint32_t shift)
{
    return (struct scan){.lf = first.lf | second.lf << shift,
                         .cr = first.cr | second.cr << shift,
                         .stop = first.stop | second.stop << shift,
                         .wrong = first.wrong | second.wrong << shift};
}

// Of 64 bytes.
static inline struct scan scan_block(const uint8_t *bytes)
{
    return scan_join(scan_half(bytes), scan_half(bytes + SCAN_HALF), SCAN_HALF);
}

// Without the bits of the first `size` bytes.
static inline struct scan scan_behind(struct scan scan, size_t size)
{
    return (struct scan){.lf = scan.lf >> size,
                         .cr = scan.cr >> size,
                         .stop = scan.stop >> size,
                         .wrong = scan.wrong >> size};
}

// Of what is left behind `at`, fewer than 64 bytes: what ends with them is looked at, and nothing
// beyond. Bits of what is not there are 0.
static inline struct scan scan_rest(struct span text, size_t at)
{
    const uint8_t *end = text.data + text.size;
    if (text.size >= SCAN_BYTES)
        return scan_behind(scan_block(end - SCAN_BYTES), SCAN_BYTES - (text.size - at));
    if (text.size >= SCAN_HALF) {
        uint32_t shift = (uint32_t)text.size - SCAN_HALF;
        return scan_behind(scan_join(scan_half(text.data), scan_half(end - SCAN_HALF), shift), at);
    }
    uint8_t padded[SCAN_HALF] = {0};
    memcpy(padded + SCAN_HALF - text.size, text.data, text.size);
    return scan_behind(scan_half(padded), SCAN_HALF - (text.size - at));
}

#ifdef __SSSE3__
// A bit for each of 16 bytes that is not in a set.
static inline uint32_t scan_others_16(const struct scan_set *set, __m128i bytes)
{
    __m128i others = _mm_cmpeq_epi8(scan_members_16(set, bytes), _mm_setzero_si128());
    return (uint32_t)_mm_movemask_epi8(others);
}

// The same of 8 to 15 bytes: of the first eight and the last eight.
static inline uint32_t scan_others_short(const struct scan_set *set, struct span text)
{
    __m128i first = _mm_loadl_epi64((const __m128i *)(const void *)text.data);
    __m128i last = _mm_loadl_epi64((const __m128i *)(const void *)(text.data + text.size - 8));
    uint32_t others = scan_others_16(set, _mm_unpacklo_epi64(first, last));
    return (others & 0xff) | others >> 8 << (text.size - 8);
}

// The same for 4 to 7 bytes.
static inline uint32_t scan_others_tiny(const struct scan_set *set, struct span text)
{
    int32_t first, last;
    memcpy(&first, text.data, sizeof(first));
    memcpy(&last, text.data + text.size - 4, sizeof(last));
    uint32_t others = scan_others_16(set, _mm_set_epi32(0, 0, last, first));
    return (others & 0xf) | (others >> 4 & 0xf) << (text.size - 4);
}
#endif

// How many bytes at the beginning of a text are of a set.
static inline size_t scan_span(const struct scan_set *set, struct span text)
{
    size_t size = 0;
#ifdef __SSSE3__
    if (text.size >= 4 && text.size < 16) {
        uint32_t others =
            text.size < 8 ? scan_others_tiny(set, text) : scan_others_short(set, text);
        return others ? (size_t)__builtin_ctz(others) : text.size;
    }
    while (text.size >= 16 && size < text.size) {
        // The last sixteen bytes overlap those before.
        size_t at = size + 16 <= text.size ? size : text.size - 16;
        uint32_t others =
            scan_others_16(set, _mm_loadu_si128((const __m128i *)(const void *)(text.data + at)));
        if (others)
            return at + (size_t)__builtin_ctz(others);
        size = at + 16;
    }
#endif
    while (size < text.size && scan_in_set(set, text.data[size]))
        size++;
    return size;
}
