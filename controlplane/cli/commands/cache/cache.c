// `weirctl cache show`, `cache top` and `cache explain`.
#include <stdlib.h>

#include "base/ipc/json_get.h"
#include "base/memory.h"
#include "controlplane/cli/client/client.h"
#include "controlplane/cli/client/request.h"
#include "controlplane/cli/client/show.h"

static enum error print_disk(const json_t *disk, FILE *out, FILE *notes)
{
    static const struct view_column lines[] = {
        {"disk", "path", VIEW_TEXT, NULL},
        {"state", "state", VIEW_TEXT, NULL},
        {"size", "size_bytes", VIEW_BYTES, NULL},
        {"used", "used_bytes", VIEW_BYTES, NULL},
        {"objects", "objects", VIEW_COUNT, NULL},
        {"reads", "reads", VIEW_COUNT, NULL},
        {"writes", "writes", VIEW_COUNT, NULL},
        {"dropped writes", "dropped", VIEW_COUNT, NULL},
        {"I/O errors", "errors", VIEW_COUNT, NULL},
        {"corrupt records", "corrupt", VIEW_COUNT, NULL},
    };
    const char *alarm = get_text(disk, "alarm");
    if (alarm)
        table_clean_between("the disk is out of service, and the cache uses memory only: ", alarm,
                            "\n", notes);
    fputc('\n', out);
    return view_print_lines(lines, COUNT_OF(lines), disk, out);
}

static enum error view_cache(const json_t *result, bool all, FILE *out, FILE *notes)
{
    static const struct view_column memory[] = {
        {"memory", "size_bytes", VIEW_BYTES, NULL},
        {"used", "used_bytes", VIEW_BYTES, NULL},
        {"used by the index", "index_bytes", VIEW_BYTES, NULL},
        {"eviction", "eviction", VIEW_TEXT, NULL},
        {"objects", "objects", VIEW_COUNT, NULL},
        {"uncacheable markers", "markers", VIEW_COUNT, NULL},
        {"stored", "stored", VIEW_COUNT, NULL},
        {"evicted", "evicted", VIEW_COUNT, NULL},
        {"purged", "purged", VIEW_COUNT, NULL},
        {"invalidated", "invalidated", VIEW_COUNT, NULL},
    };
    static const struct view routes = {
        .rows = "routes",
        .none = "no route has `cache: on`",
        .columns =
            {
                {"ROUTE", "name", VIEW_TEXT, NULL},
                {"REQUESTS", "requests", VIEW_COUNT, NULL},
                {"HIT-RATIO", "hit_percent", VIEW_PERCENT, NULL},
                {"HIT", "hit", VIEW_COUNT, NULL},
                {"STALE", "stale", VIEW_COUNT, NULL},
                {"COLLAPSED", "collapsed", VIEW_COUNT, NULL},
                {"REVALIDATED", "revalidated", VIEW_COUNT, NULL},
                {"STALE-IF-ERROR", "stale-if-error", VIEW_COUNT, NULL},
                {"MISS", "miss", VIEW_COUNT, NULL},
                {"PASS", "pass", VIEW_COUNT, NULL},
                {"BYPASS", "bypass", VIEW_COUNT, NULL},
            },
    };
    const json_t *disk = json_object_get(result, "disk");
    if (!json_is_object(json_object_get(result, "memory")))
        return ERROR_INVALID;
    if (get_flag(result, "catching_up"))
        fputs("older objects are not served until the cluster's purges have arrived\n", notes);
    enum error error =
        view_print_lines(memory, COUNT_OF(memory), json_object_get(result, "memory"), out);
    if (!error && json_is_object(disk))
        error = print_disk(disk, out, notes);
    return error ? error : view_print_below(&routes, result, all, out, notes);
}

TABLE_VIEW(view_cache_top) = {
    .rows = "objects",
    .none = "no object is in memory",
    .columns =
        {
            {"HITS", "hits", VIEW_COUNT, NULL},
            {"SIZE", "size_bytes", VIEW_BYTES, NULL},
            {"STATUS", "status", VIEW_COUNT, NULL},
            {"STATE", "state", VIEW_TEXT, NULL},
            {"TTL(s)", "ttl_s", VIEW_COUNT, NULL},
            {"URL", "url", VIEW_TEXT, NULL},
            {"VARIANT", "variant", VIEW_TEXT, NULL},
        },
};

static enum error print_object(const json_t *object, FILE *out)
{
    static const struct view_column lines[] = {
        {"object", "url", VIEW_TEXT, NULL},
        {"variant", "variant", VIEW_TEXT, NULL},
        {"status", "status", VIEW_COUNT, NULL},
        {"state", "state", VIEW_TEXT, NULL},
        {"fresh until", "expires_ms", VIEW_TIME, NULL},
        {"TTL (s)", "ttl_s", VIEW_COUNT, NULL},
        {"lifetime from", "lifetime_from", VIEW_TEXT, NULL},
        {"age", "age_s", VIEW_AGE, NULL},
        {"stale-while-revalidate", "stale_while_revalidate_s", VIEW_AGE, NULL},
        {"stale-if-error", "stale_if_error_s", VIEW_AGE, NULL},
        {"size", "size_bytes", VIEW_BYTES, NULL},
        {"partial", "partial", VIEW_YES_NO, NULL},
        {"hits", "hits", VIEW_COUNT, NULL},
        {"tags", "tags", VIEW_TEXTS, NULL},
    };
    fputc('\n', out);
    return view_print_lines(lines, COUNT_OF(lines), object, out);
}

