// `weirctl group reset`, `shift` and `skip`. Each plans new offsets for all selected partitions,
// and commits them in one request. As in Kafka, the broker refuses that while the group has
// members.
#include "controlplane/cli/commands/log/offsets.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/ipc/json_get.h"
#include "controlplane/cli/client/request.h"
#include "controlplane/cli/command.h"
#include "controlplane/cli/commands/log/group_lock.h"
#include "controlplane/cli/commands/log/reader.h"
#include "controlplane/cli/commands/log/topic.h"

#define TRANSACTION_WAIT_MS 5000

static const struct option_rule option_to = {"--to", "POSITION", OPTION_TEXT,
                                             .help = "beginning, end, an offset, a time or an age"};
static const struct option_rule option_by = {
    "--by", "N", OPTION_TEXT, .help = "offsets to move forward, or back if negative"};
static const struct option_rule option_topic = {
    "--topic", "NAME", OPTION_TEXT, .names = {"show.topics", "topics", NULL},
    .help = "only this topic [all that the group has offsets for]"};
static const struct option_rule option_dry_run = {
    "--dry-run", .help = "print the new offsets without committing them"};

struct plan {
    struct topic_reader reader; // first; of `skip`
    const char *name;
    json_t *group; // NULL: it does not exist yet
    struct topic_place place;
    int64_t shift;
    // Changes the offset of a partition that has a committed one. NULL: the place is the result.
    enum cli_exit (*adjust)(struct plan *plan, const json_t *topic,
                            rd_kafka_topic_partition_t *partition);
    int64_t skipped_end; // the offset after the last record that `reader` got
    rd_kafka_topic_partition_list_t *offsets;
};

enum cli_exit offsets_describe_group(const struct options *options, const char *name,
                                     json_t **group)
{
    json_t *listing;
    bool exists = false;
    *group = NULL;
    enum cli_exit result = request_query(options, "show.groups", NULL, &listing, NULL);
    if (result != CLI_OK)
        return result;
    JSON_FOR_EACH (item, json_object_get(listing, "groups"))
        exists |= strcmp(get_text_or(item, "name", ""), name) == 0;
    json_decref(listing);
    return exists
               ? request_query(options, "show.group", json_pack("{s:s}", "name", name), group, NULL)
               : CLI_OK;
}

int64_t offsets_committed(const json_t *group, const char *topic, int32_t partition)
{
    JSON_FOR_EACH (item, json_object_get(group, "partitions")) {
        if (get_integer(item, "partition") == partition &&
            strcmp(get_text_or(item, "topic", ""), topic) == 0)
            return get_integer(item, "committed_offset");
    }
    return -1;
}

enum cli_exit offsets_open(const struct options *options, const char *group, struct kafka **kafka)
{
    const struct kafka_setting settings[] = {
        {"group.id", group}, {"enable.auto.commit", "false"}, {NULL, NULL}};
    return kafka_open(options, RD_KAFKA_CONSUMER, settings, NULL, NULL, kafka);
}

enum cli_exit offsets_commit(struct kafka *kafka, const char *group,
                             const rd_kafka_topic_partition_list_t *offsets)
{
    rd_kafka_resp_err_t error = kafka_commit(kafka, offsets);
    if (!error)
        return CLI_OK;
    return kafka_is_lost(kafka) ? kafka_lost() : kafka_group_refused(group, error);
}

static enum cli_exit plan_topic(struct plan *plan, const char *name)
{
    const struct options *options = plan->reader.options;
    json_t *topic;
    enum cli_exit result = topic_describe(options, name, &topic);
    if (result != CLI_OK)
        return result;
    rd_kafka_topic_partition_list_t *list = rd_kafka_topic_partition_list_new(0);
    result = topic_locate(options, topic, plan->place, list);
    for (int i = 0; i < list->cnt && result == CLI_OK; i++) {
        int32_t partition = list->elems[i].partition;
        int64_t committed = offsets_committed(plan->group, name, partition);
        if (plan->adjust && committed < 0)
            continue;
        rd_kafka_topic_partition_t *planned =
            rd_kafka_topic_partition_list_add(plan->offsets, name, partition);
        planned->offset =
            plan->adjust ? topic_clamp(topic, partition, committed) : list->elems[i].offset;
        if (plan->adjust)
            result = plan->adjust(plan, topic, planned);
        if (!plan->reader.take)
            topic_note_transaction(topic, partition, planned->offset);
    }
    rd_kafka_topic_partition_list_destroy(list);
    json_decref(topic);
    return result;
}

