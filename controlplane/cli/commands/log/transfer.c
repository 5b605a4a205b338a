// `weirctl show forwarding` and `weirctl show delays`.
#include "base/ipc/json_get.h"
#include "controlplane/cli/client/show.h"

static enum error view_forwarding(const json_t *result, bool all, FILE *out, FILE *notes)
{
    static const struct view forwarders = {
        .rows = "forwarders",
        .none = "nothing is forwarded; add log.forward to the configuration",
        .columns =
            {
                {"FORWARDER", "name", VIEW_TEXT, NULL},
                {"PARTITIONS", "partition_count", VIEW_COUNT, NULL},
                {"LAG", "lag", VIEW_COUNT, NULL},
                {"FORWARDED", "records", VIEW_COUNT, NULL},
                {"SKIPPED", "skipped", VIEW_COUNT, NULL},
                {"LOST", "lost", VIEW_COUNT, NULL},
                {"ERRORS", "errors", VIEW_COUNT, NULL},
                {"PROBLEM", "error", VIEW_TEXT, NULL},
            },
    };
    static const struct view partitions = {
        .rows = "forwarders",
        .nested = "behind",
        .hidden = "lag",
        .columns =
            {
                {"FORWARDER", "^name", VIEW_TEXT, NULL},
                {"TOPIC", "topic", VIEW_TEXT, NULL},
                {"PARTITION", "partition", VIEW_COUNT, NULL},
                {"OFFSET", "offset", VIEW_COUNT, NULL},
                {"LAG", "lag", VIEW_COUNT, NULL},
                {"PROBLEM", "error", VIEW_TEXT, NULL},
            },
    };
    static const struct view differences = {
        .rows = "forwarders",
        .nested = "differences",
        .columns =
            {
                {"FORWARDER", "^name", VIEW_TEXT, NULL},
                {"TARGET-TOPIC", "topic", VIEW_TEXT, NULL},
                {"LOSES-RECORDS-BY", "setting", VIEW_TEXT, NULL},
                {"SOURCE", "source", VIEW_TEXT, NULL},
                {"TARGET", "target", VIEW_TEXT, NULL},
            },
    };
    const struct view *details[] = {&partitions, &differences};
    enum error error = view_print(&forwarders, result, all, out, notes);
    for (size_t i = 0; i < COUNT_OF(details) && !error; i++) {
        size_t count = 0;
        JSON_FOR_EACH (forwarder, json_object_get(result, "forwarders"))
            count += json_array_size(json_object_get(forwarder, details[i]->nested));
        if (count > 0)
            error = view_print_below(details[i], result, all, out, notes);
    }
    return error;
}

static enum error view_delays(const json_t *result, bool all, FILE *out, FILE *notes)
{
    static const struct view_column lines[] = {
        {"pending", "lag", VIEW_COUNT, NULL},
        {"pending size", "pending_bytes", VIEW_BYTES, NULL},
        {"size limit", "max_pending_bytes", VIEW_BYTES, NULL},
        {"delivered", "records", VIEW_COUNT, NULL},
        {"skipped", "skipped", VIEW_COUNT, NULL},
        {"lost", "lost", VIEW_COUNT, NULL},
        {"errors", "errors", VIEW_COUNT, NULL},
        {"problem", "error", VIEW_TEXT, NULL},
    };
    static const struct view topics = {
        .rows = "topics",
        .none = "no delay topics; add log.delay-topics to the configuration",
        .columns = {{"DELAY-TOPIC", "topic", VIEW_TEXT, NULL},
                    {"TARGET", "target", VIEW_TEXT, NULL}},
    };
    enum error error = view_print(&topics, result, all, out, notes);
    if (error || !json_object_get(result, "lag"))
        return error;
    fputc('\n', out);
    return view_print_lines(lines, COUNT_OF(lines), result, out);
}

const struct command transfer_commands[] = {
    {
        .words = {"show", "forwarding"},
        .help = "forwarders with their lag and errors, and the partitions that are behind",
        .example = "weirctl show forwarding --watch",
        .options = {SHOW_OPTIONS},
        .method = "show.forwarding",
        .view = view_forwarding,
    },
    {
        .words = {"show", "delays"},
        .help = "delay topics, and how many records are pending and delivered",
        .example = "weirctl show delays --watch",
        .options = {SHOW_OPTIONS},
        .method = "show.delays",
        .view = view_delays,
    },
    {.words = {NULL}},
};
