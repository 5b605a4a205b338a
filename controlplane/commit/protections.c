// Lists the protections of each object of a configuration, and subtracts one list from the other.
// An object that no longer exists needs no protection. To cover another setting, add a line here.
#include "controlplane/commit/protections.h"

#include <stdarg.h>

#include "base/check.h"
#include "base/ipc/json_get.h"
#include "controlplane/commit/commit.h"
#include "controlplane/commit/manifest.h"

// Adds an object, such as "listener web", and returns its empty set of protections, borrowed.
static json_t *add_object(json_t *objects, const char *kind, const char *name)
{
    char key[2 * CONFIG_NAME_SIZE];
    (void)snprintf(key, sizeof(key), "%s%s%s", kind, name[0] ? " " : "", name);
    json_t *set = json_object();
    CHECK(json_object_set_new(objects, key, set) == 0);
    return set;
}

__attribute__((format(printf, 3, 4))) static void add(json_t *set, bool is_on, const char *format,
                                                      ...)
{
    if (!is_on)
        return;
    char text[CONFIG_PATH_SIZE];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(text, sizeof(text), format, arguments);
    va_end(arguments);
    json_object_set_new(set, text, json_true());
}

// On a node, each version of a stored file has another path.
static void add_files(json_t *set, const char *what, char *const *paths, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        const char *stored = manifest_name_of(basename(paths[i]));
        add(set, true, "the %s %s%s", what, stored ? CONFIG_STORED_PREFIX : "",
            stored ? stored : paths[i]);
    }
}

static void add_limits(json_t *set, const struct config *config, const uint32_t *limits,
                       uint32_t count)
{
    for (uint32_t i = 0; i < count; i++)
        add(set, true, "the rate limit %s", config->rate_limits[limits[i]].name);
}

static void add_tls(json_t *set, const struct config_listener_tls *tls)
{
    add(set, tls->certificate_count > 0, "TLS");
    add(set, tls->least == CONFIG_TLS_1_3, "the minimum of TLS 1.3");
    add(set, tls->client != CONFIG_CLIENT_CERTIFICATE_OFF, "verification of client certificates");
    add(set, tls->client == CONFIG_CLIENT_CERTIFICATE_REQUIRED,
        "the requirement of a client certificate");
    add(set, tls->client_crl_file != NULL, "the revocation list");
}

static void list_streams(const struct config *config, json_t *objects)
{
    for (uint32_t i = 0; i < config->listener_count; i++) {
        const struct config_listener *listener = &config->listeners[i];
        json_t *set = add_object(objects, "listener", listener->name);
        add_tls(set, &listener->tls);
        add_limits(set, config, listener->rate_limits, listener->rate_limit_count);
    }
    for (uint32_t i = 0; i < config->http_route_count; i++) {
        const struct config_http_route *route = &config->http_routes[i];
        json_t *set = add_object(objects, "route", route->name);
        add(set, route->internal == CONFIG_ON, "`internal`");
        add(set, route->from_count > 0 && route->answer.status < 400, "the restriction by `from`");
        add(set, !(route->overrides & CONFIG_GUARD_RATE_LIMITS), "the listener's rate limiting");
        add_limits(set, config, route->rate_limits, route->rate_limit_count);
    }
    for (uint32_t i = 0; i < config->backend_count; i++) {
        const struct config_server_connections *connections = &config->backends[i].connections;
        json_t *set = add_object(objects, "backend", config->backends[i].name);
        add(set, connections->tls == CONFIG_ON, "TLS");
        add(set, connections->tls == CONFIG_ON && connections->verify != CONFIG_OFF,
            "verification of the servers' certificates");
        add(set, connections->crl_file != NULL, "the revocation list");
    }
    for (uint32_t i = 0; i < config->authentication_count; i++) {
        const struct config_authentication *entry = &config->authentications[i];
        json_t *set = add_object(objects, "authentication", entry->name);
        add(set, entry->failure_limit != CONFIG_NONE, "`failure-limit`");
        add(set, entry->jwt.issuer != NULL, "the check of `issuer`");
        add(set, entry->jwt.audience_count > 0, "the check of `audience`");
        add(set, entry->jwt.revoked_file != NULL, "`revoked-file`");
        add(set,
            entry->signed_url.single_use == CONFIG_ON ||
                entry->signed_request.single_use == CONFIG_ON,
            "`single-use`");
    }
}

