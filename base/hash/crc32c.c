#include "base/hash/crc32c.h"

#include <isa-l/crc.h>
#ifdef __x86_64__
#include <immintrin.h>
#endif

#define RUN_MAX (1u << 30) // ISA-L counts in int

uint32_t crc32c(uint32_t crc, struct span bytes)
{
    crc = ~crc;
    for (size_t at = 0, run; at < bytes.size; at += run) {
        run = bytes.size - at < RUN_MAX ? bytes.size - at : RUN_MAX;
        crc = crc32_iscsi((unsigned char *)(uintptr_t)(bytes.data + at), (int)run, crc);
    }
    return ~crc;
}

// zeros[i] appends 2^i zero bytes to a message: x^(8 * 2^i - 33) modulo the CRC's polynomial, the
// highest bit being x^0. The 33 are what append_zeros() multiplies by besides. x^(2^31 - 1) is 1.
static const uint32_t zeros[32] = {
    0xbf818109, 0x780d5a4d, 0x05ec76f1, 0x00000001, 0x493c7d27, 0xba4fc28e, 0x9e4addf8, 0x0d3b6092,
    0xb9e02b86, 0xdd7e3b0c, 0x170076fa, 0xa51b6135, 0x82f89c77, 0x54a86326, 0x1dc403cc, 0x5ae703ab,
    0xc5013a36, 0xac2ac6dd, 0x9b4615a9, 0x688d1c61, 0xf6af14e6, 0xb6ffe386, 0xb717425b, 0x478b0d30,
    0x54cc62e5, 0x7b2102ee, 0x8a99adef, 0xa7568c8f, 0xd610d67e, 0x6b086b3f, 0xd94f3c0b, 0xbf818109,
};

#ifdef __x86_64__
// Every x86-64 processor on which DPDK runs has both instructions; x86-64-v3 names only one.
__attribute__((target("pclmul,sse4.2"))) static uint32_t append_zeros(uint32_t crc, uint32_t power)
{
    __m128i product =
        _mm_clmulepi64_si128(_mm_cvtsi32_si128((int)crc), _mm_cvtsi32_si128((int)power), 0);
    return (uint32_t)_mm_crc32_u64(0, (uint64_t)_mm_cvtsi128_si64(product));
}
#else
// The same carry-less multiplication and reduction in plain C.
static uint32_t append_zeros(uint32_t crc, uint32_t power)
{
    uint64_t product = 0;
    for (; power; power &= power - 1)
        product ^= (uint64_t)crc << __builtin_ctz(power);
    unsigned char bytes[sizeof(product)];
    for (size_t i = 0; i < sizeof(bytes); i++)
        bytes[i] = (unsigned char)(product >> 8 * i);
    return crc32_iscsi(bytes, sizeof(bytes), 0);
}
#endif

uint32_t crc32c_replace(uint32_t crc, uint32_t before, uint32_t after, uint32_t behind)
{
    // A CRC is linear: the difference of two messages, followed by zeros, has the difference of
    // their CRCs. What it starts and ends with is the same for both and falls out.
    uint32_t difference = before ^ after;
    for (uint32_t i = 0; behind; i++, behind >>= 1)
        if (behind & 1)
            difference = append_zeros(difference, zeros[i]);
    return crc ^ difference;
}
