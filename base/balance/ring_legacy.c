// The ring of placement 1. A member has points in proportion to its weight, and a key goes to the
// first point from its hash on. The points of all members are halved until the heaviest one's fit,
// so one weight can move the keys of all. Older releases share VIPs with this code, so no result
// may change.
#include <stdlib.h>

#include "base/balance/costs_priv.h"
#include "base/balance/ring_priv.h"

#define POINTS_PER_WEIGHT      160u
#define RING_POINTS_MAX        (1u << 20)
#define RING_MEMBER_POINTS_MAX 1024u // of the heaviest
#define NOBODY                 UINT16_MAX

struct legacy_ring {
    struct balancer base;
    struct circle circle; // a point's `owner` is the index of its member
};

// A member has one point at least, however light it is.
static uint32_t points_of(uint32_t weight, uint32_t halvings)
{
    uint64_t points = (uint64_t)weight * POINTS_PER_WEIGHT >> halvings;
    return points > 0 ? (uint32_t)points : 1;
}

static uint64_t sum_points(const struct balance_member *members, uint32_t count, uint32_t halvings)
{
    uint64_t sum = 0;
    for (uint32_t i = 0; i < count; i++) {
        uint32_t weight = balance_place(&members[i]);
        sum += weight > 0 ? points_of(weight, halvings) : 0;
    }
    return sum;
}

static uint32_t halvings_of(const struct balance_member *members, uint32_t count)
{
    uint32_t heaviest = 0;
    for (uint32_t i = 0; i < count; i++)
        heaviest = balance_place(&members[i]) > heaviest ? balance_place(&members[i]) : heaviest;
    uint32_t halvings = 0;
    while (points_of(heaviest, halvings) > RING_MEMBER_POINTS_MAX)
        halvings++;
    while (sum_points(members, count, halvings) > RING_POINTS_MAX)
        halvings++;
    return halvings;
}

// A member that warms up has the first of its points, and more of them with each step.
static uint32_t points_now(const struct balance_member *member, uint32_t halvings)
{
    uint64_t points = points_of(balance_place(member), halvings);
    points = points * (BALANCE_STEPS - member->held_back) / BALANCE_STEPS;
    return points > 0 ? (uint32_t)points : 1;
}

// Fills in who serves: for each point the first from it on that gets something new.
static void pass_on(struct circle *circle, const struct balance_member *members)
{
    uint16_t serves = NOBODY;
    for (uint32_t i = 0; i < circle->count && serves == NOBODY; i++) { // past the last is the first
        if (members[circle->points[i].owner].weight > 0)
            serves = circle->points[i].owner;
    }
    for (uint32_t i = circle->count; i > 0; i--) {
        struct point *point = &circle->points[i - 1];
        if (members[point->owner].weight > 0)
            serves = point->owner;
        point->serves = serves;
    }
}

static uint32_t legacy_pick(const struct balancer *balancer, const struct balance_request *request)
{
    const struct circle *circle = &((const struct legacy_ring *)balancer)->circle;
    if (circle->count == 0)
        return BALANCE_NONE;
    uint16_t serves = circle->points[circle_find(circle, request->hash)].serves;
    return serves == NOBODY ? BALANCE_NONE : serves;
}

static uint32_t legacy_rank(const struct balancer *balancer, uint64_t hash, uint32_t *indexes,
                            uint32_t max)
{
    return circle_rank(&((const struct legacy_ring *)balancer)->circle, hash, true, indexes, max);
}

static void legacy_destroy(struct balancer *balancer)
{
    circle_fini(&((struct legacy_ring *)balancer)->circle);
    free(balancer);
}

static const struct balancer_ops legacy_ops = {
    .name = "ring",
    .by_hash = true,
    .create = ring_legacy_create,
    .pick = legacy_pick,
    .pick_by_cost = pick_by_rehash,
    .rank = legacy_rank,
    .destroy = legacy_destroy,
};

enum error ring_legacy_create(const struct balance_member *members, uint32_t count,
                              struct balance_params params, struct balancer **balancer)
{
    uint32_t halvings = halvings_of(members, count);
    struct legacy_ring *made = malloc(sizeof(*made));
    struct point *drawn = malloc((sum_points(members, count, halvings) + 1) * sizeof(*drawn));
    if (!made || !drawn) {
        free(drawn);
        free(made);
        return ERROR_NO_MEMORY;
    }
    *made = (struct legacy_ring){.base = {&legacy_ops}};
    struct circle *circle = &made->circle;
    for (uint32_t i = 0; i < count; i++) {
        if (balance_place(&members[i]) == 0)
            continue;
        uint32_t points = points_now(&members[i], halvings);
        circle_draw(&drawn[circle->count], points, (struct point){.owner = (uint16_t)i},
                    members[i].id, params.key);
        circle->members++;
        circle->count += points;
    }
    enum error error = circle_init(circle, drawn);
    free(drawn);
    if (error) {
        legacy_destroy(&made->base);
        return error;
    }
    pass_on(circle, members);
    *balancer = &made->base;
    return ERROR_NONE;
}
