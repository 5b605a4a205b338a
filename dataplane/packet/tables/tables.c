#include "dataplane/packet/tables/tables.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/config/model/listeners.h"
#include "base/containers/registry.h"
#include "base/os/clock.h"
#include "dataplane/packet/tables/checks.h"
#include "dataplane/packet/tables/slots.h"
#include "dataplane/packet/tables/tables_priv.h"

static enum error compile_ports(struct compiler *compiler)
{
    const struct config *config = compiler->config;
    struct tables *tables = compiler->tables;
    tables->port_count = config->port_count;
    for (uint32_t p = 0; p < config->port_count; p++) {
        const struct config_port *from = &config->ports[p];
        struct tables_port *port = &tables->ports[p];
        port->mtu = (uint16_t)from->mtu;
        port->punt_rate = from->punt.rate_per_second;
        port->transit = from->punt.transit == CONFIG_TRANSIT_KERNEL;
        port->addresses = calloc(from->address_count + 1, sizeof(*port->addresses));
        if (!port->addresses)
            return tables_out_of_memory(compiler);
        port->address_count = from->address_count;
        for (uint32_t i = 0; i < from->address_count; i++) {
            port->addresses[i] = from->addresses[i];
            enum error error =
                tables_add_endpoint(compiler, (struct endpoint){
                                                  .address = from->addresses[i].address,
                                                  .kind = ENDPOINT_OWN,
                                                  .value = p,
                                              });
            if (error)
                return error;
        }
    }
    return ERROR_NONE;
}

static enum error compile_udp_listeners(struct compiler *compiler)
{
    const struct config *config = compiler->config;
    struct tables *tables = compiler->tables;
    tables->udp_listeners = calloc(config->listener_count + 1, sizeof(*tables->udp_listeners));
    if (!tables->udp_listeners)
        return tables_out_of_memory(compiler);
    const struct ip_address any = {0}, any_v4 = ip_from_v4(&any);
    for (uint32_t i = 0; i < config->listener_count; i++) {
        const struct config_endpoint *at = &config->listeners[i].address;
        if (!config_listener_has_udp(&config->listeners[i]))
            continue;
        uint8_t length = ip_equal(&at->address, &any_v4) ? 96 : 128;
        tables->udp_listeners[tables->udp_listener_count++] = (struct tables_udp_listener){
            .addresses = {.address = at->address,
                          .length = ip_equal(&at->address, &any) ? 0 : length},
            .port = htons(at->port)};
    }
    return ERROR_NONE;
}

static bool same_route(const struct route *a, const struct route *b)
{
    return a->port == b->port && a->on_link == b->on_link && a->to.length == b->to.length &&
           ip_equal(&a->to.address, &b->to.address) && ip_equal(&a->via, &b->via);
}

// Remembered ways hold while the routes stay the same.
static void number_routes(struct compiler *compiler)
{
    const struct tables *previous = compiler->context->previous;
    struct tables *now = compiler->tables;
    if (!previous)
        return;
    bool same = previous->route_count == now->route_count;
    for (uint32_t i = 0; same && i < now->route_count; i++)
        same = same_route(&previous->route_list[i], &now->route_list[i]);
    now->route_generation = (uint8_t)(previous->route_generation + (same ? 0 : 1));
}

// A connected network for each address, but for what is of one link alone, then what the file says.
static enum error compile_routes(struct compiler *compiler)
{
    const struct config *config = compiler->config;
    struct tables *tables = compiler->tables;
    tables->route_list = calloc(ROUTES_MAX, sizeof(*tables->route_list));
    if (!tables->route_list)
        return tables_out_of_memory(compiler);
    struct route *routes = tables->route_list;
    uint32_t count = 0;
    for (uint32_t p = 0; p < config->port_count; p++) {
        const struct config_port *port = &config->ports[p];
        CHECK(count + port->address_count + port->route_count <= ROUTES_MAX);
        for (uint32_t i = 0; i < port->address_count; i++) {
            if (!ip_is_of_a_link(&port->addresses[i].address))
                routes[count++] =
                    (struct route){.to = port->addresses[i], .on_link = true, .port = p};
        }
        for (uint32_t i = 0; i < port->route_count; i++) {
            const struct config_route *from = &port->routes[i];
            struct route *route = &routes[count++];
            *route = (struct route){.to = from->to, .via = from->via, .port = p};
            enum error error = tables_need_hop(compiler, p, &from->via, &route->neighbour);
            if (error)
                return error;
        }
    }
    tables->route_count = count;
    number_routes(compiler);
    enum error error = route_table_create(routes, count, &tables->routes);
    return error ? tables_out_of_memory(compiler) : ERROR_NONE;
}

