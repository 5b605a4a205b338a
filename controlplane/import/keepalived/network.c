// Writes `vrrp` and `ports`. IPVS uses the kernel's addresses and routes, which keepalived's file
// does not have. The ports are therefore a guess that the operator must correct.

#include "controlplane/import/keepalived/keepalived_priv.h"

#define PORT_ADDRESSES_MAX 16

struct network {
    struct import *import;
    json_t *taken; // the set of addresses that are in use
    json_t *ports; // by interface
    struct ip_prefix networks[PORT_ADDRESSES_MAX];
    uint32_t network_count;
    bool has_gateway[2]; // by ip_is_v4()
    bool has_vips;
    const struct keepalived_statement *first; // instance, or NULL
    const char *interface;                    // that of the first instance
    struct ip_prefix source;                  // its `unicast_src_ip`; the length is 0 without one
};

static json_t *port_of(struct network *network, const char *interface)
{
    struct import *import = network->import;
    json_t *port = json_object_get(network->ports, interface);
    if (port)
        return port;
    size_t index = json_object_size(network->ports);
    port = import_add_map(import->output, "ports");
    json_object_set_nocheck(network->ports, interface, port);
    import_set(port, "#",
               "A guess: enter the device, the addresses and the gateway of this machine.");
    import_set(port, "name", import_name(import, "ports", interface));
    import_set(port, "device", import_format(import, "net_af_xdp%zu,iface=%s", index, interface));
    import_set(import_map(port, "punt"), "interface", import_format(import, "weir-punt%zu", index));
    return port;
}

// Returns the lowest address of a network that is not in use, and marks it.
static struct ip_prefix take_free_address(struct network *network, struct ip_prefix prefix)
{
    char text[IP_TEXT_SIZE];
    prefix.address = ip_prefix_edge(&prefix, false);
    do
        prefix.address.bytes[15]++;
    while (json_object_get(network->taken, ip_format(&prefix.address, text)) &&
           prefix.address.bytes[15] < UINT8_MAX);
    json_object_set_new(network->taken, text, json_false());
    return prefix;
}

// Gives a port an address in the network of `address`. Without a length, that is a /24 or a /64.
static void connect_to(struct network *network, const char *interface, struct ip_prefix address)
{
    if (network->network_count == PORT_ADDRESSES_MAX ||
        ip_prefixes_contain(network->networks, network->network_count, &address.address))
        return;
    bool is_v4 = ip_is_v4(&address.address);
    if (address.length > 125)
        address.length = is_v4 ? 120 : 64;
    network->networks[network->network_count++] = address;
    json_t *port = port_of(network, interface);
    char text[IP_TEXT_SIZE];
    if (!network->has_gateway[is_v4]) {
        const struct ip_prefix gateway = take_free_address(network, address);
        import_add(port, "gateway", ip_format(&gateway.address, text));
        network->has_gateway[is_v4] = true;
    }
    bool has_source =
        network->source.length && ip_prefix_contains(&address, &network->source.address);
    const struct ip_prefix own = has_source
                                     ? (struct ip_prefix){network->source.address, address.length}
                                     : take_free_address(network, address);
    import_add(port, "addresses", ip_prefix_format(&own, text));
}

// Appends {address, interface} to `all` for each line of a `virtual_ipaddress` block.
static void add_floating(struct network *network, const struct keepalived_statement *block,
                         const char *interface, json_t *all)
{
    struct import *import = network->import;
    for (struct keepalived_statement *entry = block ? block->children : NULL; entry;
         entry = entry->next) {
        struct ip_prefix address;
        char text[IP_TEXT_SIZE];
        entry->used = true;
        if (!keepalived_address(import, entry, 0, &address))
            continue;
        const char *device = interface;
        for (uint32_t i = 1; i + 1 < entry->word_count; i++)
            device = strcmp(entry->words[i], "dev") == 0 ? entry->words[i + 1] : device;
        if (ip_is_of_a_link(&address.address) ||
            (!network->has_vips && strcmp(device, network->interface) != 0)) {
            keepalived_report(
                import, entry, IMPORT_UNSUPPORTED,
                "a floating address must be global, and on the interface of the first instance");
            continue;
        }
        json_array_append_new(
            all, json_pack("{ss ss}", "address", entry->words[0], "interface", device));
        if (json_object_get(network->taken, ip_format(&address.address, text)))
            continue; // a VIP moves without being listed
        json_object_set_new(network->taken, text, json_false());
        import_add(import_map(import->output, "vrrp"), "addresses", text);
    }
}

