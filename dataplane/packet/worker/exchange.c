#include "dataplane/packet/worker/exchange.h"

#include "base/log.h"
#include "dataplane/packet/worker/plane_priv.h"

_Static_assert(EXCHANGE_REASONS == COUNTERS_SYNC_REASONS, "each reason has a slot");

#define GUEST_NS (10 * NANOSECONDS_PER_SECOND)

struct sync_plane exchange_describe(struct plane *plane)
{
    const uint64_t flows = (uint64_t)plane->config->node.flows.per_worker * plane->worker_count;
    struct sync_plane described = {.worker_count = plane->worker_count,
                                   .flows_max = (uint32_t)RTE_MIN(flows, (uint64_t)UINT32_MAX / 4),
                                   .owner_key = plane->keys.owner,
                                   .tables = &plane->tables,
                                   .guests = &plane->guests};
    for (uint32_t i = 0; i < plane->worker_count; i++)
        described.workers[i] = plane->workers[i]->stage.flow_sync;
    return described;
}

void exchange_set_orders(struct plane *plane, struct sync_orders orders)
{
    uint64_t word;
    _Static_assert(sizeof(orders) == sizeof(word), "the orders change at once");
    memcpy(&word, &orders, sizeof(word));
    // Every worker reads this cache line in each iteration.
    if (atomic_load_explicit(&plane->shared.sync_orders, memory_order_relaxed) != word)
        atomic_store_explicit(&plane->shared.sync_orders, word, memory_order_relaxed);
}

void exchange_publish_guests(struct plane *plane)
{
    error_buffer why;
    plane->guests_until_ns = clock_monotonic_ns() + GUEST_NS;
    if (plane_publish(plane, plane->config, plane->tables->revision, why))
        log_warning("cannot add the removed servers that imported flows need",
                    LOG_STRING("why", why));
}

struct exchange_counters exchange_counters(struct plane *plane,
                                           const char *const reasons[static EXCHANGE_REASONS])
{
    char label[STATS_LABEL_SIZE];
    for (uint32_t i = 0; i < EXCHANGE_REASONS; i++) {
        (void)snprintf(label, sizeof(label), "reason=\"%s\"", reasons[i]);
        stats_set_label(plane->stats, COUNTER_SYNC_REJECTED, i, label);
    }
    const struct counters *counters = &plane->counters;
    return (struct exchange_counters){.peers = counters->sync_peers,
                                      .synchronized = counters->sync_synchronized,
                                      .sent = counters->sync_sent,
                                      .skipped = counters->sync_skipped,
                                      .rejected = counters->sync_rejected,
                                      .missing = counters->sync_missing};
}

void exchange_label_peer(struct plane *plane, uint32_t slot, const char *peer)
{
    char label[STATS_LABEL_SIZE] = "";
    if (peer)
        (void)snprintf(label, sizeof(label), "peer=\"%s\"", peer);
    stats_set_label(plane->stats, COUNTER_SYNC_MISSING, slot, label);
}

struct exchange_totals exchange_totals(const struct plane *plane)
{
    struct exchange_totals totals = {.skipped = *plane->counters.sync_skipped,
                                     .unmatched = *plane->counters.sync_skipped};
    for (uint32_t i = 0; i < plane->worker_count; i++) {
        const struct counters *counters = &plane->workers[i]->stage.counters;
        const struct flow_sync *sync = plane->workers[i]->stage.flow_sync;
        totals.unmatched += __atomic_load_n(&sync->unmatched, __ATOMIC_RELAXED);
        totals.no_room += __atomic_load_n(&sync->no_room, __ATOMIC_RELAXED);
        totals.applied += __atomic_load_n(counters->sync_applied, __ATOMIC_RELAXED);
        totals.skipped += __atomic_load_n(counters->sync_skipped, __ATOMIC_RELAXED);
        totals.queries += __atomic_load_n(counters->sync_queries, __ATOMIC_RELAXED);
    }
    for (uint32_t slot = 1; slot < plane->tables->service_limit; slot++)
        totals.flows += stats_reader_sum(plane->reader, COUNTER_VIP_FLOWS, slot);
    return totals;
}
