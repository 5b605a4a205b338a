// `ports[].bond` and `ports[].link`.
#pragma once

#include <stdint.h>

enum config_bond_mode {
    CONFIG_BOND_ACTIVE_BACKUP, // one device carries, another takes its place
    CONFIG_BOND_BALANCE_XOR,   // all carry, each flow on one
    CONFIG_BOND_LACP,          // the same, agreed with the switch (IEEE 802.1AX)
};

enum config_lacp_rate {
    CONFIG_LACP_SLOW,
    CONFIG_LACP_FAST,
};

// Devices that are one port's together.
struct config_bond {
    enum config_bond_mode mode;
    char **members; // devices; the first is preferred
    uint32_t member_count;
    enum config_lacp_rate lacp_rate;
    uint64_t up_delay_ns;
};

// Indexes into the lists below, which end with NULL. 0 keeps the driver's default.
struct config_link {
    uint32_t speed, fec, pause;
};

extern const char *const config_link_speeds[]; // a whole number with M or G
extern const char *const config_link_fecs[];   // then in the order of enum rte_eth_fec_mode
extern const char *const config_link_pauses[]; // then in the order of enum rte_eth_fc_mode
