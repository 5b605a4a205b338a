// Hexadecimal digits.
#pragma once

#include <stddef.h>
#include <stdint.h>

// Returns the value of a hexadecimal digit, or -1.
static inline int hex_value(uint8_t byte)
{
    if (byte >= '0' && byte <= '9')
        return byte - '0';
    uint8_t letter = byte | 0x20;
    return letter >= 'a' && letter <= 'f' ? letter - 'a' + 10 : -1;
}

// Writes the last `digits` digits of a number in lower case, without a terminator.
static inline size_t hex_write(uint64_t number, size_t digits, void *out)
{
    for (size_t i = digits; i-- > 0; number >>= 4)
        ((char *)out)[i] = "0123456789abcdef"[number & 15];
    return digits;
}
