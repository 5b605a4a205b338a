#include "controlplane/daemon/api/status_page.h"

#include <inttypes.h>
#include <stdlib.h>

#include "base/check.h"
#include "base/ipc/json_get.h"
#include "base/ipc/json_set.h"
#include "base/memory.h"
#include "base/os/clock.h"
#include "controlplane/daemon/controlplane.h"
#include "controlplane/web/web.h"

// A result is reused for FRESH_MIN_NS, or for COST_FACTOR times as long as it took to produce. The
// quicker of the last two counts, so that one stall of the data plane does not freeze a table.
#define FRESH_MIN_NS (500 * NANOSECONDS_PER_MILLISECOND)
#define FRESH_MAX_NS (30 * NANOSECONDS_PER_SECOND)
#define COST_FACTOR  10
#define ENTRIES      64

// Servers or routes in one reply of the data plane. This thread also runs Raft, and parsing all of
// 30,000 would take most of an election timeout.
#define PART_SERVERS 512

// The history is recorded even if no page is open, so a sample reads at most 8 MB per latency
// chart.
#define HISTORY_HISTOGRAMS_MAX 4096

// Errors are recent for one to two of these periods, as long as the data plane's latencies.
#define RESPONSES_PERIOD_NS    (60 * NANOSECONDS_PER_SECOND)
#define RESPONSES_COUNTERS_MAX 3000000 // six for each route and worker

// A result, and the state of the node that it belongs to.
struct sample {
    json_t *value; // owned; NULL: there is none
    uint64_t began_ns, expires_ns, cost_ns;
    uint64_t plane_since_ns, revision, drains_version;
};

// A request that waits for the data plane.
struct waiter {
    struct api_exchange *exchange;
    struct web_query query; // its strings live as long as the request
    struct waiter *next;
};

// The rows of one table. Shares are computed per pool, so each pool has an entry of its own.
struct entry {
    const struct web_table *table; // NULL: unused
    char pool[CONFIG_NAME_SIZE];
    struct sample rows;
    struct waiter *waiters; // owned
};

struct status_page {
    const char *socket;
    const struct plane *plane;
    const struct drains *drains;
    struct sample traffic;
    struct web_history history;
    uint64_t history_ns;        // when the next sample is due; 0: once the data plane is up
    struct sample responses[2]; // of web_responses(); the older one first
    struct entry entries[ENTRIES];
    struct plane_call call; // at most one request is in flight, for entries[current]
    size_t current;
    json_t *result; // owned; the parts received so far, or NULL
};

static void sample_begin(const struct status_page *page, struct sample *sample)
{
    struct plane_view plane = plane_view(page->plane);
    json_decref(sample->value);
    *sample = (struct sample){.began_ns = clock_monotonic_ns(),
                              .cost_ns = sample->cost_ns,
                              .plane_since_ns = plane.since_ns,
                              .revision = plane.revision,
                              .drains_version = page->drains->version};
}

// Takes `value`.
static void sample_end(struct sample *sample, json_t *value)
{
    uint64_t now_ns = clock_monotonic_ns();
    uint64_t fresh_ns = COST_FACTOR * MIN(sample->cost_ns, now_ns - sample->began_ns);
    fresh_ns = MAX(FRESH_MIN_NS, fresh_ns);
    sample->cost_ns = now_ns - sample->began_ns;
    sample->expires_ns = now_ns + MIN(fresh_ns, FRESH_MAX_NS);
    sample->value = value;
}

static bool sample_is_fresh(const struct status_page *page, const struct sample *sample)
{
    struct plane_view plane = plane_view(page->plane);
    return sample->value && clock_monotonic_ns() < sample->expires_ns &&
           sample->plane_since_ns == plane.since_ns && sample->revision == plane.revision &&
           sample->drains_version == page->drains->version;
}

// A client may subtract the counters of two documents only if their `run` is the same.
static void stamp(const struct sample *sample, json_t *document)
{
    json_object_set_new(document, "run", json_sprintf("%" PRIx64, sample->plane_since_ns));
    json_object_set_new(document, "sampled_ms",
                        json_integer((json_int_t)(sample->began_ns / NANOSECONDS_PER_MILLISECOND)));
}

