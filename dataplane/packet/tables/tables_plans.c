// Compiles the plan of each VIP (plan.h).
#include <stdlib.h>

#include "dataplane/packet/tables/tables_priv.h"

_Static_assert(CONFIG_RULES_MAX <= UINT16_MAX, "a plan names a rule in 16 bits");

static void plan_rules(const struct config *config, const struct tables_service *service,
                       struct vip_plan *plan)
{
    const uint16_t port = network_port(service->port);
    const struct access_target target = {
        .address = service->address,
        .ports = service->wide ? service->ports : (struct config_port_range){port, port},
        .protocol = service->protocol};
    for (uint32_t i = 0; i < config->access_rule_count; i++) {
        switch (access_rule_scope(&config->access_rules[i], &target)) {
        case ACCESS_SCOPE_NONE:
            break;
        case ACCESS_SCOPE_SOURCES:
            plan->steps |= PLAN_RULES_BY_SOURCE;
            break;
        case ACCESS_SCOPE_PORTS:
            plan->steps |= PLAN_RULES_BY_PORT;
            break;
        case ACCESS_SCOPE_ALL:
            plan->steps |= PLAN_DEFAULT_RULE;
            plan->default_rule = (uint16_t)i;
            return;
        }
    }
}

static void use_table(struct vip_plan *plan, const struct balancer *maglev, enum plan_step step)
{
    const struct balance_table table = balance_maglev_table(maglev);
    plan->entries = table.entries;
    plan->entry_count = table.size & 0xffffff;
    plan->steps |= (uint16_t)step;
}

static void plan_selection(const struct tables_pool *pool, bool has_connection_limits,
                           struct vip_plan *plan)
{
    plan->members = pool->members;
    plan->forward = (uint8_t)pool->forward;
    plan->steps |= pool->second_chance > 0 ? PLAN_SECOND_CHANCE : 0;
    plan->steps |= pool->stateless ? PLAN_STATELESS : 0;
    plan->steps |= pool->affinity_ms > 0 ? PLAN_KEEPS_CLIENTS : 0;
    if (!pool->balancer || !pool->accepts_flows)
        return;
    const struct balancer_ops *ops = pool->balancer->ops;
    plan->steps |= ops->by_load ? PLAN_LOAD : 0;
    plan->steps |= pool->affinity_ms > 0 ? PLAN_AFFINITY : 0;
    if (pool->affinity_ms > 0 || has_connection_limits)
        return;
    if (ops == &balance_maglev)
        use_table(plan, pool->balancer, PLAN_TABLE);
    else if (pool->by_hash)
        use_table(plan, pool->by_hash, PLAN_PRESSURE_TABLE);
    else if (ops->by_hash && !ops->by_source)
        plan->steps |= PLAN_HASH;
}

static void plan_service(const struct tables *tables, uint32_t slot, struct vip_plan *plan)
{
    static const struct l4_service_limits none;
    const struct tables_service *service = &tables->services[slot];
    const struct l4_service_limits *limits =
        tables->limits ? &tables->limits->services[slot] : &none;
    plan->vip = wire_end(wire_load32(service->address.bytes + FLOW_KEY_V4_AT), service->port,
                         service->protocol);
    plan->steps |= limits->traffic.count + limits->server_traffic.count ? PLAN_TRAFFIC_LIMITS : 0;
    plan->steps |= limits->counts_flows ? PLAN_COUNTS_FLOWS : 0;
    plan->steps |= service->quic ? PLAN_QUIC : 0;
    plan->steps |= service->owned ? PLAN_OWNED : 0;
    plan->steps |= service->cookies_until_ns ? PLAN_SYN_PROXY : 0;
    if (service->pool)
        plan_selection(service->pool,
                       limits->connections.count + limits->server_connections.count > 0, plan);
}

// A VIP adopts connections for `tcp-established` after its pool has left `stateless`. A connection
// that is silent for longer would have lost its flow too.
static void plan_adoption(struct compiler *compiler, uint32_t slot)
{
    struct tables *tables = compiler->tables;
    struct tables_service *service = &tables->services[slot];
    const struct tables *previous = compiler->context->previous;
    const uint64_t now_ns = compiler->context->now_ns;
    uint64_t until_ns = previous && slot < previous->service_limit
                            ? previous->services[slot].untracked_until_ns
                            : 0;
    if (service->pool && service->pool->stateless)
        until_ns = UINT64_MAX;
    else if (!service->pool || config_forward_two_way(service->pool->forward) || until_ns <= now_ns)
        until_ns = 0;
    else if (until_ns == UINT64_MAX && service->pool->second_chance == 0) // else it picks up none
        until_ns = now_ns + compiler->config->node.flows.tcp_established_ns;
    service->untracked_until_ns = until_ns;
    if (!tables_adopts(service))
        return;
    tables->has_adopting_services = true;
    tables_step_at(&tables->next_share_ns, until_ns);
}

enum error tables_compile_plans(struct compiler *compiler)
{
    struct tables *tables = compiler->tables;
    const struct tables *previous = compiler->context->previous;
    tables->plans = aligned_alloc(sizeof(struct vip_plan),
                                  (tables->service_limit + 1) * sizeof(struct vip_plan));
    if (!tables->plans)
        return tables_out_of_memory(compiler);
    tables->has_adopting_services = false;
    for (uint32_t slot = 0; slot < tables->service_limit; slot++) {
        struct vip_plan *plan = &tables->plans[slot];
        *plan = (struct vip_plan){.steps = 0};
        if (!tables->services[slot].used)
            continue;
        if (tables->basis == tables) {
            plan_rules(compiler->config, &tables->services[slot], plan);
        } else { // only the servers' weights have changed
            const struct vip_plan *before = &previous->plans[slot];
            plan->steps = before->steps & PLAN_RULES;
            plan->default_rule = before->default_rule;
        }
        // Older flows keep their units of a limit that the VIP no longer names.
        if (tables->limits && previous && slot < previous->service_limit)
            plan->steps |= previous->plans[slot].steps & PLAN_COUNTS_FLOWS;
        plan_service(tables, slot, plan);
        plan_adoption(compiler, slot);
    }
    return ERROR_NONE;
}
