#include "base/transport/transport.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/containers/link.h"
#include "base/os/clock.h"
#include "base/transport/gather.h"
#include "base/transport/transport_priv.h"

#define TICK_NS         NANOSECONDS_PER_MILLISECOND
#define SUBMISSIONS     2048u
#define COMPLETIONS_MIN 128U

// The longest sleep while a task of transport_soon() waits.
#define SOON_NS NANOSECONDS_PER_MILLISECOND

// Only what a turn takes beyond this is a delay, or steady load would stretch every timeout.
#define TURN_NS        (10 * NANOSECONDS_PER_MILLISECOND)
#define DELAY_MASK     ((1U << 30) - 1)
#define EXTENSIONS_MAX 3U

// Under load a turn waits for this many events, because a wake-up costs more than an event.
#define GATHER_MAX 16u
#define MEASURE_NS (1ull * NANOSECONDS_PER_MILLISECOND)

// A smaller ring loses nothing. It submits more often, and the kernel keeps surplus completions.
static struct ring_options size_ring(const struct transport_options *options)
{
    // A connection receives, sends and ends something, all at once at the worst.
    struct ring_options ring = {.submissions = SUBMISSIONS,
                                .completions = options->connections * 3 + SUBMISSIONS,
                                .serves_network = true};
    // A completion takes 16 bytes, and each eight of them get a submission of 68.
    uint64_t fitting = options->ring_bytes > 0 ? options->ring_bytes / 32 : UINT64_MAX;
    if (fitting >= ring.completions + 4 * SUBMISSIONS)
        return ring;
    for (ring.completions = COMPLETIONS_MIN; ring.completions <= fitting / 2;)
        ring.completions *= 2;
    if (ring.submissions > ring.completions / 8)
        ring.submissions = ring.completions / 8;
    return ring;
}

enum error transport_create(const struct transport_options *options, struct transport **transport,
                            char *why)
{
    struct transport *made = calloc(1, sizeof(*made));
    enum error error = made ? ERROR_NONE : ERROR_NO_MEMORY;
    struct ring_options ring = size_ring(options);
    ring.now_ns = made ? &made->now_ns : NULL;
    if (!error)
        error = sockets_init(made, options->connections);
    if (!error)
        error = pool_init(&made->tls, options->connections, tls_connection_size());
    if (error) {
        snprintf(why, RING_WHY_SIZE, "cannot allocate %u connections", options->connections);
        free(made);
        return error;
    }
    made->now_ns = clock_monotonic_ns();
    descriptor_account_init(&made->descriptors);
    TAILQ_INIT(&made->waiters);
    handshake_queue_init(&made->handshakes);
    timer_wheel_init(&made->timers, TICK_NS, made->now_ns);
    error = ring_create(&ring, &made->ring, why);
    if (error)
        goto destroy;
    error = buffers_create(made->ring, options->memory_bytes, &made->buffers);
    if (error) {
        snprintf(why, RING_WHY_SIZE, "cannot allocate buffers: %s", error_text(error));
        goto destroy;
    }
    *transport = made;
    return ERROR_NONE;

destroy:
    transport_destroy(made);
    return error;
}

void transport_destroy(struct transport *transport)
{
    if (!transport)
        return;
    ring_destroy(transport->ring);
    sockets_destroy(transport);
    tls_connections_destroy(transport);
    listeners_destroy(transport);
    descriptor_account_fini(&transport->descriptors);
    splicer_close(&transport->splicer);
    buffers_destroy(transport->buffers);
    pool_fini(&transport->connections);
    pool_fini(&transport->send_queues);
    pool_fini(&transport->tls);
    free(transport);
}

static void put(struct transport_task *task, struct transport_task **list)
{
    if (task->at)
        return;
    LINK_INSERT(task, list);
}

void transport_later(struct transport *transport, struct transport_task *task)
{
    put(task, &transport->tasks);
}

void transport_soon(struct transport *transport, struct transport_task *task)
{
    put(task, &transport->delayed);
}