// Takes `document`.
static void answer_sample(struct api_answer *answer, const struct sample *sample, json_t *document)
{
    stamp(sample, document);
    set_number(document, "age_ms",
               (clock_monotonic_ns() - sample->began_ns) / NANOSECONDS_PER_MILLISECOND);
    api_answer_json(answer, document);
}

static void answer_no_plane(struct api_answer *answer)
{
    api_answer_problem(answer, 503, "no-data-plane", "GET /v1/status has the cause",
                       "the data plane is not running, or does not reply");
}

void get_page_file(void *context, const struct api_request *request, struct api_answer *answer)
{
    const char *name = request->parameter ? request->parameter : "index.html";
    for (const struct web_asset *asset = web_assets; asset->name; asset++) {
        if (strcmp(asset->name, name) != 0)
            continue;
        api_answer_text(answer, request, asset->type, span_of(asset->data, asset->size),
                        asset->version);
        answer->unchanged = false; // `?wait` would wait for a change that cannot happen
        answer->for_browser = true;
        return;
    }
    api_answer_problem(answer, 404, "not-found", "the status page is at /",
                       "the status page has no such file");
}

void get_caller(void *context, const struct api_request *request, struct api_answer *answer)
{
    enum rights_role role = request->caller->role;
    json_t *name = role == RIGHTS_NOBODY ? json_null() : ipc_text(request->caller->name);
    api_answer_json(answer, json_pack("{s:o, s:s}", "name", name, "role", rights_role_name(role)));
}

void get_traffic(void *context, const struct api_request *request, struct api_answer *answer)
{
    struct status_page *page = ((struct controlplane *)context)->status_page;
    struct plane_view plane = plane_view(page->plane);
    if (!plane.up) {
        answer_no_plane(answer);
        return;
    }
    if (!sample_is_fresh(page, &page->traffic)) {
        sample_begin(page, &page->traffic);
        sample_end(&page->traffic,
                   web_traffic(plane.segments->readers, plane.segments->count, SIZE_MAX));
        json_object_set_new(json_object_get(page->traffic.value, "totals"), "banned",
                            json_integer(count_banned(context)));
    }
    answer_sample(answer, &page->traffic, json_copy(page->traffic.value));
}

static void record_history(struct status_page *page, uint64_t now_ns)
{
    struct plane_view plane = plane_view(page->plane);
    if (!plane.up && page->history_ns == 0)
        return;
    page->history_ns = now_ns + (WEB_HISTORY_STEP_S * NANOSECONDS_PER_SECOND);
    struct sample sample = {.value = NULL};
    if (plane.up) {
        sample_begin(page, &sample);
        sample.value =
            web_traffic(plane.segments->readers, plane.segments->count, HISTORY_HISTOGRAMS_MAX);
        stamp(&sample, sample.value);
    }
    web_history_add(&page->history, sample.value);
    json_decref(sample.value);
}

// The counters of an earlier data plane are no base for those of the present one.
static void record_responses(struct status_page *page, uint64_t now_ns)
{
    struct plane_view plane = plane_view(page->plane);
    struct sample *older = &page->responses[0], *newer = &page->responses[1];
    const bool is_same_run = newer->plane_since_ns == plane.since_ns;
    if (!plane.up || (is_same_run && now_ns < newer->began_ns + RESPONSES_PERIOD_NS))
        return;
    json_t *responses =
        web_responses(plane.segments->readers, plane.segments->count, RESPONSES_COUNTERS_MAX);
    json_decref(older->value);
    older->value = json_incref(is_same_run ? newer->value : responses);
    sample_begin(page, newer);
    newer->value = responses;
}

void get_history(void *context, const struct api_request *request, struct api_answer *answer)
{
    const struct status_page *page = ((struct controlplane *)context)->status_page;
    size_t size = 0;
    char *text =
        web_history_text(&page->history, clock_monotonic_ns() / NANOSECONDS_PER_MILLISECOND, &size);
    if (text)
        *answer = (struct api_answer){
            .status = 200, .type = "application/json", .text = text, .size = size};
}

