// The records of a service (RFC 2782). Each SRV target is a watched host with its own TTL and its
// own failures.
#include <ares.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

#include "base/resolver/resolver_priv.h"

#define CLASS_IN 1
#define TYPE_SRV 33

static void release_targets(struct resolver_target *targets, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++)
        resolver_unwatch(targets[i].host);
    free(targets);
}

void resolver_service_release_targets(struct resolver_watch *watch)
{
    release_targets(watch->targets, watch->target_count);
    watch->targets = NULL;
    watch->target_count = 0;
}

// Returns a watch for a target: the previous one with its addresses, if there is one.
static struct resolver_watch *take_host(struct resolver_watch *watch, const char *name)
{
    for (uint32_t i = 0; i < watch->target_count; i++) {
        struct resolver_watch *host = watch->targets[i].host;
        if (host && strcasecmp(host->name, name) == 0) {
            watch->targets[i].host = NULL;
            return host;
        }
    }
    struct resolver_watch *host = resolver_watch(watch->resolver, RESOLVER_HOST, name);
    if (host)
        host->service = watch;
    return host;
}

// The order is total, so that a truncated set does not depend on the order of the reply.
static int compare_records(const void *left, const void *right)
{
    const struct ares_srv_reply *a = left;
    const struct ares_srv_reply *b = right;
    if (a->priority != b->priority)
        return a->priority - b->priority;
    int order = strcasecmp(a->host, b->host);
    return order ? order : a->port - b->port;
}

// Copies the usable records in order of priority. Returns NULL if out of memory.
static struct ares_srv_reply *sort_records(const struct ares_srv_reply *list, uint32_t *count)
{
    size_t capacity = 1;
    for (const struct ares_srv_reply *record = list; record; record = record->next)
        capacity++;
    struct ares_srv_reply *sorted = calloc(capacity, sizeof(*sorted));
    if (!sorted)
        return NULL;
    *count = 0;
    for (const struct ares_srv_reply *record = list; record; record = record->next) {
        // A target of "." means that the service is not available.
        if (record->host[0] && strcmp(record->host, ".") != 0)
            sorted[(*count)++] = *record;
    }
    qsort(sorted, *count, sizeof(*sorted), compare_records);
    return sorted;
}

// Returns a c-ares status.
static int replace_targets(struct resolver_watch *watch, const struct ares_srv_reply *list)
{
    uint32_t count = 0;
    struct ares_srv_reply *sorted = sort_records(list, &count);
    struct resolver_target *targets = sorted ? calloc(count + 1U, sizeof(*targets)) : NULL;
    if (!targets) {
        free(sorted);
        return ARES_ENOMEM;
    }
    uint32_t used = 0;
    uint16_t rank = 0;
    for (uint32_t i = 0; i < count && i < RESOLVER_TARGETS_MAX; i++) {
        if (i > 0 && sorted[i].priority != sorted[i - 1].priority)
            rank++;
        targets[used] = (struct resolver_target){.host = take_host(watch, sorted[i].host),
                                                 .port = sorted[i].port,
                                                 .weight = sorted[i].weight,
                                                 .rank = rank};
        used += targets[used].host != NULL;
    }
    free(sorted);
    release_targets(watch->targets, watch->target_count);
    watch->targets = targets;
    watch->target_count = used;
    watch->truncated = count > RESOLVER_TARGETS_MAX;
    return ARES_SUCCESS;
}

static void handle_reply(void *context, int status, int timeouts, unsigned char *message, int size)
{
    struct resolver_watch *watch = context;
    struct ares_srv_reply *list = NULL;
    if (!resolver_end_query(watch, status))
        return;
    if (status == ARES_SUCCESS)
        status = ares_parse_srv_reply(message, size, &list);
    if (status == ARES_SUCCESS)
        status = replace_targets(watch, list);
    if (list)
        ares_free_data(list);
    watch->error = status == ARES_SUCCESS ? NULL : resolver_status_text(status);
    resolver_refresh_within(watch, watch->error || watch->target_count == 0
                                       ? RESOLVER_RETRY_S
                                       : resolver_message_ttl_s(span_of(message, (size_t)size)));
}

void resolver_service_refresh(struct resolver_watch *watch)
{
    if (watch->in_flight > 0)
        return;
    watch->in_flight++;
    ares_query(watch->resolver->channel, watch->name, CLASS_IN, TYPE_SRV, handle_reply, watch);
}

uint32_t resolver_service_count(const struct resolver_watch *watch)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < watch->target_count; i++)
        count += watch->targets[i].host->result.count;
    return count;
}

bool resolver_service_awaits_targets(const struct resolver_watch *watch)
{
    for (uint32_t i = 0; i < watch->target_count; i++) {
        if (watch->targets[i].host->result.version == 0)
            return true;
    }
    return false;
}

static void add_target(struct resolver_watch *watch, const struct resolver_target *target)
{
    struct resolver_result *result = &watch->result;
    const struct resolver_result *host = &target->host->result;
    for (uint32_t i = 0; i < host->count && result->count < RESOLVER_RECORDS_MAX; i++)
        watch->records[result->count++] =
            (struct resolver_record){.address = host->records[i].address,
                                     .port = target->port,
                                     .weight = target->weight,
                                     .rank = target->rank};
    result->failed &= host->failed || host->count == 0;
    if (host->error[0] && !result->error[0])
        snprintf(result->error, sizeof(result->error), "target %.80s: %.100s", target->host->name,
                 host->error);
}

void resolver_service_publish(struct resolver_watch *watch)
{
    struct resolver_result *result = &watch->result;
    uint32_t total = resolver_service_count(watch);
    if (!resolver_reset_result(watch, MIN(total, RESOLVER_RECORDS_MAX)))
        return;
    result->failed = true;
    for (uint32_t i = 0; i < watch->target_count; i++)
        add_target(watch, &watch->targets[i]);
    result->failed |= watch->error != NULL;
    if (watch->error)
        snprintf(result->error, sizeof(result->error), "SRV query failed: %s", watch->error);
    else if (watch->target_count == 0)
        snprintf(result->error, sizeof(result->error), "the SRV records name no target");
    else if (watch->truncated || total > RESOLVER_RECORDS_MAX)
        snprintf(result->error, sizeof(result->error),
                 "only the first %u targets and %u addresses are used", RESOLVER_TARGETS_MAX,
                 RESOLVER_RECORDS_MAX);
}
