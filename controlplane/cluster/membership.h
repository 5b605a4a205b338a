// Who belongs to a cluster: what an entry of the kind ENTRY_MEMBERSHIP holds. The form is
// libraft's, which reads such entries itself, and trusts them.
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "base/bytes/span.h"
#include "base/error.h"

#define MEMBERSHIP_MEMBERS_MAX 32u
#define MEMBERSHIP_ADDRESS_MAX 255u // bytes

enum member_role {
    MEMBER_STANDBY, // has all that is agreed on, and no vote
    MEMBER_VOTER,
    MEMBER_SPARE, // belongs to the cluster, and has nothing yet
};

struct member {
    uint64_t id; // never 0
    enum member_role role;
    const char *address; // borrowed from the span that it was read from
};

struct membership {
    struct member members[MEMBERSHIP_MEMBERS_MAX];
    uint32_t count;
};

// False: these bytes are no membership, or one with which no cluster can be: without voters, or
// with the same member twice.
bool membership_parse(struct span bytes, struct membership *membership);

// The bytes of a membership with one member, a voter; for free(). ERROR_NO_MEMORY.
enum error membership_write_one(uint64_t id, const char *address, struct span *bytes);

// NULL: there is none.
const struct member *membership_find(const struct membership *membership, uint64_t id);

uint32_t membership_voters(const struct membership *membership);

bool membership_address_is_valid(const char *address);
