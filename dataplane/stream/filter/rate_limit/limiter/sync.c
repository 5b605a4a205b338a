// The thread that exchanges counts with the store, and its interface to the main thread.
#include <errno.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/containers/mailbox.h"
#include "base/os/scheduling.h"
#include "base/os/shortage.h"
#include "dataplane/stream/filter/rate_limit/limiter/sync_priv.h"

#define FLUSH_NS (500 * NANOSECONDS_PER_MILLISECOND) // for the last counts, at a stop

_Static_assert(ERRBUF_SIZE >= RING_WHY_SIZE, "errors of the transport are passed on");

static void flush(struct store_session *session)
{
    uint64_t until_ns = clock_monotonic_ns() + FLUSH_NS;
    while (session->sync->status.state == LIMIT_SYNC_UP && clock_monotonic_ns() < until_ns) {
        store_session_step(session, true);
        if (session->pending.count + session->batch_count == 0)
            return;
        transport_turn(session->connection.transport, clock_monotonic_ns() + SYNC_TICK_NS);
    }
}

static void serve(struct store_session *session)
{
    struct limit_sync *sync = session->sync;
    while (!atomic_load(&sync->stop)) {
        struct rate_limits *next = atomic_exchange(&sync->next, NULL);
        if (next)
            store_session_adopt(session, next);
        if (session->limits)
            store_session_step(session, false);
        transport_turn(sync->transport,
                       session->limits ? clock_monotonic_ns() + SYNC_TICK_NS : UINT64_MAX);
    }
    flush(session);
    store_connection_reset(&session->connection);
    rate_limits_release(session->limits);
}

static void *run(void *argument)
{
    scheduling_become_background("weir-limit-sync");
    struct limit_sync *sync = argument;
    struct store_connection *connection = &sync->session->connection;
    // Connections that are being closed keep their places for a moment.
    const struct transport_options options = {.connections = 16, .memory_bytes = 4U << 20};
    enum error error = transport_create(&options, &sync->transport, sync->start_errbuf);
    if (!error)
        error = resolver_create(&connection->resolver, sync->start_errbuf, ERRBUF_SIZE);
    connection->transport = sync->transport;
    sync->start_error = error;
    sem_post(&sync->started);
    if (!error)
        serve(sync->session);
    resolver_destroy(connection->resolver);
    pthread_mutex_lock(&sync->lock); // see limit_sync_destroy()
    transport_destroy(sync->transport);
    sync->transport = NULL;
    pthread_mutex_unlock(&sync->lock);
    return NULL;
}

enum error limit_sync_prepare(struct limit_sync *sync, const struct config *config, char *errbuf)
{
    if (sync->session || !config_has_limit_store(config))
        return ERROR_NONE;
    struct store_session *session = calloc(1, sizeof(*session));
    if (session)
        store_session_init(session, sync);
    sync->session = session;
    sync->start_errbuf = errbuf;
    if (session && thread_start(&sync->thread, run, sync)) {
        TEMP_FAILURE_RETRY(sem_wait(&sync->started));
        if (!sync->start_error)
            return ERROR_NONE;
        pthread_join(sync->thread, NULL);
    } else {
        sync->start_error = error_explain(errbuf, ERRBUF_SIZE, ERROR_SYSTEM,
                                          "cannot start the thread of the rate-limit store");
    }
    free(session);
    sync->session = NULL;
    return sync->start_error;
}

void limit_sync_commit(struct limit_sync *sync, struct rate_limits *limits)
{
    if (!sync->session)
        return;
    for (size_t family = sync->family; family < sync->family + LIMIT_STORE_METRICS; family++)
        stats_set_label(sync->stats, family, 0, limits->store.config ? "plane=\"stream\"" : "");
    intern_acquire(&limits->references);
    rate_limits_release(atomic_exchange(&sync->next, limits));
    transport_wake(sync->transport);
}

enum error limit_sync_create(uint32_t workers, struct stats *stats, size_t family,
                             struct limit_sync **sync)
{
    struct limit_sync *made = calloc(1, sizeof(*made) + ((workers + 1) * sizeof(struct mailbox *)));
    if (!made)
        return ERROR_NO_MEMORY;
    made->stats = stats;
    made->family = family;
    made->workers = workers;
    pthread_mutex_init(&made->lock, NULL);
    sem_init(&made->started, 0, 0);
    enum error error = ERROR_NONE;
    for (uint32_t i = 0; !error && i <= workers; i++)
        error = mailbox_create(SYNC_INBOX_SLOTS, sizeof(struct store_report), &made->inboxes[i]);
    if (error)
        limit_sync_destroy(made);
    else
        *sync = made;
    return error;
}

void limit_sync_destroy(struct limit_sync *sync)
{
    if (!sync)
        return;
    if (sync->session) {
        // The lock keeps the thread from destroying its transport before it has been woken.
        pthread_mutex_lock(&sync->lock);
        atomic_store(&sync->stop, true);
        transport_wake(sync->transport);
        pthread_mutex_unlock(&sync->lock);
        pthread_join(sync->thread, NULL);
    }
    rate_limits_release(atomic_load(&sync->next));
    for (uint32_t i = 0; i <= sync->workers; i++)
        mailbox_destroy(sync->inboxes[i]);
    sem_destroy(&sync->started);
    pthread_mutex_destroy(&sync->lock);
    free(sync->session);
    free(sync);
}

struct mailbox *limit_sync_inbox(struct limit_sync *sync, uint32_t worker)
{
    CHECK(worker < sync->workers);
    return sync->inboxes[worker];
}

bool limit_sync_reset(struct limit_sync *sync, const struct rate_limits *limits, uint32_t index,
                      uint64_t id)
{
    const struct store_report report = {
        .id = id, .time_ns = clock_monotonic_ns(), .tag = limits->items[index].tag, .reset = true};
    return !report.tag || mailbox_send(sync->inboxes[sync->workers], &report);
}

struct limit_sync_status limit_sync_status(struct limit_sync *sync)
{
    pthread_mutex_lock(&sync->lock);
    struct limit_sync_status status = sync->status;
    pthread_mutex_unlock(&sync->lock);
    return status;
}
