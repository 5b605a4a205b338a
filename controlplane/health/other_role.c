// A `postgres` check learns the role. Other checks learn only that a server has replied with
// something else, so the configuration decides whether that reply stands for a role.
#include "controlplane/health/other_role.h"

#include <stdlib.h>

#include "base/config/balancers.h"
#include "base/containers/container.h"

static const struct config_backend *backend_of(const struct target *target)
{
    return CONTAINER_OF(target->connections, struct config_backend, connections);
}

static bool has_one_writer(const struct target *target)
{
    return target->connections && backend_of(target)->require_health &&
           config_backend_balancer(backend_of(target))->has_standby;
}

// Such a server fails the check of the replicas' backend.
static bool is_a_writer(const struct target *target, const struct target *const *writers)
{
    for (; *writers; writers++) {
        if (config_same_endpoint(&(*writers)->at, &target->at))
            return true;
    }
    return false;
}

static enum other_role role_of(const struct target *target, const struct config *config,
                               const bool *votes, const struct target *const *writers)
{
    if (target->verdict != HEALTH_DOWN)
        return OTHER_ROLE_NONE;
    if (target->how->check == CONFIG_HEALTH_POSTGRES)
        return postgres_has_other_role(&target->findings.postgres, target->how)
                   ? OTHER_ROLE_DATABASE
                   : OTHER_ROLE_NONE;
    if (!target->has_replied || !target->connections)
        return OTHER_ROLE_NONE;
    if (votes[backend_of(target) - config->backends])
        return OTHER_ROLE_VOTER;
    return has_one_writer(target) || is_a_writer(target, writers) ? OTHER_ROLE_DATABASE
                                                                  : OTHER_ROLE_NONE;
}

enum other_role *other_roles_find(const struct targets *targets)
{
    uint32_t count, writer_count = 0;
    const struct target *all = targets_all(targets, &count);
    const struct config *config = targets_config(targets);
    const uint32_t backends = config ? config->backend_count : 0;
    bool *votes = calloc(backends + 1, sizeof(*votes));
    const struct target **writers =
        (const struct target **)calloc(count + 1, sizeof(const struct target *));
    enum other_role *roles = votes && writers ? calloc(count + 1, sizeof(*roles)) : NULL;
    for (uint32_t i = 0; roles && i < backends; i++) {
        const struct config_backend *backend = &config->backends[i];
        for (uint32_t j = 0; j < backend->server_count; j++) {
            if (backend->servers[j].elected_by != CONFIG_NONE)
                votes[backend->servers[j].elected_by] = true;
        }
    }
    for (uint32_t i = 0; roles && i < count; i++) {
        if (all[i].verdict == HEALTH_UP && has_one_writer(&all[i]))
            writers[writer_count++] = &all[i];
    }
    for (uint32_t i = 0; roles && config && i < count; i++)
        roles[i] = role_of(&all[i], config, votes, writers);
    free(votes);
    free((void *)writers);
    return roles;
}
