// From the words of a command line to the command that they name.
#include "controlplane/cli/command.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/bytes/nearest.h"
#include "controlplane/cli/client/client.h"
#include "controlplane/cli/client/context.h"
#include "controlplane/cli/client/local_node.h"
#include "controlplane/cli/client/program.h"
#include "controlplane/cli/client/request.h"
#include "controlplane/cli/client/show.h"
#include "controlplane/cli/commands/node/act.h"
#include "controlplane/cli/completion.h"
#include "controlplane/cli/help.h"
#include "controlplane/cli/man.h"
#include "controlplane/cli/suggest.h"

size_t command_word_count(const struct command *command)
{
    size_t count = 1;
    while (count < COMMAND_WORDS_MAX && command->words[count])
        count++;
    return count;
}

const char *command_name(const struct command *command, char *name)
{
    snprintf(name, COMMAND_NAME_SIZE, "%s", command->words[0]);
    for (size_t i = 1; i < command_word_count(command); i++) {
        size_t used = strlen(name);
        snprintf(name + used, COMMAND_NAME_SIZE - used, " %s", command->words[i]);
    }
    return name;
}

bool command_matches(const struct command *command, const char *const *words, size_t count)
{
    size_t compared = command_word_count(command);
    if (count < compared)
        compared = count;
    for (size_t i = 0; i < compared; i++) {
        if (strcmp(command->words[i], words[i]) != 0)
            return false;
    }
    return true;
}

// words[at] is what no command has there, although some have all before it; or it is missing.
static void explain_words(const char *const *words, size_t count, size_t at, char *why)
{
    const char *known[COMMANDS_MAX];
    size_t known_count = 0;
    const struct command *command;
    for (size_t i = 0; (command = command_at(i)); i++) {
        if (at >= command_word_count(command) || !command_matches(command, words, at))
            continue;
        if (known_count == 0 || strcmp(known[known_count - 1], command->words[at]) != 0)
            known[known_count++] = command->words[at];
    }
    const char *before = at > 0 ? words[0] : "";
    const char *gap = at > 0 ? " " : "";
    if (at == count) {
        int used = snprintf(why, OPTIONS_WHY_SIZE, "`%s` needs a subcommand:", before);
        for (size_t i = 0; i < known_count && used > 0 && used < OPTIONS_WHY_SIZE; i++)
            used += snprintf(why + used, OPTIONS_WHY_SIZE - (size_t)used, "%s %s", i > 0 ? "," : "",
                             known[i]);
        return;
    }
    const char *nearest = nearest_word(words[at], known, known_count);
    if (nearest)
        snprintf(why, OPTIONS_WHY_SIZE,
                 "there is no command `%s%s%s`; did you mean `weirctl %s%s%s`?", before, gap,
                 words[at], before, gap, nearest);
    else
        snprintf(why, OPTIONS_WHY_SIZE,
                 "there is no command `%s%s%s`; `weirctl help` lists all commands", before, gap,
                 words[at]);
}

const struct command *command_find(const char *const *words, size_t count, char *why)
{
    size_t deepest = 0; // words that some command has, too
    const struct command *longest = NULL;
    size_t matched = 0;
    const struct command *command;
    for (size_t i = 0; (command = command_at(i)); i++) {
        size_t length = command_word_count(command);
        if (count >= length && length > matched && command_matches(command, words, count)) {
            longest = command;
            matched = length;
        }
        if (deepest == 0 && length > 1 && count > 0 && command_matches(command, words, 1))
            deepest = 1;
    }
    // What follows a command that takes nothing was meant for one that begins as it does.
    if (longest && (matched > deepest || count == 1 || longest->arguments[0] != ARGUMENT_NONE))
        return longest;
    size_t used;
    const char *meant = suggest_command(words, count, &used);
    if (meant)
        snprintf(why, OPTIONS_WHY_SIZE, "there is no command `%s%s%s`; did you mean `%s`?",
                 words[0], used > 1 ? " " : "", used > 1 ? words[1] : "", meant);
    else
        explain_words(words, count, deepest, why);
    return NULL;
}

// Every option that was given must be one the command takes.
static bool check_options(const struct command *command, const struct options *options)
{
    const struct option_set *known = command_known_options();
    struct option_set accepted = {.count = 0};
    command_add_options(command, &accepted);
    for (size_t i = 0; i < known->count; i++) {
        const struct option_rule *rule = known->rules[i];
        if (!options_given(options, rule) || option_set_index(&accepted, rule) < accepted.count)
            continue;
        char name[COMMAND_NAME_SIZE];
        fprintf(stderr, "weirctl: `%s` does not accept %s\n", command_name(command, name),
                rule->name);
        if ((rule == &option_context || rule == &option_controlplane) &&
            command->target != TARGET_FILES)
            fputs("  it talks to the data plane of the machine it runs on; run it on that node\n",
                  stderr);
        else if (rule == &option_socket)
            fputs("  it talks to the control plane; name that with --controlplane\n", stderr);
        return false;
    }
    return true;
}

