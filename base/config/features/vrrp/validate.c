// Checks `vrrp`, and finds the listeners and the interfaces of its floating addresses.
#include <string.h>

#include "base/check.h"
#include "base/config/files.h"
#include "base/config/validate/validate_priv.h"
#include "base/os/clock.h"

// RFC 9568 section 5.2.7: an advertisement gives the interval in centiseconds.
#define INTERVAL_UNIT_NS (10 * NANOSECONDS_PER_MILLISECOND)

static const struct config_port *port_of(const struct config *config,
                                         const struct ip_address *address)
{
    CHECK(config->ports || config->port_count == 0);
    for (uint32_t i = 0; i < config->port_count; i++) {
        if (config_port_is_connected(&config->ports[i], address))
            return &config->ports[i];
    }
    return NULL;
}

const char *config_floating_interface(const struct config *config, const struct ip_address *address)
{
    const struct config_port *port = port_of(config, address);
    return port ? port->punt.interface : config->vrrp.interface;
}

const struct config_port *config_vrrp_port(const struct config *config)
{
    for (uint32_t i = 0; config->vrrp.interface[0] && i < config->port_count; i++) {
        if (strcmp(config->ports[i].punt.interface, config->vrrp.interface) == 0)
            return &config->ports[i];
    }
    return NULL;
}

bool config_is_floating(const struct config *config, const struct ip_address *address)
{
    for (uint32_t i = 0; i < config->vrrp.address_count; i++) {
        if (ip_equal(&config->vrrp.addresses[i], address))
            return true;
    }
    return false;
}

static bool is_local(const struct config_port *port, const struct ip_address *address)
{
    for (uint32_t i = 0; port && i < port->local_address_count; i++) {
        if (ip_equal(&port->local_addresses[i], address))
            return true;
    }
    return false;
}

static void check_address(struct reader *reader, const struct ip_address *address,
                          const struct tree_node *node)
{
    const struct config *config = reader->config;
    const struct config_port *port = port_of(config, address);
    const char *edge = config_edge_fault(config, address);
    if (ip_is_of_a_link(address))
        complain(reader, node, "a floating address cannot be link-local\nchoose a global address");
    else if (config_is_virtual(config, address) || is_local(port, address))
        complain(reader, node,
                 "VIPs and `local-addresses` move to the active node without being listed here\n"
                 "remove the address from `vrrp.addresses`");
    else if (config_owns(config, address) || config_is_router(config, address))
        complain(reader, node,
                 "this address belongs to a port or a router\ngive each node an address of its "
                 "own, and choose an unused one as the floating address");
    else if (edge)
        complain(reader, node, "%s\nchoose another address", edge);
    else if (port && !port->punt.interface[0])
        complain(reader, node,
                 "the address is in a network of port `%s`, which has no punt interface to hold "
                 "it\nadd `punt: {interface: NAME}` to the port",
                 port->name);
    else if (!port && config_vrrp_port(config))
        complain(reader, node,
                 "the address is in no port's network, so the punt interface would not receive "
                 "its traffic\nchoose an address in a port's network");
}

static void check_interface(struct reader *reader)
{
    const struct config *config = reader->config;
    const struct config_vrrp *vrrp = &config->vrrp;
    const struct tree_node *node = validate_node_of(reader, vrrp->interface, vrrp);
    const struct config_port *port = config_vrrp_port(config);
    if (port && port->address_count == 0)
        complain(reader, node,
                 "port `%s` has no address to send advertisements from\nadd `addresses` to it",
                 port->name);
    else if (!port && config->vip_count > 0)
        warn(reader, node,
             "no port has this punt interface, so a node stays active when its ports pass no "
             "traffic\nname the `punt.interface` of the port that faces the clients");
}

static void check_peers(struct reader *reader)
{
    const struct config *config = reader->config;
    const struct config_vrrp *vrrp = &config->vrrp;
    const struct config_port *port = config_vrrp_port(config);
    struct named peers[CONFIG_VRRP_PEERS_MAX];
    for (uint32_t i = 0; i < vrrp->peer_count; i++) {
        const struct ip_address *peer = &vrrp->peers[i];
        const struct tree_node *node = validate_node_of(reader, peer, vrrp);
        peers[i] = (struct named){peer, sizeof(*peer), node};
        if (!ip_same_version(peer, &vrrp->peers[0]))
            complain(reader, node, "the peers mix IPv4 and IPv6\nlist one address of each node");
        else if (config_is_floating(config, peer) || config_is_virtual(config, peer))
            complain(reader, node,
                     "this address moves between the nodes\nlist their own addresses");
        else if (port && !ip_source_towards(port->addresses, port->address_count, peer))
            complain(reader, node,
                     "port `%s` has no address of this IP version\nlist the addresses that the "
                     "nodes have on `vrrp.interface`",
                     port->name);
        else if (vrrp->peer_count == 1 && config_owns(config, peer))
            complain(reader, node, "the only peer is this node\nadd the other node's address");
    }
    validate_refuse_twice(reader, peers, vrrp->peer_count, "duplicate peer", "remove one");
}

