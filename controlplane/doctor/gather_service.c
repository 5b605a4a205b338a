// Gathers the facts about the service: its process, its unit, its disk and its certificates.
#include <errno.h>
#include <limits.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include "base/config/features/acme/acme.h"
#include "base/config/model/listeners.h"
#include "base/os/file.h"
#include "controlplane/doctor/doctor_priv.h"

#define CONTROLPLANE_COMM "weir-controlpla" // the kernel keeps 15 characters
#define SOCKET_DEFAULT    "/run/weir/dataplane.sock"

// Returns true if a line has `word` between spaces, commas or its ends.
static bool has_word(const char *line, const char *word)
{
    while (*line && *line != '\n') {
        size_t length = strcspn(line, " ,\n");
        if (length == strlen(word) && strncmp(line, word, length) == 0)
            return true;
        line += length;
        line += strspn(line, " ,");
    }
    return false;
}

// Returns the value of the line that starts with `key`, up to the end of the text, or "".
static const char *property(const char *text, const char *key)
{
    while (*text && strncmp(text, key, strlen(key)) != 0) {
        text += strcspn(text, "\n");
        text += *text == '\n';
    }
    return *text ? text + strlen(key) : "";
}

struct doctor_unit doctor_unit_parse(const char *text)
{
    struct doctor_unit unit = {.installed = has_word(property(text, "LoadState="), "loaded")};
    if (!unit.installed)
        return unit;
    sandbox_parse(&unit.sandbox, text);
    unit.enabled = has_word(property(text, "UnitFileState="), "enabled");
    unit.pid = (pid_t)strtol(property(text, "MainPID="), NULL, 10);
    const char *limit = property(text, "LimitNOFILE=");
    unit.file_limit = has_word(limit, "infinity") ? UINT64_MAX : strtoull(limit, NULL, 10);
    limit = property(text, "LimitMEMLOCK=");
    unit.capabilities.memlock_bytes =
        has_word(limit, "infinity") ? UINT64_MAX : strtoull(limit, NULL, 10);
    const char *bounds = property(text, "CapabilityBoundingSet=");
    unit.capabilities.lacking = *bounds ? capabilities_not_named(bounds) : 0;
    // systemd expands groups of system calls. A list that starts with ~ is a deny list.
    static const char *const calls[] = {"io_uring_setup", "io_uring_enter", "io_uring_register"};
    const char *filter = property(text, "SystemCallFilter=");
    bool denies = *filter == '~', is_empty = strcspn(filter, "\n") == 0;
    for (size_t i = 0; i < 3 && !is_empty; i++)
        unit.blocks_io_uring |= has_word(filter + denies, calls[i]) == denies;
    return unit;
}

// Returns a process's hard limit of open files, or 0. The first column is the soft limit.
static uint64_t hard_file_limit(const char *root, pid_t pid)
{
    char text[128];
    if (!host_read_field(root, "Max open files", text, sizeof(text), "/proc/%d/limits", pid))
        return 0;
    return strtoull(text + strcspn(text, " "), NULL, 10);
}

static void gather_process(struct facts *facts)
{
    const struct doctor_subject *subject = facts->subject;
    const char *root = subject->root;
    char text[128];
    facts->nr_open = host_read_number(root, "/proc/sys/fs/nr_open");
    facts->uring_sysctl = host_read_number(root, "/proc/sys/kernel/io_uring_disabled");
    host_read_field(root, "Seccomp:", text, sizeof(text), "/proc/self/status");
    facts->has_seccomp = text[0] == '2';
    if (subject->plane != DOCTOR_PLANE_RUNNING)
        facts->file_limit = subject->dataplane_unit.file_limit;
    if (host_exists(root, "/run/systemd/container"))
        facts->container_file_limit = hard_file_limit(root, 1);

    // A data plane in another PID namespace reports a number that means nothing here.
    host_read_line(root, text, sizeof(text), "/proc/%d/comm", subject->pid);
    if (strcmp(text, DATAPLANE_COMM) != 0)
        return;
    facts->pid = subject->pid;
    if (host_read_field(root, "HugetlbPages:", text, sizeof(text), "/proc/%d/status", facts->pid))
        facts->held_bytes = strtoull(text, NULL, 10) * 1024;
    // The data plane raises its soft limit to the hard limit.
    uint64_t limit = hard_file_limit(root, facts->pid);
    if (limit > 0)
        facts->file_limit = limit;
}

static void gather_mount(const char *root, dev_t device, struct fact_disk *disk)
{
    char path[PATH_MAX], number[32];
    size_t size;
    snprintf(path, sizeof(path), "%s/proc/self/mountinfo", root);
    snprintf(number, sizeof(number), "%u:%u", major(device), minor(device));
    char *mounts = file_read(path, &size), *rest = mounts;
    for (char *line; (line = strsep(&rest, "\n"));) {
        const char *type = strstr(line, " - ");
        if (!type || !has_word(line, number))
            continue;
        disk->in_memory = has_word(type, "tmpfs") || has_word(type, "ramfs");
        disk->no_barriers = has_word(type, "nobarrier") || has_word(type, "barrier=0");
    }
    free(mounts);
}

