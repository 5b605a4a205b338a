// The exchanges of one node with the store: batches, retries, and merging the totals.
//
// A batch keeps its sequence number until the store has confirmed it, and the store applies each
// number once. Replies hold totals, which only ever raise a key's state. Neither a repeated request
// nor a repeated reply can therefore count a unit twice.

#include "base/backoff.h"
#include "base/containers/mailbox.h"
#include "base/hash/random.h"
#include "base/log.h"
#include "dataplane/stream/filter/rate_limit/limiter/sync_priv.h"

#define BACKOFF_MIN_NS (50 * NANOSECONDS_PER_MILLISECOND)
#define BACKOFF_MAX_NS NANOSECONDS_PER_SECOND

// A reply has at least 14 batches. A node that is behind sends one batch in 8 exchanges, so that
// over 100 nodes together cannot write faster than each of them reads.
#define READS_PER_BATCH 7U

static uint64_t *counter(const struct store_session *session, enum limit_store_metric metric)
{
    return stats_slot(session->sync->stats, session->sync->family + metric, session->sync->workers,
                      0);
}

static void set_status(struct store_session *session, enum limit_sync_state state,
                       const char *error)
{
    static struct log_limit up_limit = LOG_LIMIT(10, 60 * NANOSECONDS_PER_SECOND);
    static struct log_limit down_limit = LOG_LIMIT(10, 60 * NANOSECONDS_PER_SECOND);
    struct limit_sync *sync = session->sync;
    if (sync->status.state == state && strcmp(sync->status.error, error) == 0)
        return;
    char address[LIMIT_SYNC_ADDRESS_SIZE];
    if (state == LIMIT_SYNC_UP)
        log_limited(&up_limit, LOG_INFO, "rate-limit store is up; limits are shared",
                    LOG_STRING("store", limit_sync_address(session->request.config, address)));
    else if (state == LIMIT_SYNC_DOWN)
        log_limited(&down_limit, LOG_WARNING, "rate-limit store is down; limiting locally",
                    LOG_STRING("store", limit_sync_address(session->request.config, address)),
                    LOG_STRING("why", error));
    stats_set(counter(session, LIMIT_STORE_UP), state == LIMIT_SYNC_UP);
    pthread_mutex_lock(&sync->lock);
    sync->status.state = state;
    snprintf(sync->status.error, sizeof(sync->status.error), "%s", error);
    pthread_mutex_unlock(&sync->lock);
}

static void start_series(struct store_session *session)
{
    random_os_bytes(&session->request.node, sizeof(session->request.node));
    session->request.sequence = 1;
    strcpy(session->cursor, "0-0");
    session->batch_count = 0;
    session->attempts = 0;
}

void store_session_init(struct store_session *session, struct limit_sync *sync)
{
    session->sync = sync;
    session->request.cursor = session->cursor;
    start_series(session);
    random_os_bytes(session->pending.salt, sizeof(session->pending.salt));
}

// Connects again, because the address or a credential may have changed. The counts stay.
void store_session_adopt(struct store_session *session, struct rate_limits *limits)
{
    store_connection_reset(&session->connection);
    rate_limits_release(session->limits);
    session->limits = limits;
    session->request.config = limits->store.config;
    session->due_ns = 0;
    session->backoff_ns = 0;
    if (limits->store.config)
        return;
    rate_limits_release(limits);
    session->limits = NULL;
    start_series(session);
    for (struct store_report unsent; store_pending_take(&session->pending, &unsent);)
        continue;
    set_status(session, LIMIT_SYNC_CONNECTING, "");
}

static void add_pending(struct store_session *session, const struct store_report *report)
{
    if (!store_pending_add(&session->pending, report))
        stats_add(counter(session, LIMIT_STORE_DROPPED), 1);
    if (report->reset)
        session->due_ns = 0;
}

