// `weirctl cluster init` and `weirctl cluster join`: turn a machine with Weir's systemd units into
// a running cluster node. Both act on this machine only, whatever context is selected, and both may
// be repeated.
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/config/readers.h"
#include "base/ipc/json_get.h"
#include "base/os/clock.h"
#include "base/os/file.h"
#include "controlplane/cli/client/client.h"
#include "controlplane/cli/client/context.h"
#include "controlplane/cli/client/request.h"
#include "controlplane/cli/command.h"
#include "controlplane/cli/commands/cluster/cluster.h"
#include "controlplane/cli/commands/cluster/setup_priv.h"
#include "controlplane/cli/commands/config/revisions.h"
#include "controlplane/cli/commands/config/stored_files.h"
#include "controlplane/cluster/cluster.h"
#include "controlplane/cluster/identity.h"
#include "controlplane/commit/manifest.h"

#define READY_TIMEOUT_S 60
#define POLL_US         100000
#define JOIN_COMMANDS   2 // three nodes are the smallest cluster that survives a failure
#define CONFIG_NEW      SETUP_CONFIG ".joined"
#define CONFIG_SAVED    SETUP_CONFIG ".local"

// This node, as its control plane reports it.
struct node_info {
    char name[ROSTER_NAME_SIZE];
    char address[ROSTER_ADDRESS_SIZE];
    size_t nodes;
    json_int_t active_revision;
};

static enum cli_exit check_machine_and_connect(struct client **client)
{
    enum cli_exit outcome = setup_check_machine();
    if (outcome != CLI_OK)
        return outcome;
    const struct options options = {.given = {.rules = {&option_controlplane}, .count = 1},
                                    .values = {{.text = CONTEXT_PLACE_DEFAULT}}};
    return client_open(&options, client);
}

static enum cli_exit read_info(struct client *client, struct node_info *info)
{
    json_t *cluster, *status;
    enum cli_exit outcome = client_look(client, "cluster", NULL, &cluster);
    if (outcome != CLI_OK)
        return outcome;
    const json_t *members = json_object_get(cluster, "members");
    *info = (struct node_info){.nodes = json_array_size(members)};
    JSON_FOR_EACH (member, members) {
        if (json_equal(json_object_get(member, "member"), json_object_get(cluster, "member")))
            snprintf(info->address, sizeof(info->address), "%s",
                     get_text_or(member, "address", ""));
    }
    json_decref(cluster);
    outcome = client_look(client, "status", NULL, &status);
    if (outcome != CLI_OK)
        return outcome;
    snprintf(info->name, sizeof(info->name), "%s", get_text_or(status, "name", ""));
    info->active_revision = get_integer(status, "active_revision");
    json_decref(status);
    return CLI_OK;
}

// Starts the control plane to see what its state holds. A node without peers elects itself at once,
// and reports its last snapshot until then.
static enum cli_exit inspect_state(struct client *client, struct node_info *info)
{
    if (!setup_unit("start", CONTROLPLANE))
        return CLI_LOCAL;
    enum cli_exit outcome = read_info(client, info);
    if (outcome != CLI_OK || info->nodes > 1)
        return outcome;
    json_int_t active;
    outcome = revisions_active(client, &active);
    return outcome == CLI_OK ? read_info(client, info) : outcome;
}

// Returns true if the named node's data plane has refused the active revision.
static bool has_refused(struct client *client, const char *name)
{
    json_t *state;
    if (client_look(client, "config.show", json_object(), &state) != CLI_OK)
        return false;
    bool found = false;
    JSON_FOR_EACH (node, json_object_get(state, "nodes"))
        found |= strcmp(get_text_or(node, "node", ""), name) == 0 &&
                 json_equal(json_object_get(node, "refused"), json_object_get(state, "active"));
    json_decref(state);
    return found;
}