// The path becomes a part of keepalived's configuration. Any user who can commit can set it.
static void check_script(struct reader *reader, char *const *field, const void *record)
{
    const size_t size = strlen(CONFIG_VRRP_SCRIPTS);
    if (!*field)
        return;
    const char *name = strncmp(*field, CONFIG_VRRP_SCRIPTS, size) == 0 ? *field + size : "";
    if (!name[0] || name[0] == '.' || name[strspn(name, PLAIN_CHARACTERS)])
        complain(reader, validate_node_of(reader, field, record),
                 "not a script in " CONFIG_VRRP_SCRIPTS "\nWeir runs no other programs: install it "
                 "there on each node, with a name of letters, digits and - _ .");
}

static void check_track(struct reader *reader, const struct config_vrrp_track *track)
{
    const struct config *config = reader->config;
    check_script(reader, &track->script, track);
    if (!track->script == !track->interface[0])
        complain(
            reader, validate_node_of(reader, track->interface, track),
            "an item of `track` needs either `script` or `interface`\nwrite one item for each");
    if (track->interval_ns % NANOSECONDS_PER_SECOND || track->timeout_ns % NANOSECONDS_PER_SECOND)
        complain(reader, validate_node_of(reader, &track->script, track),
                 "keepalived times scripts in whole seconds\nround `interval` and `timeout`");
    const void *const of_scripts[] = {&track->interval_ns, &track->timeout_ns, &track->rise,
                                      &track->fall};
    for (size_t i = 0; !track->script && i < COUNT_OF(of_scripts); i++) {
        const struct tree_node *node = validate_given(reader, of_scripts[i]);
        if (node)
            warn(reader, node, "this key has no effect without `script`\nremove it");
    }
    for (uint32_t i = 0; track->interface[0] && i < config->port_count; i++) {
        if (strcmp(config->ports[i].punt.interface, track->interface) == 0)
            warn(reader, validate_node_of(reader, track->interface, track),
                 "a punt interface does not show the link of its port\nremove the item: Weir "
                 "tracks all ports");
    }
}

static void check_preemption(struct reader *reader)
{
    const struct config_vrrp *vrrp = &reader->config->vrrp;
    if (vrrp->preempt == CONFIG_OFF && vrrp->preempt_delay_ns > 0)
        warn(reader, validate_node_of(reader, &vrrp->preempt_delay_ns, vrrp),
             "`preempt-delay` has no effect with `preempt: off`\nremove one of them");
    else if (vrrp->preempt_delay_ns > 0 && !vrrp->priority && vrrp->track_count == 0)
        warn(reader, validate_node_of(reader, &vrrp->preempt_delay_ns, vrrp),
             "no node preempts while all have the same priority\ngive each node a `priority`");
}

static void validate_vrrp(struct reader *reader)
{
    struct config *config = reader->config;
    const struct config_vrrp *vrrp = &config->vrrp;
    if (reader->problems->count > 0 || !vrrp->interface[0])
        return;
    check_interface(reader);
    check_peers(reader);
    check_preemption(reader);
    check_script(reader, &vrrp->notify, vrrp);
    for (uint32_t i = 0; i < vrrp->track_count; i++)
        check_track(reader, &vrrp->tracks[i]);
    if (vrrp->interval_ns % INTERVAL_UNIT_NS != 0)
        complain(reader, validate_node_of(reader, &vrrp->interval_ns, vrrp),
                 "VRRP counts in steps of 10 ms\nround the interval to a multiple of 10ms");
    struct named addresses[CONFIG_FLOATING_MAX];
    for (uint32_t i = 0; i < vrrp->address_count; i++) {
        const struct ip_address *address = &vrrp->addresses[i];
        addresses[i] =
            (struct named){address, sizeof(*address), validate_node_of(reader, address, vrrp)};
        check_address(reader, address, addresses[i].node);
    }
    validate_refuse_twice(reader, addresses, vrrp->address_count, "duplicate floating address",
                          "remove one");
    for (uint32_t i = 0; i < config->listener_count; i++) {
        struct config_listener *listener = &config->listeners[i];
        listener->is_floating = config_is_floating(config, &listener->address.address);
    }
    const struct tree_node *section = validate_section_given(reader, vrrp);
    if (section && config->vip_count == 0 && vrrp->address_count == 0)
        warn(reader, section,
             "no address moves between the nodes\nadd `vips`, or list the listeners' addresses in "
             "`vrrp.addresses`");
}

static void visit_files(const struct config_file_walk *walk, const struct config *config)
{
    const struct config_vrrp *vrrp = &config->vrrp;
    struct config_file file = {
        .key = "vrrp.notify", .use = CONFIG_FILE_PROGRAM, .is_optional = true};
    config_offer_file(walk, &vrrp->notify, vrrp, file);
    file.key = "vrrp.track.script";
    for (uint32_t i = 0; i < vrrp->track_count; i++)
        config_offer_file(walk, &vrrp->tracks[i].script, &vrrp->tracks[i], file);
}

const struct config_feature config_feature_vrrp = {
    .validate = validate_vrrp,
    .visit_files = visit_files,
};
