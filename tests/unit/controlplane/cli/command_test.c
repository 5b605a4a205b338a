#include "controlplane/cli/command.h"

#include <stdlib.h>
#include <string.h>

#include "controlplane/cli/completion.h"
#include "controlplane/cli/help.h"
#include "tests/files.h"
#include "tests/test.h"

static void finds_the_command_its_words_name(void **state)
{
    static const struct {
        const char *words[3];
        size_t count;
        const char *first;
        const char *second;
    } cases[] = {
        {{"show", "ports"}, 2, "show", "ports"},
        {{"show", "neighbours"}, 2, "show", "neighbours"},
        {{"drain", "web", "s1"}, 3, "drain", NULL},
        {{"drain"}, 1, "drain", NULL},
        {{"completion", "bash"}, 2, "completion", "bash"},
        {{"help", "show"}, 2, "help", NULL},
        {{"cluster"}, 1, "cluster", NULL},
        {{"cluster", "token"}, 2, "cluster", "token"},
        {{"lock", "list"}, 2, "lock", "list"},
        {{"lock", "nightly", "true"}, 3, "lock", NULL},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        char why[OPTIONS_WHY_SIZE];
        const struct command *command = command_find(cases[i].words, cases[i].count, why);
        assert_non_null(command);
        assert_string_equal(command->words[0], cases[i].first);
        if (cases[i].second)
            assert_string_equal(command->words[1], cases[i].second);
        else
            assert_null(command->words[1]);
    }
}

static void says_what_was_probably_meant(void **state)
{
    static const struct {
        const char *words[3];
        size_t count;
        const char *why;
    } cases[] = {
        {{"shwo", "ports"}, 2, "there is no command `shwo`; did you mean `weirctl show`?"},
        {{"show", "prots"},
         2,
         "there is no command `show prots`; did you mean `weirctl show ports`?"},
        {{"show", "neighbors"},
         2,
         "there is no command `show neighbors`; did you mean `weirctl show neighbours`?"},
        {{"relaod"}, 1, "there is no command `relaod`; did you mean `weirctl reload`?"},
        {{"undrian", "web", "s1"},
         3,
         "there is no command `undrian`; did you mean `weirctl undrain`?"},
        {{"show", "zebra"},
         2,
         "there is no command `show zebra`; `weirctl help` lists all commands"},
        {{"zebra"}, 1, "there is no command `zebra`; `weirctl help` lists all commands"},
        {{"topic", "lst"},
         2,
         "there is no command `topic lst`; did you mean `weirctl topic list`?"},
        {{"completion"}, 1, "`completion` needs a subcommand: bash, zsh"},
        {{"status"}, 1, "there is no command `status`; did you mean `weirctl show status`?"},
        {{"config", "diff"},
         2,
         "there is no command `config diff`; did you mean `weirctl config compare`?"},
        {{"config", "validate", "a"},
         3,
         "there is no command `config validate`; did you mean `weirctl config check [FILE]`?"},
        {{"member", "list"}, 2, "there is no command `member`; did you mean `weirctl cluster`?"},
        {{"cluster", "tokn"},
         2,
         "there is no command `cluster tokn`; did you mean `weirctl cluster token`?"},
        {{"completion", "bahs"},
         2,
         "there is no command `completion bahs`; did you mean `weirctl completion bash`?"},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        char why[OPTIONS_WHY_SIZE];
        assert_null(command_find(cases[i].words, cases[i].count, why));
        assert_string_equal(why, cases[i].why);
    }
}

// Some commands complete names, too. No daemon of this machine may be asked for them.
static void every_word_is_completed_once_and_named_as_a_subcommand(void **state)
{
    setenv("WEIR_CONTROLPLANE", "/nowhere", 1);
    const struct command *command;
    for (size_t i = 0; (command = command_at(i)); i++) {
        const char *const *words = command->words;
        char why[OPTIONS_WHY_SIZE];
        if (!command_find(words, 1, why))
            assert_non_null(strstr(why, words[1]));
        for (size_t at = 0; at < command_word_count(command); at++) {
            char offers[1024] = "\n", line[COMMAND_NAME_SIZE];
            FILE *out = fmemopen(offers + 1, sizeof(offers) - 1, "w");
            completion_complete((int)at + 1, words, out);
            fclose(out);
            snprintf(line, sizeof(line), "\n%s\n", words[at]);
            const char *found = strstr(offers, line);
            assert_true(found && !strstr(found + 1, line));
        }
    }
}

