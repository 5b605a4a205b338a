#include "controlplane/cli/man.h"

#include "base/number.h"
#include "controlplane/cli/command.h"
#include "controlplane/cli/help.h"

// A text as it is: roff knows signs of its own, and takes a plain hyphen for one between words.
static void print_text(const char *text, FILE *out)
{
    for (const char *at = text; *at; at++) {
        if (*at == '\\')
            fputs("\\e", out);
        else if (*at == '-')
            fputs("\\-", out);
        else if (at == text && (*at == '.' || *at == '\''))
            fprintf(out, "\\&%c", *at);
        else
            fputc(*at, out);
    }
}

static void print_bold(const char *text, FILE *out)
{
    fputs("\\fB", out);
    print_text(text, out);
    fputs("\\fR", out);
}

static void print_command(const struct command *command, FILE *out)
{
    char name[COMMAND_NAME_SIZE];
    fputs(".TP\n", out);
    print_bold(command_name(command, name), out);
    fputs(*command_usage(command) ? " \\fI" : "", out);
    print_text(command_usage(command), out);
    fputs(*command_usage(command) ? "\\fR\n" : "\n", out);
    print_text(command->help, out);
    fputs(".\n", out);
    size_t printed = 0;
    for (size_t i = 0; i < COMMAND_OPTIONS_MAX && command->options[i]; i++) {
        if (command->options[i] == &option_controlplane)
            continue;
        fputs(printed++ == 0 ? "Takes " : ", ", out);
        print_bold(command->options[i]->name, out);
    }
    fputs(printed > 0 ? ".\n.br\n" : ".br\n", out);
    print_text(command->example, out);
    fputc('\n', out);
}

static void print_option(const struct option_rule *rule, FILE *out)
{
    bool maybe = rule->kind == OPTION_DURATION_MAYBE;
    fputs(".TP\n", out);
    print_bold(rule->name, out);
    if (rule->value)
        fprintf(out, "%s\\fI%s\\fR%s", maybe ? "[=" : " ", rule->value, maybe ? "]" : "");
    fputc('\n', out);
    print_text(rule->help, out);
    fputs(".\n", out);
}

struct entry {
    const char *name, *text;
};

static void print_entries(const char *title, const struct entry *entries, size_t count, FILE *out)
{
    fprintf(out, ".SH %s\n", title);
    for (size_t i = 0; i < count; i++) {
        fputs(".TP\n", out);
        print_bold(entries[i].name, out);
        fputc('\n', out);
        print_text(entries[i].text, out);
        fputs(".\n", out);
    }
}

void man_print(const char *date, FILE *out)
{
    static const struct entry variables[] = {
        {"WEIR_SOCKET", "data plane socket, unless --socket is given"},
        {"WEIR_CONTROLPLANE",
         "control plane socket or URL, unless --controlplane or --context is given"},
        {"WEIR_CONTEXT", "context, unless one of the above selects a control plane"},
        {"VISUAL, EDITOR", "editor for `config edit`; the default is vi"},
    };
    static const struct entry files[] = {
        {"~/.config/weir/contexts.json", "contexts; XDG_CONFIG_HOME overrides the location"},
        {"~/.local/state/weir",
         "candidates and shell history; XDG_STATE_HOME overrides the location"},
    };
    fprintf(out, ".TH WEIRCTL 1 \"%s\" \"Weir " WEIR_VERSION "\"\n", date);
    fputs(".SH NAME\nweirctl \\- inspect and control a Weir data plane and its cluster\n.SH "
          "SYNOPSIS\n\\fBweirctl\\fR \\fICOMMAND\\fR [\\fIARGUMENTS\\fR] [\\fIOPTIONS\\fR]\n.SH "
          "DESCRIPTION\nCommands print tables, or JSON with \\fB\\-\\-json\\fR. Options can appear "
          "anywhere on the line; \\fB\\-\\-\\fR ends them. On a terminal, weirctl without a "
          "command starts an interactive shell.\n.SH COMMANDS\n",
          out);
    for (size_t i = 0; command_at(i); i++)
        print_command(command_at(i), out);
    fputs(".SH OPTIONS\n", out);
    const struct option_set *options = command_known_options();
    for (size_t i = 0; i < options->count; i++)
        print_option(options->rules[i], out);
    fputs(".SH EXIT STATUS\n", out);
    for (size_t i = 0; i < HELP_EXITS; i++) {
        fprintf(out, ".TP\n\\fB%zu\\fR\n", i);
        print_text(help_exits[i], out);
        fputs(".\n", out);
    }
    print_entries("ENVIRONMENT", variables, COUNT_OF(variables), out);
    print_entries("FILES", files, COUNT_OF(files), out);
    fputs(".SH SEE ALSO\n.BR weir\\-dataplane (8),\n.BR weir\\-controlplane (8)\n", out);
}
