// The one table of weirctl's commands: dispatch, help, usage errors and completion all read it.
#pragma once

#include "controlplane/cli/exit.h"
#include "controlplane/cli/options.h"

#define COMMANDS_MAX          128
#define COMMAND_WORDS_MAX     3
#define COMMAND_ARGUMENTS_MAX 3
#define COMMAND_NAME_SIZE     32

// What may stand at an argument's place; completion asks the data plane for the live ones.
enum argument_kind {
    ARGUMENT_NONE,
    ARGUMENT_POOL,   // or a backend
    ARGUMENT_MEMBER, // of the pool before it, or a server
    ARGUMENT_COMMAND_WORD,
    ARGUMENT_FILTER, // all words that follow; there may be none
    ARGUMENT_TOPIC,
    ARGUMENT_GROUP,
    ARGUMENT_NEW,    // what is not there yet
    ARGUMENT_PATH,   // of a file
    ARGUMENT_PEER,   // a member of the cluster
    ARGUMENT_KEY,    // of the cluster's
    ARGUMENT_PREFIX, // of keys
    ARGUMENT_LEASE,
    ARGUMENT_LOCK,    // or a new one
    ARGUMENT_PROGRAM, // and all words that follow
    ARGUMENT_REVISION,
    ARGUMENT_RATE_LIMIT,
    ARGUMENT_CONTEXT,
    ARGUMENT_SETTING, // of the configuration: pools.web.members.s1.weight
};

// A command line that was understood.
struct invocation {
    const struct options *options;
    const char *arguments[COMMAND_ARGUMENTS_MAX]; // NULL where there is none; borrowed
    const char *const *program; // with its arguments and NULL, where the command takes one
};

// What a command without --controlplane acts on.
enum command_target {
    TARGET_PLANE_READ,   // reads from the local data plane
    TARGET_PLANE_CHANGE, // changes the local data plane
    TARGET_FILES,        // needs no daemon
};

struct command {
    const char *words[COMMAND_WORDS_MAX]; // "show", "ports"; NULL behind the last
    enum argument_kind arguments[COMMAND_ARGUMENTS_MAX];
    size_t optional;   // how many of them may be left out, from the last
    const char *usage; // its arguments as help writes them, or NULL
    const char *help;  // one line
    const char *example;
    enum command_target target;
    uint64_t options; // bits of enum option_id, without those of every command
    enum cli_exit (*run)(const struct invocation *invocation);
};

static inline const char *command_usage(const struct command *command)
{
    return command->usage ? command->usage : "";
}

extern const struct command commands[];
extern const size_t command_count;

// Whether a command's words begin with these. `count` may be less or more than the command has:
// what both have is compared.
bool command_matches(const struct command *command, const char *const *words, size_t count);

size_t command_word_count(const struct command *command);

// Its words in one text. Returns `name` (COMMAND_NAME_SIZE bytes).
const char *command_name(const struct command *command, char *name);

// All that it takes: each has --help, and the place of whom it talks to.
uint64_t command_options(const struct command *command);

// The command that all its words name, or NULL: then `why` (OPTIONS_WHY_SIZE bytes) says what is
// wrong with the words and what was probably meant.
const struct command *command_find(const char *const *words, size_t count, char *why);

// weirctl without its name.
enum cli_exit command_main(int count, const char *const *arguments);

// Writes out what is left, and returns how to end: a command whose output is lost has failed.
enum cli_exit command_end(enum cli_exit result);
