// Changing to the file as it is now: by SIGHUP and by the local request `reload`. A cluster asks
// before, by `rehearse`, whether that will work.
#include <stdlib.h>
#include <string.h>

#include "base/config/model/privileges.h"
#include "base/config/origins.h"
#include "base/ipc/json_get.h"
#include "base/log.h"
#include "base/os/file.h"
#include "base/transport/tls/tls.h"
#include "dataplane/daemon/config/diagnosis.h"
#include "dataplane/daemon/config/files.h"
#include "dataplane/daemon/config/source.h"
#include "dataplane/daemon/config/warnings.h"
#include "dataplane/daemon/daemon.h"
#include "dataplane/daemon/network/arp.h"
#include "dataplane/daemon/network/host_interface.h"
#include "dataplane/daemon/services.h"
#include "dataplane/daemon/state/renames.h"
#include "dataplane/stream/worker/services.h"
#include "storage/transfer/transfer.h"

#define REFUSED_REMEDY "the running configuration is unchanged"

uint64_t daemon_revision(const struct daemon *daemon)
{
    return daemon->config->revision > 0 ? daemon->config->revision : 1 + daemon->changes;
}

void daemon_tell_revision(const struct daemon *daemon)
{
    uint64_t revision = daemon_revision(daemon);
    if (daemon->plane)
        plane_set_revision(daemon->plane, revision);
    if (daemon->streams)
        streams_set_revision(daemon->streams, revision);
    if (daemon->log)
        log_worker_set_revision(daemon->log, revision);
}

// Nobody reads more, and who asks would wait for them.
#define CHANGES_TOLD_MAX 1000u
#define FILES_LOGGED_MAX 100U

struct changes {
    json_t *told;
    uint32_t count;
};

// Takes them.
static void tell_changes(const struct daemon *daemon, struct changes changes,
                         struct ipc_reply *reply)
{
    reply->result = json_pack(
        "{s:I, s:I, s:o}", "revision", (json_int_t)daemon_revision(daemon), "left_out",
        (json_int_t)(changes.count - json_array_size(changes.told)), "changes", changes.told);
}

static void log_problem(const char *file, const struct config_problem *problem)
{
    if (problem->line == 0) // of the file as a whole
        log_error("configuration refused", LOG_STRING("file", file),
                  LOG_STRING("problem", problem->message), LOG_STRING("words", problem->words),
                  LOG_STRING("remedy", problem->remedy));
    else
        log_error("configuration refused", LOG_STRING("file", file),
                  LOG_UINT("line", problem->line), LOG_UINT("column", problem->column),
                  LOG_STRING("problem", problem->message), LOG_STRING("words", problem->words),
                  LOG_STRING("remedy", problem->remedy));
}

static json_t *describe_problems(const char *file, const struct config_problems *problems)
{
    json_t *items = json_array();
    for (uint32_t i = 0; i < problems->count; i++) {
        const struct config_problem *problem = &problems->items[i];
        json_t *item = warnings_describe(file, problem);
        json_object_set_new(item, "code", json_string(problem->code));
        json_object_set_new(item, "key", ipc_text(problem->key ? problem->key : ""));
        json_array_append_new(items, item);
    }
    return items;
}

// Log and asker get every problem.
static void report_problems(const char *file, const struct config_problems *problems,
                            struct ipc_reply *reply)
{
    for (uint32_t i = 0; i < problems->count; i++)
        log_problem(config_problem_file(&problems->items[i], file), &problems->items[i]);
    uint32_t count = problems->count + problems->left_out;
    if (count == 0) {
        log_error("configuration refused", LOG_STRING("file", file),
                  LOG_STRING("problem", "out of memory"), LOG_STRING("remedy", REFUSED_REMEDY));
        ipc_reply_error(reply, "invalid-configuration", REFUSED_REMEDY,
                        "out of memory while reading %s", file);
    } else {
        ipc_reply_error(reply, "invalid-configuration", REFUSED_REMEDY, "%u problem%s in %s%s",
                        count, count == 1 ? "" : "s", file,
                        problems->left_out ? " (only the first ones are listed)" : "");
    }
    reply->details = json_pack("{s:o}", "problems", describe_problems(file, problems));
}

