#include "dataplane/balance/groups.h"

#include "base/balance/costs.h"
#include "base/check.h"

#define WHOLE (1ull << 32)

// What a group takes, of the `left` that no earlier one did.
static uint64_t takes_of(const struct balance_group *group, uint32_t percent, uint64_t left)
{
    if (group->healthy == 0)
        return 0;
    CHECK(group->members >= group->healthy);
    __extension__ typedef unsigned __int128 wide;
    wide takes = (wide)group->healthy * percent * WHOLE / (group->members * 100ull);
    return takes < left ? (uint64_t)takes : left;
}

struct balance_groups balance_groups_share(const struct balance_group *groups, uint32_t count,
                                           uint32_t overprovisioning_percent)
{
    CHECK(count > 0 && count <= BALANCE_GROUPS_MAX);
    uint64_t takes[BALANCE_GROUPS_MAX], sum = 0;
    for (uint32_t i = 0; i < count; i++) {
        takes[i] = takes_of(&groups[i], overprovisioning_percent, WHOLE - sum);
        sum += takes[i];
    }
    struct balance_groups shares = {.last = 0};
    uint64_t end = 0;
    for (uint32_t i = 0; i < count && sum > 0; i++) {
        end += takes[i];
        if (takes[i] > 0)
            shares.last = i;
        if (i < BALANCE_GROUPS_MAX - 1)
            shares.ends[i] = end < sum ? (uint32_t)(end * (WHOLE - 1) / sum) : UINT32_MAX;
    }
    return shares;
}

uint32_t balance_groups_pick(const struct balance_groups *groups, uint64_t hash)
{
    // Not the bits that choose the member, or a group would know only some of its members.
    uint32_t place = (uint32_t)further_hash(~hash);
    uint32_t group = 0;
    while (group < groups->last && place >= groups->ends[group])
        group++;
    return group;
}
