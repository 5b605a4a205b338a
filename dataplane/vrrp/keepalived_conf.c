// Writes keepalived's configuration. The only texts of the user in it are the names of interfaces
// and scripts, which validation limits to letters, digits and `-_.`. Other files have relative
// names, because keepalived would parse the quotes and variables in the name of its directory.
//
// Scripts take no arguments, so no free text enters a file that root interprets. There is no
// virtual MAC address, because AF_XDP and many VFs offer no second one. Advertisements carry a
// placeholder address, so the nodes stay a pair while their configurations differ.
#include <unistd.h>

#include "base/config/config.h"
#include "base/os/clock.h"
#include "base/os/interface.h"
#include "base/os/script.h"
#include "dataplane/vrrp/vrrp_priv.h"

// Advertisements use IPv4 unless the configuration shows that the network has only IPv6.
static bool uses_ipv4(const struct config *config)
{
    if (config->vrrp.peers && config->vrrp.peer_count > 0)
        return ip_is_v4(&config->vrrp.peers[0]);
    const struct config_port *port = config_vrrp_port(config);
    uint32_t count = port ? port->address_count : config->vrrp.address_count;
    for (uint32_t i = 0; i < count; i++) {
        if (ip_is_v4(port ? &port->addresses[i].address : &config->vrrp.addresses[i]))
            return true;
    }
    return count == 0;
}

// keepalived ignores an advertisement whose addresses differ from its own, so two nodes would both
// be active while a change is rolled out. The advertisements therefore carry a placeholder, and the
// real addresses are "excluded" from them.
static void print_addresses(const struct config *config, FILE *out)
{
    const struct config_vrrp *vrrp = &config->vrrp;
    (void)fprintf(out, "    virtual_ipaddress {\n        %s%u dev lo no_track\n    }\n",
                  uses_ipv4(config) ? VRRP_PLACEHOLDER_V4 : VRRP_PLACEHOLDER_V6, vrrp->router_id);
    if (vrrp->address_count == 0)
        return;
    (void)fputs("    virtual_ipaddress_excluded {\n", out);
    for (uint32_t i = 0; i < vrrp->address_count; i++) {
        char text[IP_TEXT_SIZE];
        (void)fprintf(out, "        %s dev %s\n", ip_format(&vrrp->addresses[i], text),
                      config_floating_interface(config, &vrrp->addresses[i]));
    }
    (void)fputs("    }\n", out);
}

// keepalived must not send to itself. A port's addresses count before its punt interface has them.
static void print_peers(const struct config *config, FILE *out)
{
    const struct config_vrrp *vrrp = &config->vrrp;
    static struct ifaddrs *entries; // kept, so that a failed lookup does not change the text
    struct ifaddrs *latest;
    if (vrrp->peer_count == 0)
        return;
    if (!config_vrrp_port(config) && getifaddrs(&latest) == 0) {
        freeifaddrs(entries);
        entries = latest;
    }
    char text[IP_TEXT_SIZE];
    const struct ip_address *own = NULL;
    (void)fputs("    unicast_peer {\n", out);
    for (uint32_t i = 0; i < vrrp->peer_count; i++) {
        const struct ip_address *peer = &vrrp->peers[i];
        if (config_punts(config, peer) ||
            interface_any_in(entries, &(struct ip_prefix){*peer, 128}))
            own = peer;
        else
            (void)fprintf(out, "        %s\n", ip_format(peer, text));
    }
    (void)fputs("    }\n", out);
    if (own)
        (void)fprintf(out, "    unicast_src_ip %s\n", ip_format(own, text));
}

// keepalived ignores a script that is missing, and one whose user it cannot find. With env and
// setpriv in front, such a script fails instead.
static void print_command(const char *keyword, const char *script,
                          const struct privilege_user *user, FILE *out)
{
    (void)fprintf(out, "    %s \"/usr/bin/env --chdir=/ " SCRIPT_PATH_VARIABLE, keyword);
    if (user)
        (void)fprintf(
            out, " /usr/bin/setpriv --no-new-privs --inh-caps=-all --reuid=%u --regid=%u %s",
            user->uid, user->gid, user->group_count > 1 ? "--init-groups" : "--clear-groups");
    (void)fprintf(out, " %s\"\n", script);
}

// Tracked interfaces are not here, because the data plane watches them.
static void print_scripts(const struct config_vrrp *vrrp, const struct privilege_user *user,
                          FILE *out)
{
    for (uint32_t i = 0; i < vrrp->track_count; i++) {
        const struct config_vrrp_track *track = &vrrp->tracks[i];
        if (!track->script)
            continue;
        uint64_t timeout_ns = track->timeout_ns ? track->timeout_ns : track->interval_ns;
        (void)fprintf(out, "vrrp_script " VRRP_SCRIPT_NAME "%u {\n", i);
        print_command("script", track->script, user, out);
        (void)fprintf(
            out, "    interval %u\n    timeout %u\n    rise %u\n    fall %u\n    weight %d\n}\n",
            (uint32_t)(track->interval_ns / NANOSECONDS_PER_SECOND),
            (uint32_t)(timeout_ns / NANOSECONDS_PER_SECOND), track->rise, track->fall,
            -(int)track->weight);
    }
}

void vrrp_print_keepalived_conf(const struct config *config, const struct privilege_user *user,
                                FILE *out)
{
    const struct config_vrrp *vrrp = &config->vrrp;
    uint32_t interval_ms = (uint32_t)(vrrp->interval_ns / NANOSECONDS_PER_MILLISECOND);
    // enable_script_security would check only env. In keepalived 2.2.7 it also outlasts the reload
    // that removes it, and then disables the FIFO.
    bool has_scripts = vrrp->track_count > 0 || vrrp->notify;
    (void)fprintf(out,
                  "# Generated by weir-dataplane from its `vrrp` section. Changes are lost.\n"
                  "global_defs {\n"
                  "%s"
                  "    vrrp_version 3\n"
                  "    vrrp_notify_fifo " VRRP_NOTIFY_FILE "\n"
                  "    dynamic_interfaces allow_if_changes\n"
                  "    max_auto_priority -1\n"
                  "    vrrp_priority -10\n"
                  "}\n",
                  has_scripts && geteuid() == 0 ? "    script_user root\n" : "");
    print_scripts(vrrp, user, out);
    // With higher_prio_send_advert, the node that stays active always learns of a split brain.
    (void)fprintf(out,
                  "track_file weir {\n"
                  "    file " VRRP_PRIORITY_FILE "\n"
                  "}\n"
                  "vrrp_instance weir {\n"
                  "    interface %s\n"
                  "    virtual_router_id %u\n"
                  "    priority %d\n"
                  "    advert_int %u.%03u\n"
                  "    higher_prio_send_advert true\n"
                  "    garp_master_delay 1\n"
                  "    garp_lower_prio_delay 1\n"
                  "    track_file {\n"
                  "        weir weight 1\n"
                  "    }\n",
                  vrrp->interface, vrrp->router_id, VRRP_PRIORITY, interval_ms / 1000,
                  interval_ms % 1000);
    for (uint32_t i = 0; i < vrrp->track_count; i++) {
        if (vrrp->tracks[i].script)
            (void)fprintf(out, "    track_script {\n        " VRRP_SCRIPT_NAME "%u\n    }\n", i);
    }
    if (vrrp->notify)
        print_command("notify", vrrp->notify, user, out);
    print_peers(config, out);
    print_addresses(config, out);
    (void)fputs("}\n", out);
}