// Resets come first, so that the units before a reset can be told from those after it.
static void collect(struct store_session *session)
{
    const struct limit_sync *sync = session->sync;
    for (uint32_t i = sync->workers + 1; i-- > 0;) {
        struct store_report report;
        for (uint32_t n = 0; n < SYNC_INBOX_SLOTS && mailbox_receive(sync->inboxes[i], &report);
             n++)
            add_pending(session, &report);
    }
}

// Returns NULL for a limit that a reload has removed, or that only other nodes have.
static const struct rate_limit *find_limit(const struct rate_limits *limits, uint32_t tag)
{
    for (uint32_t i = 0; tag && i < limits->count; i++) {
        if (limits->items[i].tag == tag)
            return &limits->items[i];
    }
    return NULL;
}

static uint32_t period_s_of(const struct limit_policy *policy)
{
    return (uint32_t)(policy->period_ns / NANOSECONDS_PER_SECOND);
}

// Describes a report, with the node's present state of its key. Returns false if its limit is gone.
static bool describe(const struct rate_limits *limits, const struct store_report *report,
                     uint64_t now_ns, struct store_update *update)
{
    const struct rate_limit *limit = find_limit(limits, report->tag);
    if (!limit)
        return false;
    struct limit_request request;
    const struct limit_policy *policy = &rate_limit_resolve(limit, report->id, &request)->policy;
    request.now_ns = now_ns;
    *update = (struct store_update){
        .key = {report->tag, period_s_of(policy), report->id},
        .policy = policy,
        .state = limit_table_state(&limit->state->table, &request),
        .now_ns = now_ns,
        .units = report->units,
        .age_ns = limit_excess(now_ns, report->time_ns),
        .reset = report->reset,
    };
    return true;
}

// A state from which the store restores a key must not include the units of a later batch.
static void exclude_pending(struct store_pending *pending, struct store_update *update)
{
    const struct store_report key = {.id = update->key.id, .tag = update->key.tag};
    const struct store_report *later = store_pending_find(pending, &key);
    if (later)
        update->state = update->policy->algorithm->refund(update->policy, update->state,
                                                          later->units, update->state);
}

static void send_batch(struct store_session *session)
{
    struct store_request *request = &session->request;
    while (session->attempts == 0 && session->reads_due == 0 &&
           session->batch_count < STORE_BATCH_MAX &&
           store_pending_take(&session->pending, &session->batch[session->batch_count]))
        session->batch_count++;
    session->sent_ns = clock_monotonic_ns();
    request->restoring = session->sent_ns < session->restore_until_ns;
    uint64_t elapsed_us = (session->sent_ns - session->replied_ns) / NANOSECONDS_PER_MICROSECOND;
    request->earliest_us = session->store_time_us ? session->store_time_us + elapsed_us : 0;
    size_t count = 0;
    for (uint32_t i = 0; i < session->batch_count; i++)
        count += describe(session->limits, &session->batch[i], session->sent_ns,
                          &session->updates[count]);
    if (request->restoring)
        collect(session); // what the workers have added to those states meanwhile
    for (size_t i = 0; i < count; i++) {
        if (request->restoring)
            exclude_pending(&session->pending, &session->updates[i]);
        store_update_write(&session->updates[i], &session->encoded[i * STORE_UPDATE_SIZE]);
    }
    request->updates = span_of(session->encoded, count * STORE_UPDATE_SIZE);
    store_connection_send(&session->connection, request);
    session->attempts++;
}

static void merge_total(const struct store_session *session, const struct store_total *total)
{
    const struct rate_limit *limit = find_limit(session->limits, total->key.tag);
    if (!limit)
        return;
    struct limit_request request;
    rate_limit_resolve(limit, total->key.id, &request);
    if (period_s_of(request.policy) != total->key.period_s)
        return;
    // The store read its clock later than this, so a slow reply cannot prolong a key's wait.
    request.now_ns = session->sent_ns;
    if (total->reset)
        limit_table_reset(&limit->state->table, request.hash);
    limit_table_merge(&limit->state->table, &request, &total->usage);
}