static enum error print_rule(const char *heading, const json_t *rule, FILE *out)
{
    const struct view_column lines[] = {
        {heading, "rule", VIEW_TEXT, NULL},
        {"because", "text", VIEW_TEXT, NULL},
        {"time since", "age_s", VIEW_AGE, NULL},
        {"response status", "status", VIEW_COUNT, NULL},
    };
    if (!json_is_object(rule))
        return ERROR_NONE;
    fputc('\n', out);
    return view_print_lines(lines, json_object_get(rule, "age_s") ? COUNT_OF(lines) : 2, rule, out);
}

static enum error view_cache_explain(const json_t *result, bool all, FILE *out, FILE *notes)
{
    static const struct view_column lines[] = {
        {"url", "url", VIEW_TEXT, NULL},
        {"listener", "listener", VIEW_TEXT, NULL},
        {"route", "route", VIEW_TEXT, NULL},
        {"stored", "stored", VIEW_YES_NO, NULL},
        {"objects in memory", "in_memory", VIEW_COUNT, NULL},
        {"on disk", "on_disk", VIEW_YES_NO, NULL},
    };
    const json_t *objects = json_object_get(result, "objects");
    const json_t *excluded = json_object_get(result, "excluded");
    const json_t *refusal = json_object_get(result, "last_refusal");
    if (!json_is_array(objects))
        return ERROR_INVALID;
    enum error error = view_print_lines(lines, COUNT_OF(lines), result, out);
    for (size_t i = 0; !error && i < json_array_size(objects); i++)
        error = print_object(json_array_get(objects, i), out);
    if (!error)
        error = print_rule("excluded by", excluded, out);
    if (!error)
        error = print_rule("last refusal", refusal, out);
    if (!get_flag(result, "stored") && !json_is_object(excluded) && !json_is_object(refusal))
        fputs(
            "\nNo refusal is remembered. The URL was not requested, or it was purged or evicted.\n",
            out);
    return error;
}

static enum cli_exit show_cache_url(const struct invocation *invocation)
{
    return show_packed(invocation, json_pack("{s:s}", "url", invocation->arguments[0]));
}

// The data plane ranks each page of its scan separately. The pages are merged here.
struct ranked {
    json_int_t hits;
    json_t *object; // borrowed
};

static int by_hits(const void *left, const void *right)
{
    json_int_t a = ((const struct ranked *)left)->hits;
    json_int_t b = ((const struct ranked *)right)->hits;
    return (a < b) - (a > b);
}

static void keep_best(json_t *result, size_t limit)
{
    const json_t *objects = json_object_get(result, "objects");
    size_t count = json_array_size(objects);
    if (count == 0)
        return;
    struct ranked *items = memory_need(count * sizeof(*items));
    for (size_t i = 0; i < count; i++) {
        items[i].object = json_array_get(objects, i);
        items[i].hits = get_integer(items[i].object, "hits");
    }
    qsort(items, count, sizeof(*items), by_hits);
    json_t *best = json_array();
    for (size_t i = 0; i < count && i < limit; i++)
        json_array_append(best, items[i].object);
    free(items);
    json_object_set_new(result, "objects", best);
}

static enum cli_exit cache_top_run(const struct invocation *invocation)
{
    const struct options *options = invocation->options;
    struct ipc_client *client;
    enum cli_exit outcome = request_open(options, &client);
    if (outcome != CLI_OK)
        return outcome;
    uint64_t limit = options_number(options, &option_limit);
    for (;;) {
        json_t *result;
        outcome = request_call_whole(client, "cache.top",
                                     json_pack("{s:I}", "limit", (json_int_t)limit), &result);
        if (outcome != CLI_OK)
            break;
        keep_best(result, limit);
        outcome = client_print(options, "cache.top", result, view_cache_top);
        json_decref(result);
        if (outcome != CLI_OK || !options_given(options, &option_watch) || fflush(stdout) != 0)
            break;
        show_wait(options);
        if (!show_clears(options))
            putchar('\n');
    }
    ipc_client_close(client);
    return outcome;
}

const struct command cache_commands[] = {
    {
        .words = {"cache", "show"},
        .help = "this node's cache: memory, disk, and the hit ratio of each route",
        .example = "weirctl cache show --watch",
        .options = {SHOW_OPTIONS},
        .method = "cache.show",
        .view = view_cache,
    },
    {
        .words = {"cache", "top"},
        .help = "the objects in memory with the most hits",
        .example = "weirctl cache top --limit 20",
        .options = {SHOW_OPTIONS, &option_limit},
        .run = cache_top_run,
    },
    {
        .words = {"cache", "explain"},
        .arguments = {ARGUMENT_NEW},
        .usage = "URL",
        .help = "whether a URL is stored and until when, or which rule refused it",
        .example = "weirctl cache explain https://example.com/news",
        .options = {SHOW_OPTIONS},
        .method = "cache.explain",
        .view = view_cache_explain,
        .run = show_cache_url,
    },
    {.words = {NULL}},
};
