#include "dataplane/stream/proxy/compiled.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/config/config.h"
#include "base/config/features/cgi/cgi.h"
#include "base/config/model/listeners.h"
#include "dataplane/stream/cache/cache.h"
#include "dataplane/stream/files/files.h"
#include "dataplane/stream/files/types.h"
#include "dataplane/stream/forward/forward.h"

static enum error create_listener_tls(struct compiled *compiled,
                                      const struct config_listener *listener,
                                      struct tls_context **context, char *why)
{
    if (listener->tls.certificate_count == 0)
        return ERROR_NONE;
    enum error error = tls_context_create(compiled->config, listener, context, why);
    for (uint32_t i = 0; !error && i < listener->tls.certificate_count; i++)
        compiled->certificates[listener->tls.certificates[i]] =
            tls_context_certificate(*context, i);
    return error;
}

static enum error create_backend_tls(struct compiled *compiled,
                                     const struct config_server_connections *connections,
                                     struct tls_context **context, char *why)
{
    if (connections->tls != CONFIG_ON)
        return ERROR_NONE;
    const struct config_certificate *own = config_client_certificate(compiled->config, connections);
    const struct tls_client_options options = {
        .ca_file = connections->authorities,
        .crl_file = connections->crl_file,
        .verify_depth = connections->verify_depth,
        .skips_verification = connections->verify == CONFIG_OFF,
        .identity = own ? own->chain : NULL,
        .identity_key = own ? own->key : NULL,
        .ciphers = connections->ciphers,
    };
    enum error error = tls_context_create_client(&options, context, why);
    if (!error && options.identity)
        compiled->certificates[connections->certificate] = tls_context_certificate(*context, 0);
    return error;
}

static enum error create_tls(struct compiled *compiled, char *why)
{
    const struct config *config = compiled->config;
    compiled->listener_tls = calloc(config->listener_count + 1U, sizeof(struct tls_context *));
    compiled->backend_tls = calloc(config->backend_count + 1U, sizeof(struct tls_context *));
    compiled->certificates =
        calloc(config->certificate_count + 1U, sizeof(struct tls_certificate *));
    if (!compiled->listener_tls || !compiled->backend_tls || !compiled->certificates)
        return ERROR_NO_MEMORY;
    const struct config_listener log = {.name = "log", .tls = config->log.tls};
    enum error error = create_listener_tls(compiled, &log, &compiled->log_tls, why);
    for (uint32_t i = 0; !error && i < config->listener_count; i++)
        error =
            create_listener_tls(compiled, &config->listeners[i], &compiled->listener_tls[i], why);
    for (uint32_t i = 0; !error && i < config->backend_count; i++)
        error = create_backend_tls(compiled, &config->backends[i].connections,
                                   &compiled->backend_tls[i], why);
    return error;
}

static void count_file(void *count, const struct config_file *file)
{
    *(uint32_t *)count += file->dates != CONFIG_DATES_NONE;
}

// Whoever uses a file reports that it cannot be read.
static void add_file(void *context, const struct config_file *file)
{
    struct compiled *compiled = context;
    if (file->dates == CONFIG_DATES_NONE || file->of_controlplane)
        return;
    struct compiled_date *date = compiled->dates + compiled->date_count;
    for (const struct compiled_date *it = date; it > compiled->dates && it[-1].key; it--) {
        if (it[-1].kind == file->dates && strcmp(it[-1].name, file->path) == 0)
            return;
    }
    *date = (struct compiled_date){.name = file->path, .key = file->key, .kind = file->dates};
    if (!tls_file_dates(file->path, file->dates, &date->validity) && date->validity.not_after)
        compiled->date_count++;
}

static enum error list_dates(struct compiled *compiled)
{
    const struct config *config = compiled->config;
    uint32_t count = config->certificate_count;
    config_files_visit(config, count_file, &count);
    compiled->dates = calloc(count + 1U, sizeof(*compiled->dates));
    if (!compiled->dates)
        return ERROR_NO_MEMORY;
    for (uint32_t i = 0; i < config->certificate_count; i++) {
        if (config_certificate_is_used(config, i))
            compiled->dates[compiled->date_count++] = (struct compiled_date){
                .name = config->certificates[i].name,
                .validity = tls_certificate_validity(compiled->certificates[i])};
    }
    config_files_visit(config, add_file, compiled);
    return ERROR_NONE;
}

// With a caching route, unsafe requests on any other route must invalidate what it has stored.
static const struct handler *backend_handler_of(const struct config *config)
{
    for (uint32_t i = 0; i < config->http_route_count; i++) {
        if (config->http_routes[i].cache.enabled == CONFIG_ON)
            return &handler_cache;
    }
    return &handler_forward;
}

const struct handler **compiled_choose_handlers(const struct config *config,
                                                const struct handler *backend_handler)
{
    const struct handler **handlers =
        calloc(config->http_route_count + 1U, sizeof(struct handler *));
    if (!handlers)
        return NULL;
    for (uint32_t i = 0; i < config->http_route_count; i++) {
        const struct config_http_route *route = &config->http_routes[i];
        if (route->files.root)
            handlers[i] = &handler_files;
        else if (config_route_forwards(route))
            handlers[i] = config_cgi_script_varies(&route->cgi) ||
                                  (route->cgi.root && route->cgi.resolve_root == CONFIG_ON)
                              ? &handler_script
                              : backend_handler;
    }
    handlers[config->http_route_count] = backend_handler;
    return handlers;
}

enum error compiled_create(const struct config *config, struct compiled **compiled, char *why)
{
    snprintf(why, ERRBUF_SIZE, "out of memory for the configuration");
    struct compiled *made = calloc(1, sizeof(*made));
    if (!made)
        return ERROR_NO_MEMORY;
    intern_add(NULL, &made->references, span_of(NULL, 0));
    made->config = config_hold(config);
    enum error error = http_routes_create(config, &made->routes, why);
    if (!error)
        error = filter_chains_create(filter_table, config, &made->chains, why);
    if (!error && !(made->handlers = compiled_choose_handlers(config, backend_handler_of(config))))
        error = ERROR_NO_MEMORY;
    if (!error && !(made->body_filters = body_chain_plan(config)))
        error = ERROR_NO_MEMORY;
    if (!error)
        error = error_pages_create(config, &made->error_pages, why);
    if (!error)
        error = file_types_create(config, &made->file_types, why);
    if (!error)
        error = create_tls(made, why);
    if (!error)
        error = list_dates(made);
    if (!error)
        error = filter_chains_add_tls(made->chains, made->listener_tls, why);
    if (error)
        compiled_release(made);
    else
        *compiled = made;
    return error;
}

void compiled_release(struct compiled *compiled)
{
    if (!compiled || !intern_release(&compiled->references))
        return;
    const struct config *config = compiled->config;
    filter_chains_destroy(compiled->chains);
    file_types_destroy(compiled->file_types);
    error_pages_destroy(compiled->error_pages);
    http_routes_destroy(compiled->routes);
    for (uint32_t i = 0; compiled->listener_tls && i < config->listener_count; i++)
        tls_context_release(compiled->listener_tls[i]);
    for (uint32_t i = 0; compiled->backend_tls && i < config->backend_count; i++)
        tls_context_release(compiled->backend_tls[i]);
    tls_context_release(compiled->log_tls);
    free(compiled->listener_tls);
    free(compiled->backend_tls);
    free(compiled->certificates);
    free(compiled->dates);
    free(compiled->handlers);
    free(compiled->body_filters);
    config_destroy((struct config *)(uintptr_t)config);
    free(compiled);
}
