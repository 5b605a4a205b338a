#include "dataplane/daemon/log/log_service.h"

#include <errno.h>
#include <fcntl.h>

#include "base/backoff.h"
#include "base/ipc/handover.h"
#include "base/log.h"
#include "base/number.h"
#include "base/os/clock.h"
#include "base/os/file.h"
#include "base/os/monitor_client.h"
#include "base/os/shortage.h"
#include "base/os/wakeup.h"
#include "dataplane/daemon/services.h"
#include "dataplane/log/log_counters.h"
#include "storage/transfer/transfer.h"

// The kernel releases the log's lock only after the last I/O of a killed process has ended.
#define LOCK_WAIT_NS (5 * NANOSECONDS_PER_SECOND)
// A healthy log closes in half of this time, which it gives to its clients and forwarders.
#define CLOSE_WAIT_NS          (15 * NANOSECONDS_PER_SECOND)
#define REOPEN_DELAY_MIN_NS    (250 * NANOSECONDS_PER_MILLISECOND)
#define REOPEN_DELAY_MAX_NS    (30 * NANOSECONDS_PER_SECOND)
#define RECOVERED_DELAY_MAX_NS (4 * NANOSECONDS_PER_SECOND) // if the disk has passed a probe

// The last attempt to open a failed log again, and the pause after it.
static uint64_t reopened_ns, reopen_delay_ns;

static void report_failure(struct daemon *daemon, const char *why)
{
    if (strcmp(daemon->log_handover.failure, why) == 0)
        return;
    (void)snprintf(daemon->log_handover.failure, ERRBUF_SIZE, "%s", why);
    log_error("cannot open the log again", LOG_STRING("why", why),
              LOG_STRING("remedy", "remove the cause; Weir keeps trying"));
}

// Returns true if the predecessor could not use the log again either.
static bool has_disk_failed(const struct upgrade_state *state, const char *path, enum error error)
{
    if (state->has_log_failed || error == ERROR_DEVICE)
        return true;
    int fd = privileged_open(path, O_RDWR | O_CLOEXEC), cause = fd < 0 ? errno : 0;
    fd_close(&fd);
    return cause == EROFS || cause == EIO || cause == ENXIO || (cause == ENOENT && state->log_path);
}

// A failed disk does not stop the upgrade, unless the new configuration has chosen it.
static enum error take_log_over(struct daemon *daemon, const struct takeover *takeover,
                                char *errbuf)
{
    const struct upgrade_state *state = &takeover->state;
    const char *path = daemon->config->log.path;
    struct log_worker *worker = NULL;
    enum error error = takeover_log(takeover, errbuf);
    if (!error)
        error = log_worker_open(daemon->config, state->log_fd, false, &worker, errbuf);
    if (error)
        return error;
    const bool is_pending = !log_worker_await_open(worker);
    error = is_pending
                ? error_explain(errbuf, ERRBUF_SIZE, ERROR_TIMEOUT,
                                "log: %s does not respond, or is in use by another process", path)
                : log_worker_poll_open(worker, errbuf);
    if (!error) {
        daemon->log = worker;
        return ERROR_NONE;
    }
    const bool is_same = state->log_path ? strcmp(state->log_path, path) == 0 : state->log_fd >= 0;
    if (is_same && is_pending) {
        daemon->log_handover = (struct daemon_log_handover){
            .phase = LOG_HANDOVER_OPENING,
            .worker = worker,
            .socket_fd = fcntl(log_worker_socket(worker), F_DUPFD_CLOEXEC, 0),
            .config_version = daemon_config_version(daemon)};
    } else {
        log_worker_destroy(worker);
        if (!is_same || !has_disk_failed(state, path, error))
            return error;
    }
    daemon->log_handover.is_wanted = true;
    reopened_ns = clock_monotonic_ns();
    reopen_delay_ns = NANOSECONDS_PER_SECOND; // the predecessor still has the log's port
    report_failure(daemon, errbuf);
    return ERROR_NONE;
}

static enum error start_log(struct daemon *daemon, const struct takeover *takeover, char *errbuf)
{
    const struct config *config = daemon->config;
    enum error error = ERROR_NONE;
    // The log and the cache's disk are not taken for a process that would fail at its certificates.
    if (takeover && (config->log.path || takeover->state.has_cache_disk))
        error = streams_rehearse_start(config, errbuf);
    if (error || !config->log.path)
        return error;
    return takeover ? take_log_over(daemon, takeover, errbuf)
                    : log_worker_create(config, -1, &daemon->log, errbuf);
}

static void cancel_log(struct daemon *daemon, struct service_change *change)
{
    tls_context_release(change->log_tls);
    transfer_plan_destroy(change->transfer);
}

