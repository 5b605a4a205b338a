// `weirctl import`: translates the configuration of another program.
#include "controlplane/import/import.h"

#include "controlplane/cli/command.h"

static const struct option_rule option_directives = {
    "--directives", NULL, OPTION_FLAG, .help = "list the directives that the importer knows"};

static enum cli_exit import_run(const struct invocation *invocation)
{
    const char *const *words = invocation->options->words;
    const struct importer *importer = importer_find(words[1]);
    bool lists = options_given(invocation->options, &option_directives);
    bool as_json = options_given(invocation->options, &option_json);
    if (!importer || lists == (words[2] != NULL) || (as_json && !lists))
        return CLI_FAIL(CLI_USAGE, "import %s takes either files or --directives [--json]\n",
                        words[1]);
    if (lists) {
        (as_json ? importer_print_forms : importer_print_directives)(importer, stdout);
        return CLI_OK;
    }
    static const enum cli_exit exits[] = {[IMPORT_COMPLETE] = CLI_OK,
                                          [IMPORT_INCOMPLETE] = CLI_WARNINGS,
                                          [IMPORT_INVALID] = CLI_ERRORS,
                                          [IMPORT_FAILED] = CLI_LOCAL};
    setvbuf(stderr, NULL, _IOLBF, 0); // the report is written one character at a time
    return exits[import_files(importer, words + 2, stdout, stderr)];
}

#define IMPORT_COMMAND(word, program, file)                              \
    {                                                                    \
        .words = {"import", word},                                       \
        .arguments = {ARGUMENT_PATH, ARGUMENT_PATH, ARGUMENT_PATH},      \
        .optional = 3,                                                   \
        .usage = "FILE...",                                              \
        .help = "translate a configuration of " program " and print it", \
        .example = "weirctl import " word " /etc/" word "/" file,        \
        .target = TARGET_FILES,                                          \
        .options = {&option_directives, &option_json},                   \
        .run = import_run,                                               \
    }

const struct command import_commands[] = {
    IMPORT_COMMAND("nginx", "nginx", "nginx.conf"),
    IMPORT_COMMAND("haproxy", "HAProxy", "haproxy.cfg"),
    IMPORT_COMMAND("keepalived", "keepalived", "keepalived.conf"),
    {.words = {NULL}},
};
