// Validates the `discover` sections.
#include <string.h>

#include "base/config/validate/validate_priv.h"

static void check_host(struct reader *reader, const struct config_discover *discover,
                       char *const *host, const char *remedy)
{
    const char *name = *host;
    if (name && !validate_is_bad(reader, host) &&
        (strchr("-.", name[0]) || name[strspn(name, PLAIN_CHARACTERS)] != '\0'))
        complain(reader, validate_node_of(reader, host, discover), "not a DNS name\n%s", remedy);
}

static void check_discover(struct reader *reader, const struct config_discover *discover,
                           bool server)
{
    const struct tree_node *node = validate_node_of(reader, discover, discover);
    if (node->line == 0 || validate_is_bad(reader, &discover->dns) ||
        validate_is_bad(reader, &discover->srv) || validate_is_bad(reader, &discover->file) ||
        validate_is_bad(reader, &discover->port))
        return; // there is none, or its fault is told
    int places = !!discover->dns + !!discover->srv + !!discover->file;
    if (places != 1)
        complain(reader, node, "%s\nset exactly one of `dns:`, `srv:` and `file:`",
                 places == 0 ? "`discover` has no source" : "`discover` has several sources");
    else if (discover->port && discover->srv)
        complain(
            reader, validate_node_of(reader, &discover->port, discover),
            "`port` cannot be combined with `srv`\nremove it: SRV records carry their own ports");
    else if (discover->dns && !discover->port && server)
        complain(reader, node, "the discovered servers have no port\nadd `port:`");
    check_host(reader, discover, &discover->dns,
               "write a host name such as `web.example.org`, without a port");
    check_host(reader, discover, &discover->srv,
               "write a service name such as `_http._tcp.example.org`");
}

// Direct server return and tunnels leave the destination port as it is.
static void check_pool_port(struct reader *reader, uint32_t index)
{
    const struct config_pool *pool = &reader->config->pools[index];
    const struct tree_node *node = validate_given(reader, &pool->discover.port);
    if (node && reader->problems->count == 0 && !config_forward_translates(pool->forward) &&
        pool->discover.port != config_pool_port(reader->config, index))
        warn(reader, node,
             "`forward: %s` cannot change the port, so servers discovered with this port are "
             "skipped\nremove `port`",
             config_forward_text(pool->forward));
}

void validate_discover(struct reader *reader)
{
    const struct config *config = reader->config;
    for (uint32_t i = 0; i < config->pool_count; i++) {
        check_discover(reader, &config->pools[i].discover, false);
        check_pool_port(reader, i);
    }
    for (uint32_t i = 0; i < config->backend_count; i++)
        check_discover(reader, &config->backends[i].discover, true);
}
