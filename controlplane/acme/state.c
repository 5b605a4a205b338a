#include "controlplane/acme/state.h"

#include <inttypes.h>

#include "base/ipc/json_get.h"
#include "base/ipc/json_set.h"
#include "controlplane/acme/schedule.h"
#include "controlplane/acme/wish.h"

void acme_state_init(struct acme_state *state)
{
    *state = (struct acme_state){.accounts = json_object(),
                                 .nodes = json_object(),
                                 .job = json_object(),
                                 .certificates = json_object()};
}

void acme_state_fini(struct acme_state *state)
{
    json_decref(state->accounts);
    json_decref(state->nodes);
    json_decref(state->job);
    json_decref(state->certificates);
}

// Returns false if `from` has no such field.
static bool copy_field(json_t *to, const json_t *from, const char *key)
{
    return json_object_set_new(to, key, json_deep_copy(json_object_get(from, key))) == 0;
}

static bool is_table(json_t *table)
{
    JSON_FOR_EACH_FIELD (key, row, table) {
        if (!json_is_object(row))
            return false;
    }
    return json_is_object(table);
}

// A certificate that no node wants stays while it is valid or has a backoff, because the
// configuration may return to it.
static void update_entries(struct acme_state *state, uint64_t now_ms)
{
    json_t *kept = json_object();
    JSON_FOR_EACH_FIELD (key, value, state->certificates) {
        if (get_unsigned(json_object_get(value, "issued"), "not_after_ms") > now_ms ||
            acme_next_order_ms(value) > now_ms || value == acme_wish_entry(state, state->job))
            json_object_set(kept, key, value);
    }
    JSON_FOR_EACH_FIELD (key, value, state->nodes) {
        JSON_FOR_EACH_FIELD (name, wish, json_object_get(value, "wanted")) {
            const char *id = get_text(wish, "id");
            if (id)
                json_object_set(kept, id, get_or_add(state->certificates, id, json_object));
        }
    }
    json_decref(state->certificates);
    state->certificates = kept;
}

static void want(void *context, struct machine_time at, const json_t *arguments,
                 struct ipc_reply *reply)
{
    struct acme_state *state = context;
    const char *node = get_text_or(arguments, "node", "");
    if (!copy_field(get_or_add(state->nodes, node, json_object), arguments, "wanted"))
        json_object_del(state->nodes, node);
    update_entries(state, at.ms);
    reply->result = json_object();
}

static void report(void *context, struct machine_time at, const json_t *arguments,
                   struct ipc_reply *reply)
{
    struct acme_state *state = context;
    json_t *node = get_or_add(state->nodes, get_text_or(arguments, "node", ""), json_object);
    copy_field(node, arguments, "version");
    copy_field(node, arguments, "error");
    reply->result = json_object();
}

static void begin(void *context, struct machine_time at, const json_t *arguments,
                  struct ipc_reply *reply)
{
    struct acme_state *state = context;
    json_t *entry = acme_wish_entry(state, arguments);
    enum acme_task task = acme_task_of(entry, at.ms);
    if (task == ACME_TASK_NONE || json_object_size(state->job) > 0) {
        ipc_reply_error(reply, "busy", "", "the certificate is not due, or another job is running");
        return;
    }
    if (task == ACME_TASK_ORDER) {
        uint64_t attempts = get_unsigned(entry, "attempts") + 1;
        set_number(entry, "attempts", attempts);
        set_number(entry, "retry_ms", at.ms + acme_backoff_ms(attempts));
        json_object_set(entry, "ordered_by", json_object_get(arguments, "node"));
    } else {
        set_number(entry, "check_ms", at.ms + ACME_CHECK_INTERVAL_MS);
    }
    reply->result =
        json_pack("{s:I, s:b}", "token", (json_int_t)at.index, "is_order", task == ACME_TASK_ORDER);
    json_object_update(state->job, reply->result);
    copy_field(state->job, arguments, "id");
    copy_field(state->job, arguments, "node");
    set_number(state->job, "lease_ms", at.ms + ACME_LEASE_MS);
}

