// Checks that the data plane can get its capabilities and gives up root, and says what it keeps.
#include <linux/capability.h>

#include "base/config/model/privileges.h"
#include "base/os/privilege.h"
#include "controlplane/doctor/doctor_priv.h"

// A container limits this process as it does the data plane. The unit may limit it further.
static void check_capabilities(const struct facts *facts, struct doctor_report *report)
{
    const struct doctor_subject *subject = facts->subject;
    struct capabilities own = capabilities_read(subject->root, "CapBnd:");
    bool raises_limits = !(own.lacking >> CAP_SYS_RESOURCE & 1);
    own.lacking |= subject->dataplane_unit.capabilities.lacking;
    if (raises_limits && facts->config->node.user) // see privilege_confine()
        own.memlock_bytes = UINT64_MAX;
    else if (raises_limits && subject->dataplane_unit.installed)
        own.memlock_bytes = subject->dataplane_unit.capabilities.memlock_bytes;
    char names[CAPABILITIES_TEXT_SIZE];
    if (capabilities_missing(facts->config, subject->root, own, names)) {
        report_add(report, "privileges", DOCTOR_ERROR, "a data plane that starts here lacks %s",
                   names);
        report_remedy(report, CAPABILITIES_REMEDY);
    }
}

void check_privileges(const struct facts *facts, struct doctor_report *report)
{
    const struct config_node *node = &facts->config->node;
    const char *root = facts->subject->root;
    struct privilege_user user;
    error_buffer text;
    bool is_root =
        facts->pid != 0 &&
        host_read_field(root, "Uid:", text, sizeof(text), "/proc/%d/status", facts->pid) &&
        text[0] == '0';
    if (!node->user && facts->pid != 0 && !is_root) {
        report_add(report, "privileges", DOCTOR_OK, "the data plane was not started as root");
    } else if (!node->user) {
        report_add(report, "privileges", DOCTOR_WARNING, CONFIG_USER_MISSING);
        report_remedy(report, CONFIG_USER_STEPS);
    } else if (privilege_find_user(node->user, node->group, &user, text) != ERROR_NONE) {
        report_add(report, "privileges", DOCTOR_ERROR, "%s", text);
        report_remedy(report, "Weir does not start until `node.user` names an ordinary user");
    } else if (is_root) {
        report_add(report, "privileges", DOCTOR_WARNING,
                   "the configuration names the user %s, but the data plane still runs as root",
                   user.name);
        report_remedy(report, "restart both daemons");
        report_command(report, "systemctl restart weir-dataplane weir-controlplane");
    } else if (config_bond_needs_raw_sockets(facts->config, root)) {
        report_add(
            report, "privileges", DOCTOR_NOTE,
            "the data plane's user is %s; its interrupt thread keeps CAP_NET_RAW for the mlx "
            "driver in a bond",
            user.name);
    } else {
        report_add(report, "privileges", DOCTOR_OK,
                   "the data plane's user is %s, without capabilities", user.name);
    }
    if (facts->subject->plane == DOCTOR_PLANE_STOPPED)
        check_capabilities(facts, report);
    if (node->user && !root[0] && !privilege_has_landlock()) {
        report_add(report, "privileges", DOCTOR_WARNING, PRIVILEGE_NO_LANDLOCK);
        report_remedy(report, PRIVILEGE_LANDLOCK_REMEDY);
    }
}
