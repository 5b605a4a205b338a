// Changes that are seldom meant: who commits one has to insist.
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/config/config.h"
#include "base/config/model/renames.h"

// Something that has a name in a list that has one, too: a member in its pool.
struct thing {
    const char *list;
    const char *name;
};

struct things {
    struct thing *items;
    uint32_t count;
};

static void add(struct things *things, const char *list, const char *name)
{
    things->items[things->count++] = (struct thing){list, name};
}

static int by_name(const void *left, const void *right)
{
    const struct thing *a = left, *b = right;
    int order = strcmp(a->list, b->list);
    return order ? order : strcmp(a->name, b->name);
}

static struct things members_of(const struct config *config)
{
    size_t count = 0;
    for (uint32_t i = 0; i < config->pool_count; i++)
        count += config->pools[i].member_count;
    for (uint32_t i = 0; i < config->backend_count; i++)
        count += config->backends[i].server_count;
    struct things members = {.items = calloc(count + 1, sizeof(struct thing))};
    CHECK(members.items);
    for (uint32_t i = 0; i < config->pool_count; i++) {
        const struct config_pool *pool = &config->pools[i];
        for (uint32_t j = 0; j < pool->member_count; j++)
            add(&members, pool->name, pool->members[j].name);
    }
    for (uint32_t i = 0; i < config->backend_count; i++) {
        const struct config_backend *backend = &config->backends[i];
        for (uint32_t j = 0; j < backend->server_count; j++)
            add(&members, backend->name, backend->servers[j].name);
    }
    return members;
}

static struct things services_of(const struct config *config)
{
    struct things services = {
        .items = calloc(config->vip_count + config->listener_count + 1u, sizeof(struct thing))};
    CHECK(services.items);
    for (uint32_t i = 0; i < config->vip_count; i++)
        add(&services, "vips", config->vips[i].name);
    for (uint32_t i = 0; i < config->listener_count; i++)
        add(&services, "listeners", config->listeners[i].name);
    return services;
}

// Returns the number of servers that only get other names. Without memory it is 0.
static uint32_t count_renamed(const struct config *from, const struct config *to)
{
    struct config_renames renames;
    uint32_t count = 0;
    (void)config_renames_init(&renames, from, to);
    for (uint32_t i = 0; i < renames.count; i++)
        count += renames.items[i].keeps_address;
    config_renames_fini(&renames);
    return count;
}

// Whether more than the share is gone that needs no force; `why` says it. Frees both.
static bool is_gutted(struct things before, struct things after, uint32_t renamed, const char *what,
                      char *why, size_t size)
{
    qsort(after.items, after.count, sizeof(struct thing), by_name);
    uint32_t gone = 0;
    for (uint32_t i = 0; i < before.count; i++)
        gone += !bsearch(&before.items[i], after.items, after.count, sizeof(struct thing), by_name);
    gone -= renamed < gone ? renamed : gone;
    free(before.items);
    free(after.items);
    if ((uint64_t)gone * 100 <= (uint64_t)before.count * CONFIG_REMOVED_PERCENT_MAX)
        return false;
    snprintf(why, size,
             "it removes %u of %u %s, more than %d %%: if that is meant, commit it with --force",
             gone, before.count, what, CONFIG_REMOVED_PERCENT_MAX);
    return true;
}

static bool takes_restart(const struct config *before, const struct config *after, char *why,
                          size_t size)
{
    static const char remedy[] =
        ": if that is meant, commit it with --force, then run `weirctl config apply`";
    bool can = config_can_change(before, after, why, size - sizeof(remedy));
    strcpy(why + (can ? 0 : strlen(why)), can ? "" : remedy);
    return !can;
}

bool config_needs_force(const struct config *from, const struct config *to, char *why, size_t size)
{
    return takes_restart(from, to, why, size) ||
           is_gutted(services_of(from), services_of(to), 0, "services", why, size) ||
           is_gutted(members_of(from), members_of(to), count_renamed(from, to), "members", why,
                     size);
}
