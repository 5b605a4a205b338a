#include "dataplane/packet/worker/marks.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/config/features/health/via_vip.h"
#include "base/containers/registry.h"

// As many as there may be, and those of the configuration before, until that is gone.
#define MEMBERS (2 * CONFIG_MEMBERS_MAX)

enum error marks_init(struct marks *marks)
{
    *marks = (struct marks){.slots = calloc(MEMBERS + 1, sizeof(*marks->slots))};
    enum error error = marks->slots ? registry_create(MEMBERS, &marks->names) : ERROR_NO_MEMORY;
    return error ? error : health_table_init(&marks->health, MEMBERS + 1);
}

void marks_fini(struct marks *marks)
{
    registry_destroy(marks->names);
    health_table_fini(&marks->health);
    free(marks->slots);
}

// Both names, each with its end. Names that are too long are no member's: 0.
struct key {
    char text[2 * CONFIG_NAME_SIZE];
    size_t size;
};

static bool make_key(const char *pool, const char *member, struct key *key)
{
    size_t pool_size = strlen(pool) + 1, member_size = strlen(member) + 1;
    if (pool_size > CONFIG_NAME_SIZE || member_size > CONFIG_NAME_SIZE)
        return false;
    memcpy(key->text, pool, pool_size);
    memcpy(key->text + pool_size, member, member_size);
    key->size = pool_size + member_size;
    return true;
}

uint32_t marks_find(const struct marks *marks, const char *pool, const char *member)
{
    struct key key;
    return make_key(pool, member, &key) ? registry_find(marks->names, key.text, key.size) : 0;
}

enum error marks_extend(struct marks *marks, const struct config *config)
{
    marks->round++;
    for (uint32_t p = 0; p < config->pool_count; p++) {
        const struct config_pool *pool = &config->pools[p];
        for (uint32_t m = 0; m < pool->member_count; m++) {
            struct key key;
            uint32_t slot;
            CHECK(make_key(pool->name, pool->members[m].name, &key)); // the schema bounds them
            enum error error = registry_acquire(marks->names, key.text, key.size, &slot);
            if (error)
                return error;
            marks->slots[slot].round = marks->round;
        }
    }
    return ERROR_NONE;
}

static uint32_t slot_of(const void *marks, const char *pool, const char *member)
{
    return marks_find(marks, pool, member);
}

// A change that fails leaves no trace, because only the slots of its new members change here.
static void restore(struct marks *marks)
{
    const struct health_context *context = marks->health.context;
    health_inherit(&marks->health, slot_of, marks);
    for (size_t i = 0; context && i < context->drained_count; i++) {
        uint32_t slot = marks_find(marks, context->drained[i].pool, context->drained[i].member);
        if (slot != 0)
            marks->slots[slot].drained = true;
    }
}

void marks_hear_health(struct marks *marks, struct health_report *report)
{
    health_hear(&marks->health, report, slot_of, marks);
}

void marks_track_health(struct marks *marks, const struct config *config)
{
    for (uint32_t p = 0; p < config->pool_count; p++) {
        const struct config_pool *pool = &config->pools[p];
        const struct ip_address *vips[CONFIG_VIPS_MAX];
        const uint32_t vip_count = config_via_vip_addresses(config, p, vips);
        for (uint32_t m = 0; m < pool->member_count; m++) {
            const struct config_member *member = &pool->members[m];
            const struct health_server server = {
                .pool = pool->name,
                .member = member->name,
                .endpoint = {.address = member->address, .port = member->port},
                .vips = vips,
                .vip_count = vip_count,
                .checked = pool->health.check != CONFIG_HEALTH_NONE &&
                           member->state != CONFIG_MEMBER_MAINTENANCE};
            health_track(&marks->health, marks_find(marks, pool->name, member->name), &server);
        }
    }
    restore(marks);
}

struct pool_marks {
    const struct marks *marks;
    const struct config_pool *pool;
};

static uint32_t member_slot(const void *context, uint32_t index, bool *enabled)
{
    const struct pool_marks *of = context;
    const struct config_member *member = &of->pool->members[index];
    uint32_t slot = marks_find(of->marks, of->pool->name, member->name);
    // An unchecked server is a better choice than a fallback server, so it does not wait for one.
    *enabled = member->state == CONFIG_MEMBER_ACTIVE && member->weight > 0 && !member->fallback &&
               !of->marks->slots[slot].drained;
    return slot;
}

bool marks_review_health(struct marks *marks, const struct config *config)
{
    bool changed = false;
    for (uint32_t p = 0; p < config->pool_count; p++) {
        const struct pool_marks of = {.marks = marks, .pool = &config->pools[p]};
        if (of.pool->health.check != CONFIG_HEALTH_NONE)
            changed |= health_review(&marks->health, of.pool->member_count, member_slot, &of);
    }
    return changed;
}

static void forget(struct marks *marks, uint32_t slot)
{
    marks->slots[slot] = (struct marks_slot){.round = 0};
    health_forget(&marks->health, slot);
    registry_release(marks->names, slot);
}

void marks_prune(struct marks *marks, const struct config *config)
{
    enum error error = marks_extend(marks, config);
    CHECK(!error); // all are there
    for (uint32_t slot = 1; slot <= MEMBERS; slot++) {
        if (marks->slots[slot].round != 0 && marks->slots[slot].round != marks->round)
            forget(marks, slot);
    }
}
