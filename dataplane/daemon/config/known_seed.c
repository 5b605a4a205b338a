// The key of the balancers' hash, where nobody wrote one of his own.
#include "base/config/balancers.h"
#include "base/log.h"
#include "dataplane/daemon/daemon.h"

// Whether a vip's connections are shared out by a hash of the known seed, if only under pressure.
static bool spreads_by_known_seed(const struct config *config)
{
    for (uint32_t i = 0; i < config->vip_count; i++) {
        const struct config_pool *pool = &config->pools[config->vips[i].pool];
        if (pool->member_count > 1 && !config_pool_balancer(pool)->has_standby)
            return config->node.hash_seed == 0;
    }
    return false;
}

// Whether clients have cookies that are made of servers' addresses.
static bool names_by_known_seed(const struct config *config)
{
    bool names = false;
    for (uint32_t i = 0; i < config->backend_count; i++)
        names |= config->backends[i].sticky_cookie != NULL;
    return names && config->node.hash_seed == 0;
}

static void warn(const char *what)
{
    log_warning(what,
                LOG_STRING("remedy", "set node.hash-seed to a random number, the same on all nodes "
                                     "that share VIPs or backends: od -An -N8 -tu8 /dev/urandom"));
}

void daemon_warn_of_known_seed(const struct config *before, const struct config *config)
{
    if (spreads_by_known_seed(config) && !(before && spreads_by_known_seed(before)))
        warn("node.hash-seed is the public default 0: clients can direct all their connections to "
             "one server");
    if (names_by_known_seed(config) && !(before && names_by_known_seed(before)))
        warn("node.hash-seed is the public default 0: clients can derive server addresses from "
             "sticky cookies");
}