// The state of a pool's server is `down` also while it is drained, so the state does not say
// whether an operator can undrain the server.
static void mark_drained(const struct drains *drains, const char *parent, json_t *row)
{
    bool drained = false;
    JSON_FOR_EACH (drain, drains->entries) {
        if (json_equal(json_object_get(drain, "member"), json_object_get(row, "name")) &&
            json_equal(json_object_get(drain, "pool"), json_object_get(row, parent)))
            drained = get_flag(drain, "drained");
    }
    json_object_set_new(row, "cluster_drained", json_boolean(drained));
}

static void answer_rows(const struct status_page *page, const struct entry *entry,
                        const struct web_query *query, struct api_answer *answer)
{
    json_t *document = web_table_page(entry->table, entry->rows.value, query);
    json_t *rows = json_object_get(document, "rows");
    bool has_servers = strstr(entry->table->name, "servers") != NULL;
    for (size_t i = 0; has_servers && i < json_array_size(rows); i++)
        mark_drained(page->drains, entry->table->parent, json_array_get(rows, i));
    answer_sample(answer, &entry->rows, document);
}

// Returns the entry of a table, or else reuses the oldest. Returns NULL if all have waiters.
static struct entry *find_entry(struct status_page *page, const struct web_table *table,
                                const char *pool)
{
    struct entry *oldest = NULL;
    for (struct entry *entry = page->entries; entry < page->entries + ENTRIES; entry++) {
        if (entry->table == table && strcmp(entry->pool, pool) == 0)
            return entry;
        if (!entry->waiters && (!oldest || entry->rows.began_ns < oldest->rows.began_ns))
            oldest = entry;
    }
    if (oldest) {
        json_decref(oldest->rows.value);
        *oldest = (struct entry){.table = table};
        snprintf(oldest->pool, sizeof(oldest->pool), "%s", pool);
    }
    return oldest;
}

// Leaves `*number` unchanged if `text` is NULL.
static bool read_number(const char *text, size_t *number)
{
    if (!text)
        return true;
    size_t digits = strspn(text, "0123456789");
    *number = strtoul(text, NULL, 10);
    return digits > 0 && digits < 10 && text[digits] == '\0';
}

static bool is_pool_name(const char *text)
{
    json_t *string = text ? json_string(text) : NULL; // NULL also if it is not UTF-8
    bool is_valid = string && *text && strlen(text) < CONFIG_NAME_SIZE;
    json_decref(string);
    return is_valid;
}

void get_table(void *context, const struct api_request *request, struct api_answer *answer)
{
    struct status_page *page = ((struct controlplane *)context)->status_page;
    const struct web_table *table = web_table_find(request->parameter);
    struct web_query query = {.search = api_query(request, "search"),
                              .state = api_query(request, "state"),
                              .parent = api_query(request, "parent"),
                              .names = api_query(request, "names"),
                              .limit = WEB_ROWS_DEFAULT};
    bool per_pool = table && strcmp(table->name, "shares") == 0;
    if (!table) {
        api_answer_problem(answer, 404, "not-found", "GET /v1/openapi.json lists the tables",
                           "there is no such table");
        return;
    }
    if (!read_number(api_query(request, "offset"), &query.offset) ||
        !read_number(api_query(request, "limit"), &query.limit) || query.limit > WEB_ROWS_MAX) {
        api_answer_problem(answer, 400, "invalid-arguments", "example: ?offset=100&limit=50",
                           "`offset` must be a number, and `limit` a number of at most %d",
                           WEB_ROWS_MAX);
        return;
    }
    if (per_pool && !is_pool_name(query.parent)) {
        api_answer_problem(answer, 400, "invalid-arguments", "example: ?parent=web",
                           "`parent` must be the name of a pool");
        return;
    }
    struct entry *entry = find_entry(page, table, per_pool ? query.parent : "");
    if (!entry) {
        api_answer_problem(answer, 503, "refused", "try again later",
                           "too many requests are waiting for the data plane");
    } else if (sample_is_fresh(page, &entry->rows)) {
        answer_rows(page, entry, &query, answer);
    } else {
        struct waiter *waiter = memory_need(sizeof(*waiter));
        *waiter = (struct waiter){request->exchange, query, entry->waiters};
        entry->waiters = waiter;
        *answer = (struct api_answer){.later = true};
    }
}

