// The stored format in which the packet plane's state passes to the next process. Pure.
//
// Numbers are big-endian. Version 1:
//
//   offset  bytes
//   0       8      "WEIRFLOW"
//   8       4      version
//   12      4      CRC-32C of everything from offset 16
//   16      8      size of the whole state
//   24      8      time of the save, in milliseconds since 1970
//   32      16     the key that assigns flows to workers
//   48      16     the secret of the SYN cookies
//   64      52     the RSS key
//   116     4      size of the neighbours
//   120            neighbours: IP address (16), MAC address (6), length (1) and name of the port
//                  flow records, as plane_save_flows() writes them
//
// The flow records begin with one of kind 12 for each bond that waits for its first member, which
// releases before 0.5 skip. Its body has the index of the port (1), the index of the active member
// (1), and the milliseconds left of the up-delay (4), or 0 while the first member has no link.
#pragma once

#include <stdio.h>

#include "base/bytes/cursor.h"
#include "base/config/model/model.h"
#include "base/error.h"
#include "base/hash/siphash.h"

#define PLANE_STATE_VERSION       1u
#define PLANE_STATE_HEADER_BYTES  120u
#define PLANE_STATE_RSS_KEY_BYTES 52u

struct plane_keys {
    struct siphash_key owner, cookies;
    uint8_t rss[PLANE_STATE_RSS_KEY_BYTES];
};

struct plane_state {
    uint64_t saved_ms;
    struct plane_keys keys;
    struct span neighbours, flows; // borrowed from the bytes that were parsed
};

struct plane_state_neighbour {
    struct ip_address address;
    uint8_t mac[6];
    char port[CONFIG_NAME_SIZE];
};

struct plane_state_bond {
    uint8_t port, member;
    uint32_t left_ms;
};

void plane_state_write_bond(FILE *file, const struct plane_state_bond *bond);
// Reads from the beginning of the flow records. Returns false after the last bond.
bool plane_state_next_bond(struct cursor *cursor, struct plane_state_bond *bond);

void plane_state_write_neighbour(FILE *file, const struct plane_state_neighbour *neighbour);

// Fills in the header of `size` bytes that have the neighbours and the flows in their place.
void plane_state_seal(uint8_t *bytes, size_t size, uint32_t neighbours_size,
                      const struct plane_keys *keys, uint64_t saved_ms);

// On an error, `*why` is a static text that names the fault.
enum error plane_state_parse(struct span bytes, struct plane_state *state, const char **why);

// Returns false at the end of the neighbours, or if one is malformed.
bool plane_state_next_neighbour(struct cursor *cursor, struct plane_state_neighbour *neighbour);
