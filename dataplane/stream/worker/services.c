#include "dataplane/stream/worker/services.h"

#include <stdlib.h>

#include "dataplane/stream/worker/streams_priv.h"

_Static_assert(FILTER_COUNT <= METRIC_SETS_MAX, "a filter's index is that of its metrics");

static const struct filter_service *service_at(uint32_t index)
{
    static const struct filter_service none;
    return filter_table[index]->service ? filter_table[index]->service : &none;
}

static void *shared_of(const struct compiled *compiled, uint32_t index)
{
    return compiled ? filter_chains_shared(compiled->chains)[index] : NULL;
}

// `compiled` is NULL for the running configuration.
static struct service_context context_of(const struct streams *streams,
                                         const struct compiled *compiled, uint32_t index)
{
    compiled = compiled || !streams ? compiled : streams->compiled;
    struct service_context context = {.config = compiled ? compiled->config : NULL,
                                      .shared = shared_of(compiled, index)};
    if (!streams)
        return context;
    context.running = shared_of(streams->compiled, index);
    context.state = streams->service_states[index];
    context.state_prefix = streams->socket_path;
    context.links = streams->links;
    const char *key = service_at(index)->handover_key;
    context.inherited =
        key && streams->inherited ? json_object_get(streams->inherited->services, key) : NULL;
    context.workers = streams->planned_workers;
    context.stats = ledger_stats(streams->ledger);
    context.reader = ledger_reader(streams->ledger);
    context.family = ledger_family(streams->ledger, index);
    context.slots =
        streams->placement ? streams->placement->slots[LEDGER_KIND_OF_SET(index)] : NULL;
    return context;
}

// Sets `*owner` to the filter's index, or to FILTER_COUNT for a TCP protocol or the cache.
static const struct service_view *find_view(uint32_t index, uint32_t *owner)
{
    for (uint32_t i = 0; i <= FILTER_COUNT + proxy_protocol_count(); i++) {
        *owner = MIN(i, FILTER_COUNT);
        const struct service_view *view = i < FILTER_COUNT ? service_at(i)->views
                                          : i == FILTER_COUNT
                                              ? http_cache_views
                                              : proxy_protocol_views(i - FILTER_COUNT - 1);
        for (; view && view->method; view++) {
            if (index-- == 0)
                return view;
        }
    }
    return NULL;
}

const struct service_view *filter_services_view_at(uint32_t index)
{
    uint32_t owner;
    return find_view(index, &owner);
}

void filter_services_show(const struct streams *streams, const struct config *config,
                          struct limit_viewer packet_limits, uint32_t index,
                          const json_t *arguments, struct ipc_reply *reply)
{
    uint32_t owner;
    const struct service_view *view = find_view(index, &owner);
    CHECK(view);
    struct service_context context = {.config = config};
    if (streams && owner < FILTER_COUNT)
        context = context_of(streams, NULL, owner);
    if (streams && view->needs == VIEW_NEEDS_CACHE)
        context = (struct service_context){.config = config,
                                           .state = streams->cache,
                                           .routes = streams_routes(streams),
                                           .reader = streams_stats(streams),
                                           .slots = streams->placement->slots[LEDGER_CACHE_ROUTE]};
    context.packet_limits = packet_limits;
    view->show(&context, arguments, reply);
}

const char *filter_services_state_file_at(uint32_t index)
{
    for (uint32_t i = 0; i < FILTER_COUNT; i++) {
        for (const char *const *file = service_at(i)->state_files; file && *file; file++) {
            if (index-- == 0)
                return *file;
        }
    }
    return NULL;
}

void filter_services_check(const struct config *config, bool is_dry_run, struct reader *reader)
{
    for (uint32_t i = 0; i < FILTER_COUNT; i++) {
        if (service_at(i)->check && (!is_dry_run || service_at(i)->checks_in_dry_run))
            service_at(i)->check(config, reader);
    }
}

bool filter_services_load_rule_files(const struct config *config)
{
    bool loads = false;
    for (uint32_t i = 0; i < FILTER_COUNT; i++)
        loads |= service_at(i)->loads_rule_files && service_at(i)->loads_rule_files(config);
    return loads;
}

