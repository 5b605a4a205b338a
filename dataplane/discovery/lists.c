// Moves the servers of the sources into configurations, and to and from the state file.
#include <stdlib.h>

#include "base/ipc/ipc.h"
#include "base/ipc/json_get.h"
#include "base/log.h"
#include "base/os/clock.h"
#include "dataplane/discovery/source_priv.h"

// Returns NULL if out of memory.
static struct server_list *create_list(struct source *source, const struct config *config,
                                       uint32_t group)
{
    static struct log_limit limit = LOG_LIMIT(10, 60ULL * NANOSECONDS_PER_SECOND);
    char name[CONFIG_NAME_SIZE];
    struct server_list *list = server_list_create(config, group, source->merge.found,
                                                  source->merge.count, &source->skipped);
    if (list && source->skipped.count > 0)
        log_limited(&limit, LOG_WARNING, "discovered server skipped", LOG_STRING("of", source->of),
                    LOG_STRING("server", config_found_name(&source->skipped.first, name)),
                    LOG_STRING("why", source->skipped.reason));
    return list;
}

enum error discovery_fill(struct discovery *discovery, struct config *config)
{
    for (uint32_t i = 0, hint = 0; i < config_group_count(config); i++) {
        struct source *source = discovery_find(discovery, config_group_at(config, i), &hint);
        struct server_list *list = source ? create_list(source, config, i) : NULL;
        if (source && !list)
            return ERROR_NO_MEMORY;
        if (list)
            server_list_release(config_swap_servers(config, i, list));
    }
    return ERROR_NONE;
}

bool discovery_group_at(const struct discovery *discovery, uint32_t index, uint32_t *group)
{
    if (index >= discovery->count)
        return false;
    *group = discovery->sources[index]->group;
    return true;
}

const char *discovery_shortage(const struct discovery *discovery, const struct config *config,
                               uint32_t group)
{
    const struct source *source =
        discovery_find(discovery, config_group_at(config, group), &(uint32_t){0});
    if (!source || source->merge.count > source->skipped.count)
        return NULL;
    if (source->skipped.count > 0)
        return source->skipped.reason;
    return source->why[0] ? source->why : "the source has not responded";
}

static bool is_due(const struct source *source, const struct config *running, bool of_pools)
{
    return source->is_outdated && source->group != CONFIG_NONE &&
           (source->group < running->pool_count) == of_pools;
}

// Ends the swaps of discovery_apply().
static void conclude(const struct discovery *discovery, struct config *running, bool is_applied)
{
    for (uint32_t i = 0; i < discovery->count; i++) {
        struct source *source = discovery->sources[i];
        struct server_list *before = source->replaced;
        if (!before)
            continue;
        source->replaced = NULL;
        source->is_outdated = !is_applied;
        server_list_release(is_applied ? before
                                       : config_swap_servers(running, source->group, before));
    }
}

enum error discovery_apply(struct discovery *discovery, struct config *running, bool of_pools,
                           discovery_applier *apply, void *context)
{
    uint32_t at = 0;
    while (at < discovery->count && !is_due(discovery->sources[at], running, of_pools))
        at++;
    if (at == discovery->count)
        return ERROR_EMPTY;
    uint32_t *counts = malloc(config_group_count(running) * sizeof(*counts));
    if (!counts)
        return ERROR_NO_MEMORY;
    for (uint32_t i = 0; i < config_group_count(running); i++)
        counts[i] = CONFIG_NONE;
    enum error error = ERROR_NONE;
    for (; !error && at < discovery->count; at++) {
        struct source *source = discovery->sources[at];
        if (!is_due(source, running, of_pools))
            continue;
        counts[source->group] = config_group_at(running, source->group).server_count;
        struct server_list *list = create_list(source, running, source->group);
        if (list)
            source->replaced = config_swap_servers(running, source->group, list);
        else
            error = ERROR_NO_MEMORY;
    }
    if (!error)
        error = apply(context, of_pools ? counts : counts + running->pool_count);
    conclude(discovery, running, !error);
    free(counts);
    return error;
}

static json_t *identity_of(const struct source *source)
{
    char from[DISCOVERY_WHY_SIZE];
    source_format(source, from, sizeof(from));
    return json_pack("[o, i]", ipc_text(from), source->where.port);
}

// Lets the removal delays go on in the next process. After a reboot these times mean nothing, but a
// start then drops the missing servers anyway.
static json_t *save_absences(const struct merge *merge)
{
    json_t *times = json_array();
    for (uint32_t i = 0; merge->missing > 0 && i < merge->count; i++) {
        const uint64_t gone_ns = merge->times[i].gone_ns;
        json_array_append_new(times, json_integer(gone_ns == UINT64_MAX ? 0 : (json_int_t)gone_ns));
    }
    return times;
}

static void restore_absences(struct merge *merge, const json_t *times, uint64_t now_ns)
{
    for (uint32_t i = 0; i < merge->count; i++) {
        const uint64_t gone_ns = (uint64_t)json_integer_value(json_array_get(times, i));
        if (gone_ns > 0 && gone_ns <= now_ns)
            merge_remember_absence(merge, i, gone_ns);
    }
}

json_t *discovery_save(const struct discovery *discovery)
{
    json_t *saved = json_object();
    for (uint32_t i = 0; i < discovery->count; i++) {
        const struct source *source = discovery->sources[i];
        if (source->group != CONFIG_NONE)
            json_object_set_new(
                saved, source->of,
                json_pack("{s:o, s:o, s:o}", "source", identity_of(source), "servers",
                          config_found_to_json(source->merge.found, source->merge.count), "gone_ns",
                          save_absences(&source->merge)));
    }
    return saved;
}

void discovery_remember(struct discovery *discovery, const json_t *saved,
                        const struct config *config)
{
    for (uint32_t i = 0, hint = 0; i < discovery->count; i++) {
        struct source *source = discovery->sources[i];
        if (source->merge.count > 0)
            continue;
        const json_t *entry = json_object_get(saved, source->of);
        json_auto_t *identity = identity_of(source);
        const uint32_t group = config_find_group(config, source->of, hint);
        struct config_found *found = NULL;
        uint32_t count = 0;
        if (!json_equal(identity, json_object_get(entry, "source")))
            entry = NULL;
        if (entry)
            found = config_found_from_json(json_object_get(entry, "servers"), &count);
        else if (group != CONFIG_NONE)
            found = config_found_in(config, hint = group, &count);
        if (count > 0)
            merge_remember(&source->merge, found, count, discovery->now_ns);
        restore_absences(&source->merge, json_object_get(entry, "gone_ns"), discovery->now_ns);
        free(found);
    }
}