// Polls /v1/ready. Given this node's `name`, it returns CLI_BEHIND without a message as soon as the
// data plane has refused the active revision.
static enum cli_exit wait_until_ready(struct client *client, const char *name)
{
    const struct client_request request = {.method = "ready", .timeout_ms = REQUEST_TIMEOUT_MS};
    uint64_t deadline_ns = clock_monotonic_ns() + READY_TIMEOUT_S * NANOSECONDS_PER_SECOND;
    for (;; usleep(POLL_US)) {
        json_t *answer;
        enum error error = client_try(client, &request, &answer);
        if (name && client_has_code(answer, "revision-behind") && has_refused(client, name)) {
            json_decref(answer);
            return CLI_BEHIND;
        }
        bool is_ready = !error || client_has_code(answer, "drained");
        bool has_stopped = error == ERROR_NOT_FOUND;
        bool gives_up = !is_ready && (has_stopped || clock_monotonic_ns() >= deadline_ns);
        if (gives_up && answer)
            fprintf(stderr, "weirctl: this node is not ready after %d s: %s\n  %s\n",
                    READY_TIMEOUT_S, get_text_or(answer, "detail", ""),
                    get_text_or(answer, "remedy", ""));
        else if (gives_up)
            fputs("weirctl: the control plane has stopped or does not answer\n"
                  "  see the cause: journalctl -n 20 -u " CONTROLPLANE "\n",
                  stderr);
        json_decref(answer);
        if (is_ready || gives_up)
            return is_ready ? CLI_OK : CLI_UNREACHABLE;
    }
}

static enum cli_exit start_units(void)
{
    bool is_started = setup_unit("enable", DATAPLANE) && setup_unit("enable", CONTROLPLANE) &&
                      setup_unit("start", DATAPLANE) && setup_unit("start", CONTROLPLANE);
    return is_started ? CLI_OK : CLI_LOCAL;
}

// Runs `weir-controlplane --setup` while the unit is stopped. After a failure the unit runs again
// if it ran before.
static bool store_node(const char *state, const char *address, const char *peer, const char *token,
                       bool was_active)
{
    if (!setup_unit("stop", CONTROLPLANE))
        return false;
    if (setup_store_node(state, address, peer, token))
        return true;
    if (was_active)
        setup_unit("start", CONTROLPLANE);
    return false;
}

static enum cli_exit report_ready(struct client *client, const char *prefix)
{
    struct node_info info;
    enum cli_exit outcome = wait_until_ready(client, NULL);
    if (outcome == CLI_OK)
        outcome = read_info(client, &info);
    if (outcome == CLI_OK)
        fprintf(stderr, "%snode %s is ready at %s, in a cluster of %zu node%s\n", prefix, info.name,
                info.address, info.nodes, info.nodes == 1 ? "" : "s");
    return outcome;
}

// ---- cluster init

static enum cli_exit print_join_commands(struct client *client)
{
    fputs("run one of these commands as root on each other node. Each works once, within an hour;\n"
          "`weirctl cluster token` prints another.\n",
          stderr);
    for (int i = 0; i < JOIN_COMMANDS; i++) {
        json_t *token;
        enum cli_exit outcome = client_look(client, "cluster/token", json_object(), &token);
        if (outcome != CLI_OK)
            return outcome;
        view_join_command(get_text_or(token, "join", ""), get_text_or(token, "token", ""), stdout);
        json_decref(token);
    }
    return CLI_OK;
}

// `address` is empty if the operator named none.
static enum cli_exit init(struct client *client, char address[static ROSTER_ADDRESS_SIZE])
{
    struct node_info info = {.address = CLUSTER_ADDRESS_DEFAULT};
    bool was_active = setup_unit_is_active(CONTROLPLANE);
    enum cli_exit outcome = setup_has_state() ? inspect_state(client, &info) : CLI_OK;
    if (outcome != CLI_OK)
        return outcome;
    bool is_set_up = address[0] ? strcmp(address, info.address) == 0
                                : strcmp(info.address, CLUSTER_ADDRESS_DEFAULT) != 0;
    if (!is_set_up && info.nodes > 1)
        return CLI_FAIL(CLI_REFUSED,
                        "this machine is already at %s in a cluster of %zu nodes\n"
                        "  to add a node: weirctl cluster token\n"
                        "  to change its address, restart weir-controlplane with --member\n",
                        info.address, info.nodes);
    if (!is_set_up && !address[0] && !setup_find_only_address(address))
        return CLI_USAGE;
    if (!is_set_up && !store_node(SETUP_STATE, address, NULL, NULL, was_active))
        return CLI_LOCAL;
    outcome = start_units();
    if (outcome == CLI_OK)
        outcome = report_ready(client, is_set_up ? "already set up: " : "");
    return outcome == CLI_OK ? print_join_commands(client) : outcome;
}

