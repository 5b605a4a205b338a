#include "controlplane/health/postgres/primaries.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/config/model/model_common.h"
#include "base/ipc/json_get.h"
#include "base/ipc/json_set.h"

#define KEY_SIZE     (CONFIG_NAME_SIZE + 24U)
#define REPLACED_MAX 32U // servers in a record; the timeline alone keeps out earlier ones

void primaries_init(struct primaries *table)
{
    *table = (struct primaries){.records = json_object()};
}

void primaries_fini(struct primaries *table)
{
    json_decref(table->records);
}

static const char *key_of(const struct primary_claim *claim, char key[static KEY_SIZE])
{
    snprintf(key, KEY_SIZE, "%s/%" PRIu64, claim->backend, claim->system);
    return key;
}

static json_t *find(const struct primaries *table, const struct primary_claim *claim)
{
    char key[KEY_SIZE];
    return json_object_get(table->records, key_of(claim, key));
}

// Takes `value`, and makes it the last member. A full object loses its first.
static void set_bounded(json_t *object, const char *key, json_t *value, size_t max)
{
    json_object_del(object, key);
    if (json_object_size(object) >= max)
        json_object_del(object, json_object_iter_key(json_object_iter(object)));
    json_object_set_new(object, key, value);
}

// Puts a copy in the place of the claim's record, and returns it for the caller to change.
static json_t *revise(struct primaries *table, const struct primary_claim *claim)
{
    char key[KEY_SIZE];
    const json_t *old = find(table, claim);
    json_t *record =
        old ? json_deep_copy(old) : json_pack("{s:s, s:{}}", "server", claim->server, "replaced");
    set_number(record, "revision", get_unsigned(old, "revision") + 1);
    set_bounded(table->records, key_of(claim, key), record, PRIMARIES_MAX);
    table->changes++;
    return record;
}

// Returns the timeline that a former primary must exceed, or 0.
static uint64_t bar_of(const json_t *record, const char *server)
{
    return get_unsigned(json_object_get(record, "replaced"), server);
}

static bool has_server(const json_t *record, const char *server)
{
    return strcmp(get_text_or(record, "server", ""), server) == 0;
}

// Makes the claim the newest primary. Two promotions that do not know of each other give the same
// timeline, so the previous primary is also barred by its name.
static json_t *hand_over(struct primaries *table, const struct primary_claim *claim, bool is_chosen)
{
    json_t *record = revise(table, claim);
    json_t *replaced = json_object_get(record, "replaced");
    uint64_t timeline = get_unsigned(record, "timeline");
    uint64_t bar = MAX(timeline, claim->timeline);
    set_bounded(replaced, get_text(record, "server"), json_integer((json_int_t)bar), REPLACED_MAX);
    json_object_del(replaced, claim->server);
    json_object_set_new(record, "server", json_string(claim->server));
    json_object_set_new(record, "chosen", json_boolean(is_chosen));
    set_number(record, "timeline", claim->timeline);
    if (is_chosen)
        set_number(record, "writer", claim->instance);
    return record;
}

bool primaries_is_writer(const struct primaries *table, const struct primary_claim *claim)
{
    return get_unsigned(find(table, claim), "writer") == claim->instance;
}

bool primaries_has_chosen(const struct primaries *table, const char *backend, const char *server)
{
    const json_t *latest = NULL;
    size_t size = strlen(backend);
    JSON_FOR_EACH_FIELD (key, record, table->records) {
        if (strncmp(key, backend, size) == 0 && key[size] == '/')
            latest = record;
    }
    return get_flag(latest, "chosen") && has_server(latest, server);
}

// One instance can have several names. It does not replace itself.
static bool is_chosen(const json_t *record, const struct primary_claim *claim)
{
    return get_flag(record, "chosen") && get_unsigned(record, "writer") == claim->instance;
}

bool primaries_is_replaced(const struct primaries *table, const struct primary_claim *claim)
{
    const json_t *record = find(table, claim);
    return claim->timeline < get_unsigned(record, "timeline") ||
           (claim->timeline <= bar_of(record, claim->server) && !is_chosen(record, claim));
}

