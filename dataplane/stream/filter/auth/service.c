// Authentication on the main thread: the signatures of `single-use`, the thread that fetches
// `jwks-url`, the metrics, and the request "show.logins".
#include <stdio.h>

#include "dataplane/stream/filter/auth/credentials/jwks_source.h"
#include "dataplane/stream/filter/auth/method.h"

#define ENTRY_SLOTS ((2 * CONFIG_AUTHENTICATIONS_MAX) + 1) // of two configurations, after slot 0

static const struct stats_family families[] = {
    {"weir_authentication_entry_checks_total",
     "Checks of a request by an authentication entry, by its name and the result.", STATS_COUNTER,
     AUTHENTICATION_RESULTS *ENTRY_SLOTS, false},
    {"weir_authentication_checks_total",
     "Checks of a request by an authentication entry, by method and result.", STATS_COUNTER,
     AUTHENTICATION_RESULTS *CONFIG_AUTH_METHODS, false},
    {"weir_authentication_keys_failing",
     "1 while the last fetch of an entry's jwks-url has failed.", STATS_GAUGE,
     CONFIG_AUTHENTICATIONS_MAX, false},
};

const char *const authentication_result_names[AUTHENTICATION_RESULTS] = {
    "missing", "invalid", "unavailable", "forbidden", "accepted"};

static const char *const result_labels[AUTHENTICATION_RESULTS] = {
    ",result=\"missing\"", ",result=\"invalid\"", ",result=\"unavailable\"",
    ",result=\"forbidden\"", ",result=\"accepted\""};

static const char *const methods[CONFIG_AUTH_METHODS] = {
    "basic", "jwt", "api-key", "signed-url", "signed-request", "forward"};

// Each pointer is NULL until a configuration needs it.
struct auth_process {
    struct jwks_fetcher *jwks;
    struct used_signatures *signatures;
    struct jwks_source *sources[CONFIG_AUTHENTICATIONS_MAX]; // by entry; a reference, or NULL
};

static void check(const struct config *config, struct reader *reader)
{
    for (uint32_t i = 0; i < config->authentication_count; i++) {
        const struct config_authentication *entry = &config->authentications[i];
        error_buffer message;
        if (auth_entry_validate(entry, message) == ERROR_INVALID)
            config_complain(reader, entry->name, entry, message, "correct the file");
    }
}

static void start(const struct service_context *context)
{
    char label[STATS_LABEL_SIZE];
    for (uint32_t i = 0; i < CONFIG_AUTH_METHODS * AUTHENTICATION_RESULTS; i++) {
        snprintf(label, sizeof(label), "method=\"%s\",result=\"%s\"",
                 methods[i / AUTHENTICATION_RESULTS],
                 authentication_result_names[i % AUTHENTICATION_RESULTS]);
        service_label(context, AUTH_METRIC_METHODS, i, label);
    }
}

static enum error prepare(const struct service_context *context, char *errbuf)
{
    struct auth_process *process = context->state;
    if (auth_signatures_prepare(&process->signatures, context->config, context->state_prefix))
        return error_explain(errbuf, ERRBUF_SIZE, ERROR_NO_MEMORY,
                             "out of memory for the signatures of `single-use`");
    auth_use_signatures(context->shared, process->signatures);
    if (jwks_fetcher_prepare(&process->jwks, context->config, context->state_prefix))
        return error_explain(errbuf, ERRBUF_SIZE, ERROR_SYSTEM,
                             "cannot start the thread that fetches `jwks-url`");
    return ERROR_NONE;
}

static void commit(const struct service_context *context)
{
    struct auth_process *process = context->state;
    const struct config *config = context->config;
    jwks_fetcher_commit(process->jwks, config);
    for (uint32_t i = 0; process->jwks && i < CONFIG_AUTHENTICATIONS_MAX; i++) {
        const bool fetches =
            i < config->authentication_count && config->authentications[i].jwt.jwks_url;
        char label[STATS_LABEL_SIZE] = "";
        jwks_source_release(process->sources[i]);
        process->sources[i] = fetches ? jwks_source_acquire(&config->authentications[i].jwt) : NULL;
        if (fetches)
            (void)snprintf(label, sizeof(label), "authentication=\"%s\"",
                           config->authentications[i].name);
        service_label(context, AUTH_METRIC_KEYS, i, label);
    }
}

// The main thread wakes every second for the states of servers.
static uint64_t turn(const struct service_context *context, uint64_t now_ns)
{
    const struct auth_process *process = context->state;
    for (uint32_t i = 0; process->jwks && i < context->config->authentication_count; i++)
        stats_set(service_slot(context, AUTH_METRIC_KEYS, i),
                  process->sources[i] && jwks_source_is_failing(process->sources[i]));
    return UINT64_MAX;
}

static void stop(void *state)
{
    struct auth_process *process = state;
    jwks_fetcher_destroy(process->jwks);
    for (uint32_t i = 0; i < CONFIG_AUTHENTICATIONS_MAX; i++)
        jwks_source_release(process->sources[i]);
    auth_signatures_close(process->signatures);
}

static const char *entry_name(const struct config *config, uint32_t index)
{
    return index < config->authentication_count ? config->authentications[index].name : NULL;
}

static void show(const struct service_context *context, const json_t *arguments,
                 struct ipc_reply *reply)
{
    json_t *rows = json_array();
    for (uint32_t i = 0; i < context->config->authentication_count; i++) {
        const struct config_authentication *entry = &context->config->authentications[i];
        json_t *row =
            json_pack("{s:s, s:s}", "name", entry->name, "method", methods[entry->method]);
        uint32_t first = context->slots[i] * AUTHENTICATION_RESULTS;
        for (uint32_t result = 0; result < AUTHENTICATION_RESULTS; result++)
            json_object_set_new(row, authentication_result_names[result],
                                service_count(context, first + result));
        json_array_append_new(rows, row);
    }
    reply->result = json_pack("{s:o}", "logins", rows);
}

const struct filter_service auth_service = {
    .state_size = sizeof(struct auth_process),
    .state_files = (const char *const[]){".jwks-*", ".signatures", NULL},
    .metrics = {METRIC_FAMILIES(families), .object_label = "authentication", .parts = result_labels,
                .part_count = AUTHENTICATION_RESULTS, .object_name = entry_name},
    .views = (const struct service_view[]){{"show.logins", show, VIEW_NEEDS_STREAMS, NULL},
                                           {.method = NULL}},
    .check = check,
    .start = start,
    .prepare = prepare,
    .commit = commit,
    .turn = turn,
    .stop = stop,
};
