// Checks what `vrrp` needs: the program, the interface and a router ID of its own. Also checks the
// role of a running node.
#include <limits.h>
#include <stdlib.h>

#include "base/os/interface.h"
#include "base/os/keepalived.h"
#include "controlplane/doctor/doctor_priv.h"

#define SYSTEM_CONF "/etc/keepalived/keepalived.conf"

static bool has_address(const struct ifaddrs *addresses, const char *interface)
{
    for (const struct ifaddrs *at = addresses; at; at = at->ifa_next) {
        struct ip_address address;
        if (interface_address(at, &address) && strcmp(at->ifa_name, interface) == 0)
            return true;
    }
    return false;
}

static bool system_uses_router_id(const char *root, uint32_t router_id)
{
    char path[PATH_MAX], line[256], number[8];
    (void)snprintf(path, sizeof(path), "%s" SYSTEM_CONF, root);
    FILE *file = fopen(path, "re");
    if (!file)
        return false;
    bool uses = false;
    while (!uses && fgets(line, sizeof(line), file))
        uses = sscanf(line, " virtual_router_id %7s", number) == 1 &&
               strtoul(number, NULL, 10) == router_id;
    (void)fclose(file);
    return uses;
}

void check_keepalived(const struct facts *facts, struct doctor_report *report)
{
    const struct doctor_subject *subject = facts->subject;
    const struct config_vrrp *vrrp = &facts->config->vrrp;
    const char *role = subject->vrrp_role, *why = subject->vrrp_why;
    if (!vrrp->interface[0]) {
        report_add(report, "keepalived", DOCTOR_SKIPPED, "the configuration has no `vrrp`");
    } else if (!keepalived_find(subject->root)) {
        report_add(report, "keepalived", DOCTOR_ERROR,
                   "`vrrp` needs keepalived, which is not installed");
        report_remedy(report, "install it; it needs no configuration");
        report_command(report, "apt-get install keepalived");
    } else if (!config_vrrp_port(facts->config) &&
               !has_address(subject->addresses, vrrp->interface)) {
        report_add(report, "keepalived", DOCTOR_ERROR, "interface %s is missing or has no address",
                   vrrp->interface);
        report_remedy(report, "give it an address of this node's own, or change `vrrp.interface`");
    } else if (system_uses_router_id(subject->root, vrrp->router_id)) {
        report_add(report, "keepalived", DOCTOR_WARNING, SYSTEM_CONF " also uses router ID %u",
                   vrrp->router_id);
        report_remedy(report, "remove that instance, or change `vrrp.router-id` on both nodes");
    } else if (role && why && why[0]) {
        bool competes = strcmp(role, "active") == 0 || strcmp(role, "standby") == 0;
        report_add(report, "keepalived", competes ? DOCTOR_WARNING : DOCTOR_ERROR,
                   "this node's role is %s, and %s", role, why);
        report_remedy(report, "remove the cause; until then, the pair has no full redundancy");
    } else if (role) {
        report_add(report, "keepalived", DOCTOR_OK, "this node's role is %s", role);
    } else {
        report_add(report, "keepalived", DOCTOR_OK, "keepalived is installed");
    }
}