enum error filter_services_start(struct streams *streams, char *errbuf)
{
    struct metric_set sets[METRIC_SETS_MAX] = {0};
    for (uint32_t i = 0; i < FILTER_COUNT; i++)
        sets[i] = service_at(i)->metrics;
    enum error error = ledger_create(streams->planned_workers, sets, &streams->ledger, errbuf);
    for (uint32_t i = 0; !error && i < FILTER_COUNT; i++) {
        CHECK(!service_at(i)->save == !service_at(i)->handover_key &&
              !service_at(i)->save == !service_at(i)->descriptor_at);
        streams->service_states[i] = calloc(1, service_at(i)->state_size + 1U);
        const struct service_context context = context_of(streams, NULL, i);
        if (!context.state)
            error = error_explain(errbuf, ERRBUF_SIZE, ERROR_NO_MEMORY,
                                  "out of memory for the filters");
        else if (service_at(i)->start)
            service_at(i)->start(&context);
    }
    return error;
}

enum error filter_services_prepare(struct streams *streams, const struct compiled *compiled,
                                   char *errbuf)
{
    enum error error = ERROR_NONE;
    for (uint32_t i = 0; !error && i < FILTER_COUNT; i++) {
        const struct service_context context = context_of(streams, compiled, i);
        if (service_at(i)->prepare)
            error = service_at(i)->prepare(&context, errbuf);
    }
    return error;
}

void filter_services_commit(struct streams *streams, const struct compiled *compiled)
{
    for (uint32_t i = 0; i < FILTER_COUNT; i++) {
        const struct service_context context = context_of(streams, compiled, i);
        if (service_at(i)->commit)
            service_at(i)->commit(&context);
    }
}

void filter_services_report(const struct streams *streams, const struct compiled *compiled,
                            const struct service_report *report)
{
    for (uint32_t i = 0; i < FILTER_COUNT; i++) {
        const struct service_context context = context_of(streams, compiled, i);
        if (service_at(i)->report)
            service_at(i)->report(&context, report);
    }
}

uint64_t filter_services_turn(struct streams *streams, uint64_t now_ns)
{
    uint64_t due_ns = UINT64_MAX;
    for (uint32_t i = 0; i < FILTER_COUNT; i++) {
        const struct filter_service *service = service_at(i);
        if (!service->turn)
            continue;
        const struct service_context context = context_of(streams, NULL, i);
        due_ns = min_u64(due_ns, service->turn(&context, now_ns));
    }
    return due_ns;
}

json_t *filter_services_save(struct streams *streams)
{
    json_t *saved = json_object();
    for (uint32_t i = 0; i < FILTER_COUNT; i++) {
        const struct service_context context = context_of(streams, NULL, i);
        if (service_at(i)->save)
            json_object_set_new(saved, service_at(i)->handover_key, service_at(i)->save(&context));
    }
    return saved;
}

json_t *filter_services_pick_saved(const json_t *object)
{
    json_t *saved = json_object();
    for (uint32_t i = 0; i < FILTER_COUNT; i++) {
        const char *key = service_at(i)->handover_key;
        if (key && json_object_get(object, key))
            json_object_set(saved, key, json_object_get(object, key));
    }
    json_object_set(saved, NAMES_HANDOVER_KEY, json_object_get(object, NAMES_HANDOVER_KEY));
    return saved;
}

void filter_services_map_descriptors(json_t *saved, int (*map)(void *context, int fd),
                                     void *context)
{
    for (uint32_t i = 0; i < FILTER_COUNT; i++) {
        const struct filter_service *service = service_at(i);
        json_t *own = service->save ? json_object_get(saved, service->handover_key) : NULL;
        json_t *number;
        for (size_t j = 0; own && (number = service->descriptor_at(own, j)); j++) {
            if (json_is_integer(number) && json_integer_value(number) >= 0)
                json_integer_set(number, map(context, (int)json_integer_value(number)));
        }
    }
}

void filter_services_retire(struct streams *streams)
{
    for (uint32_t i = 0; i < FILTER_COUNT; i++) {
        if (service_at(i)->retire)
            service_at(i)->retire(streams->service_states[i]);
    }
}

void filter_services_stop(struct streams *streams)
{
    for (uint32_t i = 0; i < FILTER_COUNT; i++) {
        if (streams->service_states[i] && service_at(i)->stop)
            service_at(i)->stop(streams->service_states[i]);
        free(streams->service_states[i]);
    }
}
