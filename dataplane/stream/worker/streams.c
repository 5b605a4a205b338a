#include "dataplane/stream/worker/streams.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/config/config.h"
#include "base/config/model/listeners.h"
#include "base/config/model/memory_budget.h"
#include "base/containers/datagram_link.h"
#include "base/log.h"
#include "base/number.h"
#include "base/os/clock.h"
#include "base/os/descriptors.h"
#include "base/os/host.h"
#include "base/os/numa.h"
#include "base/os/wakeup.h"
#include "dataplane/ban/bans.h"
#include "dataplane/stream/proxy/udp_protocol.h"
#include "dataplane/stream/worker/memory.h"
#include "dataplane/stream/worker/names.h"
#include "dataplane/stream/worker/streams_priv.h"

#define FILE_SLOTS_MAX        (1U << 18) // 2 MiB in the kernel
#define WORKER_QUARTER_MIN    (2U << 20) // half of the minimum of `stream.memory`
#define ADOPTION_NS           (2 * NANOSECONDS_PER_SECOND)
#define BAN_SWEEP_INTERVAL_NS (250 * NANOSECONDS_PER_MILLISECOND)

// What a change needs before it can no longer fail: for each worker a generation, and a socket for
// each listener whose address is new, and slots of the statistics.
struct streams_plan {
    const struct config *config;
    struct compiled *compiled;                             // one reference
    struct access_file *log_file;                          // NULL: the access log goes on
    struct worker_change changes[CONFIG_STREAM_CORES_MAX]; // each has a generation
    struct listen_sockets *sockets;
    struct placement *placement;
    struct generation_holders *holders; // owned
};

// Returns the running listener that has the same address, or NULL.
static const struct config_listener *find_running(const struct streams *streams,
                                                  const struct config_listener *listener)
{
    for (uint32_t i = 0; streams->config && i < streams->config->listener_count; i++) {
        if (config_same_endpoint(&streams->config->listeners[i].address, &listener->address))
            return &streams->config->listeners[i];
    }
    return NULL;
}

const struct stream_worker *streams_find_stalled(const struct streams *streams)
{
    for (uint32_t w = 0; w < streams->worker_count; w++) {
        if (!stream_worker_has_adopted(&streams->workers[w]))
            return &streams->workers[w];
    }
    return NULL;
}

static void drop(struct streams *streams, struct streams_plan *plan)
{
    for (uint32_t w = 0; w < streams->worker_count; w++)
        generation_destroy(plan->changes[w].generation);
    free(plan->holders);
    listen_sockets_cancel(plan->sockets);
    compiled_release(plan->compiled);
    if (plan->placement)
        placement_release(plan->placement);
}

// What goes on after a change that has failed needs its hosts, which are all known.
static void restore_names(struct streams *streams)
{
    if (streams->config)
        names_watch(streams->names, streams->config);
}

struct backend_parts streams_backend_parts(const struct streams *streams, uint32_t worker)
{
    return (struct backend_parts){.names = names_known(streams->names),
                                  .counters = &streams->workers[worker].counters,
                                  .ledger = streams->ledger,
                                  .node = streams->backend_node,
                                  .worker = worker};
}

static enum error prepare(struct streams *streams, struct compiled *compiled,
                          struct streams_plan *plan, char *why)
{
    const struct config *config = compiled->config;
    *plan = (struct streams_plan){.config = config};
    plan->compiled = compiled_acquire(compiled);
    plan->holders = calloc(1, sizeof(*plan->holders));
    snprintf(why, ERRBUF_SIZE, "out of memory for the configuration");
    enum error error = plan->holders ? names_watch(streams->names, config) : ERROR_NO_MEMORY;
    if (!error)
        error = listen_sockets_bind(config, streams->worker_count, streams->sockets,
                                    streams->inherited, &plan->sockets, why);
    if (!error)
        error = ledger_place(streams->ledger, config, &plan->placement, why);
    for (uint32_t w = 0; !error && w < streams->worker_count; w++) {
        const struct generation_parts parts = {
            .sockets = listen_sockets_of_worker(plan->sockets, w),
            .compiled = compiled,
            .backends = streams_backend_parts(streams, w),
            .placement = plan->placement,
            .holders = plan->holders,
            .first = plan->changes[0].generation,
        };
        const unsigned arena = stream_worker_enter_heap(&streams->workers[w]);
        error = generation_create(config, &parts, &plan->changes[w].generation, why);
        stream_worker_leave_heap(&streams->workers[w], arena);
    }
    if (!error)
        error = listen_sockets_listen(plan->sockets, why);
    if (error)
        drop(streams, plan);
    return error;
}

