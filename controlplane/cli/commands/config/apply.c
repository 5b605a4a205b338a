// `weirctl config apply`: makes one node run the active revision, even if that needs a new process.
#include <string.h>

#include "base/ipc/json_get.h"
#include "controlplane/cli/client/client.h"
#include "controlplane/cli/client/context.h"
#include "controlplane/cli/client/request.h"
#include "controlplane/cli/command.h"
#include "controlplane/cli/commands/cluster/setup_priv.h"
#include "controlplane/cli/commands/config/effects.h"
#include "controlplane/cli/view/table.h"

#define METHOD "config.apply"

static enum cli_exit ask(const struct options *options, struct client *client, bool has_restarted,
                         json_t **result)
{
    uint64_t timeout_ms = options_number(options, &option_timeout);
    json_t *arguments =
        json_pack("{s:I, s:b}", "timeout_ms", (json_int_t)timeout_ms, "restarted", has_restarted);
    // The control plane may have to finish another change, and tries a reload before an upgrade.
    return client_wait(client, METHOD, arguments, (uint32_t)timeout_ms + (3 * RELOAD_TIMEOUT_MS),
                       result);
}

// Returns true if the target is the control plane of this machine's units.
static bool is_of_units(const struct options *options)
{
    struct context context;
    if (context_find(options, &context) != CLI_OK)
        return false;
    bool is_local = strcmp(context.place, CONTEXT_PLACE_DEFAULT) == 0;
    context_fini(&context);
    return is_local && setup_unit_is_active(CONTROLPLANE);
}

static enum error view_applied(const json_t *result, bool all, FILE *out, FILE *notes)
{
    const char *action = get_text_or(result, "action", NULL);
    if (!action)
        return ERROR_INVALID;
    json_int_t revision = get_integer(result, "revision");
    fputs("node ", out);
    table_clean(get_text_or(result, "node", ""), out);
    if (!get_flag(result, "applied")) {
        fprintf(out, " has the file of revision %" JSON_INTEGER_FORMAT ", which needs a restart\n",
                revision);
        fputs(
            "  restart its weir-dataplane within 2 minutes; the previous file returns otherwise\n",
            notes);
        return ERROR_NONE;
    }
    fprintf(out, " runs revision %" JSON_INTEGER_FORMAT, revision);
    if (strcmp(action, "upgrade") == 0)
        fputs("; a new process has taken over without dropping a connection", out);
    else if (strcmp(action, "restart") == 0)
        fputs("; its data plane was restarted", out);
    fputc('\n', out);
    return ERROR_NONE;
}

// The second request tells the control plane to stop waiting, and to put the previous file back if
// the start has failed.
static enum cli_exit restart(const struct options *options, struct client *client, json_t **result)
{
    bool has_started = setup_unit("restart", DATAPLANE);
    enum cli_exit outcome = ask(options, client, true, result);
    if (outcome == CLI_OK)
        json_object_set_new(*result, "action", json_string("restart"));
    else if (!has_started && setup_unit("start", DATAPLANE))
        fputs("weirctl: the data plane runs its previous configuration again\n", stderr);
    return outcome;
}

static enum cli_exit config_apply(const struct invocation *invocation)
{
    const struct options *options = invocation->options;
    struct client *client;
    enum cli_exit outcome = client_open(options, &client);
    if (outcome != CLI_OK)
        return outcome;
    json_t *result;
    outcome = ask(options, client, false, &result);
    if (outcome == CLI_OK && !get_flag(result, "applied") && is_of_units(options)) {
        json_t *staged = result; // only that request saw the previous file
        outcome = restart(options, client, &result);
        if (outcome == CLI_OK)
            json_object_update_new(
                result, json_pack("{s:O*, s:O*}", "files", json_object_get(staged, "files"),
                                  "protections_off", json_object_get(staged, "protections_off")));
        json_decref(staged);
    }
    client_close(client);
    if (outcome != CLI_OK)
        return outcome;
    outcome = client_print(options, METHOD, result, invocation->view);
    fflush(stdout);
    effects_print(result, false, stderr);
    if (outcome == CLI_OK && !get_flag(result, "applied"))
        outcome = CLI_BEHIND;
    json_decref(result);
    return outcome;
}

const struct command apply_commands[] = {
    {
        .words = {"config", "apply"},
        .help = "make one node run the active revision, with an upgrade or a restart if needed",
        .example = "weirctl config apply",
        .options = {CLUSTER_OPTIONS, &option_timeout},
        .view = view_applied,
        .run = config_apply,
    },
    {.words = {NULL}},
};
