// Checks that the files of the configuration exist, and that the units let the daemons use them.
#include <errno.h>
#include <limits.h>

#include "base/config/files.h"
#include "controlplane/doctor/doctor_priv.h"

#define FINDINGS_MAX 20U

struct examination {
    const struct doctor_subject *subject;
    struct doctor_report *report;
    uint32_t files, findings;
};

static void check_sandbox(struct examination *examination, const struct config_file *file)
{
    const struct doctor_subject *subject = examination->subject;
    const struct doctor_unit *unit =
        file->of_controlplane ? &subject->controlplane_unit : &subject->dataplane_unit;
    bool runs_by_hand =
        subject->plane == DOCTOR_PLANE_RUNNING && subject->pid != subject->dataplane_unit.pid;
    enum sandbox_fault fault =
        sandbox_check(&unit->sandbox, file->path, config_file_is_written(file));
    if (!fault || runs_by_hand)
        return;
    examination->findings++;
    report_add(examination->report, "files",
               unit->enabled || unit->pid ? DOCTOR_ERROR : DOCTOR_WARNING, "%s: %s: %s %s",
               file->key, file->path,
               file->of_controlplane ? DOCTOR_CONTROLPLANE_UNIT : DOCTOR_DATAPLANE_UNIT,
               sandbox_fault_text(fault));
    report_remedy(examination->report, "%s", sandbox_remedy(fault));
}

// check_certificates() reports a chain that cannot be read.
static void check_key(struct examination *examination, const struct config_file *file)
{
    const struct config_certificate *files = file->record;
    if (strcmp(file->key, "certificates.key") != 0)
        return;
    char chain[PATH_MAX];
    char key[PATH_MAX];
    snprintf(chain, sizeof(chain), "%s%s", examination->subject->root, files->chain);
    snprintf(key, sizeof(key), "%s%s", examination->subject->root, files->key);
    struct tls_fault fault = {.in_key = false};
    struct tls_certificate *certificate = tls_certificate_load(chain, key, &fault);
    tls_certificate_release(certificate);
    if (certificate ||
        (!fault.in_key && tls_file_validity(chain, false, &(struct tls_validity){0})))
        return;
    examination->findings++;
    report_add(examination->report, "files", DOCTOR_ERROR, "%s: cannot use %s: %s",
               fault.in_key ? file->key : "certificates.chain",
               fault.in_key ? file->path : files->chain, fault.reason);
    report_remedy(examination->report, "%s", tls_fault_remedy(&fault));
}

static void check_file(void *context, const struct config_file *file)
{
    struct examination *examination = context;
    const struct doctor_subject *subject = examination->subject;
    if (examination->findings >= FINDINGS_MAX)
        return;
    examination->files += file->use != CONFIG_FILE_CONTROL_SOCKET;
    int error = config_file_probe(file, subject->root);
    if (!error || (error == ENOENT && config_file_is_written(file) &&
                   subject->dataplane_unit.installed && sandbox_creates_directory(file->path))) {
        check_sandbox(examination, file);
        check_key(examination, file);
        return;
    }
    char message[2048];
    enum doctor_severity severity = file->is_optional ? DOCTOR_WARNING : DOCTOR_ERROR;
    const char *remedy = config_file_is_written(file) ? "create its directory, or correct the path"
                                                      : "put it there, or correct the path";
    if (error == EACCES && !subject->is_root) {
        severity = DOCTOR_UNCHECKED;
        remedy = "run weirctl doctor as root";
    }
    examination->findings++;
    report_add(examination->report, "files", severity, "%s",
               config_file_explain(file, error, message, sizeof(message)));
    report_remedy(examination->report, "%s", remedy);
}

void check_files(const struct facts *facts, struct doctor_report *report)
{
    struct examination examination = {.subject = facts->subject, .report = report};
    config_files_visit(facts->config, check_file, &examination);
    if (examination.findings > 0)
        return;
    if (examination.files == 0)
        report_add(report, "files", DOCTOR_SKIPPED, "the configuration names no file");
    else
        report_add(report, "files", DOCTOR_OK,
                   "Weir can use the files that the configuration names");
}

void doctor_add_file_difference(struct doctor_report *report, const char *sentence)
{
    report_add(report, "files", DOCTOR_WARNING, "%s", sentence);
    report_remedy(report, "store it with `weirctl file put` and refer to it as store://NAME, or "
                          "copy it to all nodes");
}