static enum error prepare_log(struct daemon *daemon, struct service_change *change, char *errbuf)
{
    if (!daemon->log)
        return ERROR_NONE;
    enum error error = log_worker_read_tls(change->config, &change->log_tls, errbuf);
    if (!error)
        error = transfer_plan_create(change->config, &change->transfer, errbuf);
    if (error)
        cancel_log(daemon, change);
    return error;
}

static enum error commit_log(struct daemon *daemon, struct service_change *change, char *errbuf)
{
    if (change->log_tls)
        log_worker_adopt_tls(daemon->log, change->log_tls);
    if (daemon->log)
        log_worker_adopt_rules(daemon->log, change->config);
    if (change->transfer)
        log_worker_adopt_transfer(daemon->log, change->config, change->transfer);
    return ERROR_NONE;
}

static int save_log(struct daemon *daemon, struct upgrade_state *state)
{
    const struct daemon_log_handover *handover = &daemon->log_handover;
    if (handover->phase != LOG_HANDOVER_NONE)
        state->log_fd = handover->socket_fd;
    else
        state->log_fd = daemon->log ? log_worker_socket(daemon->log) : -1;
    const char *path = daemon->config->log.path;
    state->log_path = path ? strdup(path) : NULL;
    state->has_log_failed =
        !daemon->log || stats_reader_sum(log_worker_stats(daemon->log), LOG_FAILED, 0) > 0;
    return 0;
}

static enum error release_log(struct daemon *daemon, char *errbuf)
{
    struct daemon_log_handover *handover = &daemon->log_handover;
    handover->is_wanted = false;
    if (handover->worker)
        log_worker_cancel_open(handover->worker);
    if (!daemon->log)
        return ERROR_NONE;
    enum error error = daemon->streams ? streams_detach_log(daemon->streams, errbuf) : ERROR_NONE;
    if (error)
        return error;
    *handover = (struct daemon_log_handover){
        .phase = LOG_HANDOVER_CLOSING,
        .worker = daemon->log,
        .socket_fd = shortage_check("keep the log's socket",
                                    fcntl(log_worker_socket(daemon->log), F_DUPFD_CLOEXEC, 0))};
    daemon->log = NULL;
    return ERROR_NONE;
}

static enum error poll_log_release(struct daemon *daemon, uint64_t waited_ns, char *errbuf)
{
    // The log's lock keeps the successor out for as long as a stalled disk delays the close.
    return daemon->log_handover.worker && waited_ns < CLOSE_WAIT_NS ? ERROR_EMPTY : ERROR_NONE;
}

static void attach_streams(struct daemon *daemon)
{
    if (daemon->streams)
        streams_attach_log(daemon->streams, daemon->log ? log_worker_feed(daemon->log) : NULL);
}

static void resume_log(struct daemon *daemon)
{
    struct daemon_log_handover *handover = &daemon->log_handover;
    if (daemon->log || !daemon->config->log.path)
        attach_streams(daemon);
    else if (handover->phase == LOG_HANDOVER_NONE) // the cause of an earlier failure may be gone
        *handover = (struct daemon_log_handover){.phase = LOG_HANDOVER_CLOSED, .socket_fd = -1};
    handover->is_wanted = true;
    handover->retry_until_ns = clock_monotonic_ns() + LOCK_WAIT_NS;
}

static void end_handover(struct daemon *daemon)
{
    fd_close(&daemon->log_handover.socket_fd);
    daemon->log_handover.phase = LOG_HANDOVER_NONE;
    if (!daemon->log && daemon->log_handover.is_retry)
        return;
    attach_streams(daemon);
    daemon_tell_revision(daemon);
    // A control plane then maps the statistics again, because the log has a new segment.
    ipc_server_close_idle(daemon->server);
}

static void begin_opening(struct daemon *daemon)
{
    struct daemon_log_handover *handover = &daemon->log_handover;
    error_buffer errbuf;
    handover->config_version = daemon_config_version(daemon);
    if (handover->retry_until_ns == 0) {
        end_handover(daemon);
    } else if (log_worker_open(daemon->config, handover->socket_fd, true, &handover->worker,
                               errbuf)) {
        report_failure(daemon, errbuf);
        end_handover(daemon);
    } else {
        handover->phase = LOG_HANDOVER_OPENING;
    }
}

// Applies the reloads that the log has missed while it was being opened.
static void catch_up(struct daemon *daemon)
{
    error_buffer errbuf;
    struct service_change change = {.config = daemon->config};
    if (prepare_log(daemon, &change, errbuf) || commit_log(daemon, &change, errbuf))
        log_error("the log keeps its previous settings", LOG_STRING("why", errbuf),
                  LOG_STRING("remedy", "remove the cause, then reload"));
}

