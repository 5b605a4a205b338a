#include "base/config/files.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <limits.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/config/model/listeners.h"
#include "base/config/origins_priv.h"
#include "base/os/monitor_client.h"
#include "base/os/write_error.h"

void config_offer_file(const struct config_file_walk *walk, char *const *value, const void *record,
                       struct config_file file)
{
    file.path = *value;
    file.value = file.value ? file.value : (const void *)value;
    file.record = record;
    if (file.path)
        walk->visit(walk->context, &file);
}

void config_offer_input(const struct config_file_walk *walk, char *const *value, const void *record,
                        const char *key)
{
    config_offer_file(walk, value, record,
                      (struct config_file){.key = key, .use = CONFIG_FILE_READ});
}

void config_offer_page(const struct config_file_walk *walk, char *const *value, const void *record,
                       const char *key)
{
    config_offer_file(walk, value, record, (struct config_file){.key = key, .is_served = true});
}

void config_offer_dated(const struct config_file_walk *walk, char *const *value, const void *record,
                        const char *key, enum config_file_dates dates)
{
    config_offer_file(walk, value, record, (struct config_file){.key = key, .dates = dates});
}

static void visit_error_pages(const struct config_file_walk *walk,
                              const struct config_error_page *pages, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++)
        config_offer_page(walk, &pages[i].file, &pages[i], "error-pages.file");
}

static void visit_tls(const struct config_file_walk *walk, const struct config_listener_tls *tls,
                      const void *record)
{
    if (tls->client == CONFIG_CLIENT_CERTIFICATE_OFF)
        return;
    config_offer_dated(walk, &tls->client_authorities, record, "tls.client-ca-file",
                       CONFIG_DATES_CA);
    config_offer_dated(walk, &tls->client_crl_file, record, "tls.client-crl-file",
                       CONFIG_DATES_CRL);
}

static void visit_frontends(const struct config_file_walk *walk, const struct config *config)
{
    for (uint32_t i = 0; i < config->certificate_count; i++) {
        const struct config_certificate *certificate = &config->certificates[i];
        if (!config_certificate_is_used(config, i))
            continue;
        config_offer_input(walk, &certificate->chain, certificate, "certificates.chain");
        config_offer_input(walk, &certificate->key, certificate, "certificates.key");
    }
    for (uint32_t i = 0; i < config->listener_count; i++) {
        const struct config_listener *listener = &config->listeners[i];
        config_offer_file(walk, &listener->address.path, listener,
                          (struct config_file){.key = "listeners.address",
                                               .value = &listener->address,
                                               .use = CONFIG_FILE_CREATE});
        visit_tls(walk, &listener->tls, listener);
        visit_error_pages(walk, listener->error_pages, listener->error_page_count);
    }
    for (uint32_t i = 0; i < config->http_route_count; i++) {
        const struct config_http_route *route = &config->http_routes[i];
        visit_error_pages(walk, route->error_pages, route->error_page_count);
        config_offer_input(walk, &route->files.types_file, route, "files.types-file");
        config_offer_file(walk, &route->files.root, route,
                          (struct config_file){.key = "files.root",
                                               .use = CONFIG_FILE_DIRECTORY,
                                               .is_optional = true});
    }
}

static void visit_group(const struct config_file_walk *walk, const struct config_health *health,
                        const struct config_discover *discover)
{
    struct config_file file = {
        .key = "discover.file", .use = CONFIG_FILE_FOLLOWED, .is_optional = true};
    config_offer_file(walk, &discover->file, discover, file);
    file.key = "health.script";
    file.of_controlplane = true;
    file.use = CONFIG_FILE_PROGRAM;
    if (health->check == CONFIG_HEALTH_SCRIPT)
        config_offer_file(walk, &health->script, health, file);
}

static void visit_backends(const struct config_file_walk *walk, const struct config *config)
{
    for (uint32_t i = 0; i < config->pool_count; i++)
        visit_group(walk, &config->pools[i].health, &config->pools[i].discover);
    for (uint32_t i = 0; i < config->backend_count; i++) {
        const struct config_backend *backend = &config->backends[i];
        visit_group(walk, &backend->health, &backend->discover);
        if (backend->connections.tls == CONFIG_ON) {
            config_offer_dated(walk, &backend->connections.authorities, backend,
                               "connections.ca-file", CONFIG_DATES_CA);
            config_offer_dated(walk, &backend->connections.crl_file, backend,
                               "connections.crl-file", CONFIG_DATES_CRL);
        }
        for (uint32_t j = 0; j < backend->server_count; j++) {
            const struct config_server *server = &backend->servers[j];
            config_offer_file(walk, &server->address.path, server,
                              (struct config_file){.key = "servers.address",
                                                   .value = &server->address,
                                                   .use = CONFIG_FILE_PEER,
                                                   .is_optional = true});
        }
    }
}