// Returns the longest time for which a unit of a shared limit counts.
static uint64_t longest_lifetime_ns(const struct rate_limits *limits)
{
    uint64_t longest_ns = 0;
    for (uint32_t i = 0; i < limits->count; i++) {
        const struct rate_limit *limit = &limits->items[i];
        for (uint32_t j = 0; limit->tag && j <= limit->config->override_count; j++) {
            const struct limit_policy *policy =
                j == 0 ? &limit->quota.policy : &limit->overrides[j - 1].policy;
            uint64_t lifetime_ns = (policy->burst * policy->interval_ns) + policy->period_ns;
            longest_ns = MAX(lifetime_ns, longest_ns);
        }
    }
    return longest_ns;
}

// The store has lost its data, or is another one. From now on it takes a key that it lacks from the
// first node that reports the key.
static void start_restoring(struct store_session *session, uint64_t now_ns)
{
    for (uint32_t i = 0; i < session->batch_count; i++) {
        // An earlier attempt may have reached the other nodes, which would restore these units too.
        if (session->attempts > 1)
            session->batch[i].units = 0;
        add_pending(session, &session->batch[i]);
    }
    start_series(session);
    session->restore_until_ns = now_ns + longest_lifetime_ns(session->limits);
    session->due_ns = now_ns + SYNC_TICK_NS;
}

static void handle_failure(struct store_session *session, const char *error, uint64_t now_ns)
{
    stats_add(counter(session, LIMIT_STORE_ERRORS), 1);
    set_status(session, LIMIT_SYNC_DOWN, error);
    store_connection_close(&session->connection);
    session->backoff_ns = backoff_next(BACKOFF_MIN_NS, BACKOFF_MAX_NS, session->backoff_ns);
    session->due_ns = now_ns + session->backoff_ns;
}

static void handle_reply(struct store_session *session, uint64_t now_ns)
{
    struct store_result result;
    if (!store_result_parse(session->connection.reply, &result)) {
        handle_failure(session, "invalid result; check that only Weir uses `key-prefix`", now_ns);
        return;
    }
    for (struct store_total total; store_result_next(&result, &total);)
        merge_total(session, &total);
    store_connection_continue(&session->connection);
    memcpy(session->cursor, result.cursor, sizeof(session->cursor));
    bool held_back = session->reads_due > 0;
    session->store_time_us = result.now_us;
    session->replied_ns = now_ns;
    if (!result.more)
        session->reads_due = 0;
    else
        session->reads_due = session->reads_due > 0 ? session->reads_due - 1 : READS_PER_BATCH;
    if (result.lost) {
        start_restoring(session, now_ns);
        return;
    }
    // A backlog does not wait for the interval, and neither do counts that were held back.
    bool behind = result.more || held_back || session->batch_count == STORE_BATCH_MAX ||
                  session->sync->status.state != LIMIT_SYNC_UP;
    session->due_ns = behind ? now_ns : session->sent_ns + session->request.config->interval_ns;
    session->backoff_ns = 0;
    session->batch_count = 0;
    session->request.sequence++;
    session->attempts = 0;
    set_status(session, LIMIT_SYNC_UP, "");
    stats_add(counter(session, LIMIT_STORE_EXCHANGES), 1);
}

void store_session_step(struct store_session *session, bool flushing)
{
    struct store_connection *connection = &session->connection;
    uint64_t now_ns = transport_now_ns(connection->transport);
    store_connection_poll(connection);
    if (connection->phase == STORE_REPLIED)
        handle_reply(session, now_ns);
    else if (connection->phase == STORE_FAILED)
        handle_failure(session, connection->error, now_ns);
    if (!flushing)
        store_connection_follow_name(connection);
    collect(session);
    bool due = now_ns >= session->due_ns;
    if (connection->phase == STORE_CLOSED && due)
        store_connection_open(connection, &session->limits->store);
    else if (connection->phase == STORE_READY &&
             (due || session->pending.count >= (flushing ? 1 : STORE_BATCH_MAX)))
        send_batch(session);
    stats_set(counter(session, LIMIT_STORE_PENDING), session->pending.count + session->batch_count);
}
