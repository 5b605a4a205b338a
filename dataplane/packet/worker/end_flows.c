#include "dataplane/packet/worker/end_flows.h"

#include "dataplane/packet/worker/plane_priv.h"

const char *plane_selector_unknown(const struct plane *plane, const struct flow_selector *selector)
{
    const struct tables *tables = plane->tables;
    bool has_vip = !selector->vip[0];
    bool has_pool = !selector->pool[0];
    bool has_member = !selector->member[0];
    for (uint32_t slot = 1; slot < tables->service_limit; slot++) {
        const struct tables_service *service = &tables->services[slot];
        has_vip |= service->used && strcmp(service->name, selector->vip) == 0;
    }
    for (uint32_t i = 0; i < tables->pool_count; i++)
        has_pool |= strcmp(tables->pools[i]->name, selector->pool) == 0;
    for (uint32_t slot = 1; slot < tables->member_limit; slot++) {
        const struct tables_member *member = &tables->members[slot];
        if (!member->used || (selector->pool[0] && strcmp(member->pool_name, selector->pool) != 0))
            continue;
        has_pool = true;
        has_member |= strcmp(member->name, selector->member) == 0;
    }
    if (!has_vip)
        return "vip";
    if (!has_pool)
        return "pool";
    return has_member ? NULL : "member";
}

void plane_end_flows(struct plane *plane, const struct flow_selector *selector)
{
    for (uint32_t i = 0; i < plane->worker_count; i++) {
        struct worker_ending *ending = &plane->workers[i]->ending;
        CHECK(atomic_load(&ending->state) != WORKER_PAGE_ASKED);
        ending->selector = *selector;
        atomic_store_explicit(&ending->state, WORKER_PAGE_ASKED, memory_order_release);
    }
}

bool plane_flows_ended(const struct plane *plane, uint64_t *ended)
{
    *ended = 0;
    for (uint32_t i = 0; i < plane->worker_count; i++) {
        const struct worker_ending *ending = &plane->workers[i]->ending;
        if (atomic_load_explicit(&ending->state, memory_order_acquire) == WORKER_PAGE_ASKED)
            return false;
        *ended += ending->ended;
    }
    return true;
}
