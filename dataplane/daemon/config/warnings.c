#include "dataplane/daemon/config/warnings.h"

#include "base/config/assemble.h"
#include "base/config/origins.h"
#include "base/config/sources.h"
#include "base/log.h"
#include "base/placement/moves.h"
#include "base/transport/tls/tls_chain.h"
#include "dataplane/stream/worker/expiry.h"
#include "dataplane/stream/worker/services.h"

static json_t *describe(const char *file, uint32_t line, uint32_t column, const char *words,
                        const char *message, const char *remedy)
{
    return json_pack("{s:o, s:i, s:i, s:o, s:o, s:o}", "file", ipc_text(file), "line", (int)line,
                     "column", (int)column, "words", ipc_text(words), "message", ipc_text(message),
                     "remedy", ipc_text(remedy));
}

json_t *warnings_describe(const char *file, const struct config_problem *problem)
{
    return describe(config_problem_file(problem, file), problem->line, problem->column,
                    problem->words, problem->message, problem->remedy);
}

// Takes `warning`.
static void add(json_t *result, json_t *warning)
{
    if (!json_object_get(result, "warnings"))
        json_object_set_new(result, "warnings", json_array());
    json_array_append_new(json_object_get(result, "warnings"), warning);
}

// For a warning that has no line.
static void add_text(json_t *result, const char *file, const char *message, const char *words,
                     const char *remedy)
{
    add(result, describe(file, 0, 0, words, message, remedy));
}

void warnings_add_text(json_t *result, const char *file, const char *message, const char *remedy)
{
    add_text(result, file, message, "", remedy);
}

void warnings_add_change(json_t *result, const char *file, const struct config *config,
                         const struct config_change_warning *change)
{
    const struct config_problems *warnings = config_warnings(config);
    if (change)
        add_text(result, file, change->message, "", change->remedy);
    for (uint32_t i = 0; i < warnings->count; i++)
        add(result, warnings_describe(file, &warnings->items[i]));
}

struct move_report {
    json_t *result;
    const char *file;
    bool logs;
};

static void add_move(void *context, const struct placement_move *move)
{
    const struct move_report *report = context;
    add_text(report->result, report->file, move->message, "", move->remedy);
    if (report->logs && move->broken > 0)
        log_warning("reload broke connections", LOG_STRING("problem", move->message),
                    LOG_STRING("remedy", move->remedy));
    else if (report->logs)
        log_info("reload moved clients", LOG_STRING("effect", move->message));
}

void warnings_add_moves(json_t *result, const char *file, const struct config *from,
                        const struct config *to, bool logs)
{
    if (result)
        placement_moves(from, to, add_move, &(struct move_report){result, file, logs});
}

static void add_reported(const struct service_report *report, const char *message,
                         const char *remedy)
{
    add_text(report->result, report->file, message, "", remedy);
}

// Starts at `*position` and leaves it at the match, because the order rarely changes.
static const struct tls_certificate *find_certificate(const struct compiled *compiled,
                                                      const char *name, uint32_t *position)
{
    const uint32_t count = compiled ? compiled->config->certificate_count : 0;
    for (uint32_t i = 0; i < count; i++, *position = (*position + 1) % count) {
        if (strcmp(compiled->config->certificates[*position].name, name) == 0)
            return compiled->certificates[*position];
    }
    return NULL;
}

// expiry_log() logs the warnings that need no comparison with `previous`, which may be NULL.
static void add_certificates(json_t *result, const char *file, const struct compiled *previous,
                             const struct compiled *next, bool logs)
{
    for (uint32_t i = 0, position = 0; next && i < next->config->certificate_count; i++) {
        const struct config_certificate *files = &next->config->certificates[i];
        const struct tls_certificate *loaded = next->certificates[i];
        const char *flaw = tls_chain_flaw(loaded);
        if (!flaw && files->chain &&
            tls_chain_loses_issuer(find_certificate(previous, files->name, &position), loaded)) {
            flaw = "the chain lacks an intermediate that the previous one had";
            tls_chain_log(files->name, logs ? flaw : NULL);
        }
        if (flaw)
            add_text(result, file, flaw, files->chain ? files->chain : files->name,
                     TLS_CHAIN_REMEDY);
        struct tls_validity validity = tls_certificate_validity(loaded);
        struct expiry_warning warning;
        if (files->chain && validity.not_after != 0 &&
            expiry_check(validity, clock_realtime_ns(), &warning))
            add_text(result, file, warning.event, files->chain, warning.remedy);
    }
}

void warnings_add_running(json_t *result, const struct daemon *daemon,
                          const struct compiled *previous)
{
    // A reload without a change adopts nothing, but has read what ACME has delivered meanwhile.
    const struct precompile *precompile = &daemon->precompile;
    if (result)
        add_certificates(result, daemon->config_path, previous,
                         precompile->prepared ? precompile->prepared : precompile->active, true);
    filter_services_report(
        daemon->streams, NULL,
        &(struct service_report){result, daemon->config_path, false, add_reported});
}

void warnings_add_loaded(json_t *result, const struct daemon *daemon, const struct config *config)
{
    const char *file = daemon->config_path;
    const struct block_lists *lists = daemon->precompile.prepared_lists;
    for (uint32_t i = 0; lists && i < lists->file_count; i++) {
        if (lists->files[i].entries == 0)
            add_text(result, file, BANS_EMPTY_LIST, lists->files[i].path, BANS_EMPTY_REMEDY);
    }
    if (config->certificate_count > 0) // so it has been compiled in advance
        add_certificates(result, file, daemon->precompile.active, daemon->precompile.prepared,
                         false);
    if (filter_services_load_rule_files(config)) // so it has been compiled in advance
        filter_services_report(daemon->streams, daemon->precompile.prepared,
                               &(struct service_report){result, file, true, add_reported});
}
