// scaling_bench [MILLISECONDS]: compares two threads on two CPUs with one thread on one CPU.
//
// The threads call what a worker calls, so no load generator needs a CPU. They omit the private
// work of a request, and thus meet at shared data more often than workers do. The row `control`
// shares nothing, and shows what the machine allows. Each row is the median of its rounds.
#include <err.h>
#include <pthread.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/config/config.h"
#include "base/os/clock.h"
#include "base/transport/tls/tls.h"
#include "base/transport/tls/tls_worker.h"
#include "bench/cache_client.h"
#include "dataplane/stream/observe/access_log.h"

#define THREADS 2U
#define ROUNDS  9U

// ACME never runs here, so the listener has its self-signed placeholder.
static const char settings[] =
    "stream: {access-log: {path: /dev/null}}\n"
    "acme: {email: ops@example.com}\n"
    "certificates: [{name: scaling-bench, acme: {domains: [example.com]}}]\n"
    "listeners: [{name: web, address: ':443', tls: on}]\n"
    "routes: [{name: all, respond: {status: 200}}]\n";

struct worker {
    _Alignas(128) pthread_t thread;
    uint32_t index, connected;
    struct transport *transport;
    struct client client;
    struct worker_counts counts;
    uint64_t misses;
    double rate;
};

static const struct row {
    const char *name;
    uint64_t (*step)(struct worker *worker); // returns the number of operations
} *row;

static struct worker workers[THREADS];
static size_t cpus[THREADS];
static uint64_t period_ns;
static struct config *config;
static struct tls_context *server_tls, *client_tls;
static struct cache_store *store;
static struct access_log *access_log;

static uint64_t hash_keys(struct worker *worker)
{
    for (uint32_t i = 0; i < REQUESTS; i++)
        query_for(&worker->client, i);
    return REQUESTS;
}

static void connected(struct connection *connection)
{
    ((struct worker *)connection->context)->connected++;
}

static void sent(struct connection *connection)
{
}

static void failed(struct connection *connection, enum connection_fault fault)
{
    errx(1, "a handshake has failed");
}

// Runs both ends of a full handshake.
static uint64_t shake_hands(struct worker *worker)
{
    static const struct connection_user user = {
        .connected = connected, .sent = sent, .failed = failed};
    struct transport *transport = worker->transport;
    int fds[2];
    CHECK(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, fds) == 0);
    struct connection *accepted = transport_adopt(transport, fds[0]);
    struct connection *dialed = transport_adopt(transport, fds[1]);
    CHECK(accepted && dialed);
    struct connection *server = tls_accept(transport, server_tls, accepted, 0);
    struct connection *client = tls_connect(transport, client_tls, dialed, "example.com");
    CHECK(server && client);
    connection_use(server, &user, worker);
    connection_use(client, &user, worker);
    dialed->user->connected(dialed);
    for (worker->connected = 0; worker->connected < 2;)
        transport_turn(transport, 0);
    connection_close(server, true);
    connection_close(client, true);
    return 1;
}

static uint64_t hit_one_object(struct worker *worker)
{
    struct random random = random_from_seed(1);
    hits(&worker->client, &random, 1);
    return REQUESTS;
}

static uint64_t store_objects(struct worker *worker)
{
    for (uint32_t i = 0; i < REQUESTS; i++) {
        miss(&worker->client, (++worker->misses * THREADS) + worker->index, 1024);
        cache_thread_poll(worker->client.thread);
    }
    return REQUESTS;
}

// Some private work per line keeps the queue from overflowing, which would cap each thread's rate.
static uint64_t log_request(struct worker *worker)
{
    const struct stream_counters counters = {.worker = &worker->counts,
                                             .log = access_log_inbox(access_log, worker->index)};
    const struct access_facts facts = {.ended_ns = clock_monotonic_ns(), .status = 200};
    const struct span texts[ACCESS_TEXTS] = {[ACCESS_TARGET] = span_of_string(URL)};
    for (uint32_t i = 0; i < 64; i++)
        query_for(&worker->client, i);
    uint64_t before = worker->counts.log_records;
    access_log_put(&counters, &facts, texts);
    return worker->counts.log_records - before;
}

static void use_cpus(uint32_t first, uint32_t count)
{
    cpu_set_t set = {0};
    for (uint32_t i = first; i < first + count; i++)
        CPU_SET(cpus[i], &set);
    CHECK(sched_setaffinity(0, sizeof(set), &set) == 0);
}

