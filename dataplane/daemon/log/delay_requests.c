// `weirctl delay list` and `weirctl delay drop`. The client begins a query and polls it.

#include "base/ipc/json_get.h"
#include "dataplane/daemon/daemon.h"
#include "storage/transfer/transfer.h"

struct call {
    const struct log_worker *log;
    struct delay_query query;
    uint64_t id;
    enum error error;
    json_t *result;
};

// Runs on the log's thread.
static void begin_query(void *context, const struct store *store)
{
    struct call *call = context;
    call->error = transfer_delay_begin(log_worker_transfer(call->log), &call->query, &call->id);
}

void delay_request_begin(void *context, const json_t *arguments, struct ipc_reply *reply)
{
    const struct daemon *daemon = context;
    uint64_t limit = get_unsigned(arguments, "limit");
    struct call call = {.log = daemon->log,
                        .query = {.target = span_of_json(json_object_get(arguments, "target")),
                                  .key = span_of_json(json_object_get(arguments, "key")),
                                  .from_ms = get_unsigned(arguments, "from_ms"),
                                  .until_ms = json_object_get(arguments, "until_ms")
                                                  ? get_unsigned(arguments, "until_ms")
                                                  : UINT64_MAX,
                                  .drops = get_flag(arguments, "drop"),
                                  .limit = (uint32_t)limit}};
    if (call.query.drops ? !call.query.target.data : limit == 0)
        return ipc_reply_error(reply, "invalid-arguments", "",
                               "`drop` requires a `target`, and a list a `limit` of 1 or more");
    for (uint32_t i = 0; i < daemon->config->log.delay_topic_count; i++) {
        const struct config_delay_topic *pair = &daemon->config->log.delay_topics[i];
        if (span_equal(call.query.target, span_of_string(pair->topic)))
            return ipc_reply_error(
                reply, "invalid-arguments", "pending records are selected by their target",
                "%s is a delay topic; name its target %s", pair->topic, pair->target);
    }
    if (log_worker_look(daemon->log, begin_query, &call))
        log_is_silent(reply);
    else if (call.error == ERROR_NOT_FOUND)
        ipc_reply_error(reply, "not-found", "add log.delay-topics to the configuration",
                        "the log has no delay topics");
    else if (call.error == ERROR_EXISTS)
        reply->result = json_pack("{s:b}", "busy", true);
    else if (call.error)
        ipc_reply_error(reply, "failed", "try again later", "%s", error_text(call.error));
    else
        reply->result = json_pack("{s:I}", "id", (json_int_t)call.id);
}

static json_t *entry_of(const struct delay_entry *entry)
{
    const struct delay_preview *key = &entry->key, *value = &entry->value;
    return json_pack("{s:I, s:o, s:I, s:s?, s:I, s:s?, s:I}", "due_ms", (json_int_t)entry->due_ms,
                     "target", ipc_text(entry->target), "partition", (json_int_t)entry->partition,
                     "key", key->size < 0 ? NULL : key->text, "key_bytes",
                     (json_int_t)MAX(0, key->size), "value", value->size < 0 ? NULL : value->text,
                     "value_bytes", (json_int_t)MAX(0, value->size));
}

// Runs on the log's thread.
static void poll_query(void *context, const struct store *store)
{
    struct call *call = context;
    struct transfer *transfer = log_worker_transfer(call->log);
    const struct delay_result *result = transfer_delay_poll(transfer, call->id);
    struct transfer_status status;
    if (!result || !transfer_delay_status(transfer, &status))
        return;
    call->error =
        !result->done && journal_has_failed(store->journal) ? ERROR_DEVICE : result->error;
    if (call->error)
        return;
    json_t *records = json_array();
    for (uint32_t i = 0; result->done && i < result->count; i++)
        json_array_append_new(records, entry_of(&result->entries[i]));
    call->result =
        json_pack("{s:b, s:I, s:I, s:o, s:o?}", "done", result->done, "matched",
                  (json_int_t)result->matched, "unread", (json_int_t)result->unread, "records",
                  records, "error", status.error ? ipc_text(status.error) : NULL);
}

void delay_request_poll(void *context, const json_t *arguments, struct ipc_reply *reply)
{
    const struct daemon *daemon = context;
    struct call call = {.log = daemon->log, .id = get_unsigned(arguments, "id")};
    if (log_worker_look(daemon->log, poll_query, &call))
        log_is_silent(reply);
    else if (call.error)
        ipc_reply_error(reply, "failed", "see the messages of weir-dataplane",
                        "cannot go through the pending records: %s", error_text(call.error));
    else if (!call.result)
        ipc_reply_error(reply, "not-found", "run the command again",
                        "another command or an upgrade has ended this one");
    reply->result = call.result;
}