// Frees the records of the generations that no worker has any more.
static void forget_generations(struct generation_holders **at)
{
    for (struct generation_holders *it; (it = *at) != NULL;) {
        if (it->workers > 0) {
            at = &it->next;
        } else {
            *at = it->next;
            free(it);
        }
    }
}

static void add_generation(struct streams *streams, struct generation_holders *added)
{
    struct generation_holders *replaced = streams->generations;
    added->number = replaced ? replaced->number + 1 : 1;
    if (replaced)
        replaced->replaced_ns = clock_monotonic_ns();
    added->next = replaced;
    streams->generations = added;
    forget_generations(&added->next);
}

const struct generation_holders *streams_generations(const struct streams *streams)
{
    return streams->generations;
}

void streams_hand_out(struct streams *streams, const struct worker_change *changes)
{
    uint64_t until_ns = clock_monotonic_ns() + ADOPTION_NS;
    // Worker 0 installs the shared records. The others go together, or their delays would add up.
    for (uint32_t w = 0; w < streams->worker_count; w++) {
        stream_worker_adopt(&streams->workers[w], changes[w]);
        if (w == 0)
            stream_worker_await_adoption(&streams->workers[0], until_ns);
    }
    for (uint32_t w = 1; w < streams->worker_count; w++)
        stream_worker_await_adoption(&streams->workers[w], until_ns);
    streams_reset_unusable(streams);
}

// Returns a worker's budget. A reload can change it through `compression-memory`.
static uint64_t connection_memory(const struct streams *streams, const struct config *config)
{
    return min_u64(memory_budget_connections(config, &streams->cores, streams->host_bytes) /
                       streams->planned_workers,
                   streams->connection_bytes_max);
}

// Every worker goes on by the plan's configuration, and by what is known of hosts now.
static void adopt(struct streams *streams, struct streams_plan *plan)
{
    streams_track_health(streams, plan->config, plan->placement);
    if (plan->log_file)
        access_log_direct(streams->log, plan->log_file); // before there are records for it
    add_generation(streams, plan->holders);
    const uint64_t connection_bytes = connection_memory(streams, plan->config);
    for (uint32_t w = 0; w < streams->worker_count; w++)
        streams->workers[w].connection_bytes = connection_bytes;
    streams_hand_out(streams, plan->changes);
    listen_sockets_free(streams->sockets);
    streams->sockets = plan->sockets;
    if (streams->placement)
        placement_release(streams->placement);
    streams->placement = plan->placement;
    compiled_release(streams->compiled);
    streams->compiled = plan->compiled;
}

enum error streams_prepare(struct streams *streams, const struct config *config,
                           struct streams_plan **plan, char *why)
{
    if (streams->config && !config_can_change(streams->config, config, why, ERRBUF_SIZE))
        return ERROR_UNSUPPORTED;
    const struct stream_worker *stalled = streams_find_stalled(streams);
    if (stalled)
        return error_explain(
            why, ERRBUF_SIZE, ERROR_TIMEOUT,
            "stream worker %u has stalled, and has not applied the previous change yet; try again",
            stalled->index);
    struct streams_plan *made = malloc(sizeof(*made));
    if (!made) {
        snprintf(why, ERRBUF_SIZE, "out of memory for the configuration");
        return ERROR_NO_MEMORY;
    }
    struct access_file *log_file;
    enum error error = streams_open_access_log(streams, config, &log_file, why);
    if (error)
        goto failed;
    if (names_watch(streams->names, config) == ERROR_NONE)
        names_await_new(streams->names);
    struct compiled *compiled = NULL;
    error = compiled_create(config, &compiled, why);
    if (!error)
        error = filter_services_prepare(streams, compiled, why);
    if (!error)
        error = prepare(streams, compiled, made, why);
    compiled_release(compiled);
    if (error) {
        access_file_close(log_file);
        goto failed;
    }
    made->log_file = log_file;
    *plan = made;
    return ERROR_NONE;

failed:
    restore_names(streams);
    free(made);
    return error;
}

