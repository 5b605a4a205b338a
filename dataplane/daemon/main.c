// weir-dataplane: reads its configuration, runs the packet plane, answers local requests, and stops
// when told.
#include <errno.h>
#include <getopt.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/signalfd.h>
#include <unistd.h>

#include "base/check.h"
#include "base/config/model/privileges.h"
#include "base/ipc/handover.h"
#include "base/ipc/listener.h"
#include "base/log.h"
#include "base/number.h"
#include "base/os/clock.h"
#include "base/os/descriptors.h"
#include "base/os/file.h"
#include "base/os/host.h"
#include "base/os/notify.h"
#include "base/os/wakeup.h"
#include "base/placement/placement.h"
#include "base/version.h"
#include "dataplane/cache/tier.h"
#include "dataplane/daemon/config/diagnosis.h"
#include "dataplane/daemon/config/explain.h"
#include "dataplane/daemon/config/files.h"
#include "dataplane/daemon/config/secrets.h"
#include "dataplane/daemon/config/source.h"
#include "dataplane/daemon/config/warnings.h"
#include "dataplane/daemon/daemon.h"
#include "dataplane/daemon/log/check_log.h"
#include "dataplane/daemon/network/host_interface.h"
#include "dataplane/daemon/services.h"
#include "dataplane/daemon/upgrade/retired.h"

#define EXIT_USAGE   2
#define EXIT_WAIT_MS 10000

// jemalloc(3) would keep free pages for ten seconds. Those of a burst of handshakes would then add
// to the memory of the transfers that follow it.
const char *malloc_conf = "dirty_decay_ms:1000";

static const char usage[] =
    "usage: weir-dataplane --config FILE [--name NODE] [--socket PATH]\n"
    "       weir-dataplane --config FILE [--name NODE] --check\n"
    "       weir-dataplane --config FILE [--name NODE] --explain JSON\n"
    "       weir-dataplane --check-log PATH\n"
    "       weir-dataplane --format-log PATH [--force]\n"
    "       weir-dataplane --format-cache PATH\n"
    "\n"
    "Runs the data plane in the foreground. SIGHUP reloads FILE. SIGTERM and SIGINT stop it.\n"
    "SIGUSR1 reopens the access log. SIGUSR2 is ignored. `weirctl upgrade` replaces the process.\n"
    "\n"
    "  --config FILE     the configuration file (see docs/reference/configuration.md)\n"
    "  --name NODE       the name of this node, if FILE describes several (`nodes`)\n"
    "  --check           validate FILE, print all errors and warnings, and exit\n"
    "  --explain JSON    print how FILE routes a request, as JSON (used by weirctl explain)\n"
    "  --check-log PATH  verify the log at PATH without changing it, and print the result as JSON\n"
    "                    (used by weirctl log check)\n"
    "  --format-log PATH\n"
    "                    create an empty log on an existing file or disk, destroying its data\n"
    "  --force           with --format-log: overwrite an existing log, too\n"
    "  --format-cache PATH\n"
    "                    create an empty cache on an unused disk above 4 GiB, destroying its data\n"
    "  --socket PATH     listen for weirctl on PATH instead of node.socket\n"
    "  --version         print the version\n"
    "  --help            print this help; also -h\n"
    "\n"
    "exit status: 0 clean shutdown, valid FILE (even with warnings) or readable log; 1 startup\n"
    "failure, invalid FILE or unreadable log; 2 usage error, or `ports` without root\n";

static const char not_root[] =
    "weir-dataplane: must run as root: it opens devices and binds memory; try: sudo "
    "weir-dataplane --config FILE\nA configuration without `ports` does not need root.\n";

struct options {
    const char *config_path;
    const char *node;
    const char *socket_path;
    const char *request;     // of --explain
    const char *log_path;    // of --check-log
    const char *format_path; // of --format-log
    const char *cache_path;  // of --format-cache
    bool check, force;
};

static void print_usage_error(const char *option, const char *problem)
{
    char text[256];
    snprintf(text, sizeof(text), "weir-dataplane: %s%s%s\ntry: weir-dataplane --help",
             option ? "--" : "", option ? option : "", problem);
    log_print(LOG_ERROR, text);
}

