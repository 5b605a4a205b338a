#include "controlplane/daemon/node_checks.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "base/config/edit/stored.h"
#include "base/config/files.h"
#include "base/sandbox.h"

// A pool or backend.
struct group {
    const char *name;
    const struct config_discover *discover;
    uint32_t server_count;
};

// The pools come first, then the backends.
static uint32_t count_groups(const struct config *config)
{
    return config->pool_count + config->backend_count;
}

static struct group group_at(const struct config *config, uint32_t index)
{
    if (index < config->pool_count) {
        const struct config_pool *pool = &config->pools[index];
        return (struct group){pool->name, &pool->discover, pool->member_count};
    }
    const struct config_backend *backend = &config->backends[index - config->pool_count];
    return (struct group){backend->name, &backend->discover, backend->server_count};
}

static bool has_servers(const struct config *config, const char *name)
{
    for (uint32_t i = 0; config && i < count_groups(config); i++) {
        const struct group group = group_at(config, i);
        if (strcmp(group.name, name) == 0)
            return group.server_count > 0;
    }
    return false;
}

// Returns NULL if the file cannot be read.
static struct config *read_running(const char *path, const char *node)
{
    struct config *config = NULL;
    struct config_problems problems;
    if (config_read_file(path, node, &config, &problems) != ERROR_NONE)
        config = NULL;
    config_problems_fini(&problems);
    return config;
}

bool node_checks_sources(const struct discovery *discovery, const struct config *next,
                         const char *path, const char *node, char why[static COMMIT_REASON_MAX])
{
    struct config *running = NULL;
    bool is_harmless = true;
    for (uint32_t i = 0; is_harmless && i < count_groups(next); i++) {
        const struct group group = group_at(next, i);
        const char *cause = discovery_shortage(discovery, group.name, group.discover);
        if (!cause)
            continue;
        if (!running)
            running = read_running(path, node);
        is_harmless = group.server_count > 0 || !has_servers(running, group.name);
        snprintf(why, COMMIT_REASON_MAX, "discovery finds no server for %s%s: %s", group.name,
                 is_harmless ? "" : ", which would lose all of its servers", cause);
    }
    config_destroy(running);
    return is_harmless;
}

struct search {
    struct sandbox own; // what this process cannot see, though the data plane may
    char *why;
};

// Permissions and read-only mounts differ between the two daemons, so only absence counts.
static void find_missing(void *context, const struct config_file *file)
{
    const struct search *search = context;
    if (search->why[0] || file->is_optional || config_stored_name(file->path) ||
        sandbox_check(&search->own, file->path, false) ||
        (config_file_is_written(file) && sandbox_creates_directory(file->path)))
        return;
    int error = config_file_probe(file, "");
    if (error == ENOENT || error == ENOTDIR || error == EISDIR)
        config_file_explain(file, error, search->why, COMMIT_REASON_MAX);
}

bool node_checks_files(struct span text, const char *node, char why[static COMMIT_REASON_MAX])
{
    struct search search = {.why = why};
    why[0] = '\0';
    if (getenv("NOTIFY_SOCKET")) // it runs in its unit
        sandbox_parse(&search.own, "ProtectHome=yes\nPrivateTmp=yes\nInaccessiblePaths=/dev");
    struct config *config;
    struct config_problems problems;
    if (config_read_node(text, node, &config, &problems) == ERROR_NONE) {
        config_files_visit(config, find_missing, &search);
        config_destroy(config);
    }
    config_problems_fini(&problems);
    return !why[0];
}
