#include "dataplane/stream/worker/memory.h"

#include <sys/resource.h>

#include "base/log.h"
#include "dataplane/stream/worker/heap.h"

#define PERIOD_NS (5ULL * NANOSECONDS_PER_SECOND)
// A smaller fall of the load is not worth returning memory.
#define FALL_MIN_BYTES       (1U << 20)
#define FALL_MIN_CONNECTIONS 64U

// Some kernels, such as 6.14, count all rings of a user against the limit. The rest is for lists of
// buffers, for other threads, and for the second process of an upgrade.
uint64_t memory_ring_bytes(uint32_t workers)
{
    struct rlimit limit = {RLIM_INFINITY, RLIM_INFINITY};
    if (setrlimit(RLIMIT_MEMLOCK, &limit) != 0 && getrlimit(RLIMIT_MEMLOCK, &limit) == 0)
        setrlimit(RLIMIT_MEMLOCK, &(struct rlimit){limit.rlim_max, limit.rlim_max});
    return limit.rlim_max / 4 / workers;
}

static void warn_if_short(const struct memory_usage *usage)
{
    static struct log_limit limit = LOG_LIMIT(1, 60 * NANOSECONDS_PER_SECOND);
    if (memory_is_short(usage))
        log_limited(&limit, LOG_WARNING, "a worker uses more than half of stream.memory",
                    LOG_UINT("used_bytes", usage->used_bytes),
                    LOG_UINT("limit_bytes", usage->limit_bytes),
                    LOG_STRING("effect", "transfers slow down, and requests may be refused"),
                    LOG_STRING("remedy", "raise stream.memory"));
}

// Starts the next period at `load`. Returns true if the load has halved, which a steady one never
// does.
static bool end_period(struct load_peaks *peaks, uint64_t load, uint64_t fall_min)
{
    bool has_halved = peaks->before >= 2 * peaks->period + fall_min;
    peaks->before = has_halved ? peaks->period : max_u64(peaks->before, peaks->period);
    peaks->period = load;
    return has_halved;
}

uint64_t memory_watch_run(struct memory_watch *watch, struct transport *transport,
                          struct proxy *proxy)
{
    const struct memory_usage *usage = buffers_usage(transport_buffers(transport));
    uint64_t now_ns = transport_now_ns(transport);
    uint64_t connections = proxy_connections(proxy);
    if (usage->used_bytes > watch->bytes.period || now_ns >= watch->next_ns)
        warn_if_short(usage);
    watch->bytes.period = max_u64(watch->bytes.period, usage->used_bytes);
    watch->connections.period = max_u64(watch->connections.period, connections);
    if (now_ns < watch->next_ns)
        return watch->next_ns;
    bool has_halved = end_period(&watch->bytes, usage->used_bytes, FALL_MIN_BYTES);
    if (end_period(&watch->connections, connections, FALL_MIN_CONNECTIONS) || has_halved) {
        proxy_trim(proxy);
        transport_trim(transport);
        heap_trim();
    }
    return watch->next_ns = now_ns + PERIOD_NS;
}