static bool is_repeated(uint32_t *given, int option, const char *name)
{
    uint32_t bit = 1u << (option - 'a');
    bool repeated = (*given & bit) && option != 'n'; // OPTIONS overrides the unit's --name
    *given |= bit;
    if (repeated)
        print_usage_error(name, " is given twice");
    return repeated;
}

// Returns true if the `count` options that were given belong together.
static bool are_consistent(const struct options *options, uint32_t count, bool has_arguments)
{
    const char *problem = NULL;
    if (options->log_path)
        problem = count > 1 || has_arguments ? "--check-log takes no other options" : NULL;
    else if (options->cache_path)
        problem = count > 1 || has_arguments ? "--format-cache takes no other options" : NULL;
    else if (options->format_path)
        problem = count > 1u + options->force || has_arguments
                      ? "--format-log takes no other option than --force"
                      : NULL;
    else if (!options->config_path)
        problem = "--config FILE is required";
    else if (options->force)
        problem = "--force is only for --format-log";
    else if (has_arguments)
        problem = "too many arguments";
    if (problem)
        print_usage_error(NULL, problem);
    return !problem;
}

// False: `*status` is the program's.
static bool read_options(int argc, char **argv, struct options *options, int *status)
{
    static const struct option known[] = {
        {"config", required_argument, NULL, 'c'},
        {"name", required_argument, NULL, 'n'},
        {"check", no_argument, NULL, 'k'},
        {"explain", required_argument, NULL, 'e'},
        {"socket", required_argument, NULL, 's'},
        {"version", no_argument, NULL, 'v'},
        {"help", no_argument, NULL, 'h'},
        {"check-log", required_argument, NULL, 'l'},
        {"format-log", required_argument, NULL, 'f'},
        {"force", no_argument, NULL, 'y'},
        {"format-cache", required_argument, NULL, 'd'},
        {NULL, 0, NULL, 0},
    };
    *status = EXIT_USAGE;
    uint32_t given = 0;
    int which = 0;
    for (int option; (option = getopt_long(argc, argv, "h", known, &which)) != -1;) {
        if (option != '?' && option != 'h' && is_repeated(&given, option, known[which].name))
            return false;
        switch (option) {
        case 'c':
            options->config_path = optarg;
            break;
        case 'd':
            options->cache_path = optarg;
            break;
        case 'e':
            options->request = optarg;
            break;
        case 'f':
            options->format_path = optarg;
            break;
        case 'y':
            options->force = true;
            break;
        case 'k':
            options->check = true;
            break;
        case 'l':
            options->log_path = optarg;
            break;
        case 'n':
            options->node = optarg;
            break;
        case 's':
            options->socket_path = optarg;
            break;
        case 'v':
            version_print("weir-dataplane");
            *status = EXIT_SUCCESS;
            return false;
        case 'h':
            fputs(usage, stdout);
            *status = EXIT_SUCCESS;
            return false;
        default:
            log_print(LOG_ERROR, "try: weir-dataplane --help");
            return false;
        }
    }
    return are_consistent(options, (uint32_t)__builtin_popcount(given), optind < argc);
}

static void print_problems(const struct config_problems *problems, const char *path)
{
    char *text;
    size_t size;
    FILE *out = open_memstream(&text, &size);
    CHECK(out);
    config_problems_print(problems, path, out);
    CHECK(fclose(out) == 0);
    log_print(problems->warnings ? LOG_WARNING : LOG_ERROR, text);
    free(text);
}

static bool read_config(const struct options *options, const struct takeover *takeover,
                        struct source *source, struct config **config)
{
    const bool is_rollback = takeover && takeover->config_path[0];
    *source = source_choose(options->config_path, false);
    // A rollback must not depend on included files, which may be why the upgrade has failed.
    rights_set_config_path(options->config_path, is_rollback || source->sources.selects_revision);
    const char *path = is_rollback ? takeover->config_path : source->path;
    struct config_problems problems;
    enum error error = config_read_judged(path, options->node, daemon_review, config, &problems);
    if (error || !takeover) // the old process would take warnings for the cause of a failure
        print_problems(&problems, source->path);
    config_problems_fini(&problems);
    if (error)
        return false;
    if (is_rollback && sources_revision_file(NULL)) {
        source->sources.selects_revision = sources_is_stamped(config_source(*config));
        source->path = sources_path(&source->sources, options->config_path);
    }
    source_identify(source, *config);
    return true;
}

