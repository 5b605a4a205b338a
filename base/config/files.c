#include "base/config/files.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/config/model/cgi.h"
#include "base/config/model/listeners.h"
#include "base/config/model/waf.h"
#include "base/monitor_client.h"
#include "base/write_error.h"

struct walk {
    config_file_visitor *visit;
    void *context;
};

// Visits `file` with the path at `value`, unless there is none.
static void offer(const struct walk *walk, char *const *value, const void *record,
                  struct config_file file)
{
    file.path = *value;
    file.value = file.value ? file.value : (const void *)value;
    file.record = record;
    if (file.path)
        walk->visit(walk->context, &file);
}

static void offer_input(const struct walk *walk, char *const *value, const void *record,
                        const char *key)
{
    offer(walk, value, record, (struct config_file){.key = key, .use = CONFIG_FILE_READ});
}

static void offer_page(const struct walk *walk, char *const *value, const void *record,
                       const char *key)
{
    offer(walk, value, record, (struct config_file){.key = key, .is_served = true});
}

static void visit_error_pages(const struct walk *walk, const struct config_error_page *pages,
                              uint32_t count)
{
    for (uint32_t i = 0; i < count; i++)
        offer_page(walk, &pages[i].file, &pages[i], "error-pages.file");
}

static void visit_tls(const struct walk *walk, const struct config_listener_tls *tls,
                      const void *record)
{
    if (tls->client == CONFIG_CLIENT_CERTIFICATE_OFF)
        return;
    offer_input(walk, &tls->client_authorities, record, "tls.client-ca-file");
    offer_input(walk, &tls->client_crl_file, record, "tls.client-crl-file");
}

static void visit_frontends(const struct walk *walk, const struct config *config)
{
    for (uint32_t i = 0; i < config->certificate_count; i++) {
        const struct config_certificate *certificate = &config->certificates[i];
        if (!config_certificate_is_used(config, i))
            continue;
        offer_input(walk, &certificate->chain, certificate, "certificates.chain");
        offer_input(walk, &certificate->key, certificate, "certificates.key");
    }
    for (uint32_t i = 0; i < config->listener_count; i++) {
        const struct config_listener *listener = &config->listeners[i];
        offer(walk, &listener->address.path, listener,
              (struct config_file){.key = "listeners.address",
                                   .value = &listener->address,
                                   .use = CONFIG_FILE_CREATE});
        visit_tls(walk, &listener->tls, listener);
        visit_error_pages(walk, listener->error_pages, listener->error_page_count);
    }
    for (uint32_t i = 0; i < config->http_route_count; i++) {
        const struct config_http_route *route = &config->http_routes[i];
        visit_error_pages(walk, route->error_pages, route->error_page_count);
        if (config_cgi_script_varies(&route->cgi) && route->cgi.check_script == CONFIG_ON)
            offer(walk, &route->cgi.root, route,
                  (struct config_file){
                      .key = "cgi.root", .use = CONFIG_FILE_DIRECTORY, .is_optional = true});
        offer_input(walk, &route->files.types_file, route, "files.types-file");
        offer(walk, &route->files.root, route,
              (struct config_file){
                  .key = "files.root", .use = CONFIG_FILE_DIRECTORY, .is_optional = true});
    }
}

static void visit_authentication(const struct walk *walk, const struct config_authentication *entry)
{
    offer_input(walk, &entry->basic.file, entry, "basic.file");
    offer_input(walk, &entry->jwt.jwks_file, entry, "jwt.jwks-file");
    offer_input(walk, &entry->jwt.key_file, entry, "jwt.key-file");
    offer_input(walk, &entry->jwt.secret_file, entry, "jwt.secret-file");
    offer_input(walk, &entry->jwt.ca_file, entry, "jwt.ca-file");
    offer_input(walk, &entry->jwt.revoked_file, entry, "jwt.revoked-file");
    offer_input(walk, &entry->api_key.file, entry, "api-key.file");
    offer_input(walk, &entry->signed_url.file, entry, "signed-url.file");
    offer_input(walk, &entry->signed_request.file, entry, "signed-request.file");
}

static void visit_controlplane(const struct walk *walk, const struct config_health *health,
                               const struct config_discover *discover)
{
    struct config_file file = {
        .key = "discover.file", .is_optional = true, .of_controlplane = true};
    offer(walk, &discover->file, discover, file);
    file.key = "health.passfile";
    if (health->check == CONFIG_HEALTH_POSTGRES)
        offer(walk, &health->passfile, health, file);
    file.key = "health.script";
    file.use = CONFIG_FILE_PROGRAM;
    if (health->check == CONFIG_HEALTH_SCRIPT)
        offer(walk, &health->script, health, file);
}

static void visit_acme(const struct walk *walk, const struct config_acme *acme)
{
    if (acme->email)
        offer(walk, &acme->storage, acme,
              (struct config_file){
                  .key = "acme.storage", .use = CONFIG_FILE_STORAGE, .is_optional = true});
    struct config_file file = {.key = "acme.ca-file", .is_optional = true, .of_controlplane = true};
    offer(walk, &acme->ca_file, acme, file);
    file.key = "acme.external-account.key-file";
    offer(walk, &acme->external_account.key_file, acme, file);
    file.key = "acme.dns-hook";
    file.use = CONFIG_FILE_PROGRAM;
    offer(walk, &acme->dns_hook, acme, file);
}

