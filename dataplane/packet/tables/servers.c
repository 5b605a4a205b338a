// Decides whether a server keeps its flows. Any thread.
#include "dataplane/packet/tables/servers.h"

// The endpoint of a reply is no service, but two-way pools have no variants.
static const struct tables_share *share_at(const struct tables *tables, uint16_t service,
                                           uint16_t member)
{
    if (!tables->variants || service >= tables->service_limit)
        return &tables->shares[member];
    return tables_share_in(tables, tables->services[service].pool, member);
}

static bool server_has_left(const struct tables *tables, uint16_t service, uint16_t member)
{
    return tables->members[member].removed || share_at(tables, service, member)->displaced;
}

bool server_is_dead(const struct tables *tables, uint16_t service, uint16_t member)
{
    return share_at(tables, service, member)->dead || server_has_left(tables, service, member);
}

bool server_is_replaced(const struct tables *tables, uint16_t service, uint16_t member)
{
    const struct tables_pool *pool = tables->services[service].pool;
    return server_is_dead(tables, service, member) && pool && pool->accepts_flows;
}

bool server_is_reset(const struct tables *tables, uint16_t service, uint16_t member)
{
    const struct tables_pool *pool = tables->services[service].pool;
    if (!pool || pool->reset_connections == CONFIG_RESET_NEVER)
        return false;
    return share_at(tables, service, member)->dead ||
           (server_has_left(tables, service, member) &&
            pool->reset_connections == CONFIG_RESET_DOWN_OR_REMOVED);
}