// Refuses a valid text with a loader's `message`.
static void refuse_for(const char *file, const struct config_problems *causes, const char *message,
                       struct ipc_reply *reply)
{
    ipc_reply_error(reply, "refused", REFUSED_REMEDY, "%s", message);
    reply->details = json_pack("{s:o}", "causes",
                               causes->count > 0 ? describe_problems(file, causes)
                                                 : json_pack("[{s:s}]", "code", "cannot-apply"));
}

static void refuse(const char *file, const struct config *config, const char *message,
                   struct ipc_reply *reply)
{
    struct config_problems causes;
    diagnosis_run(config, true, &causes);
    refuse_for(file, &causes, message, reply);
    config_problems_fini(&causes);
}

// The same obstacles end an upgrade in takeover_check().
static bool can_upgrade(const struct daemon *daemon, const struct config *next)
{
    const struct config *now = daemon->config;
    bool moves_socket = strcmp(now->node.socket, daemon->socket_path) == 0 &&
                        strcmp(next->node.socket, daemon->socket_path) != 0;
    bool moves_routes =
        now->bgp.interface[0] && next->bgp.interface[0] &&
        (strcmp(now->bgp.interface, next->bgp.interface) != 0 || now->bgp.table != next->bgp.table);
    char *layout = port_handover_layout(now);
    bool keeps_ports = upgrade_keeps_ports(layout, next);
    free(layout);
    return !upgrade_obstacle(daemon) && keeps_ports && !moves_socket && !moves_routes &&
           config_same_user(now, next);
}

static void refuse_change(const struct daemon *daemon, const char *path,
                          const struct config *config, const char *why, struct ipc_reply *reply)
{
    log_error("reload refused", LOG_STRING("why", why));
    char keys[ERRBUF_SIZE];
    if (config_can_change(daemon->config, config, keys, sizeof(keys))) {
        refuse(path, config, why, reply);
        return;
    }
    bool upgrades = can_upgrade(daemon, config);
    ipc_reply_error(reply, "refused",
                    upgrades ? REFUSED_REMEDY
                        "; run `weirctl upgrade` or restart weir-dataplane to apply these changes"
                             : REFUSED_REMEDY "; restart weir-dataplane to apply these changes",
                    "%s", why);
    reply->details = json_pack("{s:s}", "needs", upgrades ? "upgrade" : "restart");
}

static void apply(struct daemon *daemon, const char *path, struct config *config,
                  struct changes changes, struct ipc_reply *reply)
{
    char why[ERRBUF_SIZE];
    struct config *before = daemon->config;
    bool has_plane = daemon->plane || daemon->streams; // a plane checks what can change
    if ((!has_plane && !config_can_change(before, config, why, sizeof(why))) ||
        services_change(daemon, config, why) != ERROR_NONE) {
        refuse_change(daemon, path, config, why, reply);
        config_destroy(config);
        json_decref(changes.told);
        return;
    }
    log_configure((enum log_level)config->node.log_level,
                  config->node.log_format == CONFIG_LOG_JSON, 2);
    daemon_warn_of_known_seed(before, config);
    config_destroy(before);
    precompile_adopt(&daemon->precompile, config);
    daemon->changes += changes.count > 0; // else certificates alone were read anew
    daemon_tell_revision(daemon);
    tell_changes(daemon, changes, reply);
}

void daemon_reopen_log(const struct daemon *daemon)
{
    char why[ERRBUF_SIZE];
    if (daemon->streams && streams_reopen_log(daemon->streams, why) != ERROR_NONE)
        log_warning("cannot reopen the access log; still writing to the old file",
                    LOG_STRING("why", why));
}

// Files are exchanged behind their paths. So are the system's CA certificates and included rule
// files, which have no stamp.
static bool reads_files(const struct config *config, const json_t *stamps)
{
    uint32_t i = 0;
    while (i < config->backend_count && config->backends[i].connections.tls != CONFIG_ON)
        i++;
    return json_object_size(stamps) > 0 || i < config->backend_count ||
           config->log.forwarder_count > 0 || filter_services_load_rule_files(config);
}

// NULL: `reply` says why there is none.
static struct config *read_file(const struct daemon *daemon, const char *path, config_judge *judge,
                                struct ipc_reply *reply)
{
    struct config *config = NULL;
    struct config_problems problems;
    if (config_read_judged(path, daemon->node, judge, &config, &problems) != ERROR_NONE)
        report_problems(path, &problems, reply);
    config_problems_fini(&problems);
    return config;
}

