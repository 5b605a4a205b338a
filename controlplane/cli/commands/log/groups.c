// `weirctl group`: lists, shows and deletes consumer groups.

#include "base/number.h"
#include "controlplane/cli/client/kafka.h"
#include "controlplane/cli/client/request.h"
#include "controlplane/cli/client/show.h"

TABLE_VIEW(view_groups) = {
    .rows = "groups",
    .none = "no consumer groups",
    .columns =
        {
            {"GROUP", "name", VIEW_TEXT, NULL},
            {"STATE", "state", VIEW_TEXT, NULL},
            {"MEMBERS", "members", VIEW_COUNT, NULL},
            {"TOPICS", "topics", VIEW_COUNT, NULL},
            {"LAG", "lag", VIEW_COUNT, NULL},
        },
};

static enum error view_group(const json_t *result, bool all, FILE *out, FILE *notes)
{
    static const struct view_column lines[] = {
        {"group", "name", VIEW_TEXT, NULL},
        {"state", "state", VIEW_TEXT, NULL},
        {"members", "members", VIEW_COUNT, NULL},
        {"lag", "lag", VIEW_COUNT, NULL},
    };
    static const struct view partitions = {
        .rows = "partitions",
        .none = "the group has not committed an offset",
        .columns =
            {
                {"TOPIC", "topic", VIEW_TEXT, NULL},
                {"PARTITION", "partition", VIEW_COUNT, NULL},
                {"COMMITTED-OFFSET", "committed_offset", VIEW_COUNT, NULL},
                {"NEXT-OFFSET", "next_offset", VIEW_COUNT, NULL},
                {"LAG", "lag", VIEW_COUNT, NULL},
            },
    };
    enum error error = view_print_lines(lines, COUNT_OF(lines), result, out);
    return error ? error : view_print_below(&partitions, result, all, out, notes);
}

static enum cli_exit await_deletion(struct kafka *kafka, rd_kafka_queue_t *queue, const char *name)
{
    rd_kafka_event_t *event = kafka_await(kafka, queue);
    if (!event)
        return kafka_lost();
    rd_kafka_resp_err_t error = rd_kafka_event_error(event);
    if (!error) {
        size_t count = 0;
        const rd_kafka_group_result_t **groups = rd_kafka_DeleteGroups_result_groups(event, &count);
        error = count > 0 ? rd_kafka_error_code(rd_kafka_group_result_error(groups[0]))
                          : RD_KAFKA_RESP_ERR__BAD_MSG;
    }
    rd_kafka_event_destroy(event);
    return error ? kafka_group_refused(name, error) : CLI_OK;
}

static enum cli_exit delete_group(const struct invocation *invocation)
{
    const char *name = invocation->arguments[0];
    struct kafka *kafka;
    enum cli_exit result =
        kafka_open(invocation->options, RD_KAFKA_PRODUCER, NULL, NULL, NULL, &kafka);
    if (result != CLI_OK)
        return result;
    rd_kafka_DeleteGroup_t *group = rd_kafka_DeleteGroup_new(name);
    rd_kafka_queue_t *queue = rd_kafka_queue_new(kafka_client(kafka));
    rd_kafka_DeleteGroups(kafka_client(kafka), &group, 1, NULL, queue);
    result = await_deletion(kafka, queue, name);
    rd_kafka_queue_destroy(queue);
    rd_kafka_DeleteGroup_destroy(group);
    kafka_close(kafka);
    if (result == CLI_OK && options_given(invocation->options, &option_json)) {
        request_print_new(json_pack("{s:o, s:b}", "name", ipc_text(name), "deleted", true));
    } else if (result == CLI_OK)
        printf("group %s deleted\n", name);
    return result;
}

const struct command groups_commands[] = {
    {
        .words = {"group", "list"},
        .help = "consumer groups with their state, members and lag",
        .example = "weirctl group list --watch",
        .options = {SHOW_OPTIONS},
        .method = "show.groups",
        .view = view_groups,
    },
    {
        .words = {"group", "show"},
        .arguments = {ARGUMENT_NAME},
        .names = {"show.groups", "groups", NULL},
        .usage = "NAME",
        .help = "a consumer group's committed offset and lag per partition",
        .example = "weirctl group show billing",
        .options = {SHOW_OPTIONS},
        .method = "show.group",
        .view = view_group,
        .run = show_named,
    },
    {
        .words = {"group", "delete"},
        .arguments = {ARGUMENT_NAME},
        .names = {"show.groups", "groups", NULL},
        .usage = "NAME",
        .help = "delete a consumer group without members, and its offsets",
        .example = "weirctl group delete billing",
        .options = {&option_json},
        .target = TARGET_PLANE_CHANGE,
        .run = delete_group,
    },
    {.words = {NULL}},
};