void transport_forget(struct transport_task *task)
{
    if (!task->at)
        return;
    LINK_REMOVE(task);
    task->at = NULL;
}

// What the tasks bring about may be done in the next turn, which does not wait then.
static void run_tasks(struct transport_task **list)
{
    struct transport_task *due = *list;
    *list = NULL;
    if (due)
        due->at = &due;
    while (due) {
        struct transport_task *task = due;
        transport_forget(task);
        task->run(task);
    }
}

void transport_run_tasks(struct transport *transport)
{
    transport->unflushed_bytes = 0;
    run_tasks(&transport->tasks);
}

uint32_t transport_limit_window(struct transport *transport, uint32_t window)
{
    uint32_t share = memory_window(buffers_usage(transport->buffers));
    transport->counters.starved += share < window && share < BUFFER_LARGE_SIZE;
    return share < window ? share : window < WINDOW_MIN ? WINDOW_MIN : window;
}

void transport_trim(struct transport *transport)
{
    buffers_trim(transport->buffers);
    pool_trim(&transport->connections);
    pool_trim(&transport->send_queues);
    pool_trim(&transport->tls);
}

static void measure_load(struct transport *transport, uint32_t happened)
{
    uint64_t elapsed_ns = transport->now_ns - transport->measured_ns;
    transport->happened += happened;
    if (elapsed_ns < MEASURE_NS)
        return;
    transport->gather_ns = gather_update(
        &transport->busy_ns,
        (struct gather_load){.elapsed_ns = elapsed_ns,
                             .events = transport->happened,
                             .transfers = buffers_usage(transport->buffers)->transfers,
                             .has_slow_servers = transport->slow_lead > 0});
    transport->slow_lead = 0;
    transport->happened = 0;
    transport->measured_ns = transport->now_ns;
}

void transport_note_server_time(struct transport *transport, uint64_t time_ns)
{
    transport->slow_lead += time_ns >= GATHER_SLOW_SERVER_NS ? 1 : -3;
}

static uint32_t turn_ring(struct transport *transport, uint64_t wait_ns)
{
    if (transport->waiting || transport->tasks || transport->handshakes.count > 0 ||
        sockets_need_results(transport))
        return ring_turn(transport->ring, 0);
    if (transport->gather_ns > 0 && wait_ns > transport->gather_ns) {
        uint32_t happened = ring_gather(transport->ring, GATHER_MAX, transport->gather_ns);
        if (happened > 0)
            return happened;
    }
    return ring_turn(transport->ring, wait_ns);
}

// A user may send again when it gets `sent`, and a request to a server leaves only in
// sockets_ask().
static void flush(struct transport *transport)
{
    transport_run_tasks(transport);
    sockets_report_sent(transport);
    sockets_ask(transport);
    sockets_report_sent(transport);
}

uint32_t transport_turn(struct transport *transport, uint64_t until_ns)
{
    uint64_t due_ns = transport->now_ns + TURN_NS;
    if (clock_coarse_ns() > due_ns)
        transport->delay_ms +=
            (uint32_t)((clock_monotonic_ns() - due_ns) / NANOSECONDS_PER_MILLISECOND);
    uint64_t idle_until_ns = timer_wheel_idle_until_ns(&transport->timers);
    if (idle_until_ns < until_ns)
        until_ns = idle_until_ns;
    // The time since the last look at the clock was spent in the user's calls: microseconds.
    uint64_t wait_ns = until_ns > transport->now_ns ? until_ns - transport->now_ns : 0;
    if (until_ns == UINT64_MAX)
        wait_ns = UINT64_MAX;
    if ((transport->delayed || transport->asking) && wait_ns > SOON_NS)
        wait_ns = SOON_NS;
    if (!TAILQ_EMPTY(&transport->waiters) && wait_ns > DESCRIPTORS_RETRY_NS)
        wait_ns = DESCRIPTORS_RETRY_NS;
    transport_update_account(transport); // the budget may have changed
    transport->calls_back = true;
    uint32_t happened = turn_ring(transport, wait_ns);
    transport->calls_back = false;
    measure_load(transport, happened);
    transport->is_batching = transport->gather_ns > 0 || happened > 2 * RING_QUIET_MAX;
    timer_wheel_advance(&transport->timers, transport->now_ns, transport);
    sockets_turn(transport);
    listeners_turn(transport);
    transport_serve_waiters(transport);
    run_tasks(&transport->delayed);
    flush(transport);
    if (transport->handshakes.count > 0) {
        ring_submit(transport->ring); // this iteration's sends do not wait for the handshakes
        handshake_queue_run(&transport->handshakes, transport->now_ns);
        flush(transport);
    }
    return happened;
}

