#include "controlplane/cli/commands/cluster/cluster.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "base/ipc/json_get.h"
#include "base/os/file.h"
#include "controlplane/cli/client/client.h"
#include "controlplane/cli/client/folder.h"
#include "controlplane/cli/client/request.h"
#include "controlplane/cli/client/scope.h"
#include "controlplane/cli/client/show.h"
#include "controlplane/cli/command.h"
#include "controlplane/cli/commands/config/stored_files.h"

#define BACKUP_MS 300000U // stored files can make a backup as large as 200 MB

static void print_file_differences(const json_t *differences, FILE *notes)
{
    for (size_t i = 0; i < json_array_size(differences); i++) {
        char *sentence = stored_files_describe_difference(json_array_get(differences, i));
        fprintf(notes, "warning: %s\n", sentence);
        free(sentence);
    }
}

static void print_problems(const json_t *members, FILE *notes)
{
    JSON_FOR_EACH (member, members) {
        const char *name = get_text_or(member, "name", "");
        if (!get_text(member, "problem"))
            continue;
        table_clean_between("node ", name[0] ? name : get_text_or(member, "address", ""), ": ",
                            notes);
        table_clean(get_text(member, "problem"), notes);
        fputc('\n', notes);
    }
}

static enum error view_cluster(const json_t *result, bool all, FILE *out, FILE *notes)
{
    struct view members = {
        .rows = "members",
        .none = "no nodes are known yet",
        .columns =
            {
                {"NODE", "name", VIEW_TEXT, NULL},
                {"ADDRESS", "address", VIEW_TEXT, NULL},
                {"ROLE", "role", VIEW_TEXT, NULL},
                {"UNREACHABLE", "away", VIEW_YES_NO, NULL},
                {"STATE", "state", VIEW_TEXT, NULL},
                {"REVISION", "revision", VIEW_COUNT, NULL},
                {"VERSION", "version", VIEW_TEXT, NULL},
                {"CLUSTER VERSION", "cluster_version", VIEW_COUNT, NULL},
            },
    };
    json_int_t leader = get_integer(result, "leader");
    JSON_FOR_EACH (member, json_object_get(result, "members")) {
        if (leader != 0 && get_integer(member, "member") == leader)
            json_object_set_new(member, "role", json_string("leader"));
    }
    if (!json_object_get(result, "cluster_version"))
        view_remove_column(&members, "CLUSTER VERSION");
    enum error error = view_print(&members, result, all, out, notes);
    fflush(out);
    print_problems(json_object_get(result, "members"), notes);
    print_file_differences(json_object_get(result, "file_differences"), notes);
    const json_t *free_bytes = json_object_get(result, "disk_free_bytes");
    if (!error && !get_flag(result, "disk_full") && free_bytes &&
        json_integer_value(free_bytes) < 1 << 20) // as in the alert WeirClusterDiskFull
        fputs("the state disk of this node has less than 1 MiB free, so changes may fail\n", notes);
    if (!error && get_flag(result, "disk_full"))
        fputs("the state disk of this node is full, so it rejects changes\n", notes);
    else if (!error && leader == 0)
        fputs("the cluster has no leader and rejects changes: a quorum (more than half) of the "
              "voters must be running and connected\n",
              notes);
    return error;
}

TABLE_VIEW(view_checks) = {
    .rows = "servers",
    .none = "no health checks are configured: add `health: {check: tcp}` to a pool or backend",
    .columns =
        {
            {"POOL", "pool", VIEW_TEXT, NULL},
            {"SERVER", "member", VIEW_TEXT, NULL},
            {"STATE", "state", VIEW_TEXT, NULL},
            {"SINCE", "age_s", VIEW_AGE, NULL},
            {"ADDRESS", "address", VIEW_TEXT, NULL},
            {"CHECKED BY", "checked_by", VIEW_TEXTS, NULL},
            {"LAST FAILURE", "reason", VIEW_TEXT, NULL},
        },
};

void view_join_command(const char *peer, const char *token, FILE *out)
{
    const char *quote = peer[0] == '[' ? "'" : ""; // a shell would expand the brackets
    fprintf(out, "weirctl cluster join %s", quote);
    table_clean(peer, out);
    fprintf(out, "%s ", quote);
    table_clean(token, out);
    fputc('\n', out);
}

