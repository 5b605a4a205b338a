// `weirctl delay`: lists and drops the pending records of delay topics.
#include <inttypes.h>
#include <unistd.h>

#include "base/ipc/json_get.h"
#include "base/os/clock.h"
#include "controlplane/cli/client/request.h"
#include "controlplane/cli/command.h"
#include "controlplane/cli/commands/log/reader.h"

#define POLL_US      20000u
#define SILENT_POLLS 150u // before the command says what it is waiting for

static const struct option_rule option_record_key = {"--record-key", "KEY", OPTION_TEXT,
                                                     .help = "only records with this key"};
static const struct option_rule option_due_after = {
    "--due-after", "TIME", OPTION_TEXT,
    .help = "only records due at or after this time, or this long from now"};
static const struct option_rule option_due_before = {
    "--due-before", "TIME", OPTION_TEXT,
    .help = "only records due before this time, or this long from now"};

static enum cli_exit set_time(const struct options *options, const struct option_rule *option,
                              json_t *arguments, const char *key)
{
    const char *text = options_text(options, option);
    uint64_t ahead_ms;
    int64_t time_ms;
    if (!text)
        return CLI_OK;
    if (options_read_duration(text, &ahead_ms) && ahead_ms < INT64_MAX / 2) {
        time_ms = (int64_t)(clock_realtime_ms() + ahead_ms);
    } else if (!topic_read_time(text, &time_ms)) {
        return CLI_FAIL(CLI_USAGE,
                        "%s takes a time such as 2026-01-31T08:00:00Z, or a duration such as 2h, "
                        "not `%s`\n",
                        option->name, text);
    }
    return json_object_set_new(arguments, key, json_integer(time_ms)) ? request_no_memory()
                                                                      : CLI_OK;
}

// Begins the query as soon as no other one is running.
static enum cli_exit begin(struct ipc_client *client, json_t *arguments, json_int_t *id)
{
    for (uint64_t polls = 0;; polls++, usleep(POLL_US)) {
        json_t *answer;
        enum cli_exit result =
            request_call(client, "delay.begin", json_incref(arguments), &answer, NULL);
        if (result != CLI_OK)
            return result;
        bool is_busy = get_flag(answer, "busy");
        *id = get_integer(answer, "id");
        json_decref(answer);
        if (!is_busy)
            return CLI_OK;
        if (polls == SILENT_POLLS)
            fputs("weirctl: waiting for another `weirctl delay` command\n", stderr);
    }
}

static enum cli_exit await(struct ipc_client *client, json_int_t id, json_t **answer)
{
    bool has_explained = false;
    for (uint64_t polls = 0;; polls++, usleep(POLL_US)) {
        enum cli_exit result =
            request_call(client, "delay.poll", json_pack("{s:I}", "id", id), answer, NULL);
        if (result != CLI_OK || get_flag(*answer, "done"))
            return result;
        const char *problem = get_text(*answer, "error");
        if (problem && !has_explained && polls >= SILENT_POLLS) {
            fprintf(stderr, "weirctl: still waiting; delay topics report: %s\n", problem);
            has_explained = true;
        }
        json_decref(*answer);
    }
}

// On CLI_OK the caller releases `*answer`.
static enum cli_exit query(const struct invocation *invocation, bool drops, json_t **answer)
{
    const struct options *options = invocation->options;
    json_t *arguments = json_pack("{s:b, s:I}", "drop", drops, "limit",
                                  (json_int_t)(drops ? 0 : options_number(options, &option_limit)));
    // A condition that cannot be sent must not be left out: the drop would match more records.
    const char *target = invocation->arguments[0], *key = options_text(options, &option_record_key);
    enum cli_exit result = arguments ? CLI_OK : request_no_memory();
    if (arguments && ((target && json_object_set_new(arguments, "target", json_string(target))) ||
                      (key && json_object_set_new(arguments, "key", json_string(key)))))
        result = request_not_utf8();
    if (result == CLI_OK)
        result = set_time(options, &option_due_after, arguments, "from_ms");
    if (result == CLI_OK)
        result = set_time(options, &option_due_before, arguments, "until_ms");
    struct ipc_client *client;
    if (result == CLI_OK)
        result = request_open(options, &client);
    if (result == CLI_OK) {
        json_int_t id = 0;
        result = begin(client, arguments, &id);
        if (result == CLI_OK)
            result = await(client, id, answer);
        ipc_client_close(client);
    }
    json_decref(arguments);
    return result;
}

static enum error view_pending(const json_t *result, FILE *out, FILE *notes)
{
    static const struct view records = {.rows = "records",
                                        .none = "no pending record matches",
                                        .columns = {{"DUE", "due_ms", VIEW_TIME, "at once"},
                                                    {"TARGET", "target", VIEW_TEXT, NULL},
                                                    {"PARTITION", "partition", VIEW_COUNT, NULL},
                                                    {"KEY", "key", VIEW_TEXT, NULL},
                                                    {"SIZE", "value_bytes", VIEW_BYTES, NULL},
                                                    {"VALUE", "value", VIEW_TEXT, NULL}}};
    enum error error = view_print(&records, result, true, out, notes);
    size_t count = json_array_size(json_object_get(result, "records"));
    uint64_t matched = get_unsigned(result, "matched"), unread = get_unsigned(result, "unread");
    if (matched > count)
        fprintf(notes, "the first %zu of %" PRIu64 " records; use --limit for more\n", count,
                matched);
    if (unread > 0)
        fprintf(notes, "%" PRIu64 " new records are still in their delay topics, and not listed\n",
                unread);
    return error;
}

static enum cli_exit delay_list(const struct invocation *invocation)
{
    json_t *answer;
    enum cli_exit result = query(invocation, false, &answer);
    if (result != CLI_OK)
        return result;
    json_object_del(answer, "done");
    json_object_del(answer, "error");
    if (options_given(invocation->options, &option_json))
        request_print_json(answer, stdout);
    else if (view_pending(answer, stdout, stderr))
        result = request_not_understood("delay.poll");
    json_decref(answer);
    return result;
}

static enum cli_exit delay_drop(const struct invocation *invocation)
{
    json_t *answer;
    enum cli_exit result = query(invocation, true, &answer);
    if (result != CLI_OK)
        return result;
    json_int_t dropped = get_integer(answer, "matched");
    json_decref(answer);
    if (options_given(invocation->options, &option_json)) {
        request_print_new(json_pack("{s:I}", "dropped", dropped));
    } else
        printf("%" JSON_INTEGER_FORMAT " pending records dropped\n", dropped);
    return CLI_OK;
}

const struct command delay_commands[] = {
    {
        .words = {"delay", "list"},
        .arguments = {ARGUMENT_NAME},
        .names = {"show.topics", "topics", NULL},
        .optional = 1,
        .usage = "[TARGET]",
        .help = "pending records of delay topics, in the order of their due times",
        .example = "weirctl delay list jobs --due-before 1h",
        .options = {&option_json, &option_limit, &option_record_key, &option_due_after,
                    &option_due_before},
        .run = delay_list,
    },
    {
        .words = {"delay", "drop"},
        .arguments = {ARGUMENT_NAME},
        .names = {"show.topics", "topics", NULL},
        .usage = "TARGET",
        .help = "delete pending records, so that they are not delivered",
        .example = "weirctl delay drop jobs --record-key order-17",
        .options = {&option_json, &option_record_key, &option_due_after, &option_due_before},
        .target = TARGET_PLANE_CHANGE,
        .run = delay_drop,
    },
    {.words = {NULL}},
};