static bool take_arguments(const struct command *command, const struct options *options,
                           struct invocation *invocation)
{
    size_t at = command_word_count(command), count = 0;
    while (count < COMMAND_ARGUMENTS_MAX && command->arguments[count] != ARGUMENT_NONE)
        count++;
    for (size_t i = 0; i < count; i++) {
        enum argument_kind kind = command->arguments[i];
        if (kind == ARGUMENT_FILTER)
            return true;
        if ((kind == ARGUMENT_PROGRAM || kind == ARGUMENT_PATHS) && at < options->word_count) {
            invocation->program = &options->words[at];
            return true;
        }
        if (at < options->word_count)
            invocation->arguments[i] = options->words[at++];
        else if (i + command->optional < count) {
            char name[COMMAND_NAME_SIZE];
            fprintf(stderr, "weirctl: `%s` requires %s\n  example: %s\n",
                    command_name(command, name), command_usage(command), command->example);
            return false;
        }
    }
    if (at < options->word_count) {
        fprintf(stderr, "weirctl: unexpected argument `%s`\n  example: %s\n", options->words[at],
                command->example);
        return false;
    }
    return true;
}

// A data plane is reachable on its own machine only. While another cluster is selected, the local
// one is not what the operator means: a change is refused, and a read says whose data it prints.
static enum cli_exit check_target(const struct command *command, const struct options *options)
{
    struct context context;
    if (command_lists_option(command, &option_controlplane) || command->target == TARGET_FILES ||
        options_given(options, &option_socket))
        return CLI_OK;
    const char *socket = getenv("WEIR_SOCKET");
    bool has_socket = socket && *socket;
    bool refuses = command->target == TARGET_PLANE_CHANGE && !has_socket;
    enum cli_exit outcome = context_find(options, &context);
    if (outcome != CLI_OK)
        return refuses ? outcome : CLI_OK;
    if (strcmp(context.place, local_node_find()->controlplane) != 0 &&
        (context.name || !has_socket)) {
        char name[COMMAND_NAME_SIZE];
        fprintf(stderr, "weirctl: %s%s is selected, but `%s` %s this machine's data plane\n",
                context.name ? "context " : "", context.name ? context.name : context.place,
                command_name(command, name), refuses ? "would change" : "uses");
        if (refuses) {
            fputs("  run it on a node of that cluster, or confirm this machine with --socket ",
                  stderr);
            program_suggest_word(request_socket(options));
            fputc('\n', stderr);
        }
        outcome = refuses ? CLI_USAGE : CLI_OK;
    }
    context_fini(&context);
    return outcome;
}

static enum cli_exit run_once(const struct command *command, const struct invocation *invocation)
{
    if (command->run)
        return command->run(invocation);
    if (command_lists_option(command, &option_controlplane))
        return client_show(invocation->options, command->method, json_object(), invocation->view);
    return show_request(invocation, NULL);
}

// Does it, and with --watch again and again. What the data plane shows does that by itself: it
// compares answers.
static enum cli_exit carry_out(const struct command *command, const struct invocation *invocation)
{
    const struct options *options = invocation->options;
    bool again = command_lists_option(command, &option_controlplane) &&
                 options_given(options, &option_watch);
    enum cli_exit outcome = run_once(command, invocation);
    while (again && outcome == CLI_OK && fflush(stdout) == 0) {
        client_outlast_outages();
        show_wait(options);
        if (!show_clears(options))
            putchar('\n');
        outcome = run_once(command, invocation);
    }
    return outcome;
}

static enum cli_exit run(struct options *options)
{
    bool help = options_given(options, &option_help);
    if (options->word_count == 0 && options->given.count == 1 &&
        options_given(options, &option_version))
        return act_version(NULL);
    if (options->word_count == 0 && !help && isatty(STDIN_FILENO) && isatty(STDOUT_FILENO)) {
        options->words[options->word_count++] = "shell";
    } else if (options->word_count == 0) {
        help_print_overview(help ? stdout : stderr);
        return help ? CLI_OK : CLI_USAGE;
    }
    char why[OPTIONS_WHY_SIZE];
    const struct command *command = command_find(options->words, options->word_count, why);
    if (help) {
        size_t count = command ? command_word_count(command) : options->word_count;
        if (help_print_commands(options->words, count, stdout))
            return CLI_OK;
    }
    if (!command) {
        fprintf(stderr, "weirctl: %s\n", why);
        return CLI_USAGE;
    }
    struct invocation invocation = {
        .options = options, .method = command->method, .view = command_view(command, options)};
    if (!check_options(command, options) || !take_arguments(command, options, &invocation))
        return CLI_USAGE;
    enum cli_exit outcome = check_target(command, options);
    return outcome == CLI_OK ? carry_out(command, &invocation) : outcome;
}

enum cli_exit command_main(int count, const char *const *arguments)
{
    // Asked by the script of `completion bash`, not by people.
    if (count > 0 && strcmp(arguments[0], "__complete") == 0) {
        bool is_path = completion_complete(count - 1, arguments + 1, stdout);
        return is_path ? CLI_REFUSED : CLI_OK; // the shell completes that
    }
    if (count == 2 && strcmp(arguments[0], "__man") == 0) { // by the build
        man_print(arguments[1], stdout);
        return CLI_OK;
    }
    struct options options;
    char why[OPTIONS_WHY_SIZE];
    if (options_parse(command_known_options(), count, arguments, &options, why) != ERROR_NONE) {
        fprintf(stderr, "weirctl: %s\n", why);
        return CLI_USAGE;
    }
    return run(&options);
}

enum cli_exit command_end(enum cli_exit result)
{
    if (fflush(stdout) == 0 && !ferror(stdout))
        return result;
    fprintf(stderr, "weirctl: cannot write the output: %s\n", strerror(errno));
    return CLI_LOCAL;
}
