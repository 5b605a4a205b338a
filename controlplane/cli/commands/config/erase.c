// `weirctl file erase`: erases the earlier versions of a stored file, and waits for the nodes to
// delete their copies.
#include <time.h>

#include "base/ipc/json_get.h"
#include "base/os/clock.h"
#include "controlplane/cli/client/client.h"
#include "controlplane/cli/client/request.h"
#include "controlplane/cli/command.h"

#define WAIT_NS  (10 * NANOSECONDS_PER_SECOND)
#define PAUSE_NS (100 * NANOSECONDS_PER_MILLISECOND)

// Fills `behind` with the nodes that have not confirmed. Returns true if one of them is reachable.
static bool find_behind(const json_t *cluster, uint64_t erased_files, json_t *behind)
{
    const json_t *members = json_object_get(cluster, "members");
    bool is_awaited = false;
    json_array_clear(behind);
    JSON_FOR_EACH (member, members) {
        if (get_unsigned(member, "erased_files") >= erased_files)
            continue;
        json_array_append(behind, json_object_get(member, "name"));
        is_awaited |= !get_flag(member, "away");
    }
    return is_awaited;
}

static enum cli_exit await_nodes(struct client *client, json_t *result)
{
    json_t *behind = json_array();
    json_object_set_new(result, "behind", behind);
    for (uint64_t end_ns = clock_monotonic_ns() + WAIT_NS;;) {
        json_t *cluster = NULL;
        enum cli_exit outcome = client_look(client, "cluster", NULL, &cluster);
        if (outcome != CLI_OK)
            return outcome;
        bool is_awaited = find_behind(cluster, get_unsigned(result, "erased_files"), behind);
        json_decref(cluster);
        if (!is_awaited || clock_monotonic_ns() >= end_ns)
            return CLI_OK;
        nanosleep(&(struct timespec){.tv_nsec = PAUSE_NS}, NULL);
    }
}

static void print_each(const json_t *names, const char *before, const char *after, FILE *notes)
{
    for (size_t i = 0; i < json_array_size(names); i++) {
        const char *name = json_string_value(json_array_get(names, i));
        table_clean_between(before, name ? name : "?", after, notes);
    }
}

static enum error view_erased(const json_t *result, bool all, FILE *out, FILE *notes)
{
    json_int_t count = get_integer(result, "erased");
    fprintf(out, "erased %" JSON_INTEGER_FORMAT " %s from the history%s\n", count,
            count == 1 ? "version" : "versions",
            get_flag(result, "active") ? "; the active version is kept" : "");
    print_each(json_object_get(result, "copies"), "warning: a version of ",
               " still has the same contents\n", notes);
    print_each(json_object_get(result, "behind"), "node ",
               " may still have a copy; it deletes it once it runs the active revision\n", notes);
    return ERROR_NONE;
}

static enum cli_exit file_erase(const struct invocation *invocation)
{
    struct client *client = NULL;
    json_t *result = NULL;
    enum cli_exit outcome = client_open(invocation->options, &client);
    if (outcome != CLI_OK)
        return outcome;
    json_t *arguments = json_pack("{s:s}", "name", invocation->arguments[0]);
    client_retry_when_busy(client);
    outcome =
        arguments ? client_change(client, "file.erase", arguments, &result) : request_not_utf8();
    if (outcome == CLI_OK)
        outcome = await_nodes(client, result);
    if (outcome == CLI_OK)
        outcome = client_print(invocation->options, "file.erase", result, invocation->view);
    if (outcome == CLI_OK && json_array_size(json_object_get(result, "behind")) > 0)
        outcome = CLI_BEHIND;
    json_decref(result);
    client_close(client);
    return outcome;
}

const struct command erase_commands[] = {
    {
        .words = {"file", "erase"},
        .arguments = {ARGUMENT_NAME},
        .names = {"file.list", "files", "name"},
        .usage = "NAME",
        .help = "erase the earlier versions of a stored file on all nodes",
        .example = "weirctl file erase site.key",
        .options = {CLUSTER_OPTIONS},
        .view = view_erased,
        .run = file_erase,
    },
    {.words = {NULL}},
};
