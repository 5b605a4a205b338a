// What a table of commands contains. Each subject under commands/ defines its own table. Dispatch,
// help, usage errors, completion and the manual page all read these tables.
#pragma once

#include "controlplane/cli/exit.h"
#include "controlplane/cli/options.h"
#include "controlplane/cli/view/tables.h"

#define COMMANDS_MAX          160
#define COMMAND_WORDS_MAX     3
#define COMMAND_ARGUMENTS_MAX 3
#define COMMAND_OPTIONS_MAX   12
#define COMMAND_NAME_SIZE     32

// Common beginnings of a command's `options`.
#define SHOW_OPTIONS    &option_json, &option_watch
#define CLUSTER_OPTIONS &option_controlplane, &option_json
#define READ_OPTIONS    CLUSTER_OPTIONS, &option_stale

// What may stand at an argument's place; completion asks the data plane for the live ones.
enum argument_kind {
    ARGUMENT_NONE,
    ARGUMENT_NAME,   // one that the command's `names` lists
    ARGUMENT_POOL,   // or a backend
    ARGUMENT_MEMBER, // of the pool before it, or a server
    ARGUMENT_COMMAND_WORD,
    ARGUMENT_FILTER,  // all words that follow; there may be none
    ARGUMENT_NEW,     // what is not there yet
    ARGUMENT_PATH,    // of a file
    ARGUMENT_PATHS,   // one or more, which the invocation has in `program`
    ARGUMENT_PEER,    // a member of the cluster
    ARGUMENT_KEY,     // of the cluster's
    ARGUMENT_PREFIX,  // of keys
    ARGUMENT_LOCK,    // or a new one
    ARGUMENT_PROGRAM, // and all words that follow
    ARGUMENT_CONTEXT,
    ARGUMENT_SETTING, // of the configuration: pools.web.members.s1.weight
};

// A command line that was understood.
struct invocation {
    const struct options *options;
    const char *method;                           // the command's
    view_function *view;                          // what command_view() returns
    const char *arguments[COMMAND_ARGUMENTS_MAX]; // NULL where there is none; borrowed
    const char *const *program; // with its arguments and NULL, where the command takes one
};

// What a command without --controlplane acts on.
enum command_target {
    TARGET_PLANE_READ,   // reads from the local data plane
    TARGET_PLANE_CHANGE, // changes the local data plane
    TARGET_FILES,        // needs no daemon
};

// A table ends with a row that has no words.
struct command {
    const char *words[COMMAND_WORDS_MAX]; // "show", "ports"; NULL behind the last
    enum argument_kind arguments[COMMAND_ARGUMENTS_MAX];
    struct name_source names;
    size_t optional;   // how many of them may be left out, from the last
    const char *usage; // its arguments as help writes them, or NULL
    const char *help;  // one line
    const char *example;
    enum command_target target;
    // In the order of help, without those that command_add_options() gives to every command.
    const struct option_rule *options[COMMAND_OPTIONS_MAX];
    const char *method; // the request, for client/show.h or for a row without `run`
    view_function *view;
    view_function *(*choose_view)(const struct options *options); // replaces `view` if it is set
    enum cli_exit (*run)(const struct invocation *invocation);    // NULL: only calls `method`
};

static inline const char *command_usage(const struct command *command)
{
    return command->usage ? command->usage : "";
}

static inline view_function *command_view(const struct command *command,
                                          const struct options *options)
{
    return command->choose_view ? command->choose_view(options) : command->view;
}

// Returns the commands of all tables by position, and NULL after the last one. Commands with the
// same first word are adjacent.
const struct command *command_at(size_t index);

// Returns the options of all commands.
const struct option_set *command_known_options(void);

// Returns true if the command's row lists the option.
bool command_lists_option(const struct command *command, const struct option_rule *rule);

// Adds all options that the command accepts. Each accepts --help, and --socket or --context.
void command_add_options(const struct command *command, struct option_set *set);

// Whether a command's words begin with these. `count` may be less or more than the command has:
// what both have is compared.
bool command_matches(const struct command *command, const char *const *words, size_t count);

size_t command_word_count(const struct command *command);

// Its words in one text. Returns `name` (COMMAND_NAME_SIZE bytes).
const char *command_name(const struct command *command, char *name);

// The command that all its words name, or NULL: then `why` (OPTIONS_WHY_SIZE bytes) says what is
// wrong with the words and what was probably meant.
const struct command *command_find(const char *const *words, size_t count, char *why);

// weirctl without its name.
enum cli_exit command_main(int count, const char *const *arguments);

// Writes out what is left, and returns how to end: a command whose output is lost has failed.
enum cli_exit command_end(enum cli_exit result);