struct delay_mark transport_mark(const struct transport *transport)
{
    return (struct delay_mark){transport->delay_ms & DELAY_MASK, EXTENSIONS_MAX};
}

bool transport_extend(const struct transport *transport, struct delay_mark *mark,
                      uint64_t *deadline_ns)
{
    if (mark->extensions == 0)
        return false;
    uint32_t delay_ms = (transport->delay_ms - (uint32_t)mark->delay_ms) & DELAY_MASK;
    *deadline_ns += delay_ms * NANOSECONDS_PER_MILLISECOND;
    *mark = (struct delay_mark){transport->delay_ms & DELAY_MASK, (mark->extensions - 1U) & 3U};
    return *deadline_ns > transport->now_ns;
}

void transport_wake(struct transport *transport)
{
    ring_wake(transport->ring);
}

uint64_t transport_now_ns(const struct transport *transport)
{
    return transport->now_ns;
}

struct ring *transport_ring(struct transport *transport)
{
    return transport->ring;
}

struct timer_wheel *transport_timers(struct transport *transport)
{
    return &transport->timers;
}

struct handshake_queue *transport_handshakes(struct transport *transport)
{
    return &transport->handshakes;
}

struct buffers *transport_buffers(struct transport *transport)
{
    return transport->buffers;
}

const struct transport_counters *transport_counters(const struct transport *transport)
{
    return &transport->counters;
}

void transport_count_bytes(struct transport *transport, uint64_t received, uint64_t sent)
{
    transport->counters.received_bytes += received;
    transport->counters.sent_bytes += sent;
}

struct transport_usage transport_usage(const struct transport *transport)
{
    return (struct transport_usage){
        .connections = transport->connections.used,
        .connections_max = transport->connections.capacity,
    };
}

struct transport_address transport_address_of(const struct ip_address *address, uint16_t port)
{
    struct transport_address made = {.size = 0};
    if (ip_is_v4(address)) {
        made.socket.v4 = (struct sockaddr_in){.sin_family = AF_INET, .sin_port = htons(port)};
        memcpy(&made.socket.v4.sin_addr, address->bytes + 12, 4);
        made.size = sizeof(made.socket.v4);
    } else {
        made.socket.v6 = (struct sockaddr_in6){.sin6_family = AF_INET6, .sin6_port = htons(port)};
        memcpy(&made.socket.v6.sin6_addr, address->bytes, 16);
        made.size = sizeof(made.socket.v6);
    }
    return made;
}

struct transport_address transport_address_local(const char *path)
{
    struct transport_address made = {.size = sizeof(made.socket.local)};
    made.socket.local.sun_family = AF_UNIX;
    strncpy(made.socket.local.sun_path, path, sizeof(made.socket.local.sun_path) - 1);
    return made;
}

struct ip_address transport_address_ip(const struct transport_address *address, uint16_t *port)
{
    *port = 0;
    switch (address->socket.any.sa_family) {
    case AF_INET:
        *port = ntohs(address->socket.v4.sin_port);
        return ip_from_v4(&address->socket.v4.sin_addr);
    case AF_INET6: // an IPv4 client of an IPv6 socket has its mapped address, which is ours
        *port = ntohs(address->socket.v6.sin6_port);
        return ip_from_v6(&address->socket.v6.sin6_addr);
    default:
        return (struct ip_address){.bytes = {0}};
    }
}