static void gather_disk(const char *root, const char *log, struct fact_disk *disk)
{
    // Before the first start the log does not exist: it will be on its directory's file system.
    char path[PATH_MAX], text[64], *slash;
    struct stat status;
    snprintf(path, sizeof(path), "%s%s", root, log);
    while (stat(path[0] ? path : "/", &status) != 0) {
        if (errno != ENOENT || strncmp(log, "/dev/", 5) == 0 || !(slash = strrchr(path, '/'))) {
            disk->error = errno;
            return;
        }
        *slash = '\0';
    }
    dev_t device = S_ISBLK(status.st_mode) ? status.st_rdev : status.st_dev;
    if (!S_ISBLK(status.st_mode))
        gather_mount(root, device, disk);
    char block[48];
    snprintf(block, sizeof(block), "/sys/dev/block/%u:%u", major(device), minor(device));
    const char *up = host_exists(root, "%s/partition", block) ? "/.." : "";
    if (!host_read_line(root, text, sizeof(text), "%s%s/queue/write_cache", block, up))
        return;
    host_read_link(root, disk->name, "%s", block);
    snprintf(disk->queue, sizeof(disk->queue), "%s%s/queue", block, up);
    disk->write_back = strcmp(text, "write back") == 0;
    disk->fua = host_read_number(root, "%s/fua", disk->queue) == 1;

    // Where the SCSI and virtio drivers show the drive's own setting.
    static const char *const settings[] = {"device/scsi_disk/*/cache_type", "cache_type"};
    for (size_t i = 0; i < 2; i++) {
        glob_t found;
        host_glob(root, &found, "%s%s/%s", block, up, settings[i]);
        if (found.gl_pathc > 0 && host_read_line("", text, sizeof(text), "%s", found.gl_pathv[0]))
            disk->drive_caches = strncmp(text, "write back", 10) == 0;
        globfree(&found);
    }
}

// Adds a file once. Returns NULL if there is no path or the file was added before.
static struct fact_certificate *add_certificate(struct facts *facts, const char *name,
                                                const char *path, enum config_file_dates kind)
{
    for (size_t i = 0; path && !name && i < facts->certificate_count; i++) {
        if (facts->certificates[i].kind == kind && strcmp(facts->certificates[i].path, path) == 0)
            return NULL;
    }
    if (!path)
        return NULL;
    size_t count = ++facts->certificate_count;
    facts->certificates = reallocarray(facts->certificates, count, sizeof(*facts->certificates));
    CHECK(facts->certificates);
    struct fact_certificate *added = &facts->certificates[count - 1];
    *added = (struct fact_certificate){.name = name, .path = strdup(path), .kind = kind};
    CHECK(added->path);
    char full[PATH_MAX];
    snprintf(full, sizeof(full), "%s%s", facts->subject->root, path);
    added->denied = access(full, R_OK) != 0 && errno == EACCES;
    added->fault = tls_file_dates(full, kind, &added->validity);
    return added;
}

// Returns the value of an option in a command line of NUL-separated words, or NULL.
static const char *option_value(const char *words, size_t size, const char *option)
{
    size_t length = strlen(option);
    for (const char *word = words; word < words + size; word += strlen(word) + 1) {
        if (strncmp(word, option, length) == 0 && (word[length] == '=' || word[length] == '\0') &&
            word + length < words + size)
            return word + length + 1;
    }
    return NULL;
}

// The API's certificates are on the command line of the control plane that serves this data plane.
static void gather_api_certificates(struct facts *facts, const char *process)
{
    char comm[32], path[PATH_MAX];
    host_read_line(process, comm, sizeof(comm), "/comm");
    if (strcmp(comm, CONTROLPLANE_COMM) != 0)
        return;
    size_t size = 0;
    snprintf(path, sizeof(path), "%s/cmdline", process);
    char *words = file_read(path, &size);
    if (!words)
        return;
    const char *plane = option_value(words, size, "--plane");
    bool is_ours = strcmp(plane ? plane : SOCKET_DEFAULT, facts->subject->socket) == 0;
    static const char *const options[] = {"--certificate", "--client-ca-file"};
    for (size_t i = 0; is_ours && i < COUNT_OF(options); i++) {
        const char *file = option_value(words, size, options[i]);
        if (file && file[0] != '/') {
            snprintf(path, sizeof(path), "/proc/%s/cwd/%s", basename(process), file);
            file = path;
        }
        struct fact_certificate *added =
            add_certificate(facts, NULL, file, i > 0 ? CONFIG_DATES_CA : CONFIG_DATES_CHAIN);
        if (added)
            added->of_controlplane = true;
    }
    free(words);
}

static void add_dated_file(void *facts, const struct config_file *file)
{
    if (file->dates != CONFIG_DATES_NONE)
        add_certificate(facts, NULL, file->path, file->dates);
}

static void gather_certificates(struct facts *facts)
{
    const struct config *config = facts->config;
    for (uint32_t i = 0; i < config->certificate_count; i++) {
        const struct config_certificate *entry = &config->certificates[i];
        char issued[PATH_MAX];
        if (!config_certificate_is_used(config, i))
            continue;
        const char *path = entry->chain ? entry->chain : config_acme_path(config, entry, issued);
        struct fact_certificate *added =
            add_certificate(facts, entry->name, path, CONFIG_DATES_CHAIN);
        if (added)
            added->is_acme = config_is_automatic(entry);
    }
    config_files_visit(config, add_dated_file, facts);

    glob_t processes;
    host_glob(facts->subject->root, &processes, "/proc/[0-9]*");
    for (size_t i = 0; i < processes.gl_pathc; i++)
        gather_api_certificates(facts, processes.gl_pathv[i]);
    globfree(&processes);
}

void facts_gather_service(struct facts *facts)
{
    gather_process(facts);
    if (facts->config->log.path)
        gather_disk(facts->subject->root, facts->config->log.path, &facts->log_disk);
    gather_certificates(facts);
    facts_gather_listeners(facts);
}
