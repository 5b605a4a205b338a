// One stream worker: a thread bound to a core, which turns its transport and does what the proxy
// makes of it. Private to dataplane/stream/worker.
#pragma once

#include <pthread.h>
#include <semaphore.h>
#include <stdatomic.h>

#include "base/os/helper_pool.h"
#include "dataplane/stream/cache/cache.h"
#include "dataplane/stream/proxy/proxy.h"
#include "dataplane/stream/proxy/spread.h"
#include "dataplane/stream/worker/streams.h"

// What a worker adopts between two turns. It owns either one from then on.
struct worker_change {
    struct generation *generation;
    struct backend_set *updates; // a list; only if `generation` is NULL
};

struct stream_worker {
    uint32_t index, core;
    uint64_t memory_bytes, ring_bytes;  // final before its first generation
    _Atomic uint64_t connection_bytes;  // applies from its next generation on
    const struct config_stream *config; // until it has started
    int numa_node;                      // NUMA_NONE: its memory may be anywhere
    unsigned arena;                     // of its heap
    pthread_t thread;
    struct transport *transport;
    struct proxy *proxy;
    struct spread_worker *spread; // borrowed, or NULL
    struct bans *bans;            // borrowed, or NULL
    _Atomic bool bans_changed;    // set by the main thread, cleared by the worker
    _Atomic bool servers_changed; // set by the main thread, cleared by the worker
    _Atomic bool resets;          // set by the main thread; until cleared, the worker owns `reset`
    struct {
        char backend[CONFIG_NAME_SIZE];
        char server[CONFIG_NAME_SIZE]; // empty: all
        uint64_t count;
    } reset;
    struct http_cache *node_cache; // borrowed until it has drained; NULL: there is none
    struct cache_worker *cache;
    struct helper_inbox helpers;
    _Atomic bool asked;              // for `page`, which is the worker's until it clears this
    struct proxy_page page;          // else the main thread's
    struct stream_counters counters; // its slots
    struct worker_change next;
    _Atomic bool has_next;        // set by the main thread, cleared once it is adopted
    _Atomic uint64_t stop_ns;     // writer: the main thread; 0, or the deadline of a stop
    _Atomic bool node_drained;    // writer: the main thread
    _Atomic bool retires;         // writer: the main thread; see streams_retire()
    _Atomic bool awaits_takeover; // writer: the main thread; the predecessor still serves
    _Atomic bool is_idle;         // writer: the worker; it has retired and has no connection
    _Atomic bool pinged;          // set by the main thread, cleared by the worker
    uint64_t pinged_ns;           // the main thread's own
    sem_t done;                   // started; to stop: may end
    sem_t drained;                // it has served its last request
    enum error error;             // of starting
    char why[ERRBUF_SIZE];
};

// Starts the thread and waits until it has all it needs. On an error there is no thread.
// A worker with STREAMS_ANY_CORE runs on `cpus`.
enum error stream_worker_start(struct stream_worker *worker, cpu_set_t cpus);
// Makes the worker finish its requests. It posts `drained` after them, or after the timeout.
void stream_worker_drain(struct stream_worker *worker, uint64_t timeout_ns);
void stream_worker_stop(struct stream_worker *worker);

// Fills worker->page from its position on. ERROR_TIMEOUT: the worker does not answer.
enum error stream_worker_show(struct stream_worker *worker);

// Runs proxy_reset_connections(), and adds its result to `*count`. ERROR_TIMEOUT.
enum error stream_worker_reset(struct stream_worker *worker, const char *backend,
                               const char *server, uint64_t *count);

// Returns how long the last ping has been unanswered. If it was answered, sends another.
uint64_t stream_worker_ping(struct stream_worker *worker, uint64_t now_ns);

// Makes the caller allocate from the worker's heap and NUMA node. In one heap, the small objects of
// different workers would share cache lines. The first returns the argument for the second.
unsigned stream_worker_enter_heap(const struct stream_worker *worker);
void stream_worker_leave_heap(const struct stream_worker *worker, unsigned own_arena);

// Gives the worker a change. It must get no other before it has adopted this one.
void stream_worker_adopt(struct stream_worker *worker, struct worker_change change);
// Waits for that until the monotonic time `until_ns`. A stalled worker adopts when it continues.
void stream_worker_await_adoption(const struct stream_worker *worker, uint64_t until_ns);
bool stream_worker_has_adopted(const struct stream_worker *worker);
