// `weirctl transaction`: lists and aborts the log's open transactions.
#include "base/ipc/json_get.h"
#include "controlplane/cli/client/request.h"
#include "controlplane/cli/client/show.h"

TABLE_VIEW(view_transactions) = {
    .rows = "transactions",
    .none = "no open transactions",
    .columns =
        {
            {"TRANSACTIONAL-ID", "name", VIEW_TEXT, NULL},
            {"STATE", "state", VIEW_TEXT, NULL},
            {"STARTED", "start_ms", VIEW_TIME, "-"},
            {"TIMEOUT", "timeout_ms", VIEW_EXPIRY, NULL},
            {"PARTITIONS", "partitions", VIEW_COUNT, NULL},
            {"OFFSETS", "offsets", VIEW_COUNT, NULL},
            {"TOPICS", "topics", VIEW_TEXTS, NULL},
        },
};

static enum error view_aborted(const json_t *result, bool all, FILE *out, FILE *notes)
{
    const char *name = get_text(result, "name");
    if (!name || !get_flag(result, "aborted"))
        return ERROR_INVALID;
    fprintf(out, "the transaction of %s is aborted, and its producer is fenced\n", name);
    return ERROR_NONE;
}

const struct command transactions_commands[] = {
    {
        .words = {"transaction", "list"},
        .help = "open transactions with their start, timeout and topics",
        .example = "weirctl transaction list --watch",
        .options = {SHOW_OPTIONS},
        .method = "show.transactions",
        .view = view_transactions,
    },
    {
        .words = {"transaction", "abort"},
        .arguments = {ARGUMENT_NAME},
        .names = {"show.transactions", "transactions", NULL},
        .usage = "ID",
        .help = "abort an open transaction, and fence its producer",
        .example = "weirctl transaction abort billing-1",
        .options = {&option_json},
        .target = TARGET_PLANE_CHANGE,
        .method = "transaction.abort",
        .view = view_aborted,
        .run = show_named,
    },
    {.words = {NULL}},
};
