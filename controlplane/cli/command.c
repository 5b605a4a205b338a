// Joins the subjects' tables into one list of commands and one set of options.
#include "controlplane/cli/command.h"

#include <string.h>

#include "base/check.h"
#include "controlplane/cli/commands/node/act.h"
#include "controlplane/cli/completion.h"
#include "controlplane/cli/help.h"
#include "controlplane/cli/shell.h"

// X(name) stands for the table name_commands in name.c. Help follows this order.
// clang-format off
#define COMMAND_TABLES(X) \
    X(status) X(run) X(act) \
    X(ports) X(vips) X(flows) X(drops) X(stages) X(proxy) X(explain) X(api_key) X(sign) \
    X(certificates) X(rate_limits) X(waiting_room) X(drain) X(ban) X(waf) X(postgres) \
    X(cache) X(cache_purge) X(cache_warm) X(cache_simulate) X(doctor) X(import) \
    X(topic) X(groups) X(offsets) X(produce) X(consume) X(check) X(work) X(replay) \
    X(password) X(transfer) X(delay) X(transactions) \
    X(setup) X(cluster) X(rights) \
    X(edit) X(revisions) X(apply) X(stored_files) X(erase) X(context) \
    X(keys) X(lock) \
    X(watch) X(top)
// clang-format on

#define DECLARE_TABLE(name) extern const struct command name##_commands[];
#define LIST_TABLE(name)    name##_commands,
COMMAND_TABLES(DECLARE_TABLE)

static const struct command builtin_commands[] = {
    {
        .words = {"shell"},
        .help = "interactive shell with history and completion; also `weirctl` alone",
        .example = "weirctl shell --context lab",
        .options = {&option_socket, &option_controlplane},
        .run = shell_run,
    },
    {
        .words = {"completion", "bash"},
        .help = "print the completion script for bash",
        .example = "source <(weirctl completion bash)",
        .target = TARGET_FILES,
        .run = completion_bash,
    },
    {
        .words = {"completion", "zsh"},
        .help = "print the completion script for zsh",
        .example = "source <(weirctl completion zsh)",
        .target = TARGET_FILES,
        .run = completion_zsh,
    },
    {
        .words = {"help"},
        .arguments = {ARGUMENT_COMMAND_WORD, ARGUMENT_COMMAND_WORD, ARGUMENT_COMMAND_WORD},
        .optional = 3,
        .usage = "[COMMAND]",
        .help = "list all commands, or describe one",
        .example = "weirctl help show flows",
        .target = TARGET_FILES,
        .run = help_run,
    },
    {
        .words = {"version"},
        .help = "print weirctl's version",
        .example = "weirctl version",
        .target = TARGET_FILES,
        .run = act_version,
    },
    {.words = {NULL}},
};

// Inserts the command after the last one with the same first word, or else at the end.
static void insert(const struct command **commands, size_t count, const struct command *command)
{
    CHECK(count < COMMANDS_MAX);
    size_t at = count;
    for (size_t i = 0; i < count; i++) {
        if (strcmp(commands[i]->words[0], command->words[0]) == 0)
            at = i + 1;
    }
    for (size_t i = count; i > at; i--)
        commands[i] = commands[i - 1];
    commands[at] = command;
}

const struct command *command_at(size_t index)
{
    static const struct command *const tables[] = {COMMAND_TABLES(LIST_TABLE) builtin_commands};
    static const struct command *commands[COMMANDS_MAX];
    static size_t count;
    if (count == 0) {
        for (size_t i = 0; i < sizeof(tables) / sizeof(tables[0]); i++) {
            for (const struct command *command = tables[i]; command->words[0]; command++)
                insert(commands, count++, command);
        }
    }
    return index < count ? commands[index] : NULL;
}

bool command_lists_option(const struct command *command, const struct option_rule *rule)
{
    for (size_t i = 0; i < COMMAND_OPTIONS_MAX; i++) {
        if (command->options[i] == rule)
            return true;
    }
    return false;
}

void command_add_options(const struct command *command, struct option_set *set)
{
    bool asks_cluster = command_lists_option(command, &option_controlplane);
    if (!asks_cluster || command_lists_option(command, &option_socket))
        option_set_add(set, &option_socket);
    if (asks_cluster) {
        option_set_add(set, &option_controlplane);
        option_set_add(set, &option_context);
    }
    option_set_add(set, &option_help);
    for (size_t i = 0; i < COMMAND_OPTIONS_MAX && command->options[i]; i++)
        option_set_add(set, command->options[i]);
}

const struct option_set *command_known_options(void)
{
    static struct option_set known;
    if (known.count == 0) {
        const struct command *command;
        known = help_general_options;
        for (size_t i = 0; (command = command_at(i)); i++)
            command_add_options(command, &known);
        option_set_add(&known, &option_version);
    }
    return &known;
}
