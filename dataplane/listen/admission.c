#include "dataplane/listen/admission.h"

#include "base/log.h"
#include "base/os/clock.h"

static bool rule_denies(const struct config_access_rule *rule, const struct config_peer *source,
                        const struct config_peer *destination)
{
    if (!rule || rule->action == CONFIG_ACCESS_ALLOW)
        return false;
    static struct log_limit limit = LOG_LIMIT(1, 10 * NANOSECONDS_PER_SECOND);
    char client[IP_TEXT_SIZE];
    log_limited(&limit, LOG_INFO, "connection denied by an access rule",
                LOG_STRING("rule", rule->name),
                LOG_STRING("client", ip_format(&source->address, client)),
                LOG_UINT("port", destination->port));
    return true;
}

bool admission_denies(const struct config *config, const struct config_endpoint *listening,
                      struct connection *connection, const struct transport_address *peer)
{
    if (config->access_rule_count == 0 || listening->path)
        return false;
    struct config_peer source, destination;
    const struct transport_address local = transport_local_address(connection);
    source.address = transport_address_ip(peer, &source.port);
    destination.address = transport_address_ip(&local, &destination.port);
    if (source.port == 0 || destination.port == 0)
        return true; // without both addresses, a rule that denies could be missed
    return rule_denies(config_access_match(config, CONFIG_ACCESS_TCP, &source, &destination),
                       &source, &destination);
}

bool admission_denies_quic(const struct config *config, const struct config_peer *source,
                           const struct config_peer *destination)
{
    const struct config_access_rule *udp =
        config_access_match(config, CONFIG_ACCESS_UDP, source, destination);
    return rule_denies(config_access_match(config, CONFIG_ACCESS_TCP, source, destination), source,
                       destination) ||
           (udp && udp->protocol == CONFIG_ACCESS_UDP && rule_denies(udp, source, destination));
}
