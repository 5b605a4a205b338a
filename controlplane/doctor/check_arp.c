// Checks that no other interface of the machine speaks for Weir's addresses.
#include "base/config/arp.h"
#include "controlplane/doctor/doctor_priv.h"

void check_arp(const struct facts *facts, struct doctor_report *report)
{
    const struct doctor_subject *subject = facts->subject;
    struct config_arp_conflict conflict;
    if (facts->config->port_count == 0 && !facts->config->vrrp.interface[0]) {
        report_add(report, "arp", DOCTOR_SKIPPED, "the configuration has no `ports` or `vrrp`");
    } else if (config_arp_find_conflict(facts->config, subject->root, subject->addresses,
                                        subject->plane == DOCTOR_PLANE_STOPPED, &conflict)) {
        report_add(report, "arp", DOCTOR_WARNING, "%s", conflict.problem);
        report_remedy(report, "%s", conflict.remedy);
    } else {
        report_add(report, "arp", DOCTOR_OK, "no other interface answers for Weir's addresses");
    }
}