void primaries_observe(struct primaries *table, const struct primary_claim *claim)
{
    if (claim->timeline > get_unsigned(find(table, claim), "timeline") &&
        !primaries_is_replaced(table, claim))
        hand_over(table, claim, false);
}

void primaries_observe_replica(struct primaries *table, const struct primary_claim *claim)
{
    const json_t *record = find(table, claim);
    uint64_t timeline = get_unsigned(record, "timeline");
    if (bar_of(record, claim->server) > timeline)
        set_number(json_object_get(revise(table, claim), "replaced"), claim->server, timeline);
}

// An older instance of the same name changes nothing, or nodes that disagree would never stop.
void primaries_choose(struct primaries *table, const struct primary_claim *claim)
{
    const json_t *record = find(table, claim);
    bool is_known = get_flag(record, "chosen") && has_server(record, claim->server) &&
                    claim->instance < get_unsigned(record, "writer");
    if (!is_known && !is_chosen(record, claim))
        hand_over(table, claim, true);
}

void primaries_accept(struct primaries *table, const struct primary_claim *claim, uint64_t now_ms)
{
    json_t *record = hand_over(table, claim, true);
    uint64_t epoch = get_unsigned(record, "epoch");
    set_number(record, "epoch", now_ms > epoch ? now_ms : epoch + 1);
}

// Returns true unless `one` is earlier. With `is_strict`, it must be later.
static bool follows(const json_t *one, const json_t *other, bool is_strict)
{
    static const char *const order[] = {"epoch", "timeline", "revision"};
    for (size_t i = 0; i < COUNT_OF(order); i++) {
        if (get_unsigned(one, order[i]) != get_unsigned(other, order[i]))
            return get_unsigned(one, order[i]) > get_unsigned(other, order[i]);
    }
    return !is_strict;
}

static bool are_valid(const json_t *records)
{
    JSON_FOR_EACH_FIELD (key, record, records) {
        if (!get_text(record, "server") || !json_is_object(json_object_get(record, "replaced")))
            return false;
    }
    return json_is_object(records);
}

// Two nodes can make different records of the same rank. The cluster keeps the last one that it
// gets, and the nodes take the cluster's.
enum error primaries_merge(struct primaries *table, const json_t *records)
{
    if (!are_valid(records))
        return ERROR_INVALID;
    JSON_FOR_EACH_FIELD (key, record, records) {
        const json_t *known = json_object_get(table->records, key);
        if (!follows(record, known, false) || json_equal(record, known))
            continue;
        set_bounded(table->records, key, json_deep_copy(record), PRIMARIES_MAX);
        table->changes++;
    }
    return ERROR_NONE;
}

void primaries_collect(const struct primaries *table, const struct primaries *other,
                       const struct primary_claim *claim, json_t *records)
{
    char key[KEY_SIZE];
    if (follows(find(table, claim), find(other, claim), true))
        json_object_set(records, key_of(claim, key), find(table, claim));
}

// ---- The state machine.

static void merge(void *context, struct machine_time at, const json_t *arguments,
                  struct ipc_reply *reply)
{
    if (primaries_merge(context, json_object_get(arguments, "records")) == ERROR_NONE)
        reply->result = json_object();
    else
        ipc_reply_error(reply, "invalid-arguments", "", "`records` is malformed");
}

static void advance(void *context, struct machine_time at)
{
}

static uint64_t ends_ms(const void *context)
{
    return UINT64_MAX;
}

static json_t *save(const void *context)
{
    return json_pack("{s:o}", "records", json_copy(((const struct primaries *)context)->records));
}

static enum error load(void *context, const json_t *state)
{
    struct primaries *table = context;
    const json_t *records = json_object_get(state, "records");
    if (!are_valid(records))
        return ERROR_INVALID;
    json_object_clear(table->records);
    table->changes++;
    return primaries_merge(table, records);
}

static const struct machine_method methods[] = {{"primary.merge", merge, NULL}, {NULL, NULL, NULL}};

const struct machine primaries_machine = {
    .name = "primaries",
    .since = CLUSTER_VERSION_ERASE,
    .methods = methods,
    .advance = advance,
    .ends_ms = ends_ms,
    .save = save,
    .load = load,
};
