// `show.shard` {tenant}: the shard that each route with `shard-by` selects for a tenant.
#include <stdio.h>

#include "base/config/features/postgres/shards.h"
#include "base/ipc/json_get.h"
#include "dataplane/stream/proxy/postgres/messages/startup.h"
#include "dataplane/stream/proxy/postgres/session.h"

static json_t *shard_item(const struct config *config, const struct config_http_route *route,
                          const char *tenant)
{
    char key[POSTGRES_VALUE_SIZE]; // cut like the value in a start-up message
    bool is_option = route->postgres.shard_by == CONFIG_SHARD_OPTION;
    snprintf(key, is_option ? sizeof(key) : CONFIG_POSTGRES_NAME_MAX + 1, "%s", tenant);
    const struct config_share *shard = config_shard_of(route, key);
    return json_pack("{s:s, s:i, s:s}", "route", route->name, "shard_id", (int)shard->shard_id,
                     "backend", config->backends[shard->backend].name);
}

void postgres_show_shard(const struct service_context *context, const json_t *arguments,
                         struct ipc_reply *reply)
{
    const struct config *config = context->config;
    const char *tenant = get_text(arguments, "tenant");
    json_t *shards = json_array();
    for (uint32_t i = 0; i < config->http_route_count; i++) {
        if (config->http_routes[i].postgres.shard_by != CONFIG_SHARD_NONE)
            json_array_append_new(shards, shard_item(config, &config->http_routes[i], tenant));
    }
    if (json_array_size(shards) == 0)
        ipc_reply_error(reply, "not-found", "docs/topics/postgres.md has an example",
                        "no route has `postgres.shard-by`");
    else
        reply->result = json_pack("{s:O}", "shards", shards);
    json_decref(shards);
}
