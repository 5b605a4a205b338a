// Consumer groups and their lag: `weirctl group list` and `weirctl group show`.
#include <stdlib.h>
#include <string.h>

#include "base/ipc/json_get.h"
#include "dataplane/daemon/daemon.h"
#include "storage/kafka/broker.h"
#include "storage/kafka/groups/lag.h"

struct listing {
    const struct broker *broker;
    const struct span *id; // NULL: all groups, without their partitions
    json_t *groups, *partitions;
};

static void add_partition(void *context, const struct lag_partition *partition)
{
    struct listing *listing = context;
    json_array_append_new(
        listing->partitions,
        json_pack("{s:s%, s:I, s:I, s:I, s:I}", "topic", partition->topic.data,
                  partition->topic.size, "partition", (json_int_t)partition->index,
                  "committed_offset", (json_int_t)partition->committed_offset, "next_offset",
                  (json_int_t)partition->next_offset, "lag", (json_int_t)partition->lag));
}

static void add_group(void *context, const struct lag_group *group)
{
    struct listing *listing = context;
    json_t *lag = group->topics > 0 ? json_integer((json_int_t)group->lag) : NULL; // else unknown
    char *name = calloc(1, group->id.size + 1); // the id is not terminated
    if (name && group->id.size > 0)
        memcpy(name, group->id.data, group->id.size);
    json_array_append_new(listing->groups,
                          json_pack("{s:o, s:s, s:I, s:I, s:o*}", "name",
                                    name ? ipc_text(name) : NULL, "state", group->state, "members",
                                    (json_int_t)group->members, "topics", (json_int_t)group->topics,
                                    "lag", lag));
    free(name);
}

// Runs on the log's thread.
static void list(void *context, const struct store *store)
{
    struct listing *listing = context;
    const struct lag_visitor visitor = {
        .partition = listing->id ? add_partition : NULL, .group = add_group, .context = listing};
    coordinator_visit_lag(broker_coordinator(listing->broker), listing->id, &visitor);
}

void show_groups(void *context, const json_t *arguments, struct ipc_reply *reply)
{
    const struct daemon *daemon = context;
    struct listing listing = {.broker = log_worker_broker(daemon->log), .groups = json_array()};
    if (log_worker_look(daemon->log, list, &listing))
        log_is_silent(reply);
    else
        reply->result = json_pack("{s:O}", "groups", listing.groups);
    json_decref(listing.groups);
}

void show_group(void *context, const json_t *arguments, struct ipc_reply *reply)
{
    const struct daemon *daemon = context;
    struct span id = span_of_string(get_text(arguments, "name"));
    struct listing listing = {.broker = log_worker_broker(daemon->log),
                              .id = &id,
                              .groups = json_array(),
                              .partitions = json_array()};
    if (log_worker_look(daemon->log, list, &listing)) {
        log_is_silent(reply);
    } else if (json_array_size(listing.groups) == 0) {
        ipc_reply_error(reply, "not-found", "list groups with weirctl group list",
                        "group %.*s does not exist", (int)id.size, (const char *)id.data);
    } else {
        reply->result = json_incref(json_array_get(listing.groups, 0));
        json_object_set(reply->result, "partitions", listing.partitions);
    }
    json_decref(listing.groups);
    json_decref(listing.partitions);
}
