// `weirctl show shard` and `weirctl postgres accept`.
#include "base/ipc/json_get.h"
#include "controlplane/cli/client/client.h"
#include "controlplane/cli/client/request.h"
#include "controlplane/cli/client/show.h"

TABLE_VIEW(view_shards) = {
    .rows = "shards",
    .none = "no shards",
    .columns =
        {
            {"ROUTE", "route", VIEW_TEXT, NULL},
            {"SHARD-ID", "shard_id", VIEW_COUNT, NULL},
            {"BACKEND", "backend", VIEW_TEXT, NULL},
        },
};

static enum cli_exit show_shard(const struct invocation *invocation)
{
    return show_packed(invocation, json_pack("{s:s}", "tenant", invocation->arguments[0]));
}

static enum cli_exit accept_primary(const struct invocation *invocation)
{
    const char *backend = invocation->arguments[0];
    const char *server = invocation->arguments[1];
    json_t *arguments = json_pack("{s:s, s:s}", "backend", backend, "server", server);
    if (!arguments)
        return request_not_utf8();
    json_t *result;
    enum cli_exit outcome =
        client_change_once(invocation->options, "postgres.accept", arguments, &result);
    if (outcome != CLI_OK)
        return outcome;
    if (options_given(invocation->options, &option_json))
        request_print_json(result, stdout);
    else
        printf("%s is the primary of %s, on timeline %" JSON_INTEGER_FORMAT "\n", server, backend,
               get_integer(result, "timeline"));
    if (!get_flag(result, "replicated")) {
        fflush(stdout);
        table_clean_between("this applies only to this node until the cluster has stored it: ",
                            get_text_or(result, "problem", ""), "\n", stderr);
        outcome = CLI_BEHIND;
    }
    json_decref(result);
    return outcome;
}

const struct command postgres_commands[] = {
    {
        .words = {"show", "shard"},
        .arguments = {ARGUMENT_NEW},
        .usage = "TENANT",
        .help = "the PostgreSQL shard of a tenant, for each route with `shard-by`",
        .example = "weirctl show shard acme",
        .options = {SHOW_OPTIONS},
        .method = "show.shard",
        .view = view_shards,
        .run = show_shard,
    },
    {
        .words = {"postgres", "accept"},
        .arguments = {ARGUMENT_POOL, ARGUMENT_MEMBER},
        .usage = "BACKEND SERVER",
        .help = "send writes to this primary although it was replaced, on every node",
        .example = "weirctl postgres accept primary pg1",
        .options = {CLUSTER_OPTIONS},
        .run = accept_primary,
    },
    {.words = {NULL}},
};