static bool holds_lease(const struct acme_state *state, const json_t *arguments,
                        struct ipc_reply *reply)
{
    if (json_equal(json_object_get(state->job, "token"), json_object_get(arguments, "token")))
        reply->result = json_object();
    else
        ipc_reply_error(reply, "expired", "", "the job's lease has expired");
    return reply->result != NULL;
}

static void progress(void *context, struct machine_time at, const json_t *arguments,
                     struct ipc_reply *reply)
{
    struct acme_state *state = context;
    if (!holds_lease(state, arguments, reply))
        return;
    set_number(state->job, "lease_ms", at.ms + ACME_LEASE_MS);
    json_t *accounts = json_object_get(arguments, "accounts");
    if (is_table(accounts))
        json_object_update_missing(state->accounts, accounts);
    copy_field(acme_wish_entry(state, state->job), arguments, "order");
    state->version += copy_field(state->job, arguments, "challenges");
}

static void end_job(struct acme_state *state)
{
    state->version += json_object_get(state->job, "challenges") != NULL;
    json_object_clear(state->job);
}

static void record_success(struct acme_state *state, json_t *entry, uint64_t now_ms)
{
    static const char *const settled[] = {"order", "forced", "attempts", "error"};
    for (size_t i = 0; i < COUNT_OF(settled); i++)
        json_object_del(entry, settled[i]);
    const json_t *issued = json_object_get(entry, "issued");
    set_number(entry, "version", ++state->version);
    set_number(entry, "renew_ms", acme_renewal_ms(issued));
    set_number(entry, "retry_ms", now_ms + acme_pause_ms(issued));
    set_number(entry, "check_ms", now_ms);
}

static void record_failure(json_t *entry, const json_t *result, uint64_t now_ms)
{
    copy_field(entry, result, "error");
    set_number(entry, "retry_ms", now_ms + acme_backoff_ms(get_unsigned(entry, "attempts")));
    set_number(entry, "hold_ms", now_ms + get_unsigned(result, "retry_after_ms"));
    set_number(entry, "rotation",
               get_unsigned(entry, "rotation") + get_flag(result, "validation_failed"));
}

static void finish(void *context, struct machine_time at, const json_t *arguments,
                   struct ipc_reply *reply)
{
    struct acme_state *state = context;
    if (!holds_lease(state, arguments, reply))
        return;
    json_t *entry = acme_wish_entry(state, state->job);
    if (!get_flag(state->job, "is_order")) {
        copy_field(entry, arguments, "renew_ms");
        set_number(entry, "check_ms",
                   at.ms + acme_check_delay_ms(get_unsigned(arguments, "retry_after_ms")));
    } else if (copy_field(entry, arguments, "issued")) {
        record_success(state, entry, at.ms);
    } else {
        record_failure(entry, arguments, at.ms);
    }
    end_job(state);
}

static void renew(void *context, struct machine_time at, const json_t *arguments,
                  struct ipc_reply *reply)
{
    const struct acme_state *state = context;
    const char *name = get_text_or(arguments, "name", "");
    const json_t *held = NULL;
    bool is_forced = false;
    JSON_FOR_EACH_FIELD (node, value, state->nodes) {
        json_t *entry =
            acme_wish_entry(state, json_object_get(json_object_get(value, "wanted"), name));
        if (get_unsigned(entry, "hold_ms") > at.ms) {
            held = entry;
        } else if (entry) {
            is_forced = true;
            json_object_set_new(entry, "forced", json_true());
            json_object_del(entry, "retry_ms");
            json_object_del(entry, "attempts");
            json_object_del(entry, "error");
        }
    }
    if (is_forced)
        reply->result = json_object();
    else if (held)
        ipc_reply_error(reply, "rate-limited", "Weir orders the certificate after that time",
                        "the CA asks to wait for another %" PRIu64 " s: %s",
                        (get_unsigned(held, "hold_ms") - at.ms + 999) / 1000,
                        get_text_or(held, "error", ""));
    else
        ipc_reply_error(reply, "not-found", "weirctl acme list shows the names",
                        "no node has an ACME certificate of that name");
}

