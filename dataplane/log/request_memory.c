// The memory into which a Kafka request arrives, unless it comes in one piece. The log's thread.
#include <stdlib.h>

#include "base/log.h"
#include "base/os/clock.h"
#include "dataplane/log/clients_priv.h"

#define RECEIVE_SHARE 2U     // requests take half as much as log.memory
#define EXPRESS_SHARE 8U     // 1/8 of the requests' memory is only for fast clients
#define PROBE_SHARE   4U     // probes can add 1/4 to it
#define PROBE_SIZE    65536U // bytes that a fast client sends within PROBE_NS
#define PROBE_NS      (250ULL * NANOSECONDS_PER_MILLISECOND)

_Static_assert(PROBE_SIZE <= BUFFER_LARGE_SIZE, "a request is larger than its probe");

static void free_probe(struct ask *ask)
{
    ask->clients->probing -= PROBE_SIZE;
    free(ask->probe);
    ask->probe = NULL;
}

void request_memory_release(struct ask *ask)
{
    struct clients *clients = ask->clients;
    if (ask->intake) {
        intake_destroy(ask->intake, &clients->spare_intake);
        *ask->pool -= ask->size;
    }
    if (ask->probe)
        free_probe(ask);
    if (ask->buffer)
        buffer_release(buffers_of(clients), ask->buffer);
    ask->intake = NULL;
    ask->buffer = NULL;
}

static uint64_t age_ns(const struct ask *ask)
{
    return transport_now_ns(ask->clients->options.transport) - ask->began_ns;
}

static bool open_intake(struct ask *ask, uint64_t *pool, uint64_t limit)
{
    if (*pool + ask->size > limit ||
        !(ask->intake =
              intake_create(ask->clients->options.store, ask->size, &ask->clients->spare_intake)))
        return false;
    ask->pool = pool;
    *pool += ask->size;
    ask->bytes = ask->intake->bytes;
    for (uint32_t at = 0, size; ask->probe && at < ask->got; at += size) {
        struct iovec place = intake_place(ask->intake);
        size = ask->got - at < place.iov_len ? ask->got - at : (uint32_t)place.iov_len;
        memcpy(place.iov_base, ask->probe + at, size);
        intake_advance(ask->intake, size);
    }
    if (ask->probe)
        free_probe(ask);
    return true;
}

// Large requests cannot hold up those that fit into a buffer, nor slow clients fast ones. When the
// common pool is used up, a probe times the request's first bytes. An intake never waits for more
// of a pool, so the pools always drain.
bool request_memory_reserve(struct ask *ask)
{
    static struct log_limit limit = LOG_LIMIT(1, 60ULL * NANOSECONDS_PER_SECOND);
    struct clients *clients = ask->clients;
    // Appending the received batches may need memory too.
    uint64_t share = partitions_memory(clients->options.store->partitions).size / RECEIVE_SHARE;
    if (open_intake(ask, &clients->receiving, share - share / EXPRESS_SHARE))
        return true;
    if (ask->size <= BUFFER_LARGE_SIZE) {
        if (!memory_is_short(buffers_usage(buffers_of(clients))))
            ask->buffer = buffer_create(buffers_of(clients), ask->size);
        ask->bytes = ask->buffer ? ask->buffer->data : NULL;
    } else if (!ask->probe && !ask->has_waited && clients->probing < share / PROBE_SHARE) {
        ask->bytes = ask->probe = malloc(PROBE_SIZE);
        clients->probing += ask->probe ? PROBE_SIZE : 0;
    }
    if (ask->bytes ||
        (ask->client->is_fast && open_intake(ask, &clients->express, share / EXPRESS_SHARE)))
        return true;
    if (ask->has_waited && age_ns(ask) > NANOSECONDS_PER_SECOND)
        log_limited(
            &limit, LOG_WARNING, "Kafka requests wait for memory that other producers hold",
            LOG_STRING("remedy", "raise log.memory, or lower the request size of slow producers"));
    ask->has_waited = true;
    return false;
}

struct iovec request_memory_place(const struct ask *ask)
{
    if (ask->probe)
        return (struct iovec){ask->probe + ask->got, PROBE_SIZE - ask->got};
    return ask->intake ? intake_place(ask->intake)
                       : (struct iovec){ask->bytes + ask->got, ask->size - ask->got};
}

void request_memory_advance(struct ask *ask, uint32_t size)
{
    if (ask->got < PROBE_SIZE && ask->got + size >= PROBE_SIZE && !ask->has_waited)
        ask->client->is_fast = age_ns(ask) < PROBE_NS;
    ask->got += size;
    if (ask->probe && ask->got == PROBE_SIZE)
        ask->bytes = NULL; // the next byte needs a new reservation
    if (ask->intake)
        intake_advance(ask->intake, size);
}