static enum cli_exit setup_init(const struct invocation *invocation)
{
    char address[ROSTER_ADDRESS_SIZE] = "";
    if (invocation->arguments[0] && !setup_parse_own_address(invocation->arguments[0], address))
        return CLI_USAGE;
    struct client *client;
    enum cli_exit outcome = check_machine_and_connect(&client);
    if (outcome != CLI_OK)
        return outcome;
    outcome = init(client, address);
    client_close(client);
    return outcome;
}

// ---- cluster join

struct join {
    char peer[ROSTER_ADDRESS_SIZE];
    char address[ROSTER_ADDRESS_SIZE];
    const char *token;
    bool force;
};

// A control plane that has only run alone, without a commit, does not prevent a join.
static enum cli_exit check_state_is_unused(struct client *client, bool was_active)
{
    struct node_info info;
    enum cli_exit outcome = inspect_state(client, &info);
    if (outcome == CLI_OK && info.nodes <= 1 && info.active_revision == 0)
        return CLI_OK;
    if (outcome == CLI_OK)
        fprintf(stderr, "weirctl: this machine belongs to another cluster, with %s\n",
                info.nodes > 1 ? "other nodes" : "a committed configuration");
    fputs("  to set its state aside and join anyway, add --force\n", stderr);
    if (!was_active)
        setup_unit("stop", CONTROLPLANE);
    return CLI_REFUSED;
}

static enum cli_exit enter_cluster(struct client *client, const struct join *join)
{
    bool was_active = setup_unit_is_active(CONTROLPLANE);
    if (setup_has_state() && !join->force) {
        enum cli_exit outcome = check_state_is_unused(client, was_active);
        if (outcome != CLI_OK)
            return outcome;
    }
    mkdir(WEIR_STATE_DIRECTORY, 0755);
    mkdir(SETUP_STATE, 0700);
    if (!store_node(SETUP_JOINING, join->address, join->peer, join->token, was_active))
        return CLI_FAIL(CLI_REFUSED, "this machine has not joined\n");
    return setup_adopt_joined_state() ? CLI_OK : CLI_LOCAL;
}

static bool write_config(const char *path, struct span text, mode_t mode)
{
    char target[PATH_MAX];
    file_resolve(path, target);
    struct stat old;
    bool inherits = (mode & FILE_INHERIT) && stat(target, &old) == 0;
    if ((!inherits || chmod(target, config_safe_mode(text, target, &old)) == 0) &&
        file_replace(target, text, mode))
        return true;
    return CLI_FAIL(false, "cannot write %s: %s\n", path, strerror(errno));
}

// The control plane can only reload the data plane. The cluster's configuration may differ from
// this machine's in settings that need a restart, such as cores and ports.
static enum cli_exit restart_with_config(struct span text)
{
    bool is_valid = write_config(CONFIG_NEW, text, 0600) && setup_check_config(CONFIG_NEW);
    unlink(CONFIG_NEW);
    if (!is_valid)
        return CLI_FAIL(CLI_BEHIND,
                        "this node has joined, but cannot run the cluster's configuration\n"
                        "  correct the errors above, then run this command again\n");
    bool is_restarted = setup_unit("stop", CONTROLPLANE) &&
                        write_config(SETUP_CONFIG, text, 0640 | FILE_INHERIT) &&
                        setup_unit("restart", DATAPLANE);
    return setup_unit("start", CONTROLPLANE) && is_restarted ? CLI_OK : CLI_BEHIND;
}