// A socket that has never had `mode` or `group` keeps what the operator has given it.
static void update_socket_access(const struct streams *streams, const struct config *config)
{
    char why[ERRBUF_SIZE];
    for (uint32_t i = 0; i < config->listener_count; i++) {
        const struct config_listener *next = &config->listeners[i];
        const struct config_listener *old = find_running(streams, next);
        if (old && (old->mode || old->group || next->mode || next->group) &&
            socket_set_access(next, why))
            log_warning("a Unix socket keeps its permissions", LOG_STRING("why", why));
    }
}

// Requests that go to a listener's own backend have their latency in slot 0 of the routes.
static void label_default_route(const struct streams *streams)
{
    const char *label = "";
    for (uint32_t i = 0; i < streams->config->listener_count; i++) {
        const struct config_listener *listener = &streams->config->listeners[i];
        if (listener->protocol == CONFIG_STREAM_HTTP && listener->backend != CONFIG_NONE)
            label = "route=\"(default)\"";
    }
    stats_set_label(ledger_stats(streams->ledger), STREAM_ROUTE_FIRST_BYTE, 0, label);
    stats_set_label(ledger_stats(streams->ledger), STREAM_ROUTE_WHOLE, 0, label);
}

void streams_commit(struct streams *streams, struct streams_plan *plan)
{
    descriptors_measure();
    update_socket_access(streams, plan->config);
    filter_services_commit(streams, plan->compiled);
    adopt(streams, plan);
    names_settle(streams->names);
    config_destroy((struct config *)(uintptr_t)streams->config);
    streams->config = config_hold(plan->config);
    ledger_sweep(streams->ledger, streams->placement);
    streams_publish_states(streams);
    streams_publish_dates(streams);
    label_default_route(streams);
    free(plan);
}

void streams_cancel(struct streams *streams, struct streams_plan *plan)
{
    access_file_close(plan->log_file);
    drop(streams, plan);
    restore_names(streams);
    free(plan);
}

enum error streams_rehearse_start(const struct config *config, char *why)
{
    struct compiled *compiled = NULL;
    enum error error = compiled_create(config, &compiled, why);
    compiled_release(compiled);
    return error;
}

enum error streams_rehearse(const struct streams *streams, const struct config *config, char *why)
{
    struct access_file *log_file;
    enum error error = streams_rehearse_start(config, why);
    for (uint32_t i = 0; !error && i < config->listener_count; i++) {
        const struct config_listener *listener = &config->listeners[i];
        const struct config_listener *running = find_running(streams, listener);
        if (!running)
            error =
                socket_rehearse(listener, config_punts(config, &listener->address.address), why);
        if (!error && config_listener_has_udp(listener) &&
            !(running && config_listener_has_udp(running)))
            error = socket_rehearse_udp(listener, udp_protocol()->socket, why);
    }
    if (!error)
        error = streams_open_access_log(streams, config, &log_file, why);
    if (!error)
        access_file_close(log_file);
    return error;
}

// The writer behind the workers' is the thread of the access log.
static enum error create_statistics(struct streams *streams, uint32_t workers, char *why)
{
    streams->planned_workers = workers;
    enum error error = filter_services_start(streams, why);
    if (error)
        return error;
    struct stats *stats = ledger_stats(streams->ledger);
    const struct stream_counters gauges = stream_counters_of(stats, workers);
    if (!(streams->backend_node = backend_node_create(workers, &gauges))) {
        snprintf(why, ERRBUF_SIZE, "out of memory for the stream workers");
        return ERROR_NO_MEMORY;
    }
    error = access_log_create(workers, gauges.worker, &streams->log);
    if (error) {
        snprintf(why, ERRBUF_SIZE, "cannot start the access log thread: %s", error_text(error));
        return error;
    }
    for (uint32_t i = 0; i < workers; i++) {
        streams->workers[i].counters = ledger_counters(streams->ledger, i);
        streams->workers[i].counters.log = access_log_inbox(streams->log, i);
    }
    return ERROR_NONE;
}

