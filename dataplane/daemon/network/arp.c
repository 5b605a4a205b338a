#include "dataplane/daemon/network/arp.h"

#include "base/config/arp.h"
#include "base/log.h"

void arp_configure_kernel(const struct config *config)
{
    if (config_arp_needs_settings(config) && config_arp_apply_settings())
        log_info("raised arp_ignore and arp_announce in net.ipv4.conf.all",
                 LOG_STRING("why", "other interfaces must not answer for Weir's addresses"));
    arp_log_conflict(config);
}

void arp_log_conflict(const struct config *config)
{
    struct ifaddrs *entries;
    struct config_arp_conflict conflict;
    if ((config->port_count == 0 && !config->vrrp.interface[0]) || getifaddrs(&entries) != 0)
        return;
    if (config_arp_find_conflict(config, "", entries, false, &conflict))
        log_warning("another interface can attract Weir's traffic",
                    LOG_STRING("problem", conflict.problem), LOG_STRING("remedy", conflict.remedy));
    freeifaddrs(entries);
}
