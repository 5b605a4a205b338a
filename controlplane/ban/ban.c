#include "controlplane/ban/ban.h"

#include "base/ipc/ban_request.h"
#include "base/ipc/json_get.h"

#define TICK_MS 1000U // expiries share one entry of the Raft log

void cluster_bans_init(struct cluster_bans *bans)
{
    *bans = (struct cluster_bans){
        .entries = json_object(), .nodes = json_object(), .expires_ms = UINT64_MAX};
}

void cluster_bans_fini(struct cluster_bans *bans)
{
    json_decref(bans->entries);
    json_decref(bans->nodes);
}

// A missing entry counts as lifted.
static enum ban_entry_kind kind_of(const json_t *entry)
{
    if (!get_flag(entry, "banned"))
        return BAN_ENTRY_LIFTED;
    return get_flag(entry, "automatic") ? BAN_ENTRY_AUTOMATIC : BAN_ENTRY_MANUAL;
}

static void count_entry(struct cluster_bans *bans, const json_t *entry)
{
    uint64_t expires_ms = get_unsigned(entry, "expires_ms");
    bans->counts[kind_of(entry)]++;
    if (expires_ms > 0 && expires_ms < bans->expires_ms)
        bans->expires_ms = expires_ms;
}

static void remove_entry(struct cluster_bans *bans, const char *prefix)
{
    const json_t *entry = json_object_get(bans->entries, prefix);
    if (!entry)
        return;
    bans->counts[kind_of(entry)]--;
    json_object_del(bans->entries, prefix);
}

static void trim_lifted(struct cluster_bans *bans)
{
    const char *prefix;
    json_t *entry;
    void *next;
    json_object_foreach_safe(bans->entries, next, prefix, entry)
    {
        if (bans->counts[BAN_ENTRY_LIFTED] <= BAN_LIFTED_MAX)
            return;
        if (kind_of(entry) == BAN_ENTRY_LIFTED)
            remove_entry(bans, prefix);
    }
}

static void set_entry(struct cluster_bans *bans, struct machine_time at,
                      const struct ban_request *request, enum ban_entry_kind kind)
{
    // Derived from the time, so that a restored cluster does not repeat versions.
    bans->version = at.ms > bans->version ? at.ms : bans->version + 1;
    bool expires = kind != BAN_ENTRY_LIFTED && request->duration_ms > 0;
    json_t *entry =
        json_pack("{s:s, s:b, s:b, s:I, s:s, s:I}", "prefix", request->text, "banned",
                  kind != BAN_ENTRY_LIFTED, "automatic", kind == BAN_ENTRY_AUTOMATIC, "expires_ms",
                  (json_int_t)(expires ? at.ms + request->duration_ms : 0), "reason",
                  request->reason, "version", (json_int_t)bans->version);
    remove_entry(bans, request->text);
    count_entry(bans, entry);
    json_object_set_new(bans->entries, request->text, entry);
    trim_lifted(bans);
}

// Returns a ban of a shorter prefix that contains this one, or NULL.
static json_t *find_cover(const struct cluster_bans *bans, struct ip_prefix prefix)
{
    char text[IP_TEXT_SIZE];
    for (unsigned min = ip_is_v4(&prefix.address) ? 96 : 0; --prefix.length > min;) {
        prefix.address = ip_prefix_edge(&prefix, false);
        if (kind_of(json_object_get(bans->entries, ip_prefix_format(&prefix, text))) !=
            BAN_ENTRY_LIFTED)
            return json_string(text);
    }
    return NULL;
}

static void change(struct cluster_bans *bans, struct machine_time at, const json_t *arguments,
                   enum ban_entry_kind kind, struct ipc_reply *reply)
{
    struct ban_request request;
    if (!ban_request_read(arguments, &request, reply))
        return;
    enum ban_entry_kind before = kind_of(json_object_get(bans->entries, request.text));
    if (kind == BAN_ENTRY_MANUAL && before != kind && bans->counts[kind] >= BAN_MANUAL_MAX) {
        ipc_reply_error(reply, "full", "put large sets of addresses into `bans.block-lists`",
                        "the cluster has %u manual bans, which is the limit", BAN_MANUAL_MAX);
        return;
    }
    set_entry(bans, at, &request, kind);
    bans->manual_version = bans->version;
    reply->result =
        json_pack("{s:s, s:b, s:I, s:o*}", "prefix", request.text, "changed",
                  (before == BAN_ENTRY_LIFTED) != (kind == BAN_ENTRY_LIFTED), "version",
                  (json_int_t)bans->version, "covered_by", find_cover(bans, request.prefix));
}

