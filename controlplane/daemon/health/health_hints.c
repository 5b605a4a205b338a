// What the data plane's workers see of servers by themselves: when one of them gives up on a server
// for a while (docs/topics/resilience.md), or a pool's member refuses a connection, it is checked
// at once. Read from the statistics segments, which costs the workers nothing.
#include <stdio.h>
#include <stdlib.h>

#include "base/os/clock.h"
#include "controlplane/daemon/health/health_priv.h"

#define LOOK_NS   (200ull * NANOSECONDS_PER_MILLISECOND)
#define HINTS_MAX 16u // by a signal in a look; each of them walks all servers

// Counters whose two labels name a pool or backend, and one of its own.
static const char *const signals[HEALTH_SIGNALS] = {
    "weir_server_ejections_total",
    "weir_server_breaker_openings_total",
    "weir_member_refusals_total",
};

struct source {
    const struct stats_reader *reader;
    size_t family;
};

static bool find_source(const struct plane_view *plane, const char *name, struct source *source)
{
    for (uint32_t i = 0; plane->segments && i < plane->segments->count; i++) {
        source->reader = plane->segments->readers[i];
        if (stats_reader_find(source->reader, name, &source->family) == ERROR_NONE)
            return true;
    }
    return false;
}

static void hint(struct health *health, const struct source *source, uint32_t instance)
{
    char label[STATS_LABEL_SIZE], pool[CONFIG_NAME_SIZE], member[CONFIG_NAME_SIZE];
    if (stats_reader_label(source->reader, source->family, instance, label) &&
        sscanf(label, "%*[a-z]=\"%63[^\"]\",%*[a-z]=\"%63[^\"]\"", pool, member) == 2)
        targets_hint(health->targets, pool, member, health->now_ns);
}

static void begin(struct health_signal *signal, const struct source *source)
{
    char label[STATS_LABEL_SIZE];
    uint32_t used = stats_reader_family(source->reader, source->family).capacity;
    while (used > 0 && !stats_reader_label(source->reader, source->family, used - 1, label))
        used--;
    signal->seen = calloc(used + 1, sizeof(*signal->seen));
    signal->count = signal->seen ? used : 0;
    for (uint32_t i = 0; i < signal->count; i++)
        signal->seen[i] = stats_reader_sum(source->reader, source->family, i);
}

void health_hints_begin(struct health *health, const struct plane_view *plane)
{
    struct source source;
    uint32_t checked;
    health_hints_end(health);
    targets_all(health->targets, &checked);
    health->look_ns = checked > 0 ? 0 : UINT64_MAX;
    for (size_t i = 0; checked > 0 && i < HEALTH_SIGNALS; i++) {
        if (find_source(plane, signals[i], &source))
            begin(&health->signals[i], &source);
    }
}

void health_hints_end(struct health *health)
{
    for (size_t i = 0; i < HEALTH_SIGNALS; i++) {
        free(health->signals[i].seen);
        health->signals[i] = (struct health_signal){.seen = NULL};
    }
}

// It goes on where it stopped: some that fail all the time must not hide the others.
static void look(struct health *health, struct health_signal *signal, const struct source *source)
{
    for (uint32_t i = 0, hints = 0; i < signal->count && hints < HINTS_MAX; i++) {
        uint32_t at = signal->at = (signal->at + 1) % signal->count;
        uint64_t now = stats_reader_sum(source->reader, source->family, at);
        if (now > signal->seen[at]) {
            hint(health, source, at);
            hints++;
        }
        signal->seen[at] = now;
    }
}

uint64_t health_hints_look(struct health *health, const struct plane_view *plane)
{
    struct source source;
    if (health->now_ns < health->look_ns)
        return health->look_ns;
    for (size_t i = 0; i < HEALTH_SIGNALS; i++) {
        if (find_source(plane, signals[i], &source))
            look(health, &health->signals[i], &source);
    }
    health->look_ns = health->now_ns + LOOK_NS;
    return health->look_ns;
}

uint64_t health_dropped_replies(const struct health *health, uint16_t id)
{
    const struct plane_view plane = plane_view(health->options.plane);
    struct source source;
    if (!find_source(&plane, "weir_member_check_drops_total", &source) ||
        id >= stats_reader_family(source.reader, source.family).capacity)
        return 0;
    return stats_reader_sum(source.reader, source.family, id);
}