// A config_judge has no context.
static const char *checked_path, *checked_node;
static char *start_fault; // ERRBUF_SIZE bytes, shared with the child that runs load()
static bool lacks_user;
static struct compiled *checked_rules; // held, so that the judges find rules and patterns built

// The loaders of a start decide. The judges after them find each fault's line, and the warnings.
static void load(const struct config *config, struct reader *reader)
{
    char why[ERRBUF_SIZE];
    enum error error = daemon_load_services(config, why);
    if (!error)
        error = compiled_create(config, &checked_rules, why);
    if (error && daemon_acme_can_load(config)) // a start discards a damaged ACME certificate
        snprintf(start_fault, ERRBUF_SIZE, "%s", why);
    diagnosis_judge(config, reader);
}

static void judge(const struct config *config, struct reader *reader)
{
    lacks_user |= !config->node.user;
    if (config->revision > 0) // daemon_review() judges all other files
        placement_judge(config, reader);
    rights_check(config, reader, load);
    daemon_review_common(config, reader);
    daemon_files_judge(config, checked_path, reader);
    host_interface_judge(config, checked_node != NULL, reader);
    compiled_release(checked_rules);
    checked_rules = NULL;
}

static int check(const struct options *options)
{
    struct config_problems problems;
    start_fault =
        mmap(NULL, ERRBUF_SIZE, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    CHECK(start_fault != MAP_FAILED);
    checked_path = options->config_path;
    checked_node = options->node;
    rights_set_config_path(checked_path, false);
    enum error error = config_check_file(options->config_path, options->node, judge, &problems);
    if (!error && start_fault[0])
        fprintf(stderr,
                "%s: %.*s\n  the data plane would not start: correct this first [cannot-apply]\n",
                options->config_path, ERRBUF_SIZE, start_fault);
    else
        print_problems(&problems, options->config_path);
    config_problems_fini(&problems);
    if (error || start_fault[0])
        return EXIT_FAILURE;
    if (lacks_user && geteuid() == 0)
        fprintf(stderr, "%s: warning: " CONFIG_USER_MISSING "\n  " CONFIG_USER_STEPS "\n",
                options->config_path);
    printf("%s: configuration is valid\n", options->config_path);
    return EXIT_SUCCESS;
}

static void reload_by_signal(struct daemon *daemon)
{
    struct ipc_reply reply = {.fd = -1};
    daemon_reload(daemon, NULL, &reply); // tells the log
    daemon->reload_signalled = reply.postponed;
    json_decref(reply.result);
    json_decref(reply.details);
}

// Returns false to stop at once, which a second SIGTERM or SIGINT asks for.
static bool take_signals(struct daemon *daemon)
{
    struct signalfd_siginfo signal;
    while (read(daemon->signal_fd, &signal, sizeof(signal)) == (ssize_t)sizeof(signal)) {
        if (signal.ssi_signo == SIGUSR1) {
            daemon_reopen_log(daemon);
            retired_notify(daemon, "access-log.reopen", NULL);
            continue;
        }
        if (signal.ssi_signo == SIGUSR2) { // nginx and HAProxy replace their process on it
            log_warning("SIGUSR2 is ignored", LOG_STRING("remedy", "run weirctl upgrade"));
            continue;
        }
        if (signal.ssi_signo == SIGHUP) {
            reload_by_signal(daemon);
            continue;
        }
        if (daemon->announce.stopping)
            return false;
        notify_stopping();
        log_info("stopping", LOG_UINT("signal", signal.ssi_signo));
        announce_begin_stop(daemon);
    }
    return true;
}

static void resume_postponed(struct daemon *daemon, uint64_t now_ns)
{
    if (daemon_discovery_poll(daemon, now_ns))
        ipc_server_resume(daemon->server, now_ns);
    if (daemon->reload_signalled && !daemon_is_changing(daemon))
        reload_by_signal(daemon); // it has waited for a source, or for an upgrade that failed
    if (!precompile_poll(&daemon->precompile, now_ns))
        return;
    ipc_server_resume(daemon->server, now_ns);
    if (daemon->reload_signalled)
        reload_by_signal(daemon);
    precompile_discard(&daemon->precompile);
}

// These signals must not end a process that is still reading its configuration.
static void defer_signals(void)
{
    sigset_t signals;
    sigemptyset(&signals);
    sigaddset(&signals, SIGHUP);
    sigaddset(&signals, SIGUSR1);
    sigaddset(&signals, SIGUSR2);
    sigprocmask(SIG_BLOCK, &signals, NULL);
}

static int open_signals(void)
{
    sigset_t signals;
    sigemptyset(&signals);
    sigaddset(&signals, SIGHUP);
    sigaddset(&signals, SIGINT);
    sigaddset(&signals, SIGTERM);
    sigaddset(&signals, SIGUSR1);
    sigaddset(&signals, SIGUSR2);
    // Before any thread is made, so that all inherit it: only the descriptor takes signals.
    sigprocmask(SIG_BLOCK, &signals, NULL);
    signal(SIGPIPE, SIG_IGN);
    int fd = signalfd(-1, &signals, SFD_NONBLOCK | SFD_CLOEXEC);
    if (fd < 0)
        log_error("cannot receive signals", LOG_STRING("why", strerror(errno)));
    return fd;
}

// Nothing may fail once the process has reported that it is ready, so this runs before.
static enum error open_events(int *wake_fd, char *why)
{
    *wake_fd = main_wake_open();
    if (*wake_fd >= 0)
        return ERROR_NONE;
    return error_explain(why, ERRBUF_SIZE, ERROR_SYSTEM, "cannot wait for events: %s",
                         strerror(errno));
}

// The descriptors that end the main thread's sleep. Those of the services follow them.
enum event_source {
    EVENT_SIGNAL,
    EVENT_WAKE,
    EVENT_REQUEST,
    EVENT_SERVICES,
};

// Sleeps until one of `fds` has an event, or until `due_ns`. Returns true after an event.
static bool await_events(struct pollfd *fds, uint32_t count, uint64_t due_ns)
{
    const int ready = wakeup_poll(fds, count, due_ns);
    if (ready >= 0 || errno == EINTR)
        return ready > 0;
    // Memory is short, or the limit of open files is below `count`. These reads never block.
    poll(NULL, 0, PLANE_TURN_MS);
    for (uint32_t i = 0; i < EVENT_SERVICES; i++)
        fds[i].revents = POLLIN;
    return true;
}

// Does the work of one iteration. Returns the time until which the loop may sleep.
static uint64_t turn(struct daemon *daemon, bool has_request, uint64_t now_ns)
{
    if (daemon->plane && plane_is_paused(daemon->plane)) { // requests wait for the ports
        services_turn(daemon, now_ns, true);
        upgrade_turn(daemon, now_ns);
        poll(NULL, 0, 1);
        return now_ns;
    }
    uint64_t due_ns = descriptors_turn(now_ns);
    if (has_request || now_ns >= ipc_server_due_ns(daemon->server))
        ipc_server_turn(daemon->server, now_ns);
    resume_postponed(daemon, now_ns);
    due_ns = min_u64(due_ns, source_turn(daemon, now_ns));
    due_ns = min_u64(due_ns, services_turn(daemon, now_ns, false));
    due_ns = min_u64(due_ns, upgrade_turn(daemon, now_ns));
    if (daemon->announce.stopping) // for services_may_stop()
        due_ns = min_u64(due_ns, now_ns + MAIN_POLL_NS);
    return min_u64(due_ns, min_u64(daemon->precompile.warn_ns, ipc_server_due_ns(daemon->server)));
}

static int loop(struct daemon *daemon, int wake_fd)
{
    for (uint64_t due_ns = 0; daemon->upgrade.phase < UPGRADE_DONE;) {
        struct pollfd fds[EVENT_SERVICES + SERVICES_WATCHES_MAX] = {
            [EVENT_SIGNAL] = {.fd = daemon->signal_fd, .events = POLLIN},
            [EVENT_WAKE] = {.fd = wake_fd, .events = POLLIN},
            [EVENT_REQUEST] = {.fd = ipc_server_fd(daemon->server), .events = POLLIN},
        };
        const bool had_event = await_events(
            fds, EVENT_SERVICES + services_watch(daemon, fds + EVENT_SERVICES), due_ns);
        if ((fds[EVENT_SIGNAL].revents && !take_signals(daemon)) ||
            (daemon->announce.stopping && services_may_stop(daemon, clock_monotonic_ns())))
            break;
        if (fds[EVENT_WAKE].revents)
            main_wake_clear();
        services_handle_events(daemon, fds + EVENT_SERVICES);
        const uint64_t now_ns = clock_monotonic_ns();
        due_ns = turn(daemon, fds[EVENT_REQUEST].revents, now_ns);
        if (had_event) // a service may follow the change of one that runs after it
            due_ns = min_u64(due_ns, now_ns + MAIN_POLL_NS);
    }
    return daemon->upgrade.phase == UPGRADE_LOST_PORTS ? EXIT_FAILURE : EXIT_SUCCESS;
}

// A process that was killed keeps its socket until the kernel has freed its memory. A request then
// ends with the socket, and a running process answers it at once.
static void wait_for_killed_process(const char *path)
{
    char why[ERRBUF_SIZE];
    struct ipc_client *client;
    json_t *reply;
    if (ipc_client_open(path, &client, why, ERRBUF_SIZE))
        return;
    if (!ipc_client_call(client, "show.status", NULL, EXIT_WAIT_MS, &reply, NULL))
        json_decref(reply);
    ipc_client_close(client);
}

// Opens the control socket. It comes first, because it shows whether this data plane runs already.
static enum error open_server(struct daemon *daemon, struct takeover *takeover, char *why)
{
    if (!takeover) {
        wait_for_killed_process(daemon->socket_path);
        return ipc_server_open(daemon->socket_path, daemon_methods(), daemon, &daemon->server, why,
                               ERRBUF_SIZE);
    }
    enum error error = takeover_check(takeover, daemon, why);
    return error ? error
                 : ipc_server_inherit(takeover->state.control_fd, daemon->socket_path,
                                      daemon_methods(), daemon, &daemon->server, why, ERRBUF_SIZE);
}

// Takes `takeover`, which is NULL unless this process replaces another.
static int run(struct daemon *daemon, const struct source *source, struct takeover *takeover)
{
    char why[ERRBUF_SIZE] = "";
    int status = EXIT_FAILURE, wake_fd = -1;
    bool is_successor = takeover != NULL;
    char *folder = ipc_folder_make(daemon->socket_path);
    enum error error = open_server(daemon, takeover, why);
    daemon_log_warnings(source->path, daemon->config);
    source_warn_of_includes(daemon, NULL);
    if (error && !takeover) {
        log_error("cannot listen for weirctl", LOG_STRING("why", why),
                  LOG_STRING("remedy", "choose another path with node.socket or --socket"));
        goto remove_folder;
    }
    if (!error)
        error = open_events(&wake_fd, why);
    descriptors_measure(); // the log's worker must not start with a made-up budget
    if (!error)
        error = services_start(daemon, takeover, why);
    if (!error)
        error = privileges_seal(why);
    if (!error)
        daemon_tell_revision(daemon);
    if (!error && takeover)
        error = takeover_complete(takeover, daemon, why);
    if (!takeover && error)
        notify_status(why);
    else if (!takeover)
        notify_ready();
    takeover_end(takeover, error ? why : NULL);
    if (error) {
        log_error("cannot start", LOG_STRING("why", why));
        if (error == ERROR_NO_MEMORY && host_mappable_bytes("") != UINT64_MAX)
            log_error("RLIMIT_DATA or RLIMIT_AS is set, and counts unused pages too",
                      LOG_STRING("remedy", "raise it, or limit the memory by a cgroup instead"));
        if (!is_successor)
            source_explain_failure(source);
    } else {
        privileges_commit();
        source_adopt(daemon, source, NULL);
        daemon_warn_of_known_seed(NULL, daemon->config);
        precompile_adopt(&daemon->precompile, daemon->config);
        drains_reapply(daemon);
        log_info("ready", LOG_STRING("node", daemon->config->node.name),
                 LOG_UINT("packet-workers", daemon->config->node.core_count),
                 LOG_UINT("stream-workers", daemon->streams ? streams_workers(daemon->streams) : 0),
                 LOG_STRING("socket", daemon->socket_path));
        status = loop(daemon, wake_fd);
    }
    upgrade_stop(daemon);
    if (daemon->announce.stopping)
        retired_notify(daemon, "stop", NULL);
    services_withdraw(daemon);
    // Clients of the listeners may be behind a port, so the ports run until the last has finished.
    if (!daemon->plane || daemon->upgrade.phase == UPGRADE_DONE || (error && is_successor)) {
        ipc_server_close(daemon->server);
        plane_destroy(daemon->plane); // frees the huge pages for the next upgrade
        daemon->plane = NULL;
    }
    if (daemon->upgrade.phase == UPGRADE_DONE)
        services_drain(daemon);
    else if (error && is_successor)
        services_drain_after_failure(daemon);
    source_stop();
    services_stop(daemon);

remove_folder:
    ipc_folder_remove(folder);
    return status;
}

static int format_cache(const char *path)
{
    char why[ERRBUF_SIZE];
    if (cache_tier_format(path, why) != ERROR_NONE) {
        fprintf(stderr, "weir-dataplane: %s\n", why);
        return EXIT_FAILURE;
    }
    printf("%s: created an empty cache\n", path);
    return EXIT_SUCCESS;
}

static bool choose_user(struct daemon *daemon)
{
    char why[ERRBUF_SIZE];
    if (privileges_choose(daemon, why) == ERROR_NONE)
        return true;
    notify_status(why);
    log_error("cannot start", LOG_STRING("why", why));
    return false;
}

int main(int argc, char **argv)
{
    struct takeover *takeover = takeover_begin();
    struct options options = {.config_path = NULL};
    int status;
    if (!read_options(argc, argv, &options, &status))
        return status;

    if (options.log_path)
        return check_log(options.log_path);
    if (options.format_path)
        return format_log(options.format_path, options.force);
    if (options.cache_path)
        return format_cache(options.cache_path);
    if (options.request)
        return explain_request(options.config_path, options.node, options.request);
    secrets_init(options.config_path, options.check ? SECRETS_TO_CHECK : SECRETS_TO_RUN);
    if (options.check)
        return check(&options);
    defer_signals();
    struct daemon daemon = {.config_path = options.config_path,
                            .node = options.node,
                            .upgrade.argv = argv,
                            .started_ns = clock_monotonic_ns()};
    struct source source;
    if (!read_config(&options, takeover, &source, &daemon.config)) {
        if (!takeover)
            source_explain_failure(&source);
        takeover_end(takeover, NULL);
        return EXIT_FAILURE;
    }
    if (daemon.config->port_count > 0 && geteuid() != 0) {
        log_print(LOG_ERROR, not_root);
        config_destroy(daemon.config);
        return EXIT_USAGE;
    }
    const struct config_node *node = &daemon.config->node;
    log_configure((enum log_level)node->log_level, node->log_format == CONFIG_LOG_JSON,
                  STDERR_FILENO);
    daemon.socket_path = options.socket_path ? options.socket_path : node->socket;
    // The configuration may be replaced by a reload; the path where we listen is not.
    char *socket_path = strdup(daemon.socket_path);
    CHECK(socket_path);
    daemon.socket_path = socket_path;
    status = EXIT_FAILURE;
    daemon.signal_fd = choose_user(&daemon) ? open_signals() : -1;
    if (daemon.signal_fd >= 0)
        status = run(&daemon, &source, takeover);
    else
        takeover_end(takeover, NULL);
    free(socket_path);
    free(daemon.state_prefix);
    json_decref(daemon.drains);
    json_decref(daemon.discarded);
    json_decref(daemon.failover.servers);
    json_decref(daemon.file_stamps);
    config_destroy(daemon.rehearsed);
    config_destroy(daemon.config);
    return status;
}
