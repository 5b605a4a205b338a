#include "base/config/edit/found.h"

#include <stdlib.h>
#include <string.h>

#include "base/log.h"

struct config_found *config_found_in(const struct config *runs, const char *of, uint32_t *count)
{
    struct config_found *found = NULL;
    *count = 0;
    for (uint32_t i = 0; i < runs->pool_count; i++) {
        const struct config_pool *pool = &runs->pools[i];
        if (strcmp(pool->name, of) != 0 || pool->found_count == 0)
            continue;
        found = calloc(pool->found_count, sizeof(*found));
        const struct config_member *member = pool->members + pool->member_count - pool->found_count;
        for (; found && *count < pool->found_count; member++)
            found[(*count)++] = (struct config_found){
                .address = member->address, .port = member->port, .weight = member->weight};
        return found;
    }
    for (uint32_t i = 0; i < runs->backend_count; i++) {
        const struct config_backend *backend = &runs->backends[i];
        if (strcmp(backend->name, of) != 0 || backend->found_count == 0)
            continue;
        found = calloc(backend->found_count, sizeof(*found));
        const struct config_server *server =
            backend->servers + backend->server_count - backend->found_count;
        for (; found && *count < backend->found_count; server++)
            found[(*count)++] = (struct config_found){.address = server->address.address,
                                                      .port = server->address.port,
                                                      .weight = server->weight,
                                                      .priority = server->priority};
        return found;
    }
    return found;
}

struct search {
    const struct config *previous;
    struct config_found *found; // owned
};

static const struct config_found *find(void *context, const char *of,
                                       const struct config_discover *discover, uint32_t *count)
{
    struct search *search = context;
    free(search->found);
    return search->found = config_found_in(search->previous, of, count);
}

static void leave_out(void *context, const struct config_found *found, const char *why)
{
    char name[CONFIG_NAME_SIZE];
    log_warning("discovered server not kept", LOG_STRING("server", config_found_name(found, name)),
                LOG_STRING("why", why));
}

char *config_fill_from(const struct config *config, const struct config *previous, size_t *size)
{
    struct search search = {.previous = previous};
    char *text = config_fill(config_source(config), config, 0,
                             &(struct config_finder){find, leave_out, &search}, size);
    free(search.found);
    return text;
}