static double run_for(struct worker *worker, uint64_t time_ns)
{
    uint64_t began_ns = clock_monotonic_ns(), elapsed_ns = 0, done = 0;
    for (; elapsed_ns < time_ns; elapsed_ns = clock_monotonic_ns() - began_ns)
        done += row->step(worker);
    return (double)done * 1e9 / (double)elapsed_ns;
}

static void *work(void *argument)
{
    struct worker *worker = argument;
    const struct transport_options options = {.connections = 256, .memory_bytes = 32U << 20};
    char errbuf[1024];
    use_cpus(worker->index, 1);
    if (transport_create(&options, &worker->transport, errbuf))
        errx(1, "%s", errbuf);
    tls_worker_start(worker->transport, worker->index);
    attach(&worker->client, store, 1);
    run_for(worker, period_ns / 8);
    worker->rate = run_for(worker, period_ns);
    run_for(worker, period_ns / 8); // the other thread may have started later
    cache_thread_detach(worker->client.thread);
    tls_worker_stop();
    transport_destroy(worker->transport);
    return NULL;
}

// Returns operations per second.
static double measure(uint32_t threads)
{
    struct worker_counts counts = {0};
    struct access_file *file;
    char errbuf[ERRBUF_SIZE];
    use_cpus(0, threads); // for the log's thread
    CHECK(!access_log_create(THREADS, &counts, &access_log));
    CHECK(!access_file_open(&config->stream.access_log, NULL, -1, &file, errbuf));
    access_log_direct(access_log, file);
    for (uint32_t i = 0; i < threads; i++) {
        workers[i].index = i;
        CHECK(pthread_create(&workers[i].thread, NULL, work, &workers[i]) == 0);
    }
    double rate = 0;
    for (uint32_t i = 0; i < threads; i++) {
        CHECK(pthread_join(workers[i].thread, NULL) == 0);
        rate += workers[i].rate;
    }
    access_log_destroy(access_log);
    return rate;
}

static void set_up(void)
{
    cpu_set_t allowed;
    if (sched_getaffinity(0, sizeof(allowed), &allowed) != 0 || CPU_COUNT(&allowed) < 2)
        errx(77, "two CPUs are needed");
    for (size_t cpu = 0, found = 0; found < THREADS; cpu++) {
        if (CPU_ISSET(cpu, &allowed))
            cpus[found++] = cpu;
    }
    struct config_problems problems;
    const struct tls_client_options client = {.skips_verification = true};
    const struct cache_store_options cache = {.memory = MEMORY, .threads = THREADS + 1};
    char errbuf[ERRBUF_SIZE];
    tls_workers_prepare(THREADS);
    CHECK(!config_read_text(span_of_string(settings), &config, &problems));
    if (tls_context_create(config, config->listeners, &server_tls, errbuf) ||
        tls_context_create_client(&client, &client_tls, errbuf))
        errx(1, "%s", errbuf);
    CHECK(!cache_store_create(&cache, &store));
    attach(&workers->client, store, 1);
    while (workers->misses < MEMORY / 1024) // from then on, each miss evicts an object
        store_objects(workers);
    miss(&workers->client, 0, 1024);
    cache_thread_detach(workers->client.thread);
}

static int compare_first(const void *a, const void *b)
{
    return (*(const double *)a > *(const double *)b) - (*(const double *)a < *(const double *)b);
}

int main(int argc, char **argv)
{
    static const struct row rows[] = {{"control", hash_keys},  {"handshake", shake_hands},
                                      {"hit", hit_one_object}, {"miss", store_objects},
                                      {"log", log_request},    {0}};
    period_ns = (argc > 1 ? strtoull(argv[1], NULL, 10) : 400) * NANOSECONDS_PER_MILLISECOND;
    if (period_ns == 0)
        errx(2, "usage: scaling_bench [MILLISECONDS]");
    set_up();
    for (row = rows; row->name; row++) {
        struct {
            double ratio, one;
        } rounds[ROUNDS];
        for (uint32_t i = 0; i < ROUNDS; i++) {
            rounds[i].one = measure(1);
            rounds[i].ratio = measure(THREADS) / rounds[i].one;
        }
        qsort(rounds, ROUNDS, sizeof(rounds[0]), compare_first);
        printf("%-10s one thread: %9.0f/s, two: %.2f times that (%.2f to %.2f)\n", row->name,
               rounds[ROUNDS / 2].one, rounds[ROUNDS / 2].ratio, rounds[0].ratio,
               rounds[ROUNDS - 1].ratio);
    }
    printf("log lines lost: %zu\n", workers[0].counts.log_lost + workers[1].counts.log_lost);
    return 0;
}