static void add_peer(struct network *network, const struct ip_prefix *peer)
{
    char text[IP_TEXT_SIZE];
    if (json_is_true(json_object_get(network->taken, ip_format(&peer->address, text))))
        return;
    json_object_set_new(network->taken, text, json_true());
    import_add(import_map(network->import->output, "vrrp"), "peers", text);
}

// The node's own address is one of `peers`, so that both nodes get the same list.
static void translate_peers(struct network *network, const struct keepalived_statement *instance)
{
    struct import *import = network->import;
    const struct keepalived_statement *peers = keepalived_child(instance, "unicast_peer");
    if (!peers || !peers->children)
        return;
    if (keepalived_child(keepalived_child(instance->parent, "global_defs"), "vrrp_strict"))
        keepalived_report(import, peers, IMPORT_UNSUPPORTED,
                          "Weir uses the peers, although `vrrp_strict` forbids them");
    const struct keepalived_statement *source = keepalived_child(instance, "unicast_src_ip");
    source = source ? source : keepalived_child(instance, "mcast_src_ip");
    if (source && keepalived_address(import, source, 1, &network->source))
        add_peer(network, &network->source);
    for (struct keepalived_statement *entry = peers->children; entry; entry = entry->next) {
        struct ip_prefix peer;
        entry->used = true;
        if (keepalived_address(import, entry, 0, &peer))
            add_peer(network, &peer);
        if (entry->word_count > 1)
            keepalived_report(import, entry, IMPORT_UNSUPPORTED, "Weir checks no peer's TTL");
    }
}

// A password of the type PASS is sent in the clear, so it keeps nobody out.
static void report_authentication(struct import *import, const struct keepalived_statement *block)
{
    if (!block)
        return;
    bool is_signed = strcmp(keepalived_word(keepalived_child(block, "auth_type"), 1), "AH") == 0;
    for (struct keepalived_statement *child = block->children; child; child = child->next)
        child->used = true;
    keepalived_report(import, block, is_signed ? IMPORT_UNSUPPORTED : IMPORT_HARMLESS,
                      "Weir uses VRRP version 3, which has no authentication");
}

static void translate_instance(struct network *network, const struct keepalived_statement *instance,
                               bool is_grouped, json_t *floating)
{
    struct import *import = network->import;
    const char *interface = keepalived_word(keepalived_child(instance, "interface"), 1);
    uint64_t id =
        keepalived_number(import, keepalived_child(instance, "virtual_router_id"), 1, 1, 0);
    uint64_t interval_ms =
        keepalived_number(import, keepalived_child(instance, "advert_int"), 1, 1000, 1000);
    if (!*interface || id == 0) {
        keepalived_report(import, instance, IMPORT_ERROR,
                          "it needs `interface` and `virtual_router_id`");
        return;
    }
    report_authentication(import, keepalived_child(instance, "authentication"));
    json_t *vrrp = import_map(import->output, "vrrp");
    if (json_object_size(vrrp) == 0) {
        network->first = instance;
        network->interface = interface;
        import_set(vrrp, "interface",
                   network->has_vips
                       ? get_text(import_map(port_of(network, interface), "punt"), "interface")
                       : interface);
        import_set_number(vrrp, "router-id", id);
        uint64_t allowed_ms = MIN(MAX(interval_ms, 50), 10000) / 10 * 10;
        if (allowed_ms != interval_ms)
            keepalived_report(import, instance, IMPORT_TRANSLATED,
                              "`advert_int` is changed to the nearest value that Weir allows");
        import_set_duration(vrrp, "interval", allowed_ms);
        translate_peers(network, instance);
        keepalived_report(import, instance, IMPORT_TRANSLATED,
                          "move both nodes at once, because Weir cannot pair with this instance");
    } else if (!is_grouped) {
        keepalived_report(import, instance, IMPORT_UNSUPPORTED,
                          "Weir has one instance, so these addresses move with those of the first");
    }
    add_floating(network, keepalived_child(instance, "virtual_ipaddress"), interface, floating);
    add_floating(network, keepalived_child(instance, "virtual_ipaddress_excluded"), interface,
                 floating);
}

