// libraft reads a membership without looking where it ends, so everything is looked at here first:
// one byte for the form, then little-endian the number of members; of each its id, its address with
// a zero, one byte for its role; zeros up to a multiple of eight bytes.
#include "controlplane/cluster/membership.h"

#include <raft.h>

#include "base/bytes/cursor.h"

#define FORM     1u
#define MULTIPLE 8u

_Static_assert((int)MEMBER_STANDBY == (int)RAFT_STANDBY, "roles are libraft's");
_Static_assert((int)MEMBER_VOTER == (int)RAFT_VOTER, "roles are libraft's");
_Static_assert((int)MEMBER_SPARE == (int)RAFT_SPARE, "roles are libraft's");

static uint64_t take_le64(struct cursor *cursor)
{
    return __builtin_bswap64(cursor_be64(cursor));
}

static const char *take_address(struct cursor *cursor)
{
    const uint8_t *end = memchr(cursor->at, '\0', cursor_left(cursor));
    size_t size = end ? (size_t)(end - cursor->at) : 0;
    if (size == 0 || size > MEMBERSHIP_ADDRESS_MAX) {
        cursor->failed = true;
        return NULL;
    }
    return (const char *)cursor_take(cursor, size + 1);
}

static bool is_new(const struct membership *membership, const struct member *member)
{
    for (uint32_t i = 0; i < membership->count; i++) {
        const struct member *other = &membership->members[i];
        if (other->id == member->id || strcmp(other->address, member->address) == 0)
            return false;
    }
    return true;
}

bool membership_parse(struct span bytes, struct membership *membership)
{
    struct cursor cursor = cursor_of(bytes);
    uint8_t form = cursor_u8(&cursor);
    uint64_t count = take_le64(&cursor);
    if (!cursor_ok(&cursor) || form != FORM || count > MEMBERSHIP_MEMBERS_MAX)
        return false;
    membership->count = 0;
    while (membership->count < count) {
        struct member member = {.id = take_le64(&cursor)};
        if (!cursor_ok(&cursor))
            return false;
        member.address = take_address(&cursor);
        uint8_t role = cursor_u8(&cursor);
        member.role = (enum member_role)role;
        if (!cursor_ok(&cursor) || role > MEMBER_SPARE || member.id == 0 ||
            !is_new(membership, &member))
            return false;
        membership->members[membership->count++] = member;
    }
    size_t left = cursor_left(&cursor);
    return bytes.size % MULTIPLE == 0 && left < MULTIPLE &&
           span_is_zero(span_of(cursor.at, left)) && membership_voters(membership) > 0;
}

enum error membership_write_one(uint64_t id, const char *address, struct span *bytes)
{
    struct raft_configuration configuration;
    struct raft_buffer written;
    raft_configuration_init(&configuration);
    int status = raft_configuration_add(&configuration, id, address, RAFT_VOTER);
    if (!status)
        status = raft_configuration_encode(&configuration, &written);
    raft_configuration_close(&configuration);
    if (status)
        return ERROR_NO_MEMORY;
    *bytes = span_of(written.base, written.len);
    return ERROR_NONE;
}

const struct member *membership_find(const struct membership *membership, uint64_t id)
{
    for (uint32_t i = 0; i < membership->count; i++)
        if (membership->members[i].id == id)
            return &membership->members[i];
    return NULL;
}

uint32_t membership_voters(const struct membership *membership)
{
    uint32_t voters = 0;
    for (uint32_t i = 0; i < membership->count; i++)
        voters += membership->members[i].role == MEMBER_VOTER;
    return voters;
}

bool membership_address_is_valid(const char *address)
{
    size_t size = strnlen(address, MEMBERSHIP_ADDRESS_MAX + 1);
    return size > 0 && size <= MEMBERSHIP_ADDRESS_MAX;
}
