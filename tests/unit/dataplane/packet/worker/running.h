// A packet plane from a configuration text, with all its workers on one CPU. One per process.
#pragma once

#include "tests/test.h"

#include <sched.h>
#include <string.h>
#include <unistd.h>

#include "base/config/config.h"
#include "base/log.h"
#include "base/os/clock.h"
#include "dataplane/packet/worker/plane_priv.h"
#include "tests/read_config.h"

static struct config *config;
static struct plane *plane;
static uint64_t skipped_ns; // the test has advanced the main thread's clock by this much

static inline void running_start(const char *text)
{
    config = read_config(text);
    uint32_t core = (uint32_t)sched_getcpu();
    for (uint32_t i = 0; i < config->node.core_count; i++)
        config->node.cores[i] = core;
    char why[ERRBUF_SIZE];
    log_configure(LOG_ERROR, false, STDERR_FILENO);
    if (plane_create(config, NULL, NULL, &plane, why))
        fail_msg("%s", why);
}

static inline void running_stop(void)
{
    plane_destroy(plane);
    config_destroy(config);
}

static inline uint64_t running_sum(enum counter family, uint32_t instance)
{
    return stats_reader_sum(plane->reader, family, instance);
}

static inline void running_turn(void)
{
    plane_turn(plane, clock_monotonic_ns() + skipped_ns);
    usleep(1000);
}

#define AWAIT(condition)                                                               \
    do {                                                                               \
        uint64_t deadline_ns = clock_monotonic_ns() + 100ull * NANOSECONDS_PER_SECOND; \
        while (!(condition)) {                                                         \
            if (clock_monotonic_ns() > deadline_ns)                                    \
                fail_msg("timed out: %s", #condition);                                 \
            running_turn();                                                            \
        }                                                                              \
    } while (0)