static enum cli_exit plan_topics(struct plan *plan)
{
    const char *only = options_text(plan->reader.options, &option_topic), *previous = "";
    const json_t *partitions = json_object_get(plan->group, "partitions"); // by topic
    enum cli_exit result = only ? plan_topic(plan, only) : CLI_OK;
    for (size_t i = 0; !only && i < json_array_size(partitions) && result == CLI_OK; i++) {
        const char *topic = get_text_or(json_array_get(partitions, i), "topic", "");
        if (strcmp(topic, previous) != 0)
            result = plan_topic(plan, topic);
        previous = topic;
    }
    if (result != CLI_OK || plan->offsets->cnt > 0)
        return result;
    return CLI_FAIL(CLI_REFUSED,
                    "group %s has no committed offset to move\n"
                    "  set one with weirctl group reset and --topic\n",
                    plan->name);
}

static enum cli_exit print_plan(const struct plan *plan)
{
    static const struct view view = {.rows = "partitions",
                                     .columns = {{"TOPIC", "topic", VIEW_TEXT, NULL},
                                                 {"PARTITION", "partition", VIEW_COUNT, NULL},
                                                 {"OLD-OFFSET", "old_offset", VIEW_COUNT, NULL},
                                                 {"NEW-OFFSET", "new_offset", VIEW_COUNT, NULL}}};
    const struct options *options = plan->reader.options;
    bool is_dry = options_given(options, &option_dry_run);
    json_t *rows = json_array();
    for (int i = 0; i < plan->offsets->cnt; i++) {
        const rd_kafka_topic_partition_t *item = &plan->offsets->elems[i];
        int64_t old = offsets_committed(plan->group, item->topic, item->partition);
        json_array_append_new(rows, json_pack("{s:s, s:i, s:o*, s:I}", "topic", item->topic,
                                              "partition", (int)item->partition, "old_offset",
                                              old < 0 ? NULL : json_integer(old), "new_offset",
                                              (json_int_t)item->offset));
    }
    json_t *answer = json_pack("{s:o, s:b, s:o}", "name", ipc_text(plan->name), "committed",
                               !is_dry, "partitions", rows);
    bool failed = !answer;
    if (answer && options_given(options, &option_json))
        request_print_json(answer, stdout);
    else if (answer)
        failed = view_print(&view, answer, true, stdout, stderr);
    json_decref(answer);
    if (is_dry)
        fputs("dry run: nothing was committed\n", stderr);
    return failed ? request_no_memory() : CLI_OK;
}

// An offset in an open transaction would overwrite the plan's. librdkafka repeats an OffsetFetch
// until no transaction has one (KIP-447).
static enum cli_exit check_unchanged(const struct plan *plan, struct kafka *kafka)
{
    rd_kafka_topic_partition_list_t *stable = rd_kafka_topic_partition_list_copy(plan->offsets);
    rd_kafka_resp_err_t error =
        rd_kafka_committed(kafka_client(kafka), stable, TRANSACTION_WAIT_MS);
    bool has_moved = false;
    for (int i = 0; i < stable->cnt && !error; i++) {
        const rd_kafka_topic_partition_t *item = &stable->elems[i];
        error = item->err;
        has_moved |=
            MAX(item->offset, -1) != offsets_committed(plan->group, item->topic, item->partition);
    }
    rd_kafka_topic_partition_list_destroy(stable);
    if (!error && !has_moved)
        return CLI_OK;
    if (kafka_is_lost(kafka))
        return kafka_lost();
    bool is_in_use = !error || error == RD_KAFKA_RESP_ERR__TIMED_OUT ||
                     error == RD_KAFKA_RESP_ERR_UNSTABLE_OFFSET_COMMIT;
    return kafka_group_refused(plan->name, is_in_use ? RD_KAFKA_RESP_ERR_NON_EMPTY_GROUP : error);
}

static enum cli_exit commit_plan(const struct plan *plan)
{
    struct kafka *kafka;
    enum cli_exit result = offsets_open(plan->reader.options, plan->name, &kafka);
    if (result != CLI_OK)
        return result;
    result = check_unchanged(plan, kafka);
    if (result == CLI_OK)
        result = offsets_commit(kafka, plan->name, plan->offsets);
    kafka_close(kafka);
    return result;
}

static enum cli_exit run_plan(struct plan *plan)
{
    const struct options *options = plan->reader.options;
    enum cli_exit result = offsets_describe_group(options, plan->name, &plan->group);
    if (result != CLI_OK)
        return result;
    if (!plan->group && (plan->adjust || !options_given(options, &option_topic)))
        return kafka_group_refused(plan->name, RD_KAFKA_RESP_ERR_GROUP_ID_NOT_FOUND);
    plan->offsets = rd_kafka_topic_partition_list_new(0);
    result = plan_topics(plan);
    // `skip` loses records, so it acts only where the operator can mean just one partition.
    if (result == CLI_OK && plan->reader.take && plan->offsets->cnt != 1)
        result = CLI_FAIL(CLI_USAGE,
                          "group %s has offsets for several partitions\n"
                          "  choose one with --topic and --partition\n",
                          plan->name);
    if (result == CLI_OK && !options_given(options, &option_dry_run))
        result = commit_plan(plan);
    if (result == CLI_OK)
        result = print_plan(plan);
    rd_kafka_topic_partition_list_destroy(plan->offsets);
    json_decref(plan->group);
    return result;
}

