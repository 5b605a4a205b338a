// What the set-up commands need from the machine. Each function prints why it failed.
#pragma once

#include <stdbool.h>

#include "base/os/privilege.h"
#include "controlplane/cli/exit.h"
#include "controlplane/cluster/roster.h"

// The paths that the units use.
#define SETUP_CONFIG "/etc/weir/dataplane.yaml"
#define SETUP_STATE  WEIR_STATE_DIRECTORY "/controlplane"
// A join is prepared here, so that a failure leaves the node's state as it was.
#define SETUP_JOINING SETUP_STATE "/joining"

#define DATAPLANE    "weir-dataplane"
#define CONTROLPLANE "weir-controlplane"

// ---- setup_address.c. Each writes a peer address with its port, such as "192.0.2.1:9601".

// Reads an IP address with an optional port.
bool setup_parse_address(const char *text, char address[static ROSTER_ADDRESS_SIZE]);

// The same for an address of this machine.
bool setup_parse_own_address(const char *text, char address[static ROSTER_ADDRESS_SIZE]);

// Finds this machine's address if it has only one, and lists the candidates otherwise.
bool setup_find_only_address(char address[static ROSTER_ADDRESS_SIZE]);

// Finds the address from which this machine reaches `peer`.
bool setup_find_address_towards(const char *peer, char address[static ROSTER_ADDRESS_SIZE]);

// ---- setup_host.c

// Checks for root, the units and a valid configuration file.
enum cli_exit setup_check_machine(void);

// Runs `weir-dataplane --check`.
bool setup_check_config(const char *path);

// Runs `weir-controlplane --setup`. `peer` and `token` are NULL for the first node.
bool setup_store_node(const char *state, const char *address, const char *peer, const char *token);

bool setup_unit_is_active(const char *unit);

// Runs `systemctl VERB UNIT`, for start, restart, stop and enable.
bool setup_unit(const char *verb, const char *unit);

// Returns true if a control plane has run here before.
bool setup_has_state(void);

// Makes SETUP_JOINING the node's state. An earlier state is kept in a subdirectory.
bool setup_adopt_joined_state(void);