// What the file says, if that is what was rehearsed; else NULL.
static struct config *take_rehearsed(struct daemon *daemon, const char *path)
{
    struct config *config = daemon->rehearsed;
    size_t size = 0;
    char *text = config ? file_read(path, &size) : NULL;
    bool same = text && span_equal(span_of(text, size), config_source(config));
    free(text);
    daemon->rehearsed = NULL;
    if (same)
        return config;
    config_destroy(config);
    return NULL;
}

// Returns false if the request is postponed or refused.
static bool is_compiled(struct daemon *daemon, const char *path, const struct config *config,
                        struct ipc_reply *reply)
{
    char why[ERRBUF_SIZE];
    const struct block_lists *lists = bans_lists(daemon->bans.table);
    enum error error = precompile_request(&daemon->precompile, config, lists, why);
    reply->postponed = error == ERROR_EMPTY;
    if (error && !reply->postponed)
        refuse_for(path, &daemon->precompile.causes, why, reply);
    return !error;
}

static void adopt_block_lists(struct daemon *daemon, json_t *result)
{
    struct block_lists *lists = daemon->precompile.prepared_lists;
    if (!lists)
        return;
    daemon->precompile.prepared_lists = NULL;
    log_info("block lists reloaded", LOG_UINT("files", lists->file_count));
    json_object_set_new(result, "block_lists_reloaded", json_true());
    json_object_set_new(result, "empty_block_lists", daemon_bans_set_lists(daemon, lists));
}

static void tell_files(struct daemon *daemon, json_t *stamps, json_t *result)
{
    json_t *paths = daemon_files_changed(daemon->file_stamps, stamps);
    for (size_t i = 0; i < json_array_size(paths) && i < FILES_LOGGED_MAX; i++)
        log_info("file reloaded", LOG_STRING("path", json_string_value(json_array_get(paths, i))));
    json_object_set_new(result, "files", paths);
    json_decref(daemon->file_stamps);
    daemon->file_stamps = json_incref(stamps);
}

// Makes the monitor read the file too. Returns false after refusing the request.
static bool prepare_monitor(enum sources_request which, struct ipc_reply *reply)
{
    struct monitor_reply outcome;
    if (!monitor_is_attached() || monitor_request(MONITOR_PREPARE, which, &outcome) == 0 ||
        !outcome.text[0]) // the daemon's own attempt reports a file that cannot be read
        return true;
    log_error("reload refused", LOG_STRING("why", outcome.text));
    ipc_reply_error(reply, "refused", REFUSED_REMEDY, "%s", outcome.text);
    return false;
}

// Returns true after replying with the changes by which `config` would override a revision.
static bool tell_override(const struct daemon *daemon, const struct source *source,
                          const struct config *config, struct ipc_reply *reply)
{
    if (source_revision(daemon) == 0 || source->sources.selects_revision ||
        source->hash == source_running_hash() || config->revision > source_revision(daemon))
        return false;
    json_auto_t *changes = json_array();
    const uint32_t count = config_diff_json(daemon->config, config, CHANGES_TOLD_MAX, changes);
    if (count > (config->revision != daemon->config->revision)) // the number alone is no change
        reply->result = json_pack("{s:I, s:O}", "overrides", (json_int_t)source_revision(daemon),
                                  "changes", changes);
    return reply->result;
}

// Returns NULL after refusing the request.
static struct config *read_source(struct daemon *daemon, const struct source *source,
                                  struct ipc_reply *reply)
{
    const enum sources_request file =
        source->sources.selects_revision ? SOURCES_REVISION : SOURCES_MAIN;
    if (!prepare_monitor(source->is_running_text ? SOURCES_RUNNING : file, reply))
        return NULL;
    struct config *config = take_rehearsed(daemon, source->path);
    if (!source->is_running_text)
        return config ? config : read_file(daemon, source->path, daemon_review, reply);
    config_destroy(config);
    config = NULL;
    struct config_problems problems;
    if (config_read_assembled(config_source(daemon->config), daemon->node, daemon_review, &config,
                              &problems) != ERROR_NONE)
        report_problems(source->path, &problems, reply);
    config_problems_fini(&problems);
    return config;
}