// Scripts read the weir-controlplane command, so it is the only line on `out`.
static enum error view_token(const json_t *result, bool all, FILE *out, FILE *notes)
{
    const char *token = get_text(result, "token");
    const char *join = get_text(result, "join");
    if (!token || !join)
        return ERROR_INVALID;
    fputs("run this as root on the new node within an hour:\n", notes);
    view_join_command(join, token, notes);
    fputs("\nwithout systemd, run this instead; replace ADDRESS with the address at which the "
          "other nodes reach it:\n",
          notes);
    table_clean_between(
        "weir-controlplane --config /etc/weir/dataplane.yaml --member ADDRESS:9601 --join ", join,
        " --token ", out);
    table_clean(token, out);
    fputc('\n', out);
    if (strncmp(join, "127.", 4) == 0 || strncmp(join, "[::1]", 5) == 0)
        fputs("warning: other machines cannot reach this loopback address; run `weirctl cluster "
              "init` here first, or restart weir-controlplane with --member\n",
              notes);
    return ERROR_NONE;
}

static void remark(const json_t *source, FILE *notes)
{
    static const struct {
        const char *key;
        const char *words;
    } texts[] = {{"why", ""}, {"left_out_why", "some entries were skipped: "}};
    for (size_t i = 0; i < COUNT_OF(texts); i++) {
        const char *text = get_text(source, texts[i].key);
        if (!text || !text[0])
            continue;
        table_clean(get_text(source, "of"), notes);
        fprintf(notes, ": %s", texts[i].words);
        table_clean(text, notes);
        fputc('\n', notes);
    }
    if (get_flag(source, "alarm")) {
        table_clean(get_text(source, "of"), notes);
        fputs(": too many servers disappeared at once, so they are kept; `max-removed-percent: "
              "100` allows their removal\n",
              notes);
    }
}

static enum error view_discovery(const json_t *result, bool all, FILE *out, FILE *notes)
{
    static const struct view members = {
        .rows = "sources",
        .nested = "members",
        .none = "no servers discovered",
        .columns =
            {
                {"POOL", "^of", VIEW_TEXT, NULL},
                {"SERVER", "name", VIEW_TEXT, NULL},
                {"WEIGHT", "weight", VIEW_COUNT, NULL},
                {"SINCE", "for_s", VIEW_AGE, NULL},
                {"MISSING", "missing_s", VIEW_AGE, NULL},
                {"SOURCE", "^state", VIEW_TEXT, NULL},
                {"FROM", "^from", VIEW_TEXT, NULL},
            },
    };
    enum error error = view_print(&members, result, all, out, notes);
    JSON_FOR_EACH (source, json_object_get(result, "sources")) {
        if (!error && json_is_string(json_object_get(source, "of")))
            remark(source, notes);
    }
    return error;
}

static enum cli_exit cluster_show(const struct invocation *invocation)
{
    return client_show(invocation->options, "cluster", NULL, invocation->view);
}

// Returns what keeps the control plane from having results, or NULL.
static const char *find_obstacle(struct client *client)
{
    const struct client_request request = {.method = "status", .timeout_ms = REQUEST_TIMEOUT_MS};
    const char *obstacle = NULL;
    json_t *status;
    client_try(client, &request, &status);
    if (json_is_false(json_object_get(json_object_get(status, "dataplane"), "up")))
        obstacle = "no results: the control plane is not connected to a data plane";
    json_decref(status);
    return obstacle;
}

// Like client_show(), but explains a result that has no rows.
static enum cli_exit show_results(const struct invocation *invocation)
{
    const struct options *options = invocation->options;
    const char *rows = invocation->view == view_discovery ? "sources" : "servers";
    struct client *client;
    json_t *answer;
    enum cli_exit outcome = client_open(options, &client);
    if (outcome != CLI_OK)
        return outcome;
    outcome = client_look(client, invocation->method, NULL, &answer);
    if (outcome == CLI_OK) {
        bool is_empty = json_array_size(json_object_get(answer, rows)) == 0;
        const char *obstacle = is_empty ? find_obstacle(client) : NULL;
        if (obstacle)
            fprintf(stderr, "%s\n", obstacle);
        if (!obstacle || options_given(options, &option_json))
            outcome = client_print(options, invocation->method, answer, invocation->view);
        json_decref(answer);
    }
    client_close(client);
    return outcome;
}

static enum cli_exit show_discovery(const struct invocation *invocation)
{
    bool is_local;
    const enum cli_exit outcome = scope_choose(invocation->options, &is_local);
    if (outcome != CLI_OK)
        return outcome;
    struct invocation local = *invocation;
    local.method = "show.discovery";
    return is_local ? show_request(&local, NULL) : show_results(invocation);
}