static void compile_node(struct compiler *compiler)
{
    const struct config_node *node = &compiler->config->node;
    struct tables *tables = compiler->tables;
    tables->revision = compiler->context->revision;
    tables->workers = node->core_count;
    tables->busy_poll = node->poll == CONFIG_POLL_BUSY;
    tables->burst_size = (uint16_t)node->burst_size;
    tables->sleep_max_ns = node->sleep_max_ns;
    // As secret as the operator's seed, and none with the default one: appliances that share a vip
    // must choose alike. The flow table's key is drawn by chance.
    tables->balance_key = (struct siphash_key){node->hash_seed, ~node->hash_seed};
    const uint64_t timeouts_ns[FLOW_STATES] = {
        [FLOW_TCP_OPENING] = node->flows.tcp_opening_ns,
        [FLOW_TCP_PICKED_UP] = node->flows.tcp_opening_ns,
        [FLOW_TCP_ANSWERED] = node->flows.tcp_opening_ns,
        [FLOW_TCP_ESTABLISHED] = node->flows.tcp_established_ns,
        [FLOW_TCP_CLIENT_CLOSED] = node->flows.tcp_established_ns,
        [FLOW_TCP_MEMBER_CLOSED] = node->flows.tcp_established_ns,
        [FLOW_TCP_CLOSING] = node->flows.tcp_closing_ns,
        [FLOW_TCP_RESET] = node->flows.tcp_closing_ns,
        [FLOW_TCP_RESET_VALID] = node->flows.tcp_closing_ns,
        [FLOW_TCP_ABORTED] = node->flows.tcp_closing_ns,
        [FLOW_UDP_OPENING] = node->flows.udp_ns,
        [FLOW_UDP_ANSWERED] = node->flows.udp_ns,
        [FLOW_UDP] = node->flows.udp_ns,
        [FLOW_UDP_STALE] = node->flows.udp_ns,
    };
    for (int state = 0; state < FLOW_STATES; state++)
        tables->timeouts_ms[state] = (uint32_t)(timeouts_ns[state] / NANOSECONDS_PER_MILLISECOND);
}

static enum error compile_limits(struct compiler *compiler)
{
    const struct tables *previous = compiler->context->previous;
    if (l4_limits_compile(compiler->config, previous ? previous->limits : NULL, compiler->tables))
        return tables_out_of_memory(compiler);
    return ERROR_NONE;
}

static uint32_t configured_members(const struct config *config)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < config->pool_count; i++)
        count += config->pools[i].member_count;
    return count;
}

// Slots of `a` that `b` has not: those of a snapshot that was given up, or of one that was
// replaced.
static void release_slots(const struct tables *a, const struct tables *b,
                          const struct tables_context *context)
{
    for (uint32_t slot = 1; a && slot < a->member_limit; slot++) {
        if (a->members[slot].used && !(b && slot < b->member_limit && b->members[slot].used))
            registry_release(context->members, slot);
    }
    for (uint32_t slot = 1; a && slot < a->service_limit; slot++) {
        if (a->services[slot].used && !(b && slot < b->service_limit && b->services[slot].used))
            registry_release(context->services, slot);
    }
    for (uint32_t slot = 1; a && slot < a->local_limit; slot++) {
        if (a->locals[slot].used && !(b && slot < b->local_limit && b->locals[slot].used))
            registry_release(context->locals, slot);
    }
    for (uint32_t number = ENDPOINT_NUMBER_MEMBERS; number <= UINT16_MAX; number++) {
        if (tables_uses_number(a, number) && !tables_uses_number(b, number))
            registry_release(context->endpoints, number - ENDPOINT_NUMBER_MEMBERS + 1);
    }
    for (uint32_t i = 0; a && i < a->pool_count; i++) {
        uint32_t slot = a->pools[i] ? a->pools[i]->slot : 0;
        bool kept = slot == 0;
        for (uint32_t j = 0; !kept && b && j < b->pool_count; j++)
            kept = b->pools[j] && b->pools[j]->slot == slot;
        if (!kept)
            registry_release(context->pools, slot);
    }
    rules_release_slots(a ? a->rules : NULL, b ? b->rules : NULL, context->rules);
}