// Returns true if the file has one `vrrp_sync_group`, and that has all instances.
static bool instances_move_together(const struct keepalived_statement *root)
{
    int ungrouped = 0;
    KEEPALIVED_EACH (instance, root, "vrrp_instance")
        ungrouped++;
    const struct keepalived_statement *group =
        keepalived_child(keepalived_next(root->children, "vrrp_sync_group"), "group");
    for (struct keepalived_statement *name = group ? group->children : NULL; name;
         name = name->next) {
        name->used = true;
        ungrouped -= (int)name->word_count;
    }
    return ungrouped == 0;
}

// `all` has the {address, interface} that the ports must reach.
static void guess_ports(struct network *network, const json_t *all)
{
    JSON_FOR_EACH (item, all) {
        struct ip_prefix address;
        if (ip_network_parse(get_text(item, "address"), &address) == ERROR_NONE)
            connect_to(network, get_text_or(item, "interface", network->interface), address);
    }
    if (network->source.length)
        connect_to(network, network->interface, network->source);
    // Advertisements need an address, even if the file shows no network of their interface.
    struct ip_prefix example;
    if (network->first && !json_object_get(port_of(network, network->interface), "addresses") &&
        ip_network_parse("192.0.2.0/24", &example) == ERROR_NONE)
        connect_to(network, network->interface, example);
}

// Reports what the kernel does beside IPVS, and the packet plane does not.
static void report_other_traffic(struct import *import, const struct keepalived_statement *service)
{
    keepalived_report(
        import, service, IMPORT_TRANSLATED,
        "Weir drops the other ports and protocols of a virtual server's address; give "
        "the host's own services another address");
    JSON_FOR_EACH (pool, import_list(import->output, "pools")) {
        if (strcmp(get_text_or(pool, "forward", "nat"), "nat") == 0)
            keepalived_report(import, service, IMPORT_TRANSLATED,
                              "Weir does not route the outbound connections of NAT servers; give "
                              "them another gateway for those");
    }
}

void keepalived_translate_network(struct import *import, const struct keepalived_statement *root)
{
    json_t *vips = import_list(import->output, "vips");
    struct network network = {.import = import,
                              .taken = import_keep(import, json_object()),
                              .ports = import_keep(import, json_object()),
                              .has_vips = json_array_size(vips) > 0,
                              .interface = "eth0"};
    json_t *balanced = import_keep(import, json_array()), *all = import_keep(import, json_array());
    json_array_append(balanced, json_array_get(vips, 0)); // its network gets the gateway
    JSON_FOR_EACH (item, import_list(import->output, "pools"))
        json_array_extend(balanced, import_list(item, "members"));
    json_array_extend(balanced, vips);
    JSON_FOR_EACH (item, balanced)
        json_object_set_new(network.taken, get_text(item, "address"), json_false());
    bool is_grouped = instances_move_together(root);
    KEEPALIVED_EACH (instance, root, "vrrp_instance")
        translate_instance(&network, instance, is_grouped, all);
    if (network.has_vips) {
        json_array_extend(all, balanced);
        guess_ports(&network, all);
        keepalived_report(
            import, keepalived_next(root->children, "virtual_server"), IMPORT_TRANSLATED,
            "`ports` in the output is a guess; enter the devices, addresses and gateway "
            "of this machine");
        report_other_traffic(import, keepalived_next(root->children, "virtual_server"));
    }
    if (!network.first)
        return;
    json_t *own_interfaces = import_keep(import, json_copy(network.ports));
    json_object_set_new_nocheck(own_interfaces, network.interface, json_true());
    keepalived_translate_election(import, network.first, own_interfaces);
}
