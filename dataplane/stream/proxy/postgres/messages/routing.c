#include "dataplane/stream/proxy/postgres/messages/routing.h"

#include "base/bytes/text.h"
#include "base/config/features/postgres/shards.h"

static bool is_listed(char *const *names, uint32_t count, const char *name)
{
    return count == 0 || string_is_listed(name, names, count, strcmp);
}

// Returns an empty string if the session has no key.
static const char *shard_key(const struct config_route_postgres *route,
                             const struct postgres_startup *startup,
                             char buffer[static POSTGRES_VALUE_SIZE])
{
    switch (route->shard_by) {
    case CONFIG_SHARD_NONE:
        break;
    case CONFIG_SHARD_DATABASE:
        return startup->names.database;
    case CONFIG_SHARD_USER:
        return startup->names.user;
    case CONFIG_SHARD_APPLICATION:
        return startup->names.application;
    case CONFIG_SHARD_OPTION:
        postgres_startup_setting(startup, route->shard_option, buffer);
        return buffer;
    }
    return "";
}

bool postgres_route_matches(const struct config_route_postgres *conditions,
                            const struct postgres_startup *startup)
{
    const struct postgres_names *names = &startup->names;
    char buffer[POSTGRES_VALUE_SIZE];
    return conditions->read_only !=
               (startup->is_read_only ? CONFIG_READ_ONLY_OFF : CONFIG_READ_ONLY_ON) &&
           is_listed(conditions->databases, conditions->database_count, names->database) &&
           is_listed(conditions->users, conditions->user_count, names->user) &&
           is_listed(conditions->applications, conditions->application_count, names->application) &&
           (conditions->shard_by == CONFIG_SHARD_NONE || *shard_key(conditions, startup, buffer));
}

uint32_t postgres_route_backend(const struct config_http_route *route,
                                const struct postgres_startup *startup)
{
    if (route->split_count == 0)
        return route->backend;
    char buffer[POSTGRES_VALUE_SIZE];
    return config_shard_of(route, shard_key(&route->postgres, startup, buffer))->backend;
}
