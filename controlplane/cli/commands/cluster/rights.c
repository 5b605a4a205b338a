// Commands about who may do what: tokens of the control plane's API, and its audit log.
#include <errno.h>
#include <inttypes.h>
#include <string.h>

#include "base/config/config.h"
#include "base/ipc/json_get.h"
#include "controlplane/cli/client/client.h"
#include "controlplane/cli/client/request.h"
#include "controlplane/cli/command.h"
#include "controlplane/cli/view/table.h"
#include "controlplane/rights/audit.h"

static const struct option_rule option_paths = {
    "--paths", "LIST", OPTION_TEXT,
    .help = "configuration paths that the token may change, such as pools.web,vips.web"};

// What stands between commas. NULL: it is no UTF-8.
static json_t *list_of(const char *text)
{
    json_t *list = json_array();
    for (size_t size; list && *text; text += size + (text[size] == ',')) {
        size = strcspn(text, ",");
        if (size > 0 && json_array_append_new(list, json_stringn(text, size)) != 0) {
            json_decref(list);
            return NULL;
        }
    }
    return list;
}

// The token alone, for a file; what to do with it goes to those who read.
static enum error view_secret(const json_t *result, bool all, FILE *out, FILE *notes)
{
    const char *token = get_text(result, "token");
    if (!token)
        return ERROR_INVALID;
    table_clean(token, out);
    fputc('\n', out);
    fputs("store this token securely: it cannot be shown again\n", notes);
    return ERROR_NONE;
}

// A token for a mistyped path would be refused only when it is first used.
static bool check_paths(const json_t *paths)
{
    error_buffer why;
    size_t index;
    const json_t *path;
    json_array_foreach(paths, index, path)
    {
        if (config_check_path(json_string_value(path), why, sizeof(why)) == ERROR_NONE)
            continue;
        fputs("weirctl: ", stderr);
        table_clean(why, stderr);
        fputc('\n', stderr);
        return false;
    }
    return true;
}

static enum cli_exit token_create(const struct invocation *invocation)
{
    const struct options *options = invocation->options;
    json_t *arguments =
        json_pack("{s:s, s:s}", "name", invocation->arguments[0], "role", invocation->arguments[1]);
    uint64_t lasts_ms = options_number(options, &option_ttl);
    if (arguments && options_given(options, &option_ttl) && lasts_ms != OPTIONS_FOREVER)
        json_object_set_new(arguments, "ttl_ms", json_integer((json_int_t)lasts_ms));
    if (arguments && options_given(options, &option_paths) &&
        json_object_set_new(arguments, "paths", list_of(options_text(options, &option_paths))) !=
            0) {
        json_decref(arguments);
        arguments = NULL;
    }
    if (!check_paths(json_object_get(arguments, "paths"))) {
        json_decref(arguments);
        return CLI_USAGE;
    }
    return arguments ? client_show_change(options, "token.create", arguments, invocation->view)
                     : request_not_utf8();
}

TABLE_VIEW(view_tokens) = {
    .rows = "tokens",
    .none = "there are no tokens",
    .columns =
        {
            {"TOKEN", "name", VIEW_TEXT, NULL},
            {"ROLE", "role", VIEW_TEXT, NULL},
            {"PATHS", "paths", VIEW_TEXTS, NULL},
            {"EXPIRES", "ends_ms", VIEW_TIME, "never"},
        },
};

static enum cli_exit token_revoke(const struct invocation *invocation)
{
    const char *name = invocation->arguments[0];
    return client_do(invocation->options, "token.revoke", json_pack("{s:s}", "name", name), "token",
                     name, "revoked");
}

static enum cli_exit audit_check_file(const struct invocation *invocation)
{
    const char *path = invocation->arguments[0];
    struct audit_check check = {.lines = 0};
    FILE *file = strcmp(path, "-") == 0 ? stdin : fopen(path, "re");
    if (!file) {
        fprintf(stderr, "weirctl: cannot read %s: %s\n", path, strerror(errno));
        return CLI_LOCAL;
    }
    bool whole = audit_check(&check, file);
    int failed = ferror(file) ? errno : 0;
    fclose(file);
    if (failed) {
        fprintf(stderr, "weirctl: cannot read %s: %s\n", path, strerror(failed));
        return CLI_LOCAL;
    }
    if (!whole) {
        printf("%s:%" PRIu64 ": hash chain broken: this line or the previous one was modified, or "
               "lines between them were deleted\n",
               path, check.lines + 1);
        return CLI_DAMAGED;
    }
    if (check.lines == 0) {
        printf("%s: nothing was verified: the file is empty\n", path);
        return CLI_DAMAGED;
    }
    printf("%" PRIu64 " lines verified\nbefore  %s\nlast    %s\n", check.lines, check.first,
           check.last);
    return CLI_OK;
}

const struct command rights_commands[] = {
    {
        .words = {"token", "create"},
        .arguments = {ARGUMENT_NEW, ARGUMENT_NEW},
        .usage = "NAME ROLE",
        .help = "create an API token with the role viewer, operator or admin",
        .example = "weirctl token create ci viewer --paths pools.web --ttl 90d >ci.token",
        .options = {CLUSTER_OPTIONS, &option_ttl, &option_paths},
        .view = view_secret,
        .run = token_create,
    },
    {
        .words = {"token", "list"},
        .help = "list API tokens with role, paths and expiry",
        .example = "weirctl token list",
        .options = {READ_OPTIONS},
        .method = "token.list",
        .view = view_tokens,
    },
    {
        .words = {"token", "revoke"},
        .arguments = {ARGUMENT_NEW},
        .usage = "NAME",
        .help = "revoke an API token",
        .example = "weirctl token revoke ci",
        .options = {CLUSTER_OPTIONS},
        .run = token_revoke,
    },
    {
        .words = {"audit", "check"},
        .arguments = {ARGUMENT_PATH},
        .usage = "FILE",
        .help = "verify the hash chain of an audit log",
        .example = "weirctl audit check /var/lib/weir/controlplane/audit.log",
        .target = TARGET_FILES,
        .run = audit_check_file,
    },
    {.words = {NULL}},
};