static void visit_backends(const struct walk *walk, const struct config *config)
{
    for (uint32_t i = 0; i < config->pool_count; i++)
        visit_controlplane(walk, &config->pools[i].health, &config->pools[i].discover);
    for (uint32_t i = 0; i < config->backend_count; i++) {
        const struct config_backend *backend = &config->backends[i];
        visit_controlplane(walk, &backend->health, &backend->discover);
        if (backend->connections.tls == CONFIG_ON) {
            offer_input(walk, &backend->connections.authorities, backend, "connections.ca-file");
            offer_input(walk, &backend->connections.crl_file, backend, "connections.crl-file");
        }
        for (uint32_t j = 0; j < backend->server_count; j++) {
            const struct config_server *server = &backend->servers[j];
            offer(walk, &server->address.path, server,
                  (struct config_file){.key = "servers.address",
                                       .value = &server->address,
                                       .use = CONFIG_FILE_PEER,
                                       .is_optional = true});
        }
    }
}

static void visit_log(const struct walk *walk, const struct config_log *log)
{
    offer(walk, &log->path, log, (struct config_file){.key = "log.path", .use = CONFIG_FILE_DISK});
    visit_tls(walk, &log->tls, log);
    for (uint32_t i = 0; i < log->forwarder_count; i++) {
        const struct config_forwarder *forwarder = &log->forwarders[i];
        offer_input(walk, &forwarder->sasl.password_file, forwarder, "sasl.password-file");
        if (forwarder->tls != CONFIG_ON)
            continue;
        offer_input(walk, &forwarder->ca_file, forwarder, "ca-file");
        offer_input(walk, &forwarder->certificate_file, forwarder, "certificate-file");
    }
}

static void visit_vrrp(const struct walk *walk, const struct config_vrrp *vrrp)
{
    struct config_file file = {
        .key = "vrrp.notify", .use = CONFIG_FILE_PROGRAM, .is_optional = true};
    offer(walk, &vrrp->notify, vrrp, file);
    file.key = "vrrp.track.script";
    for (uint32_t i = 0; i < vrrp->track_count; i++)
        offer(walk, &vrrp->tracks[i].script, &vrrp->tracks[i], file);
}

static void visit_services(const struct walk *walk, const struct config *config)
{
    const struct config_access_log *access_log = &config->stream.access_log;
    offer(walk, &access_log->path, access_log,
          (struct config_file){.key = "stream.access-log.path", .use = CONFIG_FILE_CREATE});
    const struct config_tracing *tracing = &config->stream.tracing;
    offer_input(walk, &tracing->headers_file, tracing, "stream.tracing.headers-file");
    offer_input(walk, &tracing->ca_file, tracing, "stream.tracing.ca-file");
    offer_input(walk, &config->flow_sync.secret_file, &config->flow_sync, "flow-sync.secret-file");
    visit_vrrp(walk, &config->vrrp);
    const struct config_limit_store *store = &config->rate_limit_store;
    offer_input(walk, &store->password_file, store, "rate-limit-store.password-file");
    if (store->tls == CONFIG_ON) {
        offer_input(walk, &store->ca_file, store, "rate-limit-store.ca-file");
        offer_input(walk, &store->certificate_file, store, "rate-limit-store.certificate-file");
    }
    offer(walk, &config->cache.disk.path, &config->cache,
          (struct config_file){
              .key = "cache.disk.path", .use = CONFIG_FILE_DISK, .is_optional = true});
}

// Paths with wildcards and included files are known only to the rule loader.
static void visit_waf(const struct walk *walk, const struct config_waf *waf)
{
    const struct config_waf_list lists[] = {waf->rules_before, waf->rule_set, waf->rules_after};
    static const char *const keys[] = {"waf.rules-before", "waf.rule-set", "waf.rules-after"};
    for (size_t i = 0; i < sizeof(lists) / sizeof(lists[0]); i++) {
        for (uint32_t j = 0; j < lists[i].count; j++) {
            if (!strpbrk(lists[i].items[j], "*?["))
                offer_input(walk, &lists[i].items[j], waf, keys[i]);
        }
    }
}

void config_files_visit(const struct config *config, config_file_visitor *visit, void *context)
{
    const struct walk walk = {.visit = visit, .context = context};
    // It is optional because --socket overrides it.
    offer(&walk, &config->node.socket, &config->node,
          (struct config_file){
              .key = "node.socket", .use = CONFIG_FILE_CONTROL_SOCKET, .is_optional = true});
    for (uint32_t i = 0; i < config->bans.block_list_count; i++)
        offer(&walk, &config->bans.block_lists[i], &config->bans,
              (struct config_file){.key = "bans.block-lists", .use = CONFIG_FILE_BLOCK_LIST});
    visit_frontends(&walk, config);
    visit_acme(&walk, &config->acme);
    for (uint32_t i = 0; i < config->authentication_count; i++)
        visit_authentication(&walk, &config->authentications[i]);
    for (uint32_t i = 0; i < config->waiting_room_count; i++) {
        const struct config_waiting_room *room = &config->waiting_rooms[i];
        offer_page(&walk, &room->page, room, "waiting-rooms.page");
        offer_input(&walk, &room->key_file, room, "waiting-rooms.key-file");
    }
    if (config_waf_first_route(config))
        visit_waf(&walk, &config->waf);
    visit_backends(&walk, config);
    visit_log(&walk, &config->log);
    visit_services(&walk, config);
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

static int probe(const struct config_file *file, const char *root)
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
    int error = probe(file, root);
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