// The main thread or a scrape usually touches a worker's counters before the worker does.
static void place_counters(const struct streams *streams)
{
    struct stats *stats = ledger_stats(streams->ledger);
    for (uint32_t i = 0; i < streams->worker_count; i++) {
        uint64_t *block = stats_slots(stats, 0, i), *end = stats_slots(stats, 0, i + 1);
        numa_place(block, (size_t)(end - block) * sizeof(*block), streams->workers[i].numa_node);
    }
}

struct stream_cores streams_choose_cores(const struct config *config)
{
    cpu_set_t allowed;
    CHECK(sched_getaffinity(getpid(), sizeof(allowed), &allowed) == 0);
    return config_stream_cores(config, &allowed, host_cpu_quota(""), host_memory_bytes(""));
}

// A resource limit also counts the pools and stacks that are mapped by now, however little of them
// is used. A quarter of what they leave stays for the allocator's overhead and for reloads.
static void fit_resource_limits(struct streams *streams)
{
    const uint64_t left = host_mappable_bytes("");
    for (uint32_t i = 0; i < streams->worker_count; i++) {
        struct stream_worker *worker = &streams->workers[i];
        const uint64_t quarter = max_u64(left / 4 / streams->worker_count, WORKER_QUARTER_MIN);
        if (i == 0 && 2 * quarter < worker->memory_bytes)
            log_warning("RLIMIT_DATA or RLIMIT_AS leaves less than stream.memory, which is lowered",
                        LOG_UINT("limit_bytes", 2 * quarter),
                        LOG_STRING("remedy", "limit the memory by a cgroup instead"));
        worker->memory_bytes = min_u64(worker->memory_bytes, 2 * quarter);
        streams->connection_bytes_max = (3 * quarter) - worker->memory_bytes;
    }
}

static void log_unused_cpus(const struct config *config, const struct stream_cores *cores)
{
    uint32_t cpus = (uint32_t)CPU_COUNT(&cores->available);
    if (config->stream.core_count == 0 && cores->count < cpus)
        log_info("fewer stream workers than CPUs", LOG_UINT("workers", cores->count),
                 LOG_UINT("cpus", cpus),
                 LOG_STRING("limit", cores->limit ? cores->limit : "the maximum of stream.cores"));
}

static void raise_file_limit(const struct config_stream *config, uint32_t workers)
{
    uint64_t connections = (uint64_t)config->connections * workers;
    uint64_t files = descriptors_raise_limit();
    // Each doubling of the descriptor table waits for an RCU grace period, about 10 ms. That would
    // stall the workers during a burst, so the table grows now.
    uint64_t slots = min_u64(min_u64(files, connections), FILE_SLOTS_MAX);
    int last = fcntl(STDERR_FILENO, F_DUPFD_CLOEXEC, (int)slots - 1);
    if (last >= 0)
        close(last);
    // The default is only a ceiling, which exceeds the usual limit on a machine with many CPUs.
    bool is_ample = config->connections == strtoul(CONFIG_STREAM_CONNECTIONS_DEFAULT, NULL, 10) &&
                    files >= config->connections / 4;
    if (files < connections)
        log_fields(NULL, is_ample ? LOG_INFO : LOG_WARNING,
                   "open file limit is lower than stream.connections needs",
                   LOG_UINT("files", files), LOG_UINT("connections", connections),
                   LOG_STRING("remedy", "raise the hard limit (ulimit -Hn, or systemd's "
                                        "LimitNOFILE), or lower stream.connections"));
}

static int inherit_spill(const struct streams_handover *from)
{
    return from && from->spill_fd >= 0 ? fcntl(from->spill_fd, F_DUPFD_CLOEXEC, 0) : -1;
}