// A plane or feature that is not configured has empty tables.
static bool means_empty(const json_t *error)
{
    const char *code = get_text(error, "code");
    return strcmp(code, "no-packet-plane") == 0 || strcmp(code, "no-stream-plane") == 0 ||
           strcmp(code, "no-bgp") == 0 || strcmp(code, "no-cache") == 0 ||
           strcmp(code, "no-log") == 0 || strcmp(code, "no-flow-sync") == 0 ||
           strcmp(code, "no-vrrp") == 0;
}

// Responds to all waiters of an entry. `reply` is the last part, or NULL if none came.
static void finish_entry(struct status_page *page, struct entry *entry, const json_t *reply)
{
    const json_t *error = json_object_get(reply, "error");
    const char *code = get_text(error, "code");
    if (reply && (!error || means_empty(error)))
        sample_end(&entry->rows,
                   web_table_rows(entry->table, page->result, page->responses[0].value));
    json_decref(page->result);
    page->result = NULL;
    CHECK(entry->waiters);
    while (entry->waiters) {
        struct waiter *waiter = entry->waiters;
        struct api_answer answer;
        if (entry->rows.value)
            answer_rows(page, entry, &waiter->query, &answer);
        else if (error)
            api_answer_error(&answer, strcmp(code, "not-found") == 0 ? 404 : 503, error);
        else
            answer_no_plane(&answer);
        entry->waiters = waiter->next;
        api_finish(waiter->exchange, &answer);
        free(waiter);
    }
}

static void request_part(struct status_page *page, struct entry *entry, json_int_t first,
                         uint64_t now_ns)
{
    json_t *arguments = entry->pool[0]
                            ? json_pack("{s:s, s:b}", "pool", entry->pool, "moves", false)
                            : json_pack("{s:I, s:i}", "first", first, "count", PART_SERVERS);
    if (!plane_call_start(&page->call, page->socket, entry->table->method, arguments, now_ns))
        finish_entry(page, entry, NULL);
}

static void take_reply(struct status_page *page, const json_t *reply, uint64_t now_ns)
{
    struct entry *entry = &page->entries[page->current];
    json_t *part = json_object_get(reply, "result");
    if (page->result)
        web_table_merge(entry->table, page->result, part);
    else
        page->result = json_incref(part);
    json_int_t next = get_integer(part, "next");
    if (next > 0)
        request_part(page, entry, next, now_ns);
    else
        finish_entry(page, entry, reply);
}

uint64_t status_page_turn(struct status_page *page, uint64_t now_ns)
{
    if (now_ns >= page->history_ns)
        record_history(page, now_ns);
    record_responses(page, now_ns);
    json_t *reply;
    if (plane_call_finish(&page->call, now_ns, &reply)) {
        take_reply(page, reply, now_ns);
        json_decref(reply);
    }
    for (size_t i = 0; i < ENTRIES && !page->call.client; i++) {
        page->current = (page->current + 1) % ENTRIES;
        struct entry *entry = &page->entries[page->current];
        if (entry->waiters) {
            sample_begin(page, &entry->rows);
            request_part(page, entry, 0, now_ns);
        } else if (entry->rows.value && now_ns >= entry->rows.expires_ns) {
            json_decref(entry->rows.value); // thousands of rows take megabytes
            entry->rows.value = NULL;
        }
    }
    return plane_call_due_ns(&page->call, now_ns);
}

struct status_page *status_page_create(const char *socket, const struct plane *plane,
                                       const struct drains *drains)
{
    struct status_page *page = memory_need(sizeof(*page));
    *page = (struct status_page){.socket = socket, .plane = plane, .drains = drains};
    return page;
}

void status_page_destroy(struct status_page *page)
{
    if (!page)
        return;
    for (struct entry *entry = page->entries; entry < page->entries + ENTRIES; entry++) {
        json_decref(entry->rows.value);
        while (entry->waiters) {
            struct waiter *next = entry->waiters->next;
            free(entry->waiters);
            entry->waiters = next;
        }
    }
    json_decref(page->traffic.value);
    json_decref(page->responses[0].value);
    json_decref(page->responses[1].value);
    web_history_fini(&page->history);
    json_decref(page->result);
    ipc_client_close(page->call.client);
    free(page);
}
