// The forwarding methods of a pool.
#pragma once

#include <stdbool.h>
#include <stdint.h>

enum config_forward {
    CONFIG_FORWARD_NAT,    // destination rewritten; replies come back through the appliance
    CONFIG_FORWARD_DIRECT, // destination MAC rewritten; the member answers the client itself
    // Outer headers of the member's IP version, which the member takes off; it answers the client
    // itself.
    CONFIG_FORWARD_IPIP,
    CONFIG_FORWARD_GRE,
    CONFIG_FORWARD_GUE, // over UDP
    // Source and destination rewritten, the source to a local address; replies come back to that.
    CONFIG_FORWARD_FULLNAT,
    CONFIG_FORWARD_STATIC_NAT, // as NAT, but replies are translated without a flow
};

// Whether a flow has two directions, because its replies need it.
static inline bool config_forward_two_way(enum config_forward forward)
{
    return forward == CONFIG_FORWARD_NAT || forward == CONFIG_FORWARD_FULLNAT;
}

// Whether the destination is rewritten, so that replies have to pass here.
static inline bool config_forward_translates(enum config_forward forward)
{
    return config_forward_two_way(forward) || forward == CONFIG_FORWARD_STATIC_NAT;
}

static inline bool config_forward_tunnels(enum config_forward forward)
{
    return forward == CONFIG_FORWARD_IPIP || forward == CONFIG_FORWARD_GRE ||
           forward == CONFIG_FORWARD_GUE;
}

// Bytes of a tunnel's outer headers towards a member of a version: IP, and GRE, or UDP and GUE.
static inline uint32_t config_forward_outer_size(enum config_forward forward, bool v4)
{
    if (!config_forward_tunnels(forward))
        return 0;
    return (v4 ? 20u : 40u) + (forward == CONFIG_FORWARD_GRE   ? 4u
                               : forward == CONFIG_FORWARD_GUE ? 12u
                                                               : 0u);
}
