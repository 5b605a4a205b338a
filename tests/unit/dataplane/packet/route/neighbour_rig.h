// What the tests of the neighbour table share: numbered neighbours, and actions that do nothing.
#pragma once

#include <string.h>

#include "dataplane/packet/route/neighbour.h"

#define MILLISECOND 1000000u
#define PORT        3u

static const struct siphash_key test_key = {1, 2};

static inline void mac_of(unsigned number, uint8_t *mac)
{
    const uint8_t bytes[6] = {2, 0, 0, 0, 0, (uint8_t)number};
    memcpy(mac, bytes, sizeof(bytes));
}

static inline bool ignore_ask(void *context, uint32_t port, const struct ip_address *address,
                              const uint8_t *mac)
{
    return true;
}

static inline void ignore_send(void *context, uint32_t port, const uint8_t *mac, void *packet)
{
}

static inline void ignore_drop(void *context, void *packet, bool failed)
{
}

static const struct neighbour_actions ignore = {ignore_ask, ignore_send, ignore_drop, NULL};

static inline struct ip_address address_number(uint32_t number)
{
    const uint8_t bytes[4] = {10, (uint8_t)(number >> 16), (uint8_t)(number >> 8), (uint8_t)number};
    return ip_from_v4(bytes);
}
