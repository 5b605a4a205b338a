// `weirctl show ports`, `neighbours` and `locals`: the packet plane's ports and addresses.
#include "base/ipc/json_get.h"
#include "controlplane/cli/client/show.h"

static const struct option_rule option_offloads = {
    "--offloads", .help = "list NIC offloads: supported, enabled, and why not"};
static const struct option_rule option_links = {
    "--links", .help = "list each NIC's speed, FEC and pause frames"};
static const struct option_rule option_xstats = {"--xstats",
                                                 .help = "list each NIC's extended statistics"};

// The ports of an answer that are bonds, as an answer.
static json_t *only_bonds(const json_t *result)
{
    json_t *bonds = json_array();
    JSON_FOR_EACH (port, json_object_get(result, "ports")) {
        if (json_array_size(json_object_get(port, "members")) > 0)
            json_array_append(bonds, port);
    }
    return json_pack("{s:o}", "ports", bonds);
}

static enum error view_bonds(const json_t *result, bool all, FILE *out, FILE *notes)
{
    static const struct view view = {
        .rows = "ports",
        .nested = "members",
        .columns =
            {
                {"NAME", "^name", VIEW_TEXT, NULL},
                {"BOND", "^bond", VIEW_TEXT, NULL},
                {"FAILOVERS", "^failovers", VIEW_COUNT, NULL},
                {"MEMBER", "device", VIEW_TEXT, NULL},
                {"STATE", "state", VIEW_TEXT, NULL},
                {"SPEED", "speed_mbps", VIEW_SPEED, NULL},
                {"LINK-DOWNS", "link_downs", VIEW_COUNT, NULL},
                {"RX-PACKETS", "rx_packets", VIEW_COUNT, NULL},
                {"RX-BYTES", "rx_bytes", VIEW_BYTES, NULL},
                {"TX-PACKETS", "tx_packets", VIEW_COUNT, NULL},
                {"TX-BYTES", "tx_bytes", VIEW_BYTES, NULL},
            },
    };
    json_t *bonds = only_bonds(result);
    if (!bonds)
        return ERROR_NO_MEMORY;
    enum error error = view_print_if_any(&view, bonds, all, out, notes);
    json_decref(bonds);
    return error;
}

TABLE_VIEW(view_offloads) = {
    .rows = "ports",
    .nested = "offloads",
    .none = "no ports",
    .columns =
        {
            {"PORT", "^name", VIEW_TEXT, NULL},
            {"OFFLOAD", "offload", VIEW_TEXT, NULL},
            {"OFFERED", "offered", VIEW_YES_NO, NULL},
            {"USED", "used", VIEW_YES_NO, NULL},
            {"WHY-NOT", "why", VIEW_TEXT, NULL},
        },
};

TABLE_VIEW(view_links) = {
    .rows = "ports",
    .nested = "links",
    .none = "no ports",
    .columns =
        {
            {"PORT", "^name", VIEW_TEXT, NULL},
            {"DEVICE", "device", VIEW_TEXT, NULL},
            {"SPEED", "speed_mbps", VIEW_SPEED, NULL},
            {"AUTONEG", "autoneg", VIEW_YES_NO, NULL},
            {"FEC", "fec", VIEW_TEXT, NULL},
            {"PAUSE", "pause", VIEW_TEXT, NULL},
        },
};

TABLE_VIEW(view_xstats) = {
    .rows = "ports",
    .nested = "xstats",
    .none = "no ports",
    .columns =
        {
            {"PORT", "^name", VIEW_TEXT, NULL},
            {"DEVICE", "device", VIEW_TEXT, NULL},
            {"COUNTER", "name", VIEW_TEXT, NULL},
            {"VALUE", "value", VIEW_COUNT, NULL},
        },
};

// Three tables, since one would be too wide to read: what passes, what the port is, and how packets
// come to their workers.
static enum error view_ports(const json_t *result, bool all, FILE *out, FILE *notes)
{
    static const struct view traffic = {
        .rows = "ports",
        .none = "no ports",
        .columns =
            {
                {"NAME", "name", VIEW_TEXT, NULL},
                {"LINK", "link", VIEW_TEXT, NULL},
                {"LINK-DOWNS", "link_downs", VIEW_COUNT, NULL},
                {"SPEED", "speed_mbps", VIEW_SPEED, NULL},
                {"RX-PACKETS", "rx_packets", VIEW_COUNT, NULL},
                {"RX-BYTES", "rx_bytes", VIEW_BYTES, NULL},
                {"TX-PACKETS", "tx_packets", VIEW_COUNT, NULL},
                {"TX-BYTES", "tx_bytes", VIEW_BYTES, NULL},
                {"RX-MISSED", "rx_missed", VIEW_COUNT, NULL},
                {"RX-NO-BUFFER", "rx_no_buffer", VIEW_COUNT, NULL},
                {"RX-ERRORS", "rx_errors", VIEW_COUNT, NULL},
                {"TX-ERRORS", "tx_errors", VIEW_COUNT, NULL},
            },
    };
    static const struct view device = {
        .rows = "ports",
        .columns =
            {
                {"NAME", "name", VIEW_TEXT, NULL},
                {"DEVICE", "device", VIEW_TEXT, NULL},
                {"VLAN", "vlan", VIEW_COUNT, NULL},
                {"DRIVER", "driver", VIEW_TEXT, NULL},
                {"MAC", "mac", VIEW_TEXT, NULL},
                {"MTU", "mtu", VIEW_COUNT, NULL},
                {"RXQ", "rx_queues", VIEW_COUNT, NULL},
                {"TXQ", "tx_queues", VIEW_COUNT, NULL},
                {"CHECKSUMS", "rx_checksum", VIEW_CHECKSUMS, "tx_checksum"},
                {"PUNT", "punt", VIEW_TEXT, NULL},
                {"ADDRESSES", "addresses", VIEW_TEXTS, NULL},
            },
    };
    static const struct view steering = {
        .rows = "ports",
        .columns =
            {
                {"NAME", "name", VIEW_TEXT, NULL},
                {"NUMA", "numa_node", VIEW_COUNT, NULL},
                {"STEERING", "steering", VIEW_TEXT, NULL},
                {"WHY", "steering_why", VIEW_TEXT, NULL},
            },
    };
    enum error error = view_print(&traffic, result, all, out, notes);
    if (error || json_array_size(json_object_get(result, "ports")) == 0)
        return error;
    error = view_print_below(&device, result, all, out, notes);
    if (!error)
        error = view_print_below(&steering, result, all, out, notes);
    return error ? error : view_bonds(result, all, out, notes);
}