static void visit_log(const struct config_file_walk *walk, const struct config_log *log)
{
    config_offer_file(walk, &log->path, log,
                      (struct config_file){.key = "log.path", .use = CONFIG_FILE_DISK});
    visit_tls(walk, &log->tls, log);
}

void config_files_visit(const struct config *config, config_file_visitor *visit, void *context)
{
    const struct config_file_walk walk = {.visit = visit, .context = context};
    // It is optional because --socket overrides it.
    config_offer_file(&walk, &config->node.socket, &config->node,
                      (struct config_file){.key = "node.socket",
                                           .use = CONFIG_FILE_CONTROL_SOCKET,
                                           .is_optional = true});
    visit_frontends(&walk, config);
    visit_backends(&walk, config);
    visit_log(&walk, &config->log);
    const struct config_access_log *access_log = &config->stream.access_log;
    config_offer_file(
        &walk, &access_log->path, access_log,
        (struct config_file){.key = "stream.access-log.path", .use = CONFIG_FILE_CREATE});
    for (const struct external_secret *it = config->origins ? config->origins->secrets : NULL; it;
         it = it->next) {
        if (it->name[0] == '/')
            config_offer_file(&walk, &it->name, NULL,
                              (struct config_file){.key = it->tag, .value = it->at});
    }
    CONFIG_FOR_EACH_FEATURE (each) {
        if ((*each)->visit_files)
            (*each)->visit_files(&walk, config);
    }
}

static int probe_access(const char *path, int mode)
{
    return faccessat(AT_FDCWD, path, mode, AT_EACCESS) == 0 ? 0 : errno;
}

static bool names_a_device(const char *path)
{
    return strncmp(path, "/dev/", strlen("/dev/")) == 0 &&
           strncmp(path, "/dev/shm/", strlen("/dev/shm/")) != 0;
}

// Changes `path`.
static int probe_missing(const struct config_file *file, char *path)
{
    if (!config_file_is_written(file) ||
        (file->use == CONFIG_FILE_DISK && names_a_device(file->path)))
        return ENOENT;
    return probe_access(dirname(path), W_OK);
}

int config_file_probe_alone(const struct config_file *file, const char *root)
{
    char path[PATH_MAX];
    if (snprintf(path, sizeof(path), "%s%s", root, file->path) >= (int)sizeof(path))
        return ENAMETOOLONG;
    if (file->use == CONFIG_FILE_PEER)
        return 0;
    if (file->use == CONFIG_FILE_CONTROL_SOCKET) // its owner may be another user
        return probe_access(dirname(dirname(path)), F_OK) == ENOENT ? ENOENT : 0;
    struct stat status;
    if (stat(path, &status) != 0)
        return errno == ENOENT ? probe_missing(file, path) : errno;
    if (file->use == CONFIG_FILE_DIRECTORY)
        return S_ISDIR(status.st_mode) ? probe_access(path, X_OK) : ENOTDIR;
    if (file->use == CONFIG_FILE_STORAGE)
        return S_ISDIR(status.st_mode) ? probe_access(path, W_OK | X_OK) : ENOTDIR;
    if (S_ISDIR(status.st_mode))
        return EISDIR;
    if (file->use == CONFIG_FILE_DISK && !S_ISREG(status.st_mode) && !S_ISBLK(status.st_mode))
        return ENOTBLK;
    if (file->use == CONFIG_FILE_PROGRAM)
        return probe_access(path, X_OK);
    return probe_access(path, config_file_is_written(file) ? W_OK : R_OK);
}

int config_file_probe(const struct config_file *file, const char *root)
{
    int error = config_file_probe_alone(file, root);
    if (error != EACCES || !monitor_is_attached())
        return error;
    // A start opens the disks. The control plane has its own user and monitor.
    if (file->use == CONFIG_FILE_DISK || file->of_controlplane ||
        monitor_output_fd(file->path) >= 0)
        return 0;
    int fd = config_file_is_input(file) ? privileged_open(file->path, O_RDONLY | O_CLOEXEC) : -1;
    if (fd < 0)
        return config_file_is_input(file) ? errno : error;
    close(fd);
    return 0;
}

const char *config_file_explain(const struct config_file *file, int error, char *text, size_t size)
{
    const char *verb = file->use == CONFIG_FILE_PROGRAM ? "run" : "read";
    if (config_file_is_written(file))
        verb = "write";
    snprintf(text, size, "%s: cannot %s %s: %s", file->key, verb, file->path,
             error == ENOTBLK ? "not a regular file or block device" : write_error_text(error));
    return text;
}