static void list(void *context, struct machine_time at, const json_t *arguments,
                 struct ipc_reply *reply)
{
    reply->result = json_pack("{s:o}", "certificates", acme_state_list(context, at.ms));
}

static uint64_t ends_ms(const void *context)
{
    const struct acme_state *state = context;
    return json_object_size(state->job) > 0 ? get_unsigned(state->job, "lease_ms") : UINT64_MAX;
}

static void advance(void *context, struct machine_time at)
{
    struct acme_state *state = context;
    if (at.ms < ends_ms(state))
        return;
    if (get_flag(state->job, "is_order"))
        json_object_set_new(acme_wish_entry(state, state->job), "error",
                            json_sprintf("node %s stopped or lost quorum during the order",
                                         get_text_or(state->job, "node", "")));
    end_job(state);
}

static void rewind_field(json_t *object, const char *key, uint64_t step_ms)
{
    if (json_object_get(object, key))
        set_number(object, key, machine_rewound(get_unsigned(object, key), step_ms));
}

// `renew_ms` stays, because it comes from the CA's clock.
static void rewind_deadlines(void *context, uint64_t step_ms)
{
    struct acme_state *state = context;
    rewind_field(state->job, "lease_ms", step_ms);
    JSON_FOR_EACH_FIELD (id, entry, state->certificates) {
        rewind_field(entry, "retry_ms", step_ms);
        rewind_field(entry, "hold_ms", step_ms);
        rewind_field(entry, "check_ms", step_ms);
    }
}

static json_t *save(const void *context)
{
    const struct acme_state *state = context;
    return json_pack("{s:I, s:o, s:o, s:o, s:o}", "version", (json_int_t)state->version, "accounts",
                     json_deep_copy(state->accounts), "nodes", json_deep_copy(state->nodes), "job",
                     json_deep_copy(state->job), "certificates",
                     json_deep_copy(state->certificates));
}

static enum error load(void *context, const json_t *saved)
{
    struct acme_state loaded = {
        .version = get_unsigned(saved, "version"),
        .accounts = json_deep_copy(json_object_get(saved, "accounts")),
        .nodes = json_deep_copy(json_object_get(saved, "nodes")),
        .job = json_deep_copy(json_object_get(saved, "job")),
        .certificates = json_deep_copy(json_object_get(saved, "certificates")),
    };
    if (!is_table(loaded.accounts) || !is_table(loaded.nodes) || !is_table(loaded.certificates) ||
        !json_is_object(loaded.job)) {
        acme_state_fini(&loaded);
        return ERROR_INVALID;
    }
    acme_state_fini(context);
    *(struct acme_state *)context = loaded;
    return ERROR_NONE;
}

json_t *acme_state_account(const struct acme_state *state, const char *directory)
{
    json_t *account = NULL, *next = json_object_get(state->accounts, directory);
    for (size_t i = 0; next && i < json_object_size(state->accounts); i++) {
        account = next;
        next = json_object_get(state->accounts, get_text_or(account, "thumbprint", ""));
    }
    return account;
}

void acme_adjust_backup(json_t *states)
{
    const json_t *saved = json_object_get(states, acme_machine.name);
    json_object_clear(json_object_get(saved, "nodes"));
    json_object_clear(json_object_get(saved, "job"));
}

static const struct machine_method methods[] = {
    {"acme.want", want, NULL},
    {"acme.report", report, NULL},
    {"acme.begin", begin, NULL},
    {"acme.progress", progress, NULL},
    {"acme.finish", finish, NULL},
    {"acme.renew", renew, NULL},
    {NULL, NULL, NULL},
};

static const struct machine_method reads[] = {{"acme.list", list, NULL}, {NULL, NULL, NULL}};

const struct machine acme_machine = {
    .name = "acme",
    .since = CLUSTER_VERSION_FILES,
    .methods = methods,
    .reads = reads,
    .advance = advance,
    .ends_ms = ends_ms,
    .rewind = rewind_deadlines,
    .save = save,
    .load = load,
};
