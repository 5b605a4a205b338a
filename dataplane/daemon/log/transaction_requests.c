// The log's transactions: `weirctl transaction list` and `weirctl transaction abort`.
#include <stdio.h>
#include <stdlib.h>

#include "base/ipc/json_get.h"
#include "dataplane/daemon/daemon.h"
#include "storage/kafka/broker.h"
#include "storage/kafka/transactions/admin.h"

struct listing {
    const struct broker *broker;
    json_t *transactions, *topics;
};

static void add_topic(void *context, struct span name)
{
    struct listing *listing = context;
    json_array_append_new(listing->topics, json_stringn((const char *)name.data, name.size));
}

static void add_transaction(void *context, const struct transaction_info *transaction)
{
    struct listing *listing = context;
    char *name = NULL;
    if (asprintf(&name, "%.*s", (int)transaction->id.size, (const char *)transaction->id.data) < 0)
        name = NULL;
    json_array_append_new(listing->transactions,
                          json_pack("{s:o, s:s, s:I, s:I, s:i, s:o, s:I, s:I}", "name",
                                    name ? ipc_text(name) : NULL, "state", transaction->state,
                                    "producer_id", (json_int_t)transaction->producer_id, "start_ms",
                                    (json_int_t)transaction->start_ms, "timeout_ms",
                                    transaction->timeout_ms, "topics", listing->topics,
                                    "partitions", (json_int_t)transaction->partitions, "offsets",
                                    (json_int_t)transaction->offsets));
    listing->topics = json_array();
    free(name);
}

// Runs on the log's thread.
static void list(void *context, const struct store *store)
{
    struct listing *listing = context;
    const struct transaction_visitor visitor = {add_topic, add_transaction, listing};
    transactions_visit(broker_transactions(listing->broker), &visitor);
}

void show_transactions(void *context, const json_t *arguments, struct ipc_reply *reply)
{
    const struct daemon *daemon = context;
    struct listing listing = {log_worker_broker(daemon->log), json_array(), json_array()};
    if (log_worker_look(daemon->log, list, &listing))
        log_is_silent(reply);
    else
        reply->result = json_pack("{s:O}", "transactions", listing.transactions);
    json_decref(listing.transactions);
    json_decref(listing.topics);
}

void abort_transaction(void *context, const json_t *arguments, struct ipc_reply *reply)
{
    const struct daemon *daemon = context;
    struct span id = span_of_string(get_text(arguments, "name"));
    enum error error = log_worker_abort_transaction(daemon->log, &id);
    if (error == ERROR_TIMEOUT)
        ipc_reply_error(reply, "failed", "check the disk, then weirctl transaction list",
                        "the log has not stored the abort yet; it may still take effect");
    else if (error)
        ipc_reply_error(reply, "not-found", "list open transactions with weirctl transaction list",
                        "transactional id %.*s %s", (int)id.size, (const char *)id.data,
                        error == ERROR_NOT_FOUND ? "does not exist" : "has no open transaction");
    else
        reply->result =
            json_pack("{s:s%, s:b}", "name", (const char *)id.data, id.size, "aborted", true);
}