static void reload(struct daemon *daemon, const json_t *arguments, struct ipc_reply *reply)
{
    struct source source = source_choose(daemon->config_path, get_flag(arguments, "keep_source"));
    struct config *config = read_source(daemon, &source, reply);
    if (!config)
        return;
    source_identify(&source, config);
    if (get_flag(arguments, "keep_revision") && tell_override(daemon, &source, config, reply)) {
        config_destroy(config);
        return;
    }
    if (!daemon_discovery_prepare(daemon, config, true, reply) ||
        !is_compiled(daemon, source.path, config, reply)) {
        if (reply->postponed) {
            daemon->rehearsed = config; // so that it is not parsed again
            return;
        }
        log_error("reload refused", LOG_STRING("why", reply->message));
        config_destroy(config);
        return;
    }
    char shortage[ERRBUF_SIZE];
    (void)daemon_discovery_check(daemon, config, shortage);
    struct changes changes = {.told = json_array()};
    changes.count = config_diff_json(daemon->config, config, CHANGES_TOLD_MAX, changes.told);
    daemon_log_warnings(source.path, config);
    struct config_change_warning warning;
    bool warns = config_warn_of_change(daemon->config, config, &warning);
    const struct config *before = config_hold(daemon->config);
    json_t *stamps = daemon_files_stamp(config);
    struct compiled *previous =
        daemon->precompile.active ? compiled_acquire(daemon->precompile.active) : NULL;
    bool has_new_origins = daemon->streams && config_is_assembled(config_source(config)) &&
                           !config_same_source(daemon->config, config);
    bool applies =
        changes.count > 0 || has_new_origins ||
        ((daemon->streams || daemon->log || daemon->sync) && reads_files(config, stamps));
    if (applies) {
        config_hold(config);
        apply(daemon, source.path, config, changes, reply);
    } else {
        daemon_reopen_log(daemon);
        if (!daemon->precompile.prepared_lists)
            log_info("reload changed nothing");
        tell_changes(daemon, changes, reply);
    }
    if (!reply->code) {
        privileges_commit();
        arp_log_conflict(daemon->config);
        source_adopt(daemon, &source, reply->result);
        if (applies)
            log_info("reloaded", LOG_UINT("changes", changes.count));
        tell_files(daemon, stamps, reply->result);
        adopt_block_lists(daemon, reply->result);
    }
    json_decref(stamps);
    if (warns && !reply->code)
        log_warning(warning.event, LOG_STRING("problem", warning.message),
                    LOG_STRING("remedy", warning.remedy));
    if (changes.count > 0)
        warnings_add_moves(reply->result, daemon->config_path, before, config, true);
    config_destroy((struct config *)(uintptr_t)before);
    warnings_add_change(reply->result, source.path, config, warns ? &warning : NULL);
    warnings_add_running(reply->result, daemon, previous);
    if (shortage[0])
        warnings_add_text(reply->result, source.path, shortage, "see weirctl show discovery");
    compiled_release(previous);
    config_destroy(config);
}

// Keeps the first problem of the file, or else the message of the error.
static void keep_error(struct daemon *daemon, const struct ipc_reply *reply)
{
    const json_t *problem = json_array_get(json_object_get(reply->details, "problems"), 0);
    const char *first = get_text(problem, "message");
    error_explain(daemon->reload_error, sizeof(daemon->reload_error), ERROR_INVALID, "%s%s%s",
                  reply->message, first ? ": " : "", first ? first : "");
}

bool daemon_is_changing(const struct daemon *daemon)
{
    return daemon->precompile.running || daemon->discovery.request == DISCOVERY_REQUEST_WAITS ||
           upgrade_is_active(daemon);
}