// The caller frees it.
static char *help_of(const char *const *words, size_t count, bool *known)
{
    char *text = NULL;
    size_t size = 0;
    FILE *out = open_memstream(&text, &size);
    *known = true;
    if (count > 0)
        *known = help_print_commands(words, count, out);
    else
        help_print_overview(out);
    fclose(out);
    return text;
}

static void helps_with_one_command_in_full(void **state)
{
    const char *words[] = {"show", "drops"};
    bool known;
    char *text = help_of(words, 2, &known);
    assert_true(known);
    assert_string_equal(text,
                        "weirctl show drops [OPTIONS]\n"
                        "  dropped packets by reason\n"
                        "\n"
                        "Options:\n"
                        "  --socket PATH            data plane socket [$WEIR_SOCKET, else "
                        "/run/weir/dataplane.sock]\n"
                        "  --help                   print help and exit; also -h\n"
                        "  --json                   print the result as JSON\n"
                        "  --watch[=INTERVAL]       repeat every INTERVAL until interrupted [1s]\n"
                        "  --all                    include rows whose counters are zero\n"
                        "  --vip NAME               only this VIP\n"
                        "  --by-vip                 one row per VIP\n"
                        "\n"
                        "Example:\n"
                        "  weirctl show drops --vip web\n");
    free(text);
}

static void helps_with_commands_that_share_a_word(void **state)
{
    const char *words[] = {"show"};
    bool known;
    char *text = help_of(words, 1, &known);
    assert_true(known);
    assert_non_null(strstr(text, "  show ports "));
    assert_non_null(strstr(text, "  show neighbours "));
    assert_null(strstr(text, "reload"));
    free(text);
}

static void helps_with_one_that_others_begin_with(void **state)
{
    const char *words[] = {"lock"};
    bool known;
    char *text = help_of(words, 1, &known);
    assert_true(known);
    assert_non_null(strstr(text, "weirctl lock NAME -- COMMAND [OPTIONS]\n"));
    assert_non_null(strstr(text, "\nRelated commands:\n  lock list "));
    free(text);
}

static void knows_no_help_for_what_is_no_command(void **state)
{
    static const char *const cases[][2] = {{"zebra", NULL}, {"show", "zebra"}, {"reload", "x"}};
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        bool known;
        char *text = help_of(cases[i], cases[i][1] ? 2 : 1, &known);
        assert_false(known);
        assert_string_equal(text, "");
        free(text);
    }
}

static void assert_names_every_command(const char *text)
{
    for (size_t i = 0; command_at(i); i++) {
        const struct command *command = command_at(i);
        char name[128], words[COMMAND_NAME_SIZE];
        snprintf(name, sizeof(name), "weirctl %s%s%s", command_name(command, words),
                 *command_usage(command) ? " " : "", command_usage(command));
        // The overview writes commands without the program's name.
        if (!strstr(text, name) && !strstr(text, name + strlen("weirctl")))
            fail_msg("nothing about `%s`", name);
    }
}

static void the_overview_names_every_command(void **state)
{
    bool known;
    char *text = help_of(NULL, 0, &known);
    assert_names_every_command(text);
    free(text);
}

static void the_reference_page_names_every_command_option_and_exit_code(void **state)
{
    char *text = read_file(getenv("WEIRCTL_PAGE"));
    const struct command *command;
    for (size_t i = 0; (command = command_at(i)); i++) {
        char row[256], words[COMMAND_NAME_SIZE];
        snprintf(row, sizeof(row), "`%s%s%s`", command_name(command, words),
                 *command_usage(command) ? " " : "", command_usage(command));
        if (!strstr(text, row))
            fail_msg("nothing about %s", row);
    }
    const struct option_set *options = command_known_options();
    for (size_t i = 0; i < options->count; i++) {
        if (!strstr(text, options->rules[i]->name))
            fail_msg("nothing about %s", options->rules[i]->name);
    }
    for (int code = CLI_OK; code < HELP_EXITS; code++) {
        char row[16];
        snprintf(row, sizeof(row), "\n| %d |", code);
        if (!strstr(text, row))
            fail_msg("nothing about exit code %d", code);
    }
    free(text);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(finds_the_command_its_words_name),
        cmocka_unit_test(says_what_was_probably_meant),
        cmocka_unit_test(every_word_is_completed_once_and_named_as_a_subcommand),
        cmocka_unit_test(helps_with_one_command_in_full),
        cmocka_unit_test(helps_with_commands_that_share_a_word),
        cmocka_unit_test(helps_with_one_that_others_begin_with),
        cmocka_unit_test(knows_no_help_for_what_is_no_command),
        cmocka_unit_test(the_overview_names_every_command),
        cmocka_unit_test(the_reference_page_names_every_command_option_and_exit_code),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