static void init_worker(struct streams *streams, uint32_t index, const struct config *config,
                        uint64_t ring_bytes)
{
    struct stream_worker *worker = &streams->workers[index];
    worker->index = index;
    worker->bans = streams->bans;
    worker->spread = streams->spread ? &streams->spread[index] : NULL;
    worker->awaits_takeover = streams->inherited;
    worker->core = streams->cores.limit ? STREAMS_ANY_CORE : streams->cores.cpus[index];
    worker->memory_bytes = streams->cores.memory_bytes;
    worker->connection_bytes = connection_memory(streams, config);
    worker->ring_bytes = ring_bytes;
    worker->config = &config->stream;
    worker->node_cache = streams->cache;
}

enum error streams_create(const struct config *config, const char *socket_path, struct feed *feed,
                          struct bans *bans, struct datagram_links *links,
                          const struct health_context *health,
                          const struct streams_handover *inherited, struct streams **streams,
                          char *why)
{
    const struct stream_cores cores = streams_choose_cores(config);
    // The quota may have grown since the links were created.
    uint32_t count = links && links->count < cores.count ? links->count : cores.count;
    log_unused_cpus(config, &cores);
    raise_file_limit(&config->stream, count);
    const uint64_t ring_bytes = count > 0 ? memory_ring_bytes(count) : 0;
    struct streams *made = calloc(1, sizeof(*made) + count * sizeof(made->workers[0]));
    if (!made || (count > 1 && !(made->spread = spread_create(count)))) {
        free(made);
        snprintf(why, ERRBUF_SIZE, "out of memory for the stream workers");
        return ERROR_NO_MEMORY;
    }
    made->cores = cores;
    made->host_bytes = host_memory_bytes("");
    made->connection_bytes_max = UINT64_MAX;
    made->feed = feed;
    made->bans = bans;
    made->links = links;
    made->inherited = inherited;
    made->socket_path = socket_path ? strdup(socket_path) : NULL;
    made->spill_fd = inherit_spill(inherited);
    enum error error = names_create(&made->names, why);
    if (!error && inherited)
        error = names_inherit(made->names, config, inherited->services, why);
    if (!error)
        error = create_statistics(made, count, why);
    if (!error)
        ledger_health(made->ledger)->context = health;
    if (config->cache.memory_bytes == 0)
        http_cache_note_absence(socket_path);
    else if (!error &&
             (error = http_cache_create(&config->cache, socket_path, count, &made->cache)))
        snprintf(why, ERRBUF_SIZE, "cannot allocate cache.memory: %s", error_text(error));
    for (uint32_t i = 0; i < count && !error; i++) {
        struct stream_worker *worker = &made->workers[i];
        init_worker(made, i, config, ring_bytes);
        error = stream_worker_start(worker, cores.available);
        if (error)
            snprintf(why, ERRBUF_SIZE, "%s", worker->why);
        else
            made->worker_count++;
    }
    struct streams_plan *plan;
    if (!error) {
        place_counters(made);
        error = streams_prepare(made, config, &plan, why);
    }
    if (error) {
        streams_destroy(made);
        return error;
    }
    if (inherited)
        streams_inherit_purges(made, inherited);
    else
        streams_await_purges(made);
    fit_resource_limits(made);
    streams_commit(made, plan);
    made->inherited = NULL;
    access_log_import(made->log, made->spill_fd);
    streams_keep_cache(made, clock_monotonic_ns());
    *streams = made;
    return ERROR_NONE;
}

void streams_stop(struct streams *streams, uint64_t timeout_ns)
{
    // All workers drain together, because requests on one may read what another fetches.
    for (uint32_t w = 0; w < streams->worker_count; w++)
        stream_worker_drain(&streams->workers[w], timeout_ns);
}