static void poll_opening(struct daemon *daemon, uint64_t now_ns)
{
    struct daemon_log_handover *handover = &daemon->log_handover;
    error_buffer errbuf;
    enum error error = log_worker_poll_open(handover->worker, errbuf);
    if (error == ERROR_EMPTY)
        return;
    if (error && (error != ERROR_EXISTS || now_ns >= handover->retry_until_ns)) {
        report_failure(daemon, errbuf);
        handover->retry_until_ns = 0;
    }
    if (error || !handover->is_wanted) {
        handover->phase = LOG_HANDOVER_CLOSING;
        return;
    }
    daemon->log = handover->worker;
    handover->worker = NULL;
    log_info("the log is open again");
    if (handover->config_version != daemon_config_version(daemon))
        catch_up(daemon);
    end_handover(daemon);
}

static void poll_closing(struct daemon *daemon)
{
    struct daemon_log_handover *handover = &daemon->log_handover;
    if ((daemon->streams && streams_uses_log(daemon->streams)) ||
        !log_worker_close(handover->worker))
        return;
    log_worker_destroy(handover->worker);
    handover->worker = NULL;
    handover->phase = LOG_HANDOVER_CLOSED;
}

static uint64_t reopen_due_ns(const struct daemon *daemon)
{
    if (upgrade_is_active(daemon))
        return UINT64_MAX;
    if (daemon->log && log_worker_needs_reopen(daemon->log))
        return reopened_ns + min_u64(reopen_delay_ns, RECOVERED_DELAY_MAX_NS);
    if (!daemon->log && daemon->log_handover.is_wanted && daemon->config->log.path)
        return reopened_ns + reopen_delay_ns;
    return UINT64_MAX;
}

// Takes the steps of a failed upgrade: the log is closed, and then opened with its usual recovery.
static void reopen_log(struct daemon *daemon, uint64_t now_ns)
{
    struct daemon_log_handover *handover = &daemon->log_handover;
    error_buffer errbuf;
    const bool is_repeated = now_ns - reopened_ns < 2 * REOPEN_DELAY_MAX_NS;
    reopen_delay_ns =
        backoff_next(REOPEN_DELAY_MIN_NS, REOPEN_DELAY_MAX_NS, is_repeated ? reopen_delay_ns : 0);
    reopened_ns = now_ns;
    if (!daemon->log) {
        handover->phase = LOG_HANDOVER_CLOSED;
        handover->socket_fd = -1;
        handover->is_retry = true;
    } else if (release_log(daemon, errbuf)) {
        report_failure(daemon, errbuf);
        return;
    }
    handover->is_wanted = true;
    handover->retry_until_ns = now_ns + LOCK_WAIT_NS;
}

static uint64_t turn_log(struct daemon *daemon, uint64_t now_ns)
{
    const uint64_t period_ns = show_log_turn(daemon, now_ns);
    const struct daemon_log_handover *handover = &daemon->log_handover;
    if (handover->phase == LOG_HANDOVER_NONE && now_ns < reopen_due_ns(daemon))
        return min_u64(period_ns, reopen_due_ns(daemon));
    if (handover->phase == LOG_HANDOVER_CLOSING)
        poll_closing(daemon);
    else if (handover->phase == LOG_HANDOVER_CLOSED && handover->is_wanted)
        begin_opening(daemon);
    else if (handover->phase == LOG_HANDOVER_OPENING)
        poll_opening(daemon, now_ns);
    else if (handover->phase == LOG_HANDOVER_NONE)
        reopen_log(daemon, now_ns);
    return now_ns + MAIN_POLL_NS;
}

// A successor without a log has not asked for it.
static void retire_log(struct daemon *daemon)
{
    error_buffer errbuf;
    if (release_log(daemon, errbuf))
        log_warning("the log stays open until this process exits", LOG_STRING("why", errbuf));
    if (daemon->log_handover.phase != LOG_HANDOVER_NONE)
        fd_close(&daemon->log_handover.socket_fd);
}

static void withdraw_log(struct daemon *daemon)
{
    daemon->log_handover.is_wanted = false;
}

static void stop_log(struct daemon *daemon)
{
    log_worker_destroy(daemon->log);
    log_worker_destroy(daemon->log_handover.worker);
}

const struct service log_service = {.handover = HANDOVER_SAVED,
                                    .start = start_log,
                                    .turn = turn_log,
                                    .turns_while_retired = true,
                                    .prepare = prepare_log,
                                    .commit = commit_log,
                                    .cancel = cancel_log,
                                    .save = save_log,
                                    .resource = "log",
                                    .release = release_log,
                                    .poll_release = poll_log_release,
                                    .resume = resume_log,
                                    .retire = retire_log,
                                    .withdraw = withdraw_log,
                                    .stop = stop_log};
