// A transport's creation and its event loop. This file drives all layers, and none calls it.
#include <stdio.h>
#include <stdlib.h>

#include "base/transport/gather.h"
#include "base/transport/transport_priv.h"

#define TICK_NS         NANOSECONDS_PER_MILLISECOND
#define SUBMISSIONS     2048u
#define COMPLETIONS_MIN 128U
#define UNLIMITED_BYTES (1ULL << 56)

// The longest sleep while a task of transport_soon() waits.
#define SOON_NS NANOSECONDS_PER_MILLISECOND

// Only what a turn takes beyond this is a delay, or steady load would stretch every timeout.
#define TURN_NS (10 * NANOSECONDS_PER_MILLISECOND)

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
    TAILQ_INIT(&made->waiters[false]);
    TAILQ_INIT(&made->waiters[true]);
    handshake_queue_init(&made->handshakes);
    timer_wheel_init(&made->timers, TICK_NS, made->now_ns);
    error = ring_create(&ring, &made->ring, why);
    if (error)
        goto destroy;
    made->quiet = ring_quiet_sends(made->ring);
    error = buffers_create(made->ring, options->memory_bytes, &made->buffers);
    if (error) {
        snprintf(why, RING_WHY_SIZE, "cannot allocate buffers: %s", error_text(error));
        goto destroy;
    }
    made->holdings.usage = buffers_usage(made->buffers);
    made->holdings.limit_bytes =
        options->connection_bytes ? options->connection_bytes : UNLIMITED_BYTES;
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

void transport_limit_memory(struct transport *transport, uint64_t memory_bytes,
                            uint64_t connection_bytes)
{
    buffers_usage(transport->buffers)->limit_bytes = memory_bytes;
    transport->holdings.limit_bytes = connection_bytes;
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
    if (transport->scheduled || transport->tasks || transport->handshakes.count > 0 ||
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
    if ((transport->delayed || transport->held) && wait_ns > SOON_NS)
        wait_ns = SOON_NS;
    if (!(TAILQ_EMPTY(&transport->waiters[false]) && TAILQ_EMPTY(&transport->waiters[true])) &&
        wait_ns > DESCRIPTORS_RETRY_NS)
        wait_ns = DESCRIPTORS_RETRY_NS;
    transport_update_account(transport); // the budget may have changed
    transport->has_grant = false;
    transport->calls_back = true;
    uint32_t happened = turn_ring(transport, wait_ns);
    transport->calls_back = false;
    measure_load(transport, happened);
    transport->is_batching = transport->gather_ns > 0 || happened > 2 * RING_QUIET_MAX;
    timer_wheel_advance(&transport->timers, transport->now_ns, transport);
    sockets_turn(transport);
    listeners_turn(transport);
    transport_serve_waiters(transport);
    if (transport->delayed)
        tasks_run(&transport->delayed);
    flush(transport);
    if (transport->handshakes.count > 0) {
        ring_submit(transport->ring); // this iteration's sends do not wait for the handshakes
        handshake_queue_run(&transport->handshakes, transport->now_ns);
        flush(transport);
    }
    return happened;
}