static void add_ban(void *context, struct machine_time at, const json_t *arguments,
                    struct ipc_reply *reply)
{
    change(context, at, arguments, BAN_ENTRY_MANUAL, reply);
}

static void remove_ban(void *context, struct machine_time at, const json_t *arguments,
                       struct ipc_reply *reply)
{
    change(context, at, arguments, BAN_ENTRY_LIFTED, reply);
}

// An automatic ban replaces no ban. One that does not fit stays in force on its own node.
static void share(void *context, struct machine_time at, const json_t *arguments,
                  struct ipc_reply *reply)
{
    struct cluster_bans *bans = context;
    JSON_FOR_EACH (row, json_object_get(arguments, "bans")) {
        struct ban_request request;
        struct ipc_reply ignored = {.fd = -1};
        if (bans->counts[BAN_ENTRY_AUTOMATIC] < BAN_AUTOMATIC_MAX &&
            ban_request_read(row, &request, &ignored) && request.duration_ms > 0 &&
            kind_of(json_object_get(bans->entries, request.text)) == BAN_ENTRY_LIFTED)
            set_entry(bans, at, &request, BAN_ENTRY_AUTOMATIC);
    }
    reply->result = json_object();
}

static void report(void *context, struct machine_time at, const json_t *arguments,
                   struct ipc_reply *reply)
{
    struct cluster_bans *bans = context;
    const char *node;
    const char *result;
    json_int_t seen;
    reply->result = json_object();
    if (json_unpack((json_t *)(uintptr_t)arguments, "{s:s, s:I, s:s}", "node", &node, "seen", &seen,
                    "result", &result) != 0)
        return;
    json_object_del(bans->nodes, node);
    if (json_object_size(bans->nodes) >= BAN_NODES_MAX)
        json_object_del(bans->nodes, json_object_iter_key(json_object_iter(bans->nodes)));
    json_object_set_new(bans->nodes, node, json_pack("{s:I, s:s}", "seen", seen, "result", result));
}

const char *cluster_bans_result(const struct cluster_bans *bans, const char *node, uint64_t version)
{
    const json_t *progress = json_object_get(bans->nodes, node);
    return get_unsigned(progress, "seen") >= version ? get_text(progress, "result") : NULL;
}

json_t *cluster_bans_next(const struct cluster_bans *bans, uint64_t after, uint64_t now_ms,
                          uint64_t *version)
{
    json_t *rows = json_array();
    JSON_FOR_EACH_FIELD (prefix, entry, bans->entries) {
        uint64_t expires_ms = get_unsigned(entry, "expires_ms");
        if (get_unsigned(entry, "version") <= after)
            continue;
        uint64_t left_ms = expires_ms > now_ms ? expires_ms - now_ms : expires_ms > 0;
        json_t *row = json_copy(entry);
        json_object_set_new(row, "duration_ms",
                            json_integer((json_int_t)MIN(left_ms, BAN_DURATION_MAX_MS)));
        json_array_append_new(rows, row);
        *version = get_unsigned(entry, "version");
        if (json_array_size(rows) == BAN_BATCH_MAX)
            return rows;
    }
    *version = bans->version;
    return rows;
}

static json_t *copy_entries(const struct cluster_bans *bans, bool with_lifted)
{
    json_t *rows = json_array();
    JSON_FOR_EACH_FIELD (prefix, entry, bans->entries) {
        if (with_lifted || kind_of(entry) != BAN_ENTRY_LIFTED)
            json_array_append_new(rows, json_deep_copy(entry));
    }
    return rows;
}

static void list(void *context, struct machine_time at, const json_t *arguments,
                 struct ipc_reply *reply)
{
    reply->result = json_pack("{s:o}", "bans", copy_entries(context, false));
}

