// `weirctl show drops`, `access` and `talkers`: what the packet plane drops, and who sends most.
#include "controlplane/cli/client/show.h"

static const struct option_rule option_by_vip = {"--by-vip", .help = "one row per VIP"};

TABLE_VIEW(view_drops) = {
    .rows = "drops",
    .hidden = "packets",
    .none = "no packets dropped; --all lists every reason",
    .columns =
        {
            {"REASON", "reason", VIEW_TEXT, NULL},
            {"PACKETS", "packets", VIEW_COUNT, NULL},
            {"BY-WORKER", "workers", VIEW_BY_WORKER, NULL},
            {"MEANING", "help", VIEW_TEXT, NULL},
        },
};

TABLE_VIEW(view_vip_drops) = {
    .rows = "drops",
    .none = "no packets dropped for this VIP",
    .columns =
        {
            {"VIP", "vip", VIEW_TEXT, NULL},
            {"REASON", "reason", VIEW_TEXT, NULL},
            {"PACKETS", "packets", VIEW_COUNT, NULL},
            {"BY-WORKER", "workers", VIEW_BY_WORKER, NULL},
            {"MEANING", "help", VIEW_TEXT, NULL},
        },
};

static bool is_by_vip(const struct options *options)
{
    return options_given(options, &option_by_vip) || options_given(options, &option_vip);
}

static view_function *choose_drops_view(const struct options *options)
{
    return is_by_vip(options) ? view_vip_drops : view_drops;
}

static enum cli_exit show_drops(const struct invocation *invocation)
{
    const struct options *options = invocation->options;
    json_t *arguments = json_pack("{sb, ss*}", "by_vip", is_by_vip(options), "vip",
                                  options_text(options, &option_vip));
    return show_packed(invocation, arguments);
}

TABLE_VIEW(view_access) = {
    .rows = "rules",
    .none = "no access rules: all clients can reach the VIPs",
    .columns =
        {
            {"RULE", "name", VIEW_TEXT, NULL},
            {"ACTION", "action", VIEW_TEXT, NULL},
            {"PACKETS", "packets", VIEW_COUNT, NULL},
        },
};

TABLE_VIEW(view_talkers) = {
    .rows = "talkers",
    .none = "no recent client traffic",
    .columns =
        {
            {"CLIENT", "client", VIEW_TEXT, NULL},
            {"PACKETS", "packets_percent", VIEW_PERCENT, NULL},
            {"BYTES", "bytes_percent", VIEW_PERCENT, NULL},
            {"MAX-ERROR", "too_high_percent", VIEW_PERCENT, NULL},
        },
};

static enum cli_exit show_talkers(const struct invocation *invocation)
{
    json_int_t limit = (json_int_t)options_number(invocation->options, &option_limit);
    return show_request(invocation, json_pack("{sI}", "limit", limit));
}

const struct command drops_commands[] = {
    {
        .words = {"show", "drops"},
        .help = "dropped packets by reason",
        .example = "weirctl show drops --vip web",
        .options = {SHOW_OPTIONS, &option_all, &option_vip, &option_by_vip},
        .method = "show.drops",
        .choose_view = choose_drops_view,
        .run = show_drops,
    },
    {
        .words = {"show", "access"},
        .help = "ACL rules and their packet counters",
        .example = "weirctl show access --watch=1s",
        .options = {SHOW_OPTIONS},
        .method = "show.access",
        .view = view_access,
    },
    {
        .words = {"show", "talkers"},
        .help = "top talkers: the clients with the most recent traffic",
        .example = "weirctl show talkers --limit 5",
        .options = {SHOW_OPTIONS, &option_limit},
        .method = "show.talkers",
        .view = view_talkers,
        .run = show_talkers,
    },
    {.words = {NULL}},
};
