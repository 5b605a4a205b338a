// `weirctl` on a terminal: a line after the other, keys as people press them.
#include <fcntl.h>
#include <signal.h>
#include <sys/stat.h>

#include "tests/files.h"
#include "tests/unit/controlplane/cli/terminal.h"

static char folder[64];

static int setup(void **state)
{
    struct terminal *terminal = calloc(1, sizeof(*terminal));
    strcpy(folder, "/tmp/weirctl-shell-XXXXXX");
    assert_non_null(mkdtemp(folder));
    assert_int_equal(chdir(folder), 0);
    setenv("XDG_CONFIG_HOME", folder, 1);
    setenv("XDG_STATE_HOME", folder, 1);
    unsetenv("WEIR_CONTROLPLANE");
    close(open("socket", O_CREAT | O_WRONLY, 0600));
    start(terminal, getenv("WEIRCTL"));
    *state = terminal;
    return 0;
}

static int teardown(void **state)
{
    struct terminal *terminal = *state;
    if (terminal->program > 0) {
        kill(terminal->program, SIGKILL);
        waitpid(terminal->program, NULL, 0);
    }
    assert_int_equal(chdir("/"), 0);
    remove_tree(folder);
    free(terminal);
    return 0;
}

static void neither_errors_nor_interrupts_end_it(void **state)
{
    struct terminal *terminal = *state;
    expect_prompt(terminal, "weir> ");
    type(terminal, "show prots\r");
    expect(terminal, "did you mean `weirctl show ports`?");
    expect_prompt(terminal, "weir> ");
    type(terminal, "show 'ports\r");
    expect(terminal, "unterminated quote");
    expect_prompt(terminal, "weir> ");
    type(terminal, "nonsense" INTERRUPT "weirctl version\r");
    expect(terminal, "weirctl 0.");
    expect_prompt(terminal, "weir> ");
    assert_int_equal(mkfifo("pipe", 0600), 0);
    type(terminal, "config load pipe\r");
    int writer = open("pipe", O_WRONLY); // once it reads, and waits
    type(terminal, INTERRUPT);
    expect_prompt(terminal, "weir> ");
    close(writer);
    type(terminal, END);
    assert_ends(terminal);
}

static void words_are_completed(void **state)
{
    struct terminal *terminal = *state;
    expect_prompt(terminal, "weir> ");
    type(terminal, "vers\t\r");
    expect(terminal, "weirctl 0.");
    expect_prompt(terminal, "weir> ");
    type(terminal, "con\t");
    expect(terminal, "config\r\ncontext\r\n");
    expect(terminal, "weir> con");
    type(terminal, "te\tad\tlab soc\t\r"); // a file's name at last
    expect_prompt(terminal, "\r\nweir> ");
    type(terminal, "context use l\t\r");
    expect_prompt(terminal, "weir lab> ");
    type(terminal, "context list\r");
    expect(terminal, "/socket ");
    type(terminal, "quit\r");
    assert_ends(terminal);
}

static void lines_are_remembered(void **state)
{
    struct terminal *terminal = *state;
    expect_prompt(terminal, "weir> ");
    type(terminal, "version\r");
    expect(terminal, "weirctl 0.");
    type(terminal, "exit\r");
    assert_ends(terminal);
    start(terminal, getenv("WEIRCTL"));
    expect_prompt(terminal, "weir> ");
    type(terminal, UP UP "\r");
    expect(terminal, "weirctl 0.");
    type(terminal, "exit\r");
    assert_ends(terminal);
}

static void zsh_completes_as_well(void **state)
{
    struct terminal zsh = {.said = ""};
    struct outcome outcome;
    run_program((const char *const[]){"zsh", "-c", "true", NULL}, &outcome);
    if (outcome.code != 0)
        skip();
    run_line("context add lab /dev/null", &outcome);
    FILE *file = fopen(".zshrc", "w");
    fprintf(file,
            "PS1='zsh> '; unsetopt zle_bracketed_paste; autoload -U compinit; compinit -D -u\n"
            "source <('%s' completion zsh); alias weirctl='%s'; compdef _weirctl '%s'\n",
            getenv("WEIRCTL"), getenv("WEIRCTL"), getenv("WEIRCTL"));
    fclose(file);
    setenv("ZDOTDIR", ".", 1);
    start(&zsh, "zsh");
    expect_prompt(&zsh, "zsh> ");
    type(&zsh, "weirctl vers\t\r");
    expect(&zsh, "weirctl 0.");
    expect_prompt(&zsh, "zsh> ");
    type(&zsh, "weirctl cluster --context=l\t");
    expect(&zsh, "=lab");
    kill(zsh.program, SIGKILL);
    waitpid(zsh.program, NULL, 0);
    close(zsh.fd);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(neither_errors_nor_interrupts_end_it),
        TEST(words_are_completed),
        TEST(lines_are_remembered),
        TEST(zsh_completes_as_well),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