static void advance(void *context, struct machine_time at)
{
    struct cluster_bans *bans = context;
    if (at.ms < bans->expires_ms)
        return;
    bans->expires_ms = UINT64_MAX;
    memset(bans->counts, 0, sizeof(bans->counts));
    const char *prefix;
    json_t *entry;
    void *next;
    json_object_foreach_safe(bans->entries, next, prefix, entry)
    {
        uint64_t expires_ms = get_unsigned(entry, "expires_ms");
        bool has_expired = expires_ms > 0 && expires_ms <= at.ms;
        if (has_expired && kind_of(entry) == BAN_ENTRY_AUTOMATIC) {
            json_object_del(bans->entries, prefix);
            continue;
        }
        if (has_expired) {
            json_object_set_new(entry, "banned", json_false());
            json_object_set_new(entry, "expires_ms", json_integer(0));
        }
        count_entry(bans, entry);
    }
    trim_lifted(bans);
}

static uint64_t ends_ms(const void *context)
{
    uint64_t expires_ms = ((const struct cluster_bans *)context)->expires_ms;
    return expires_ms == UINT64_MAX ? UINT64_MAX : (expires_ms + TICK_MS - 1) / TICK_MS * TICK_MS;
}

static void rewind_clock(void *context, uint64_t step_ms)
{
    struct cluster_bans *bans = context;
    JSON_FOR_EACH_FIELD (prefix, entry, bans->entries) {
        uint64_t expires_ms = get_unsigned(entry, "expires_ms");
        if (expires_ms > 0)
            json_object_set_new(entry, "expires_ms",
                                json_integer((json_int_t)machine_rewound(expires_ms, step_ms)));
    }
    if (bans->expires_ms != UINT64_MAX)
        bans->expires_ms = machine_rewound(bans->expires_ms, step_ms);
}

static json_t *save(const void *context)
{
    const struct cluster_bans *bans = context;
    return json_pack("{s:I, s:I, s:o, s:o}", "version", (json_int_t)bans->version, "manual_version",
                     (json_int_t)bans->manual_version, "entries", copy_entries(bans, true), "nodes",
                     json_deep_copy(bans->nodes));
}

void cluster_bans_adjust_backup(json_t *states)
{
    json_t *state = json_object_get(states, ban_machine.name);
    if (get_unsigned(state, "version") == 0)
        json_object_set_new(states, ban_machine.name,
                            state = json_pack("{s:i, s:[]}", "version", 1, "entries"));
    json_object_set(state, "manual_version", json_object_get(state, "version"));
    json_object_set_new(state, "nodes", json_object());
}

static bool load_entry(struct cluster_bans *bans, const json_t *entry)
{
    struct ban_request request;
    struct ipc_reply ignored = {.fd = -1};
    uint64_t version = get_unsigned(entry, "version");
    if (!ban_request_read(entry, &request, &ignored) || version <= bans->version ||
        get_unsigned(entry, "expires_ms") > INT64_MAX ||
        json_object_get(bans->entries, request.text))
        return false;
    bans->version = version;
    count_entry(bans, entry);
    return json_object_set_new(bans->entries, request.text, json_deep_copy(entry)) == 0;
}

static enum error load(void *context, const json_t *state)
{
    const json_t *entries = json_object_get(state, "entries");
    json_t *nodes = json_deep_copy(json_object_get(state, "nodes"));
    struct cluster_bans loaded;
    cluster_bans_init(&loaded);
    bool is_valid = json_object_update_new(loaded.nodes, nodes) == 0 && json_is_array(entries);
    for (size_t i = 0; is_valid && i < json_array_size(entries); i++)
        is_valid = load_entry(&loaded, json_array_get(entries, i));
    uint64_t version = get_unsigned(state, "version");
    loaded.manual_version = get_unsigned(state, "manual_version");
    if (!is_valid || version < loaded.version || version < loaded.manual_version ||
        version > INT64_MAX / 2) {
        cluster_bans_fini(&loaded);
        return ERROR_INVALID;
    }
    loaded.version = version;
    cluster_bans_fini(context);
    *(struct cluster_bans *)context = loaded;
    return ERROR_NONE;
}

static const struct machine_method methods[] = {
    {"ban.add", add_ban, NULL}, {"ban.remove", remove_ban, NULL},
    {"ban.share", share, NULL}, {"ban.report", report, NULL},
    {NULL, NULL, NULL},
};

static const struct machine_method reads[] = {{"ban.list", list, NULL}, {NULL, NULL, NULL}};

const struct machine ban_machine = {
    .name = "bans",
    .since = CLUSTER_VERSION_DRAINS,
    .methods = methods,
    .reads = reads,
    .advance = advance,
    .ends_ms = ends_ms,
    .rewind = rewind_clock,
    .save = save,
    .load = load,
};