static enum cli_exit adopt_config(struct client *client)
{
    struct node_info info;
    enum cli_exit outcome = read_info(client, &info);
    if (outcome == CLI_OK)
        outcome = wait_until_ready(client, info.name);
    if (outcome != CLI_BEHIND)
        return outcome;
    json_t *text;
    outcome = revisions_text(client, 0, &text); // the active one
    if (outcome != CLI_OK)
        return outcome;
    stored_files_locate(client, SETUP_STATE MANIFEST_DIRECTORY_SUFFIX, &text);
    outcome = restart_with_config(span_of_json(text));
    json_decref(text);
    return outcome;
}

// The cluster's configuration replaces the file, now or at the first commit.
static bool save_local_config(void)
{
    size_t size;
    char *text = file_read(SETUP_CONFIG, &size);
    bool is_saved = !text || write_config(CONFIG_SAVED, span_of(text, size), 0600);
    free(text);
    return is_saved;
}

static enum cli_exit join_cluster(struct client *client, const struct join *join)
{
    bool is_member = !join->force && identity_has_token(SETUP_STATE, join->token);
    enum cli_exit outcome = is_member ? CLI_OK : enter_cluster(client, join);
    if (outcome == CLI_OK && !is_member && !save_local_config())
        outcome = CLI_LOCAL;
    if (outcome != CLI_OK)
        return outcome;
    outcome = start_units();
    if (outcome == CLI_OK)
        outcome = adopt_config(client);
    if (outcome == CLI_OK)
        return report_ready(client, is_member ? "already joined: " : "");
    if (outcome != CLI_BEHIND)
        fputs(is_member
                  ? "  if this node was removed from the cluster, use a new token and --force\n"
                  : "  this node has joined; run this command again to finish\n",
              stderr);
    return outcome;
}

static enum cli_exit setup_join(const struct invocation *invocation)
{
    struct join join = {.token = invocation->arguments[1],
                        .force = options_given(invocation->options, &option_force)};
    const char *file = options_text(invocation->options, &option_token_file);
    const char *own = invocation->arguments[file ? 1 : 2];
    if (file ? invocation->arguments[2] != NULL : !join.token)
        return CLI_FAIL(CLI_USAGE, "give either TOKEN or --token-file\n");
    char token[IDENTITY_TOKEN_SIZE], why[ERRBUF_SIZE];
    if (file || strcmp(join.token, "-") == 0) {
        if (identity_load_token(file ? file : "-", token, why) != ERROR_NONE)
            return CLI_FAIL(CLI_USAGE, "%s\n", why);
        join.token = token;
    }
    if (!setup_parse_address(invocation->arguments[0], join.peer) ||
        (own && !setup_parse_own_address(own, join.address)))
        return CLI_USAGE;
    if (!own && !setup_find_address_towards(join.peer, join.address))
        return CLI_UNREACHABLE;
    struct client *client;
    enum cli_exit outcome = check_machine_and_connect(&client);
    if (outcome != CLI_OK)
        return outcome;
    outcome = join_cluster(client, &join);
    client_close(client);
    return outcome;
}

const struct command setup_commands[] = {
    {
        .words = {"cluster", "init"},
        .arguments = {ARGUMENT_NEW},
        .optional = 1,
        .usage = "[ADDRESS]",
        .help = "start a cluster on this machine and print the commands for the other nodes",
        .example = "weirctl cluster init 192.0.2.1",
        .target = TARGET_FILES,
        .run = setup_init,
    },
    {
        .words = {"cluster", "join"},
        .arguments = {ARGUMENT_NEW, ARGUMENT_NEW, ARGUMENT_NEW},
        .optional = 2,
        .usage = "PEER [TOKEN] [ADDRESS]",
        .help = "add this machine to a cluster and start its units",
        .example = "weirctl cluster join 192.0.2.1:9601 \"$TOKEN\"",
        .options = {&option_force, &option_token_file},
        .target = TARGET_FILES,
        .run = setup_join,
    },
    {.words = {NULL}},
};
