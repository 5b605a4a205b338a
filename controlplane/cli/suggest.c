#include "controlplane/cli/suggest.h"

#include <string.h>

#include "base/number.h"

// An entry without a second word matches any, so it follows those that have one.
static const struct {
    const char *first, *second, *meant;
} commands[] = {
    {"status", NULL, "weirctl show status"},
    {"info", NULL, "weirctl show status"},
    {"health", NULL, "weirctl show health"},
    {"stats", NULL, "weirctl top"},
    {"show", "stat", "weirctl show servers"},
    {"show", "stats", "weirctl show servers"},
    {"show", "info", "weirctl show status"},
    {"show", "sessions", "weirctl show connections"},
    {"show", "upstreams", "weirctl show backends"},
    {"show", "frontends", "weirctl show listeners"},
    {"show", "members", "weirctl show pools"},
    {"show", "nodes", "weirctl cluster"},
    {"show", "cluster", "weirctl cluster"},
    {"show", "topics", "weirctl topic list"},
    {"show", "running-config", "weirctl show config"},
    {"config", "diff", "weirctl config compare"},
    {"diff", NULL, "weirctl config compare"},
    {"config", "validate", "weirctl config check [FILE]"},
    {"config", "test", "weirctl config check [FILE]"},
    {"validate", NULL, "weirctl config check [FILE]"},
    {"check", NULL, "weirctl config check [FILE]"},
    {"config", "apply", "weirctl config commit [FILE]"},
    {"apply", NULL, "weirctl config commit [FILE]"},
    {"commit", NULL, "weirctl config commit [FILE]"},
    {"rollback", NULL, "weirctl config rollback REVISION"},
    {"config", "get", "weirctl config show"},
    {"config", "view", "weirctl config show"},
    {"config", "log", "weirctl config history"},
    {"config", "reload", "weirctl reload"},
    {"config", "use-context", "weirctl context use NAME"},
    {"config", "get-contexts", "weirctl context list"},
    {"member", "add", "weirctl cluster token"},
    {"member", "remove", "weirctl cluster remove NAME"},
    {"member", NULL, "weirctl cluster"},
    {"members", NULL, "weirctl cluster"},
    {"nodes", NULL, "weirctl cluster"},
    {"endpoint", NULL, "weirctl cluster"},
    {"cluster", "status", "weirctl cluster"},
    {"cluster", "list", "weirctl cluster"},
    {"cluster", "members", "weirctl cluster"},
    {"cluster", "add", "weirctl cluster token"},
    {"cluster", "create", "weirctl cluster init [ADDRESS]"},
    {"move-leader", NULL, "weirctl cluster transfer NAME"},
    {"cluster", "restore", "weir-controlplane --restore FILE"},
    {"snapshot", "restore", "weir-controlplane --restore FILE"},
    {"restore", NULL, "weir-controlplane --restore FILE"},
    {"snapshot", NULL, "weirctl cluster backup FILE"},
    {"backup", NULL, "weirctl cluster backup FILE"},
    {"show", "cache", "weirctl cache show"},
    {"cache", "stats", "weirctl cache show"},
    {"purge", NULL, "weirctl cache purge URL"},
    {"cache", "flush", "weirctl cache purge all"},
    {"cache", "clear", "weirctl cache purge all"},
    {"disable", NULL, "weirctl drain POOL SERVER"},
    {"cordon", NULL, "weirctl drain POOL SERVER"},
    {"enable", NULL, "weirctl undrain POOL SERVER"},
    {"uncordon", NULL, "weirctl undrain POOL SERVER"},
    {"get", "nodes", "weirctl cluster"},
    {"get", NULL, "weirctl kv get KEY"},
    {"put", NULL, "weirctl kv put KEY VALUE"},
    {"kv", "set", "weirctl kv put KEY VALUE"},
    {"del", NULL, "weirctl kv delete KEY"},
    {"kv", "del", "weirctl kv delete KEY"},
    {"watch", NULL, "weirctl kv watch [PREFIX]"},
    {"lease", "keep-alive", "weirctl lease renew LEASE"},
    {"token", "delete", "weirctl token revoke NAME"},
    {"topic", "describe", "weirctl topic show NAME"},
};

static const char *const options[][2] = {
    {"-o", "--json"},
    {"-ojson", "--json"},
    {"--output", "--json"},
    {"--format", "--json"},
    {"--write-out", "--json"},
    {"-j", "--json"},
    {"-w", "--watch"},
    {"-m", "--comment"},
    {"--message", "--comment"},
    {"-v", "--version"},
    {"-V", "--version"},
    {"--endpoints", "--controlplane"},
    {"--cacert", "--ca-file"},
    {"--cert", "--certificate"},
    {"--url", "weirctl cache purge URL"},
    {"--prefix", "weirctl cache purge prefix URL"},
    {"--tag", "weirctl cache purge tag TAG"},
};

const char *suggest_command(const char *const *words, size_t count, size_t *used)
{
    for (size_t i = 0; count > 0 && i < COUNT_OF(commands); i++) {
        const char *second = commands[i].second;
        *used = second ? 2 : 1;
        if (strcmp(words[0], commands[i].first) == 0 &&
            (!second || (count > 1 && strcmp(words[1], second) == 0)))
            return commands[i].meant;
    }
    return NULL;
}

const char *suggest_option(const char *name, size_t length)
{
    for (size_t i = 0; i < COUNT_OF(options); i++) {
        if (strlen(options[i][0]) == length && memcmp(options[i][0], name, length) == 0)
            return options[i][1];
    }
    return NULL;
}