static view_function *choose_ports_view(const struct options *options)
{
    if (options_given(options, &option_links))
        return view_links;
    if (options_given(options, &option_xstats))
        return view_xstats;
    return options_given(options, &option_offloads) ? view_offloads : view_ports;
}

static enum cli_exit show_ports(const struct invocation *invocation)
{
    const struct options *options = invocation->options;
    bool links = options_given(options, &option_links),
         xstats = options_given(options, &option_xstats);
    if (links + xstats + options_given(options, &option_offloads) > 1 &&
        !options_given(options, &option_json))
        return CLI_FAIL(CLI_USAGE,
                        "choose one of --offloads, --links and --xstats, or add --json\n");
    return show_request(invocation, json_pack("{sb, sb}", "links", links, "xstats", xstats));
}

static enum error view_neighbours(const json_t *result, bool all, FILE *out, FILE *notes)
{
    static const struct view view = {
        .rows = "neighbours",
        .none = "no neighbours",
        .columns =
            {
                {"PORT", "port", VIEW_TEXT, NULL},
                {"ADDRESS", "address", VIEW_TEXT, NULL},
                {"MAC", "mac", VIEW_TEXT, NULL},
                {"STATE", "state", VIEW_TEXT, NULL},
                {"PINNED", "pinned", VIEW_YES_NO, NULL},
                {"HELD", "held", VIEW_COUNT, NULL},
            },
    };
    enum error error = view_print(&view, result, all, out, notes);
    const json_t *dynamic = json_object_get(result, "dynamic");
    const json_t *most = json_object_get(result, "dynamic_max");
    if (error || !json_is_integer(dynamic) || !json_is_integer(most))
        return error;
    json_int_t evicted = get_integer(result, "evicted");
    json_int_t refused = get_integer(result, "refused");
    fflush(out);
    fprintf(notes, "%" JSON_INTEGER_FORMAT " of %" JSON_INTEGER_FORMAT " dynamic entries in use",
            json_integer_value(dynamic), json_integer_value(most));
    if (evicted > 0 || refused > 0)
        fprintf(notes,
                "; table full: %" JSON_INTEGER_FORMAT " evicted, %" JSON_INTEGER_FORMAT " refused",
                evicted, refused);
    fputc('\n', notes);
    return ERROR_NONE;
}

TABLE_VIEW(view_locals) = {
    .rows = "locals",
    .none = "no local addresses: `forward: fullnat` needs them",
    .columns =
        {
            {"PORT", "port", VIEW_TEXT, NULL},
            {"ADDRESS", "address", VIEW_TEXT, NULL},
            {"STATE", "state", VIEW_TEXT, NULL},
            {"PORTS-USED", "ports_used", VIEW_COUNT, NULL},
            {"PER-SERVER", "ports_per_member", VIEW_COUNT, NULL},
            {"REFUSED", "refused", VIEW_COUNT, NULL},
        },
};

const struct command ports_commands[] = {
    {
        .words = {"show", "ports"},
        .help = "ports: link state, counters, device and addresses",
        .example = "weirctl show ports --watch",
        .options = {SHOW_OPTIONS, &option_offloads, &option_links, &option_xstats},
        .method = "show.ports",
        .choose_view = choose_ports_view,
        .run = show_ports,
    },
    {
        .words = {"show", "neighbours"},
        .help = "next hops with MAC address and state (ARP, neighbour discovery)",
        .example = "weirctl show neighbours",
        .options = {SHOW_OPTIONS},
        .method = "show.neighbours",
        .view = view_neighbours,
    },
    {
        .words = {"show", "locals"},
        .help = "FullNAT local addresses and their port usage",
        .example = "weirctl show locals --watch=1s",
        .options = {SHOW_OPTIONS},
        .method = "show.locals",
        .view = view_locals,
    },
    {.words = {NULL}},
};
