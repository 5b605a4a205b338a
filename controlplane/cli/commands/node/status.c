// `weirctl show status`, `config`, `workers` and `counters`: the data plane as a whole.
#include "base/number.h"
#include "controlplane/cli/client/show.h"
#include "controlplane/cli/view/terminal.h"

static enum error view_status(const json_t *result, bool all, FILE *out, FILE *notes)
{
    static const struct view_column lines[] = {
        {"node", "name", VIEW_TEXT, NULL},
        {"version", "version", VIEW_TEXT, NULL},
        {"pid", "pid", VIEW_COUNT, NULL},
        {"uptime", "uptime_s", VIEW_AGE, NULL},
        {"configuration", "config", VIEW_TEXT, NULL},
        {"running from", "source", VIEW_TEXT, NULL},
        {"revision", "committed_revision", VIEW_COUNT, NULL},
        {"files differ", "files_differ", VIEW_YES_NO, NULL},
        {"reloads refused", "reloads_refused", VIEW_COUNT, NULL},
        {"drained", "drained", VIEW_YES_NO, NULL},
        {"workers", "workers", VIEW_COUNT, NULL},
        {"stream workers", "stream_workers", VIEW_COUNT, NULL},
        {"generation", "generation", VIEW_COUNT, NULL},
        {"poll", "poll", VIEW_TEXT, NULL},
        {"huge pages", "huge_pages", VIEW_YES_NO, NULL},
        {"accept pauses", "accept_pauses", VIEW_COUNT, NULL},
        {"thread shortages", "thread_shortages", VIEW_COUNT, NULL},
        {"clients", "clients_accepted", VIEW_COUNT, NULL},
        {"clients refused", "clients_refused", VIEW_COUNT, NULL},
        {"clients malformed", "clients_malformed", VIEW_COUNT, NULL},
        {"clients stalled", "clients_stalled", VIEW_COUNT, NULL},
        {"log clients", "log_clients", VIEW_COUNT, NULL},
        {"log clients malformed", "log_clients_malformed", VIEW_COUNT, NULL},
        {"log clients too large", "log_clients_too_large", VIEW_COUNT, NULL},
        {"log clients stalled", "log_clients_stalled", VIEW_COUNT, NULL},
    };
    if (!json_object_get(result, "version"))
        return ERROR_INVALID;
    const json_t *warnings = json_object_get(result, "warnings");
    for (size_t i = 0; i < json_array_size(warnings); i++) {
        const char *warning = json_string_value(json_array_get(warnings, i));
        fprintf(notes, "warning: %s\n", warning ? warning : "");
    }
    static const struct view old = {.rows = "old_processes",
                                    .columns = {{"OLD-PID", "pid", VIEW_COUNT, NULL},
                                                {"VERSION", "version", VIEW_TEXT, NULL},
                                                {"CONNECTIONS", "connections", VIEW_COUNT, NULL}}};
    static const struct view generations = {
        .rows = "old_generations",
        .columns = {{"OLD-GENERATION", "generation", VIEW_COUNT, NULL},
                    {"REPLACED", "replaced_s", VIEW_AGE, NULL},
                    {"REQUESTS", "requests", VIEW_COUNT, NULL},
                    {"TUNNELS", "tunnels", VIEW_COUNT, NULL},
                    {"LISTENERS", "listeners", VIEW_COUNT, NULL}}};
    static const struct view budgets = {.rows = "budgets",
                                        .columns = {{"RESOURCE", "resource", VIEW_TEXT, NULL},
                                                    {"USED", "used", VIEW_COUNT, NULL},
                                                    {"BUDGET", "budget", VIEW_COUNT, NULL},
                                                    {"HOST-LIMIT", "limit", VIEW_COUNT, NULL}}};
    enum error error = view_print_lines(lines, COUNT_OF(lines), result, out);
    if (!error)
        error = view_print_if_any(&budgets, result, all, out, notes);
    if (!error)
        error = view_print_if_any(&generations, result, all, out, notes);
    return error ? error : view_print_if_any(&old, result, all, out, notes);
}

static enum cli_exit request_status(const struct invocation *invocation)
{
    return show_request(invocation, json_pack("{s:b}", "compare", true));
}

static enum error view_config(const json_t *result, bool all, FILE *out, FILE *notes)
{
    const json_t *text = json_object_get(result, "config");
    if (!json_is_string(text))
        return ERROR_INVALID;
    terminal_print_value(json_string_value(text), json_string_length(text), out);
    return ERROR_NONE;
}

static const struct view stream_workers = {
    .rows = "stream_workers",
    .columns =
        {
            {"STREAM-WORKER", "worker", VIEW_COUNT, NULL},
            {"CORE", "core", VIEW_COUNT, NULL},
            {"CONNECTIONS", "connections", VIEW_COUNT, NULL},
            {"OF", "connections_max", VIEW_COUNT, NULL},
            {"ACCEPTED", "accepted", VIEW_COUNT, NULL},
            {"CONNECTED", "connected", VIEW_COUNT, NULL},
            {"FAILED", "failed", VIEW_COUNT, NULL},
            {"REFUSED", "refused", VIEW_COUNT, NULL},
            {"STARVED", "starved", VIEW_COUNT, NULL},
            {"RECEIVED", "received_bytes", VIEW_BYTES, NULL},
            {"SENT", "sent_bytes", VIEW_BYTES, NULL},
            {"SMALL-BUFFERS", "small_buffers", VIEW_COUNT, NULL},
            {"LARGE-BUFFERS", "large_buffers", VIEW_COUNT, NULL},
            {"MEMORY", "memory_bytes", VIEW_BYTES, NULL},
            {"LIMIT", "memory_limit_bytes", VIEW_BYTES, NULL},
        },
};