void daemon_reload(void *context, const json_t *arguments, struct ipc_reply *reply)
{
    struct daemon *daemon = context;
    bool is_managed = daemon->config->revision > 0 && !sources_revision_file(NULL);
    const uint64_t previous_hash = source_running_hash();
    reply->postponed = daemon_is_changing(daemon);
    if (!reply->postponed)
        reload(daemon, arguments, reply);
    if (reply->postponed || json_object_get(reply->result, "overrides"))
        return;
    daemon_discovery_settle(daemon);
    daemon->has_failed_reload = reply->code != NULL;
    if (reply->code) {
        daemon->reloads_refused++;
        keep_error(daemon, reply);
        daemon_reopen_log(daemon); // log rotation must not depend on the state of other files
        return;
    }
    renames_report(daemon, reply->result);
    const bool is_same = previous_hash == source_running_hash();
    // The rest is applied, and a control plane would take an error for a refusal.
    daemon->has_failed_reload = is_same && source_warn_of_includes(daemon, reply->result);
    daemon->reloads_refused += daemon->has_failed_reload;
    snprintf(daemon->reload_error, sizeof(daemon->reload_error), "an edited file needs a commit");
    if (is_managed)
        json_object_update_new(reply->result,
                               json_pack("{s:b, s:b, s:b}", "managed", true, "same_text", is_same,
                                         "skipped_edit", daemon->has_failed_reload));
}

static enum error rehearse_planes(const struct daemon *daemon, const struct config *config,
                                  char *why)
{
    // Devices and addresses of what is for after a restart cannot be tried before.
    if (!config_can_change(daemon->config, config, why, ERRBUF_SIZE)) {
        enum error error = host_interface_admit(daemon->config, config, why);
        return error ? error : streams_rehearse_start(config, why);
    }
    enum error error = daemon->plane ? plane_rehearse(daemon->plane, config, why) : ERROR_NONE;
    return error || !daemon->streams ? error : streams_rehearse(daemon->streams, config, why);
}

enum error daemon_load_services(const struct config *config, char *why)
{
    struct tls_context *tls = NULL;
    struct transfer_plan *transfer = NULL;
    struct siphash_key sync_key = {0};
    enum error error = sync_secret_read(config, &sync_key, why);
    if (!error)
        error = log_worker_read_tls(config, &tls, why);
    if (!error)
        error = transfer_plan_create(config, &transfer, why);
    tls_context_release(tls);
    transfer_plan_destroy(transfer);
    return error;
}

static void judge_rehearsed(const struct config *config, struct reader *reader)
{
    daemon_review(config, reader);
    filter_services_check(config, true, reader);
}

void daemon_rehearse(void *context, const json_t *arguments, struct ipc_reply *reply)
{
    struct daemon *daemon = context;
    char path[FILE_BESIDE_SIZE], why[ERRBUF_SIZE], note[DAEMON_FILES_WHY_SIZE];
    char shortage[ERRBUF_SIZE];
    reply->postponed = daemon_is_changing(daemon);
    if (reply->postponed || !prepare_monitor(SOURCES_DRAFT, reply))
        return;
    file_name_beside(sources_revision_file(daemon->config_path), path);
    config_destroy(daemon->rehearsed);
    struct config *config = daemon->rehearsed = read_file(daemon, path, judge_rehearsed, reply);
    if (!config || !daemon_discovery_prepare(daemon, config, false, reply) ||
        !is_compiled(daemon, path, config, reply))
        return;
    bool force = get_flag(arguments, "force");
    if (!daemon_discovery_check(daemon, config, shortage))
        refuse(path, config, shortage, reply);
    else if (!force && config_needs_force(daemon->config, config, why, sizeof(why)))
        ipc_reply_error(reply, "needs-force", REFUSED_REMEDY, "%s", why);
    else if (rehearse_planes(daemon, config, why) != ERROR_NONE ||
             daemon_load_services(config, why) != ERROR_NONE)
        refuse(path, config, why, reply);
    else if (!daemon_files_rehearse(daemon->config, config, note))
        refuse(path, config, note, reply);
    else
        reply->result = json_pack("{s:o*}", "note", note[0] ? ipc_text(note) : NULL);
    if (!reply->result || shortage[0])
        daemon_discovery_settle(daemon); // the next attempt asks a new source again
    if (!reply->result)
        return;
    if (shortage[0])
        warnings_add_text(reply->result, daemon->config_path, shortage,
                          "see weirctl show discovery");
    warnings_add_loaded(reply->result, daemon, config);
    if (get_flag(arguments, "keep_source")) // only its stored files will be used
        return;
    warnings_add_moves(reply->result, daemon->config_path, daemon->config, config, false);
    struct config_change_warning warning;
    warnings_add_change(reply->result, daemon->config_path, config,
                        config_warn_of_change(daemon->config, config, &warning) ? &warning : NULL);
    renames_forecast(daemon, config, reply->result);
}
