// `weirctl show forwarding` and `weirctl show delays`.
#include "dataplane/daemon/daemon.h"
#include "storage/transfer/transfer.h"

#define BEHIND_MAX 1000u // partitions, and differences, that are listed for one forwarder

struct listing {
    const struct log_worker *log;
    json_t *result;
};

struct partitions {
    json_t *behind;
    json_int_t count, lag;
};

static void set_status(json_t *item, const struct transfer_status *status)
{
    const struct transfer_counts *counts = &status->counts;
    json_object_update_new(
        item, json_pack("{s:I, s:I, s:I, s:I, s:I, s:I, s:o?}", "lag", (json_int_t)counts->lag,
                        "records", (json_int_t)counts->records, "bytes", (json_int_t)counts->bytes,
                        "skipped", (json_int_t)counts->skipped, "lost", (json_int_t)counts->lost,
                        "errors", (json_int_t)counts->errors, "error",
                        status->error ? ipc_text(status->error) : NULL));
}

static void add_partition(void *context, const struct transfer_partition *partition)
{
    struct partitions *partitions = context;
    partitions->count++;
    partitions->lag += (json_int_t)partition->lag;
    if (partition->lag == 0 || json_array_size(partitions->behind) == BEHIND_MAX)
        return;
    json_array_insert_new(
        partitions->behind, 0,
        json_pack("{s:s%, s:I, s:I, s:I, s:o?}", "topic", partition->topic.data,
                  partition->topic.size, "partition", (json_int_t)partition->index, "offset",
                  (json_int_t)partition->offset, "lag", (json_int_t)partition->lag, "error",
                  partition->error ? ipc_text(partition->error) : NULL));
}

static void add_difference(void *context, const struct transfer_difference *difference)
{
    if (json_array_size(context) < BEHIND_MAX)
        json_array_append_new(
            context, json_pack("{s:o, s:s, s:s?, s:o}", "topic", ipc_text(difference->topic),
                               "setting", target_setting_names[difference->setting], "source",
                               difference->source, "target", ipc_text(difference->target)));
}

// Runs on the log's thread.
static void list_forwarders(void *context, const struct store *store)
{
    struct listing *listing = context;
    const struct transfer *transfer = log_worker_transfer(listing->log);
    struct transfer_status status;
    json_t *items = json_array();
    for (uint32_t i = 0; transfer_forwarder_status(transfer, i, &status); i++) {
        struct partitions partitions = {.behind = json_array()};
        transfer_forwarder_partitions(transfer, i, add_partition, &partitions);
        json_t *differences = json_array();
        transfer_forwarder_differences(transfer, i, add_difference, differences);
        json_t *item =
            json_pack("{s:s, s:I, s:o, s:o}", "name", status.name, "partition_count",
                      partitions.count, "behind", partitions.behind, "differences", differences);
        status.counts.lag = (uint64_t)partitions.lag; // the status may be 100 ms old
        set_status(item, &status);
        json_array_append_new(items, item);
    }
    listing->result = json_pack("{s:o}", "forwarders", items);
}

void show_forwarding(void *context, const json_t *arguments, struct ipc_reply *reply)
{
    const struct daemon *daemon = context;
    struct listing listing = {.log = daemon->log};
    if (log_worker_look(daemon->log, list_forwarders, &listing))
        log_is_silent(reply);
    reply->result = listing.result;
}

// Runs on the log's thread.
static void describe_delays(void *context, const struct store *store)
{
    struct listing *listing = context;
    struct transfer_status status;
    const struct transfer *transfer = log_worker_transfer(listing->log);
    if (!transfer_delay_status(transfer, &status)) {
        listing->result = json_object();
        return;
    }
    struct transfer_delay_space space = transfer_delay_space(transfer);
    listing->result = json_pack("{s:I, s:I}", "pending_bytes", (json_int_t)space.bytes,
                                "max_pending_bytes", (json_int_t)space.max_bytes);
    set_status(listing->result, &status);
}

void show_delays(void *context, const json_t *arguments, struct ipc_reply *reply)
{
    const struct daemon *daemon = context;
    const struct config_log *config = &daemon->config->log;
    struct listing listing = {.log = daemon->log};
    if (log_worker_look(daemon->log, describe_delays, &listing))
        return log_is_silent(reply);
    json_t *topics = json_array();
    for (uint32_t i = 0; i < config->delay_topic_count; i++)
        json_array_append_new(topics,
                              json_pack("{s:s, s:s}", "topic", config->delay_topics[i].topic,
                                        "target", config->delay_topics[i].target));
    json_object_set_new(listing.result, "topics", topics);
    reply->result = listing.result;
}
