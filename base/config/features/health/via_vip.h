// What both planes know about `health.via-vip`. docs/design/packet-plane.md#checks-via-the-vip
#pragma once

#include "base/config/model/model.h"

// The data plane gives each checked server an ID, from 1. A check's source port is at least
// VIA_VIP_PORT_MIN, and equals its server's ID modulo VIA_VIP_IDS.
#define VIA_VIP_IDS      4096U
#define VIA_VIP_PORT_MIN 32768U
// Marks a check. No packet that the kernel forwards has this TTL (RFC 5082).
#define VIA_VIP_TTL 255

#define VIA_VIP_PROBES_PER_SECOND 2000U      // of one node, at most
#define VIA_VIP_ANY               UINT32_MAX // in place of the index of an address

static inline bool config_checks_via_vip(const struct config_pool *pool)
{
    return pool->health.check != CONFIG_HEALTH_NONE && pool->health.via_vip;
}

// Returns the borrowed address from which a VIP is checked, or NULL if there is none.
const struct ip_address *config_via_vip_source(const struct config *config,
                                               const struct ip_address *vip);

// Writes the distinct, borrowed addresses at which a pool's servers are checked, and returns their
// number. Both planes name an address by its index here. Without `via-vip` there are none.
uint32_t config_via_vip_addresses(const struct config *config, uint32_t pool,
                                  const struct ip_address *addresses[static CONFIG_VIPS_MAX]);

struct reader;
void validate_via_vip(struct reader *reader);
