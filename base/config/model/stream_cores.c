#include "base/config/model/stream_cores.h"

#include "base/config/model/memory_budget.h"
#include "base/number.h"

// A worker needs this much for all streams of an HTTP/2 connection.
#define SHARE_MIN_BYTES (32ULL << 20)

static void take_cpus(struct stream_cores *cores, const cpu_set_t *set, uint32_t limit)
{
    for (uint32_t cpu = 0; cpu < CPU_SETSIZE && cores->count < limit; cpu++) {
        if (CPU_ISSET(cpu, set))
            cores->cpus[cores->count++] = cpu;
    }
}

static void limit_workers(struct stream_cores *cores, uint64_t workers, const char *limit)
{
    if (cores->count <= MAX(workers, 1))
        return;
    cores->count = (uint32_t)MAX(workers, 1);
    cores->limit = limit;
}

struct stream_cores config_stream_cores(const struct config *config, const cpu_set_t *allowed,
                                        uint32_t cpu_quota, uint64_t host_bytes)
{
    struct stream_cores cores = {.count = config->stream.core_count,
                                 .available = *allowed,
                                 .memory_bytes = config->stream.memory_bytes};
    const uint64_t total_bytes = memory_budget_divide(host_bytes).stream_bytes;
    for (uint32_t i = 0; i < cores.count; i++)
        cores.cpus[i] = config->stream.cores[i];
    if (cores.count == 0 && config_has_stream(config)) {
        for (uint32_t i = 0; i < config->node.core_count; i++)
            CPU_CLR(config->node.cores[i], &cores.available);
        take_cpus(&cores, &cores.available, CONFIG_STREAM_CORES_MAX);
        take_cpus(&cores, allowed, 1);
        limit_workers(&cores, cpu_quota - MIN(cpu_quota, config->node.core_count), "CPU quota");
        if (cores.memory_bytes == 0)
            limit_workers(&cores, total_bytes / SHARE_MIN_BYTES, "memory");
    }
    if (cores.count > 0 && cores.memory_bytes == 0) {
        uint64_t share_bytes = MAX(total_bytes / cores.count, SHARE_MIN_BYTES);
        cores.memory_bytes = MIN(share_bytes, MIN(total_bytes, CONFIG_STREAM_BYTES_MAX));
    }
    return cores;
}