static enum cli_exit move_offsets(const struct invocation *invocation, struct plan *plan)
{
    plan->reader.options = invocation->options;
    plan->name = invocation->arguments[0];
    if (options_given(invocation->options, &option_dry_run))
        return run_plan(plan);
    int lock;
    enum cli_exit result = group_lock(invocation->options, plan->name, &lock);
    if (result != CLI_OK)
        return result;
    result = run_plan(plan);
    close(lock);
    return result;
}

static enum cli_exit group_reset(const struct invocation *invocation)
{
    struct plan plan = {.adjust = NULL};
    if (!options_given(invocation->options, &option_to))
        return CLI_FAIL(CLI_USAGE, "`group reset` requires --to\n"
                                   "  example: weirctl group reset billing --to beginning\n");
    enum cli_exit result = topic_place_of(invocation->options, &option_to, &plan.place);
    return result == CLI_OK ? move_offsets(invocation, &plan) : result;
}

static enum cli_exit shift(struct plan *plan, const json_t *topic,
                           rd_kafka_topic_partition_t *partition)
{
    int64_t offset;
    if (__builtin_add_overflow(partition->offset, plan->shift, &offset))
        offset = INT64_MAX;
    int64_t end = MAX(topic_stable_offset(topic, partition->partition), partition->offset);
    partition->offset = topic_clamp(topic, partition->partition, MIN(offset, end));
    return CLI_OK;
}

static enum cli_exit group_shift(const struct invocation *invocation)
{
    const char *text = options_text(invocation->options, &option_by);
    char *end = NULL;
    errno = 0;
    struct plan plan = {.adjust = shift, .shift = text ? strtoll(text, &end, 10) : 0};
    if (end && end != text && *end == '\0' && errno == 0)
        return move_offsets(invocation, &plan);
    return CLI_FAIL(CLI_USAGE, "`group shift` requires --by with an integer\n"
                               "  example: weirctl group shift billing --by -100\n");
}

static enum cli_exit pass_record(struct topic_reader *reader, const rd_kafka_message_t *record)
{
    ((struct plan *)reader)->skipped_end = record->offset + 1;
    reader->left--;
    return CLI_OK;
}

// Reads the records, because compaction and transactions leave offsets without one.
static enum cli_exit skip(struct plan *plan, const json_t *topic,
                          rd_kafka_topic_partition_t *partition)
{
    if (plan->offsets->cnt > 1) // run_plan() refuses the plan
        return CLI_OK;
    plan->skipped_end = partition->offset;
    enum cli_exit result = topic_read(&plan->reader, topic, plan->offsets);
    partition->offset = plan->skipped_end;
    return result;
}

static enum cli_exit group_skip(const struct invocation *invocation)
{
    const struct options *options = invocation->options;
    uint64_t count =
        options_given(options, &option_count) ? options_number(options, &option_count) : 1;
    struct plan plan = {.reader = {.take = pass_record, .left = count}, .adjust = skip};
    return move_offsets(invocation, &plan);
}

#define OF_GROUP                                                                             \
    .arguments = {ARGUMENT_NAME}, .names = {"show.groups", "groups", NULL}, .usage = "NAME", \
    .target = TARGET_PLANE_CHANGE

const struct command offsets_commands[] = {
    {
        .words = {"group", "reset"},
        OF_GROUP,
        .help = "set a consumer group's offsets to a position",
        .example = "weirctl group reset billing --to 2h",
        .options = {&option_json, &option_to, &option_topic, &option_partition, &option_dry_run},
        .run = group_reset,
    },
    {
        .words = {"group", "shift"},
        OF_GROUP,
        .help = "move a consumer group's offsets forward or back",
        .example = "weirctl group shift billing --by -100",
        .options = {&option_json, &option_by, &option_topic, &option_partition, &option_dry_run},
        .run = group_shift,
    },
    {
        .words = {"group", "skip"},
        OF_GROUP,
        .help = "move a consumer group past the next record of one partition",
        .example = "weirctl group skip billing --partition 3",
        .options = {&option_json, &option_count, &option_topic, &option_partition, &option_dry_run},
        .run = group_skip,
    },
    {.words = {NULL}},
};
