// What members of a cluster agree on, entry by entry, and where that led to: the words that the
// journal (what lasts) and the replica (what is agreed on) have in common.
#pragma once

#include <stdint.h>

#include "base/bytes/span.h"

enum entry_kind {
    ENTRY_COMMAND = 1,
    ENTRY_BARRIER,    // nothing, but all before it is agreed on when it is
    ENTRY_MEMBERSHIP, // who belongs to the cluster
};

struct entry {
    uint64_t term;
    enum entry_kind kind;
    struct span data;
};

// The state after all entries up to one.
struct snapshot {
    uint64_t index; // of that entry; 0: there is no snapshot
    uint64_t term;
    uint64_t membership_index; // of the entry that `membership` came by
    struct span membership;
    struct span state;
};
