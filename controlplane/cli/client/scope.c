#include "controlplane/cli/client/scope.h"

#include <stdlib.h>
#include <string.h>

#include "base/ipc/ipc.h"
#include "base/ipc/json_get.h"
#include "controlplane/cli/client/client.h"
#include "controlplane/cli/client/context.h"
#include "controlplane/cli/client/request.h"
#include "controlplane/cli/view/table.h"

#define END_TIMEOUT_MS 310000 // longer than the control plane waits for a node

static bool is_set(const char *variable)
{
    const char *value = getenv(variable);
    return value && *value;
}

static bool is_listening(const char *path)
{
    error_buffer why;
    struct ipc_client *client;
    enum error error = ipc_client_open(path, &client, why, sizeof(why));
    if (!error)
        ipc_client_close(client);
    return error != ERROR_NOT_FOUND;
}

enum cli_exit scope_choose(const struct options *options, bool *is_local)
{
    struct context context;
    bool wants_local =
        options_given(options, &option_socket) || options_given(options, &option_local);
    bool wants_cluster =
        options_given(options, &option_controlplane) || options_given(options, &option_context);
    if (wants_local && wants_cluster)
        return CLI_FAIL(
            CLI_USAGE,
            "--local and --socket cannot be combined with --controlplane or --context\n");
    *is_local = wants_local;
    if (wants_local || wants_cluster)
        return CLI_OK;
    enum cli_exit outcome = context_find(options, &context);
    if (outcome != CLI_OK)
        return outcome;
    bool has_socket = is_set("WEIR_SOCKET");
    bool has_place = is_set("WEIR_CONTROLPLANE");
    if (context.name || strstr(context.place, "://") || (has_place && !has_socket)) {
        *is_local = false;
    } else if (has_socket && !has_place) {
        *is_local = true; // the default control plane may belong to another data plane
    } else if (!is_listening(context.place)) {
        *is_local = true;
        fprintf(stderr,
                "no control plane listens at %s: this applies to the local data plane only\n",
                context.place);
    }
    context_fini(&context);
    return CLI_OK;
}

size_t scope_print_pending(const json_t *answer)
{
    static const char *const causes[][2] = {
        {"unreachable", "the node is unreachable"},
        {"no-data-plane", "its data plane is not running"},
        {"no-reply", "it has not reported within 5 s"},
    };
    size_t count = 0;
    JSON_FOR_EACH (node, json_object_get(answer, "nodes")) {
        const char *name = get_text(node, "node");
        const char *result = get_text(node, "result");
        if (!name || !result || get_flag(node, "applied") || strcmp(result, "not-found") == 0 ||
            strcmp(result, "no-cache") == 0)
            continue;
        for (size_t i = 0; i < COUNT_OF(causes); i++)
            result = strcmp(result, causes[i][0]) == 0 ? causes[i][1] : result;
        table_clean_between("node ", name, " has not applied this yet: ", stderr);
        table_clean(result, stderr);
        fputc('\n', stderr);
        count++;
    }
    return count;
}

void scope_print_applied(const json_t *answer)
{
    const json_t *nodes = json_object_get(answer, "nodes");
    size_t count = 0;
    for (size_t i = 0; i < json_array_size(nodes); i++)
        count += get_flag(json_array_get(nodes, i), "applied");
    if (nodes)
        printf(" on %zu of %zu nodes\n", count, json_array_size(nodes));
    else
        puts(" on this node");
}

void scope_warn_unless_durable(const json_t *reply)
{
    fflush(stdout);
    if (json_is_false(json_object_get(reply, "durable")))
        fputs("warning: this was not stored, so a restart will not keep it\n"
              "  the data plane keeps trying; weirctl show status has the cause\n",
              stderr);
}

// Takes `arguments`. The request is sent once, because a repetition would end newer connections.
static enum cli_exit call_end(const struct options *options, const char *method, json_t *arguments,
                              json_t **reply)
{
    bool is_local = true;
    struct ipc_client *plane = NULL;
    struct client *cluster = NULL;
    enum cli_exit outcome = scope_choose(options, &is_local);
    if (outcome == CLI_OK)
        outcome = is_local ? request_open(options, &plane) : client_open(options, &cluster);
    if (outcome != CLI_OK) {
        json_decref(arguments);
    } else if (is_local) {
        outcome = request_call_whole(plane, method, arguments, reply);
        ipc_client_close(plane);
    } else {
        outcome = client_wait(cluster, method, arguments, END_TIMEOUT_MS, reply);
        client_close(cluster);
    }
    return outcome;
}

static void print_ended(const json_t *node, const char *noun)
{
    json_int_t ended = get_integer(node, "ended");
    printf("ended %lld %s%s on node ", ended, noun, ended == 1 ? "" : "s");
    table_clean(get_text_or(node, "node", ""), stdout);
    putchar('\n');
}

enum cli_exit scope_end(const struct options *options, const char *method, json_t *arguments,
                        const char *noun)
{
    json_t *reply = NULL;
    enum cli_exit outcome = call_end(options, method, arguments, &reply);
    if (outcome != CLI_OK)
        return outcome;
    const json_t *nodes = json_object_get(reply, "nodes");
    if (!get_text(reply, "node") || !json_is_integer(json_object_get(reply, "ended"))) {
        outcome = request_not_understood(method);
    } else if (options_given(options, &option_json)) {
        request_print_json(reply, stdout);
    } else if (!nodes) {
        print_ended(reply, noun);
    } else {
        for (size_t i = 0; i < json_array_size(nodes); i++) {
            if (get_flag(json_array_get(nodes, i), "applied"))
                print_ended(json_array_get(nodes, i), noun);
        }
    }
    fflush(stdout);
    if (scope_print_pending(reply) > 0) {
        fputs("  the request is not kept: repeat it for those nodes\n", stderr);
        outcome = CLI_BEHIND;
    }
    json_decref(reply);
    return outcome;
}