static enum error compile(const struct config *config, const struct tables_context *context,
                          bool rehearses, struct tables **tables, char *why)
{
    struct compiler compiler = {
        .config = config, .context = context, .rehearses = rehearses, .why = why};
    enum error error = ERROR_NO_MEMORY;
    struct tables *created = calloc(1, sizeof(*created));
    if (!created)
        return tables_out_of_memory(&compiler);
    compiler.tables = created;
    created->basis = created;
    created->references = 1;
    created->serial = context->previous ? context->previous->serial + 1 : 1;

    // The registries give out the lowest free slots, so no slot lies above those that the previous
    // snapshot uses and as many more as there are names now.
    uint32_t previous_members = context->previous ? context->previous->member_limit : 0;
    uint32_t previous_services = context->previous ? context->previous->service_limit : 0;
    uint32_t guests = tables_guest_count(context);
    uint32_t member_room = previous_members + configured_members(config) + guests + 1;
    uint32_t service_room = previous_services + config->vip_count + guests + 1;
    created->members = aligned_alloc(64, member_room * sizeof(struct tables_member));
    created->shares = calloc(member_room, sizeof(struct tables_share));
    created->services = calloc(service_room, sizeof(struct tables_service));
    created->endpoint_numbers = calloc((UINT16_MAX + 1) / 64, sizeof(uint64_t));
    created->endpoint_banks = malloc(ENDPOINT_NUMBERS);
    created->steer = context->steer;
    if (created->steer)
        created->endpoint_hashes = calloc(ENDPOINT_NUMBERS, sizeof(uint32_t));
    if (!created->members || !created->shares || !created->services || !created->endpoint_numbers ||
        !created->endpoint_banks || (created->steer && !created->endpoint_hashes)) {
        error = tables_out_of_memory(&compiler);
        goto failed;
    }
    memset(created->members, 0, member_room * sizeof(struct tables_member));
    compile_node(&compiler);
    if ((error = compile_ports(&compiler)) || (error = tables_compile_locals(&compiler)) ||
        (error = compile_routes(&compiler)) || (error = tables_compile_pools(&compiler)) ||
        (error = tables_compile_services(&compiler)) || (error = tables_keep_members(&compiler)) ||
        (error = tables_compile_peer_locals(&compiler)) ||
        (error = compile_udp_listeners(&compiler)) || (error = tables_compile_checks(&compiler)))
        goto failed;
    tables_keep_services(&compiler);
    tables_compile_syn_proxy(&compiler);
    tables_keep_locals(&compiler);
    struct rules *rules_before = context->previous ? context->previous->rules : NULL;
    if ((error = tables_compile_guests(&compiler)) ||
        (error = tables_compile_endpoints(&compiler)) || (error = compile_limits(&compiler)) ||
        (error = rules_compile(config, rules_before, context->rules, &created->rules, why)) ||
        (error = tables_compile_variants(&compiler)) || (error = tables_compile_plans(&compiler)))
        goto failed;
    free(compiler.endpoints);
    *tables = created;
    return ERROR_NONE;

failed:
    release_slots(created, context->previous, context);
    free(compiler.endpoints);
    tables_destroy(created);
    return error;
}

enum error tables_compile(const struct config *config, const struct tables_context *context,
                          struct tables **tables, char *why)
{
    enum error error = compile(config, context, false, tables, why);
    if (!error)
        release_slots(context->previous, *tables, context);
    return error;
}

enum error tables_rehearse(const struct config *config, const struct tables_context *context,
                           char *why)
{
    struct tables *tables = NULL;
    enum error error = compile(config, context, true, &tables, why);
    release_slots(tables, context->previous, context);
    tables_destroy(tables);
    return error;
}

static void destroy_basis(struct tables *tables)
{
    for (uint32_t p = 0; p < tables->port_count; p++)
        free(tables->ports[p].addresses);
    endpoint_set_destroy(tables->endpoints);
    route_table_destroy(tables->routes);
    tables_release_locals(tables);
    tables_release_quic(tables);
    free(tables->route_list);
    free(tables->hops);
    free(tables->udp_listeners);
    free(tables->guests);
    free(tables->checks);
    free(tables->members);
    free(tables->endpoint_numbers);
    free(tables->endpoint_banks);
    free(tables->static_replies);
    free(tables->endpoint_hashes);
    rules_release(tables->rules);
    l4_limits_destroy(tables->limits);
    free(tables);
}

void tables_destroy(void *thing)
{
    struct tables *tables = thing;
    if (!tables)
        return;
    for (uint32_t i = 0; i < tables->pool_count; i++)
        tables_release_pool(tables->pools[i]);
    for (struct tables_pool *variant; (variant = tables->variants);) {
        tables->variants = variant->next_variant;
        tables_release_pool(variant);
    }
    free(tables->pools);
    free(tables->shares);
    free(tables->services);
    free(tables->plans);
    struct tables *basis = tables->basis;
    if (basis != tables)
        free(tables);
    if (--basis->references == 0)
        destroy_basis(basis);
}