static void list_packets(const struct config *config, json_t *objects)
{
    for (uint32_t i = 0; i < config->vip_count; i++) {
        const struct config_vip *vip = &config->vips[i];
        json_t *set = add_object(objects, "VIP", vip->name);
        add(set, vip->syn_proxy != CONFIG_SYN_PROXY_OFF, "the SYN proxy");
        add_limits(set, config, vip->rate_limits, vip->rate_limit_count);
    }
    for (uint32_t i = 0; i < config->pool_count; i++) {
        const struct config_pool *pool = &config->pools[i];
        add_limits(add_object(objects, "pool", pool->name), config, pool->rate_limits,
                   pool->rate_limit_count);
    }
    for (uint32_t i = 0; i < config->port_count; i++) {
        const struct config_punt *punt = &config->ports[i].punt;
        add_limits(add_object(objects, "port", config->ports[i].name), config, punt->rate_limits,
                   punt->rate_limit_count);
    }
}

struct feature_list {
    struct config_protections hooks; // first
    json_t *objects, *set;
};

static void feature_begin_object(struct config_protections *hooks, const char *name)
{
    struct feature_list *list = (struct feature_list *)hooks;
    list->set = add_object(list->objects, name, "");
}

static void feature_add(struct config_protections *hooks, bool is_on, const char *what)
{
    add(((struct feature_list *)hooks)->set, is_on, "%s", what);
}

static void feature_add_files(struct config_protections *hooks, const char *what,
                              char *const *paths, uint32_t count)
{
    add_files(((struct feature_list *)hooks)->set, what, paths, count);
}

static void list_features(const struct config *config, json_t *objects)
{
    struct feature_list list = {
        {feature_begin_object, feature_add, feature_add_files}, objects, NULL};
    CONFIG_FOR_EACH_FEATURE (feature) {
        if ((*feature)->list_protections)
            (*feature)->list_protections(config, &list.hooks);
    }
}

static void list_shared(const struct config *config, json_t *objects)
{
    json_t *set = add_object(objects, "access", "");
    for (uint32_t i = 0; i < config->access_rule_count; i++)
        add(set, config->access_rules[i].action == CONFIG_ACCESS_DENY, "the deny rule %s",
            config->access_rules[i].name);
    add_files(add_object(objects, "bans", ""), "block list", config->bans.block_lists,
              config->bans.block_list_count);
    for (uint32_t i = 0; i < config->rate_limit_count; i++) {
        const struct config_rate_limit *limit = &config->rate_limits[i];
        set = add_object(objects, "rate limit", limit->name);
        add(set, limit->dry_run != CONFIG_ON, "enforcement");
        add(set, limit->ban_after.count > 0, "`ban-after`");
    }
    list_features(config, objects);
    if (config->log.path) {
        set = add_object(objects, "log", "");
        add(set, config->log.user_count > 0, "authentication");
        add_tls(set, &config->log.tls);
    }
}

static json_t *list_protections(const struct config *config)
{
    json_t *objects = json_object();
    list_shared(config, objects);
    list_packets(config, objects);
    list_streams(config, objects);
    return objects;
}

static void subtract(json_t *before, const json_t *after, json_t *lost)
{
    JSON_FOR_EACH_FIELD (object, had, before) {
        const json_t *has = json_object_get(after, object);
        JSON_FOR_EACH_FIELD (protection, value, had) {
            if (has && !json_object_get(has, protection))
                json_array_append_new(
                    lost, json_pack("{s:o}", "message",
                                    json_sprintf("%s: %s is switched off", object, protection)));
        }
    }
}

json_t *protections_lost(struct span before, struct span after, const char *node)
{
    struct config *old = commit_read(before, node);
    struct config *new = old ? commit_read(after, node) : NULL;
    json_t *lost = new ? json_array() : NULL;
    if (lost) {
        json_t *had = list_protections(old);
        json_t *has = list_protections(new);
        protections_compare_routes(old, new, lost);
        subtract(had, has, lost);
        json_decref(had);
        json_decref(has);
    }
    config_destroy(old);
    config_destroy(new);
    return lost;
}