static const struct view log_workers = {
    .rows = "log_workers",
    .recent = "latencies",
    .columns =
        {
            {"LOG", "state", VIEW_TEXT, NULL},
            {"CONNECTIONS", "connections", VIEW_COUNT, NULL},
            {"RECORDS", "appended_records", VIEW_COUNT, NULL},
            {"APPENDED", "appended_bytes", VIEW_BYTES, NULL},
            {"FETCHED", "fetched_bytes", VIEW_BYTES, NULL},
            {"FROM-DISK", "disk_read_bytes", VIEW_BYTES, NULL},
            {"USED", "disk_used_bytes", VIEW_BYTES, NULL},
            {"OF", "disk_bytes", VIEW_BYTES, NULL},
            {"APPEND-P50-US", "append_p50_us", VIEW_REAL, NULL},
            {"APPEND-P99-US", "append_p99_us", VIEW_REAL, NULL},
            {"FLUSH-P50-US", "flush_p50_us", VIEW_REAL, NULL},
            {"FLUSH-P99-US", "flush_p99_us", VIEW_REAL, NULL},
        },
};

static enum error view_workers(const json_t *result, bool all, FILE *out, FILE *notes)
{
    static const struct view view = {
        .rows = "workers",
        .none = "no packet workers",
        .columns =
            {
                {"WORKER", "worker", VIEW_COUNT, NULL},
                {"CORE", "core", VIEW_COUNT, NULL},
                {"NUMA", "numa_node", VIEW_COUNT, NULL},
                {"BUSY", "busy_percent", VIEW_PERCENT, NULL},
                {"BUSY-NOW", "busy_now_percent", VIEW_PERCENT, NULL},
                {"PACKETS", "packets", VIEW_COUNT, NULL},
                {"CYCLES/PACKET", "cycles_per_packet", VIEW_COUNT, NULL},
                {"FLOWS", "flows", VIEW_COUNT, NULL},
                {"FLOW-CAPACITY", "flow_capacity", VIEW_COUNT, NULL},
                {"FLOW-BYTES", "flow_bytes", VIEW_COUNT, NULL},
                {"EMBRYONIC-EVICTIONS", "probation_evictions", VIEW_COUNT, NULL},
                {"HANDOFFS", "handoffs", VIEW_COUNT, NULL},
                {"FULLNAT-HANDOFFS", "fullnat_handoffs", VIEW_COUNT, NULL},
                {"EVENTS-LOST", "news_lost", VIEW_COUNT, NULL},
                {"TURNS", "turns", VIEW_COUNT, NULL},
                {"EMPTY-TURNS", "empty_turns", VIEW_COUNT, NULL},
                {"SLEEPS", "sleeps", VIEW_COUNT, NULL},
            },
    };
    enum error error = view_print(&view, result, all, out, notes);
    if (!error)
        error = view_print_if_any(&stream_workers, result, all, out, notes);
    return error ? error : view_print_if_any(&log_workers, result, all, out, notes);
}

TABLE_VIEW(view_counters) = {
    .rows = "counters",
    .hidden = "value",
    .none = "all counters are zero; --all lists them",
    .columns =
        {
            {"COUNTER", "name", VIEW_TEXT, NULL},
            {"VALUE", "value", VIEW_COUNT, NULL},
            {"BY-WORKER", "workers", VIEW_BY_WORKER, NULL},
            {"MEANING", "help", VIEW_TEXT, NULL},
        },
};

const struct command status_commands[] = {
    {
        .words = {"show", "status"},
        .help = "data plane version, uptime and configuration revision",
        .example = "weirctl show status",
        .options = {SHOW_OPTIONS},
        .method = "show.status",
        .view = view_status,
        .run = request_status,
    },
    {
        .words = {"show", "config"},
        .help = "the running configuration with all defaults, as YAML",
        .example = "weirctl show config > running.yaml",
        .options = {SHOW_OPTIONS},
        .method = "show.config",
        .view = view_config,
    },
    {
        .words = {"show", "workers"},
        .help = "packet workers (CPU, load, flows) and stream workers (connections, buffers)",
        .example = "weirctl show workers --watch=5s",
        .options = {SHOW_OPTIONS},
        .method = "show.workers",
        .view = view_workers,
    },
    {
        .words = {"show", "counters"},
        .help = "other worker counters: ICMP errors, evictions, fragments, hand-offs",
        .example = "weirctl show counters --all",
        .options = {SHOW_OPTIONS, &option_all},
        .method = "show.counters",
        .view = view_counters,
    },
    {.words = {NULL}},
};
