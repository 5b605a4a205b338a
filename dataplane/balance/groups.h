// Priority groups: requests go to the first group of members while enough of it is healthy, and
// what is too much for it overflows to the next one. As Envoy's priority levels have it: a group
// takes as many per cent of the requests as its healthy part times an overprovisioning of 140 %, at
// most all that are left. So a group that lost a quarter of its members still takes all, one that
// lost half passes on 30 %; and where all groups together would take less than all, each takes its
// part of what they have.
//
// Shares are computed when somebody's health changes, and a request picks its group by them.
#pragma once

#include <stdbool.h>
#include <stdint.h>

#define BALANCE_GROUPS_MAX       16u  // `priority` of servers in the schema is below
#define BALANCE_OVERPROVISIONING 140u // per cent

// A group's members, counted or weighed: those that may be picked, and all.
struct balance_group {
    uint32_t healthy;
    uint32_t members;
};

// Zero: all goes to the first.
struct balance_groups {
    uint32_t ends[BALANCE_GROUPS_MAX - 1]; // what of 2^32 goes to the groups up to this one
    uint32_t last;                         // the group that gets the rest
};

// `count` is 1 to BALANCE_GROUPS_MAX. Where nobody is healthy all goes to the first.
struct balance_groups balance_groups_share(const struct balance_group *groups, uint32_t count,
                                           uint32_t overprovisioning_percent);

// The group of a request, by the hash by which it then gets a member: of the same hash, requests
// change their group only as shares change.
uint32_t balance_groups_pick(const struct balance_groups *groups, uint64_t hash);

// Returns true if balance_groups_pick() selects the group for some requests.
static inline bool balance_groups_has_share(const struct balance_groups *groups, uint32_t group)
{
    return group == groups->last ||
           (group < groups->last && groups->ends[group] > (group ? groups->ends[group - 1] : 0));
}
