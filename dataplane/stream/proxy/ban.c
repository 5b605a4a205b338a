// Refuses banned and listed clients, and ends their transfers and tunnels.
#include "dataplane/stream/proxy/proxy_priv.h"

#define SWEEP_SLICE 1024U // clients and tunnels in one iteration of the event loop

bool ban_refuse_address(const struct proxy_listener *listener, const struct ip_address *client)
{
    enum refusal refusal =
        ban_is_active(listener->proxy) ? ban_refusal_of(listener->proxy, client) : REFUSAL_NONE;
    if (refusal != REFUSAL_NONE)
        stats_add(&listener->generation->counters->refusals[refusal], 1);
    return refusal != REFUSAL_NONE;
}

bool ban_refuse_connection(struct proxy_listener *listener, struct connection *connection,
                           const struct transport_address *peer)
{
    uint16_t port;
    const struct ip_address client = transport_address_ip(peer, &port);
    if (!ban_refuse_address(listener, &client))
        return false;
    connection_close(connection, true);
    return true;
}

enum refusal ban_refusal_of(const struct proxy *proxy, const struct ip_address *client)
{
    static const struct ip_address unix_socket;
    if (ip_equal(client, &unix_socket))
        return REFUSAL_NONE;
    enum ban_verdict verdict = ban_reader_check(proxy->bans, client);
    if (verdict == BAN_VERDICT_NONE)
        return REFUSAL_NONE;
    return verdict == BAN_VERDICT_BANNED ? REFUSAL_BANNED : REFUSAL_BLOCK_LIST;
}

void proxy_sweep_banned(struct proxy *proxy, bool restarts)
{
    uint32_t clients = proxy->clients.touched;
    uint32_t tunnels = proxy->tunnels.touched;
    uint32_t places = MAX(clients, tunnels);
    if (restarts)
        proxy->ban_sweep_left = ban_is_active(proxy) ? places : 0;
    for (uint32_t i = 0; i < SWEEP_SLICE && proxy->ban_sweep_left > 0; i++) {
        uint32_t number = proxy->ban_sweep_left--;
        if (number <= clients)
            client_end_if_banned(proxy, number);
        if (number <= tunnels)
            tunnel_end_if_banned(proxy, number);
    }
    if (proxy->ban_sweep_left > 0)
        transport_wake(proxy->transport);
}