static enum cli_exit cluster_remove(const struct invocation *invocation)
{
    const char *name = invocation->arguments[0];
    json_t *arguments = json_pack("{s:s}", "name", name);
    return client_do(invocation->options, "member.remove", arguments, "node", name, "removed");
}

static enum cli_exit cluster_lead(const struct invocation *invocation)
{
    const char *name = invocation->arguments[0];
    json_t *arguments = json_pack("{s:s}", "name", name);
    return client_do(invocation->options, "member.transfer", arguments, "node", name,
                     "elected leader");
}

// The file is replaced atomically, so a failed backup leaves the previous one intact.
static enum cli_exit write_backup(const char *path, const json_t *backup)
{
    struct stat found;
    if (strcmp(path, "-") == 0)
        return json_dumpf(backup, stdout, JSON_COMPACT) == 0 ? CLI_OK : CLI_LOCAL;
    if (!folder_check_output(path))
        return CLI_LOCAL;
    if (lstat(path, &found) == 0 && !S_ISREG(found.st_mode))
        return CLI_FAIL(CLI_LOCAL, "%s is not a regular file; use - to write to standard output\n",
                        path);
    char *text = json_dumps(backup, JSON_COMPACT);
    if (!text)
        return request_no_memory();
    bool is_written = file_replace(path, span_of(text, strlen(text)), 0600);
    if (is_written)
        printf("backup written to %s (%zu bytes)\n", path, strlen(text));
    else
        fprintf(stderr, "weirctl: cannot write %s: %s\n", path, strerror(errno));
    free(text);
    return is_written ? CLI_OK : CLI_LOCAL;
}

static enum cli_exit cluster_save_backup(const struct invocation *invocation)
{
    struct client *client;
    json_t *backup;
    enum cli_exit outcome = client_open(invocation->options, &client);
    if (outcome != CLI_OK)
        return outcome;
    client_extend_timeout(client, BACKUP_MS);
    outcome = client_look(client, "cluster.backup", json_object(), &backup);
    client_close(client);
    if (outcome != CLI_OK)
        return outcome;
    outcome = json_is_object(json_object_get(backup, "state"))
                  ? write_backup(invocation->arguments[0], backup)
                  : request_not_understood("cluster.backup");
    json_decref(backup);
    return outcome;
}

const struct command cluster_commands[] = {
    {
        .words = {"cluster"},
        .help = "list the cluster's nodes and its leader",
        .example = "weirctl cluster",
        .options = {CLUSTER_OPTIONS, &option_watch},
        .view = view_cluster,
        .run = cluster_show,
    },
    {
        .words = {"cluster", "token"},
        .help = "create a join token and print the command for the new node",
        .example = "weirctl cluster token",
        .options = {CLUSTER_OPTIONS},
        .method = "cluster/token",
        .view = view_token,
    },
    {
        .words = {"cluster", "remove"},
        .arguments = {ARGUMENT_PEER},
        .usage = "NAME",
        .help = "remove a node, unless that would lose quorum",
        .example = "weirctl cluster remove b",
        .options = {CLUSTER_OPTIONS},
        .run = cluster_remove,
    },
    {
        .words = {"cluster", "transfer"},
        .arguments = {ARGUMENT_PEER},
        .usage = "NAME",
        .help = "transfer leadership to a node",
        .example = "weirctl cluster transfer b",
        .options = {CLUSTER_OPTIONS},
        .run = cluster_lead,
    },
    {
        .words = {"cluster", "backup"},
        .arguments = {ARGUMENT_PATH},
        .usage = "FILE",
        .help = "save the whole cluster state, for weir-controlplane --restore",
        .example = "weirctl cluster backup /var/backups/weir.json",
        .options = {&option_controlplane, &option_stale},
        .run = cluster_save_backup,
    },
    {
        .words = {"show", "health"},
        .help = "health check results per server",
        .example = "weirctl show health",
        .options = {CLUSTER_OPTIONS},
        .method = "health",
        .view = view_checks,
        .run = show_results,
    },
    {
        .words = {"show", "discovery"},
        .help = "servers discovered through DNS or files, and source errors",
        .example = "weirctl show discovery",
        .options = {CLUSTER_OPTIONS, &option_socket},
        .method = "discovery",
        .view = view_discovery,
        .run = show_discovery,
    },
    {.words = {NULL}},
};
