#include "dataplane/daemon/state/renames.h"

#include <stdlib.h>

#include "base/ipc/json_get.h"
#include "base/log.h"
#include "base/memory.h"
#include "dataplane/daemon/config/warnings.h"
#include "dataplane/daemon/state/drains.h"

#define WARNINGS_MAX 100U // in a reply; the log has all

// The servers' state after a change. All pointers are owned.
struct renames_plan {
    struct config_renames renames;
    json_t *drains;
    json_t *moved;     // [{"pool", "server", "from"}]: the drains that move
    json_t *discarded; // [{"message", "remedy"}]
    struct health_name *drained, *current;
    size_t drained_count, current_count;
};

static const char *cause_of(const struct config_rename *rename)
{
    if (rename->is_ambiguous)
        return "its name is gone, and several old or new servers have its address";
    return rename->to.pool ? "its address has changed" : "it is no longer configured";
}

static void discard(struct renames_plan *plan, const struct config_rename *rename,
                    const char *state, const char *cause, const char *remedy)
{
    json_t *message = json_sprintf("server %s of %s loses %s: %s", rename->from.server,
                                   rename->from.pool, state, cause);
    json_array_append_new(plan->discarded,
                          json_pack("{s:o, s:s}", "message", message, "remedy", remedy));
}

static void plan_drain(struct renames_plan *plan, const struct config_rename *rename)
{
    switch (drains_rename(plan->drains, rename)) {
    case DRAIN_UNAFFECTED:
        break;
    case DRAIN_MOVES:
        json_array_append_new(
            plan->moved,
            json_pack("{s:s, s:s, s:o}", "pool", rename->to.pool, "server", rename->to.server,
                      "from", json_sprintf("%s/%s", rename->from.pool, rename->from.server)));
        break;
    case DRAIN_ENDS:
        discard(plan, rename, "its drain", cause_of(rename),
                "if the server has a new name, drain that name");
        break;
    case DRAIN_WAITS:
        discard(plan, rename, "its drain", cause_of(rename),
                "if the server has a new name, drain that name; the cluster's drain applies again "
                "if the old name returns, unless you undrain it");
        break;
    case DRAIN_OVERRIDDEN:
        discard(plan, rename, "its drain", "the cluster has undrained its new name",
                "drain the new name if the server must stay out of service");
        break;
    }
}

// The planes move the verdicts themselves, with health_inherit().
static void plan_health(const struct daemon *daemon, struct renames_plan *plan,
                        const struct config_rename *rename)
{
    const struct config_server_name *from = &rename->from;
    if (!rename->keeps_address &&
        ((daemon->plane && plane_is_down(daemon->plane, from->pool, from->server)) ||
         (daemon->streams && streams_is_down(daemon->streams, from->pool, from->server))))
        discard(plan, rename, "its health state `down`", cause_of(rename),
                "a server that replaces it is checked as a new one; see weirctl show health");
}

static void plan_failover(const struct daemon *daemon, struct renames_plan *plan,
                          const struct config_rename *rename)
{
    if (!field_is(daemon->failover.servers, rename->from.pool, rename->from.server))
        return;
    if (rename->is_renamed)
        plan->current[plan->current_count++] =
            (struct health_name){rename->to.pool, rename->to.server};
    else if (!rename->to.pool)
        discard(plan, rename, "its role as the current server of `failback: off`", cause_of(rename),
                "check which server is active now");
}

// Returns NULL if there is no memory.
static struct renames_plan *plan_create(const struct daemon *daemon, const struct config *config)
{
    struct config_renames renames;
    if (config_renames_init(&renames, daemon->config, config) != ERROR_NONE)
        return NULL;
    struct renames_plan *plan = memory_need(sizeof(*plan));
    *plan = (struct renames_plan){
        .renames = renames,
        .drains = json_deep_copy(daemon->drains),
        .moved = json_array(),
        .discarded = json_array(),
        .current = memory_need((renames.count + 1) * sizeof(*plan->current)),
    };
    for (uint32_t i = 0; i < renames.count; i++) {
        plan_drain(plan, &renames.items[i]);
        plan_health(daemon, plan, &renames.items[i]);
        plan_failover(daemon, plan, &renames.items[i]);
    }
    plan->drained = drains_list(plan->drains, &plan->drained_count);
    return plan;
}

static void plan_destroy(struct renames_plan *plan)
{
    config_renames_fini(&plan->renames);
    json_decref(plan->drains);
    json_decref(plan->moved);
    json_decref(plan->discarded);
    free(plan->drained);
    free(plan->current);
    free(plan);
}

// Shows a plan to the planes, or none.
static void publish(struct health_context *context, const struct renames_plan *plan)
{
    context->renames = plan ? &plan->renames : NULL;
    context->drained = plan ? plan->drained : NULL;
    context->drained_count = plan ? plan->drained_count : 0;
    context->current = plan ? plan->current : NULL;
    context->current_count = plan ? plan->current_count : 0;
}

enum error renames_prepare(struct daemon *daemon, struct service_change *change, char *errbuf)
{
    change->renames = plan_create(daemon, change->config);
    if (!change->renames)
        return error_explain(errbuf, ERRBUF_SIZE, ERROR_NO_MEMORY,
                             "out of memory for the state of the servers");
    publish(&daemon->health.context, change->renames);
    return ERROR_NONE;
}

void renames_cancel(struct daemon *daemon, struct service_change *change)
{
    publish(&daemon->health.context, NULL);
    plan_destroy(change->renames);
}

enum error renames_commit(struct daemon *daemon, struct service_change *change, char *errbuf)
{
    const struct renames_plan *plan = change->renames;
    JSON_FOR_EACH (move, plan->moved)
        log_info("drain moved to a renamed server", LOG_STRING("pool", get_text(move, "pool")),
                 LOG_STRING("server", get_text(move, "server")),
                 LOG_STRING("from", get_text(move, "from")));
    JSON_FOR_EACH (loss, plan->discarded)
        log_warning("reload discarded server state",
                    LOG_STRING("problem", get_text(loss, "message")),
                    LOG_STRING("remedy", get_text(loss, "remedy")));
    json_decref(daemon->discarded);
    daemon->discarded = json_incref(plan->discarded);
    drains_replace(daemon, json_incref(plan->drains));
    // The names are part of the saved verdicts' keys.
    struct daemon_health *health = &daemon->health;
    health->unsaved |= plan->renames.count > 0 && (health->reported || health->context.saved);
    // failover_turn() would take a new name for a failover.
    for (size_t i = 0; i < plan->current_count; i++)
        json_object_del(daemon->failover.servers, plan->current[i].pool);
    renames_cancel(daemon, change);
    return ERROR_NONE;
}

static void add_warnings(const struct daemon *daemon, const json_t *discarded, json_t *result)
{
    JSON_FOR_EACH_AT (index, loss, discarded) {
        if (index == WARNINGS_MAX) {
            warnings_add_text(result, daemon->config_path, "more servers lose state",
                              "the data plane's log names all of them after the reload");
            return;
        }
        warnings_add_text(result, daemon->config_path, get_text(loss, "message"),
                          get_text(loss, "remedy"));
    }
}

void renames_report(struct daemon *daemon, json_t *result)
{
    add_warnings(daemon, daemon->discarded, result);
    json_array_clear(daemon->discarded);
}

void renames_forecast(const struct daemon *daemon, const struct config *config, json_t *result)
{
    struct renames_plan *plan = plan_create(daemon, config);
    if (!plan)
        return;
    add_warnings(daemon, plan->discarded, result);
    plan_destroy(plan);
}
