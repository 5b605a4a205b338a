// Checks certificate expiry, and that a control plane runs the health checks.
#include <time.h>

#include "base/ipc/json_get.h"
#include "controlplane/doctor/doctor_priv.h"

#define DAY_S     86400
#define RENEWAL_S (21 * DAY_S)
#define DATE_SIZE 32

static const char *date_text(int64_t seconds, char text[static DATE_SIZE])
{
    struct tm parts = {.tm_mday = 1};
    gmtime_r(&(time_t){seconds}, &parts);
    strftime(text, DATE_SIZE, "%Y-%m-%d %H:%M UTC", &parts);
    return text;
}

// ACME clients renew with a third of the lifetime left, so a quarter means that renewal has failed.
static int64_t renewal_s(struct tls_validity validity)
{
    int64_t quarter = (validity.not_after - validity.not_before) / 4;
    return MIN(quarter, RENEWAL_S);
}

// Returns true if the data plane still serves an older certificate than the file has.
static bool check_loaded(const struct facts *facts, const struct fact_certificate *file,
                         struct doctor_report *report)
{
    const struct doctor_subject *subject = facts->subject;
    int64_t loaded = get_integer(subject->loaded_expiry, file->name ? file->name : file->path);
    if (loaded == 0 || loaded >= file->validity.not_after)
        return false;
    char date[DATE_SIZE];
    report_add(report, "certificates", loaded < subject->now_s ? DOCTOR_ERROR : DOCTOR_WARNING,
               "%s was renewed, but the data plane still serves the certificate that ends on %s",
               file->path, date_text(loaded, date));
    report_remedy(report, "run `weirctl reload`, also from the renewal hook");
    return true;
}

// Returns true if the file has a fault, which is reported.
static bool check_file(const struct facts *facts, const struct fact_certificate *file,
                       struct doctor_report *report)
{
    int64_t now = facts->subject->now_s, left = file->validity.not_after - now;
    char date[DATE_SIZE];
    if (file->is_acme && !file->denied && (file->fault || left < renewal_s(file->validity))) {
        report_add(report, "certificates", !file->fault && left < 0 ? DOCTOR_ERROR : DOCTOR_WARNING,
                   "the ACME certificate %s has not been %s", file->name,
                   file->fault ? "issued" : "renewed");
        report_remedy(report, "`weirctl acme list` shows the cause");
    } else if (file->fault) {
        report_add(report, "certificates", file->denied ? DOCTOR_UNCHECKED : DOCTOR_ERROR, "%s: %s",
                   file->path, file->fault);
        report_remedy(report, "%s",
                      file->denied ? "run weirctl doctor as root"
                      : file->kind == CONFIG_DATES_CRL
                          ? "put a PEM revocation list there, or correct the path"
                          : "put a PEM certificate there, or correct the path");
    } else if (left < 0 || left < renewal_s(file->validity)) {
        report_add(report, "certificates", left < 0 ? DOCTOR_ERROR : DOCTOR_WARNING, "%s %s on %s",
                   file->path, left < 0 ? "expired" : "expires",
                   date_text(file->validity.not_after, date));
        report_remedy(report, "renew it, and %s",
                      file->of_controlplane ? "restart weir-controlplane" : "run `weirctl reload`");
    } else if (now < file->validity.not_before) {
        report_add(report, "certificates", DOCTOR_ERROR, "%s is not valid before %s", file->path,
                   date_text(file->validity.not_before, date));
        report_remedy(report, "correct this machine's clock, or use the previous certificate");
    } else {
        return check_loaded(facts, file, report);
    }
    return true;
}

static void advise_controlplane(const struct doctor_subject *subject, struct doctor_report *report)
{
    const struct doctor_unit *unit = &subject->controlplane_unit;
    if (unit->installed && unit->pid == 0) {
        report_remedy(report, "start the control plane");
        report_command(report, "systemctl enable --now weir-controlplane");
    } else {
        report_remedy(report, "run weir-controlplane with --plane %s", subject->socket);
    }
}

void check_certificates(const struct facts *facts, struct doctor_report *report)
{
    const struct fact_certificate *first = NULL;
    bool faulty = facts->subject->lacks_acme;
    if (faulty) {
        report_add(report, "certificates", DOCTOR_ERROR,
                   "ACME certificates are not obtained or renewed: no control plane is connected");
        advise_controlplane(facts->subject, report);
    }
    for (size_t i = 0; i < facts->certificate_count; i++) {
        const struct fact_certificate *file = &facts->certificates[i];
        if (!file->fault && file->validity.not_after == 0) // a list without a next update
            continue;
        faulty |= check_file(facts, file, report);
        if (!first || file->validity.not_after < first->validity.not_after)
            first = file;
    }
    char date[DATE_SIZE];
    if (!first)
        report_add(report, "certificates", DOCTOR_SKIPPED, "no certificates");
    else if (!faulty)
        report_add(report, "certificates", DOCTOR_OK, "the first to expire is %s, on %s",
                   first->path, date_text(first->validity.not_after, date));
}

void check_health(const struct facts *facts, struct doctor_report *report)
{
    const struct doctor_subject *subject = facts->subject;
    if (!config_has_checks(facts->config)) {
        report_add(report, "health-checks", DOCTOR_SKIPPED, "no pool or backend has `health`");
    } else if (subject->plane == DOCTOR_PLANE_HIDDEN) {
        report_add(report, "health-checks", DOCTOR_UNCHECKED, "cannot query the data plane at %s",
                   subject->socket);
        report_remedy(report, "%s",
                      subject->is_root ? "see why `weirctl show status` fails"
                                       : "run weirctl doctor as root");
    } else if (subject->lacks_checks) {
        report_add(report, "health-checks", DOCTOR_ERROR,
                   "health checks are not running: no control plane is connected");
        advise_controlplane(subject, report);
    } else if (subject->plane == DOCTOR_PLANE_RUNNING) {
        report_add(report, "health-checks", DOCTOR_OK, "health checks are running");
    } else if (subject->controlplane_unit.enabled) {
        report_add(report, "health-checks", DOCTOR_OK, DOCTOR_CONTROLPLANE_UNIT " is enabled");
    } else {
        report_add(report, "health-checks", DOCTOR_NOTE,
                   "health checks need a control plane next to the data plane");
        advise_controlplane(subject, report);
    }
}
