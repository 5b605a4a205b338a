// `weirctl log password`: turns a password into the SCRAM verifiers of a user of the log.
#include <stdio.h>
#include <unistd.h>

#include "base/bytes/list_reader.h"
#include "base/hash/random.h"
#include "base/wire/scram.h"
#include "controlplane/cli/client/request.h"
#include "controlplane/cli/command.h"

#define LINE_SIZE (SCRAM_PASSWORD_MAX + sizeof("\r\n+")) // shows that a password is too long

// These return why there is no password, or NULL.

static const char *read_terminal(char password[static LINE_SIZE])
{
    char *typed = getpass("Password: ");
    if (!typed)
        return "cannot read from the terminal";
    snprintf(password, LINE_SIZE, "%s", typed);
    typed = getpass("Repeat it: ");
    if (!typed)
        return "cannot read from the terminal";
    bool same = strncmp(password, typed, LINE_SIZE - 1) == 0;
    explicit_bzero(typed, strlen(typed));
    return same ? NULL : "the two passwords differ";
}

static const char *read_pipe(char password[static LINE_SIZE])
{
    size_t size = fread(password, 1, LINE_SIZE - 1, stdin);
    if (ferror(stdin))
        return "cannot read standard input";
    if (size > 0 && password[size - 1] == '\n')
        size -= size > 1 && password[size - 2] == '\r' ? 2 : 1;
    password[size] = '\0';
    return strcspn(password, "\n") == size ? NULL : "the password must be one line without NUL";
}

static const char *make_verifiers(char texts[SCRAM_HASHES][SCRAM_TEXT_SIZE])
{
    char password[LINE_SIZE] = "";
    const char *fault = isatty(STDIN_FILENO) ? read_terminal(password) : read_pipe(password);
    if (!fault && (!password[0] || strlen(password) > SCRAM_PASSWORD_MAX))
        fault = "the password must have 1 to 1024 bytes";
    const char *flaw = fault ? NULL : list_secret_fault(span_of_string(password));
    if (flaw)
        fprintf(stderr, "weirctl: warning: %s\n", flaw);
    for (enum scram_hash hash = 0; !fault && hash < SCRAM_HASHES; hash++) {
        struct scram_verifier verifier = {
            .hash = hash, .iterations = SCRAM_ITERATIONS, .salt_size = SCRAM_SALT_SIZE};
        random_os_bytes(verifier.salt, verifier.salt_size);
        if (!scram_derive(&verifier, span_of_string(password)))
            fault = "OpenSSL cannot derive the keys";
        scram_format(&verifier, texts[hash]);
    }
    explicit_bzero(password, sizeof(password));
    return fault;
}

static enum cli_exit log_password(const struct invocation *invocation)
{
    char texts[SCRAM_HASHES][SCRAM_TEXT_SIZE];
    const char *fault = make_verifiers(texts);
    if (fault)
        return CLI_FAIL(CLI_USAGE, "%s\n  type it, or give it on standard input\n", fault);
    if (!options_given(invocation->options, &option_json)) {
        printf("verifiers: [\"%s\", \"%s\"]\n", texts[0], texts[1]);
        return CLI_OK;
    }
    json_t *result = json_pack("{s:[s, s]}", "verifiers", texts[0], texts[1]);
    if (!result)
        return request_no_memory();
    request_print_new(result);
    return CLI_OK;
}

const struct command password_commands[] = {
    {
        .words = {"log", "password"},
        .help = "read a password and print its verifiers for log.users",
        .example = "weirctl log password < orders.password",
        .options = {&option_json},
        .target = TARGET_FILES,
        .run = log_password,
    },
    {.words = {NULL}},
};