void streams_destroy(struct streams *streams)
{
    if (!streams)
        return;
    streams_stop(streams, streams->config ? streams->config->stream.stop_timeout_ns : 0);
    for (uint32_t w = 0; w < streams->worker_count; w++) {
        while (sem_wait(&streams->workers[w].drained) < 0)
            ; // a signal
    }
    if (streams->backend_node)
        streams->backend_node->has_stopped = true;
    http_cache_destroy(streams->cache);
    for (uint32_t w = 0; w < streams->worker_count; w++)
        stream_worker_stop(&streams->workers[w]);
    filter_services_stop(streams);
    names_destroy(streams->names);
    access_log_destroy(streams->log);
    if (streams->spill_fd >= 0)
        close(streams->spill_fd);
    listen_sockets_free(streams->sockets);
    free(streams->socket_path);
    forget_generations(&streams->generations);
    free(streams->backend_node);
    free(streams->spread);
    ledger_destroy(streams->ledger);
    compiled_release(streams->compiled);
    config_destroy((struct config *)(uintptr_t)streams->config);
    free(streams);
}

// New requests see a ban at once. This makes the workers end what is already in progress.
static uint64_t announce_bans(struct streams *streams, uint64_t now_ns)
{
    if (!streams->bans || bans_version(streams->bans) == streams->bans_version)
        return UINT64_MAX;
    if (now_ns < streams->bans_sweep_ns)
        return streams->bans_sweep_ns;
    streams->bans_version = bans_version(streams->bans);
    streams->bans_sweep_ns = now_ns + BAN_SWEEP_INTERVAL_NS;
    for (uint32_t w = 0; w < streams->worker_count; w++) {
        atomic_store(&streams->workers[w].bans_changed, true);
        transport_wake(streams->workers[w].transport);
    }
    return UINT64_MAX;
}

void streams_set_node_drained(struct streams *streams, bool drained)
{
    for (uint32_t w = 0; w < streams->worker_count; w++) {
        atomic_store(&streams->workers[w].node_drained, drained);
        transport_wake(streams->workers[w].transport);
    }
}

void streams_wake(struct streams *streams)
{
    for (uint32_t i = 0; i < streams->worker_count; i++)
        transport_wake(streams->workers[i].transport);
}

uint64_t streams_stall_ns(struct streams *streams, uint64_t now_ns)
{
    uint64_t longest_ns = 0;
    for (uint32_t i = 0; i < streams->worker_count; i++) {
        uint64_t stall_ns = stream_worker_ping(&streams->workers[i], now_ns);
        longest_ns = stall_ns > longest_ns ? stall_ns : longest_ns;
    }
    return longest_ns;
}

// A stalled worker cannot take new addresses, so the replies of DNS wait in their sockets.
int streams_fd(const struct streams *streams)
{
    return streams_find_stalled(streams) ? -1 : names_fd(streams->names);
}

uint64_t streams_follow_servers(struct streams *streams, uint64_t now_ns)
{
    if (now_ns >= streams->states_due_ns) {
        streams->states_due_ns = now_ns + NANOSECONDS_PER_SECOND;
        streams_publish_states(streams);
        ledger_sweep(streams->ledger, streams->placement);
    }
    return min_u64(streams->states_due_ns, streams_follow_names(streams, now_ns));
}

uint64_t streams_turn(struct streams *streams, uint64_t now_ns)
{
    uint64_t due_ns = announce_bans(streams, now_ns);
    due_ns = min_u64(due_ns, streams_keep_cache(streams, now_ns));
    due_ns = min_u64(due_ns, latencies_turn(ledger_latencies(streams->ledger), now_ns));
    due_ns = min_u64(due_ns, filter_services_turn(streams, now_ns));
    return min_u64(due_ns, streams_follow_servers(streams, now_ns));
}

void streams_set_revision(struct streams *streams, uint64_t revision)
{
    stats_set_revision(ledger_stats(streams->ledger), revision);
}

const struct http_routes *streams_routes(const struct streams *streams)
{
    return streams->compiled->routes;
}

const struct tls_certificate *streams_certificate(const struct streams *streams, uint32_t index)
{
    return streams->compiled->certificates[index];
}

uint32_t streams_workers(const struct streams *streams)
{
    return streams->worker_count;
}

uint32_t streams_worker_core(const struct streams *streams, uint32_t worker)
{
    return streams->workers[worker].core;
}

enum error streams_reopen_log(struct streams *streams, char *why)
{
    struct access_file *file;
    enum error error = streams_open_access_log(streams, streams->config, &file, why);
    if (!error)
        access_log_direct(streams->log, file);
    return error;
}
