// Adds up the workers' reports by key, so that a batch names each key once.
#include "dataplane/stream/filter/rate_limit/limiter/store_priv.h"

// Resets may use the last places, so that a long outage does not lose them.
#define RESERVED_FOR_RESETS 1024U

static uint32_t *chain_of(struct store_pending *pending, const struct store_report *report)
{
    return &pending->heads[fold_word(pending->salt, report->id) % STORE_PENDING_MAX];
}

static void combine(struct store_report *known, const struct store_report *report)
{
    bool is_newer = report->time_ns >= known->time_ns;
    struct store_report older = is_newer ? *known : *report;
    struct store_report newer = is_newer ? *report : *known;
    older.units = min_u64((uint64_t)older.units + newer.units, STORE_UNITS_MAX) & STORE_UNITS_MAX;
    *known = newer.reset ? newer : older;
}

struct store_report *store_pending_find(struct store_pending *pending,
                                        const struct store_report *report)
{
    for (uint32_t link = *chain_of(pending, report); link; link = pending->links[link - 1]) {
        struct store_report *known = &pending->ring[link - 1];
        if (known->id == report->id && known->tag == report->tag)
            return known;
    }
    return NULL;
}

bool store_pending_add(struct store_pending *pending, const struct store_report *report)
{
    struct store_report *known = store_pending_find(pending, report);
    if (known) {
        combine(known, report);
        return true;
    }
    if (pending->count >= STORE_PENDING_MAX - (report->reset ? 0 : RESERVED_FOR_RESETS))
        return false;
    uint32_t *head = chain_of(pending, report);
    uint32_t position = (pending->first + pending->count++) % STORE_PENDING_MAX;
    pending->ring[position] = *report;
    pending->links[position] = *head;
    *head = position + 1;
    return true;
}

bool store_pending_take(struct store_pending *pending, struct store_report *report)
{
    if (pending->count == 0)
        return false;
    *report = pending->ring[pending->first];
    uint32_t *link = chain_of(pending, report);
    while (*link != pending->first + 1) {
        CHECK(*link != 0);
        link = &pending->links[*link - 1];
    }
    *link = pending->links[pending->first];
    pending->first = (pending->first + 1) % STORE_PENDING_MAX;
    pending->count--;
    return true;
}
