// The life of a transaction: its partitions, its decision, its markers, and its timeout.
#include <search.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/check.h"
#include "base/log.h"
#include "storage/kafka/transactions/transactions_priv.h"
#include "storage/record/marker.h"

#define SWEEP_NS       (250ull * NANOSECONDS_PER_MILLISECOND)
#define ID_EXPIRY_MS   (7ll * 24 * 3600 * 1000) // Kafka's transactional.id.expiration.ms
#define MAX_TIMEOUT_MS (15 * 60 * 1000)         // the default of Kafka's transaction.max.timeout.ms

// A stop counts as idle time, so producers get this long to return after it. Kafka's first search
// for idle ids comes as late.
#define RETURN_NS (3600ull * NANOSECONDS_PER_SECOND)

#define BATCH_SIZE_CAP (1u << 20) // bytes of a transaction's record
#define OBSOLETE_BATCH 1024u      // tombstones of ranges in one sweep
#define EXPIRY_BATCH   256u       // ids in one sweep

// Limits on memory. The first two are lower for a small log, which has to store the records.
#define IDS_MAX           50000u
#define LOG_BYTES_AN_ID   16384u
#define RANGES_MAX        1000000u
#define LOG_BYTES_A_RANGE 1024u
#define PARTITIONS_MAX    1000000u // of all transactions

struct transaction_append {
    struct store_append append; // first
    struct transactions *transactions;
    struct transaction *transaction; // NULL: nothing waits for it
    bool is_decision;
    LIST_ENTRY(transaction_append) link;
};

static int compare_ids(const void *one, const void *other)
{
    return broker_compare_names(*(const struct span *)one, *(const struct span *)other);
}

struct transaction *transaction_find(const struct transactions *transactions, struct span id)
{
    struct transaction **found = tfind(&id, &transactions->tree, compare_ids);
    return found ? *found : NULL;
}

static struct transaction_list *list_of(const struct transaction *transaction)
{
    struct transactions *transactions = transaction->transactions;
    return transaction->is_active ? &transactions->active : &transactions->idle;
}

struct transaction *transaction_create(struct transactions *transactions, struct span id)
{
    struct transaction *transaction = malloc(sizeof(*transaction) + id.size);
    if (!transaction)
        return NULL;
    *transaction =
        (struct transaction){.id = span_of(memcpy(transaction + 1, id.data, id.size), id.size),
                             .transactions = transactions,
                             .producer_id = -1,
                             .last_producer_id = -1,
                             .start_ms = -1};
    TAILQ_INIT(&transaction->waiters);
    if (!tsearch(transaction, &transactions->tree, compare_ids)) {
        free(transaction);
        return NULL;
    }
    TAILQ_INSERT_TAIL(&transactions->idle, transaction, link);
    transactions->count++;
    return transaction;
}

bool transaction_reserve_marker(struct transaction *transaction,
                                struct transaction_partition *joined)
{
    if (!joined->is_reserved)
        joined->is_reserved = isolation_reserve_marker(transaction->transactions->store->cleaner,
                                                       transaction_partition(transaction, joined));
    return joined->is_reserved;
}

static void release_marker(struct transaction *transaction, struct transaction_partition *joined)
{
    struct partition *partition =
        joined->is_reserved ? transaction_partition(transaction, joined) : NULL;
    if (partition)
        isolation_release_marker(transaction->transactions->store->cleaner, partition);
    joined->is_reserved = false;
}

bool transaction_reserve_records(struct transaction *transaction, size_t more_bytes)
{
    uint64_t bytes = transaction_batch_size(transaction) + more_bytes;
    if (bytes > BATCH_SIZE_CAP)
        bytes = BATCH_SIZE_CAP;
    if (bytes > transaction->reserved_bytes &&
        isolation_reserve_records(transaction->transactions->store->cleaner,
                                  bytes - transaction->reserved_bytes))
        transaction->reserved_bytes = bytes;
    return bytes <= transaction->reserved_bytes;
}

// Forgets the partitions, and releases all reserved space.
static void clear(struct transaction *transaction)
{
    for (uint32_t i = 0; i < transaction->partition_count; i++)
        release_marker(transaction, &transaction->partitions[i]);
    isolation_release_records(transaction->transactions->store->cleaner,
                              transaction->reserved_bytes);
    transaction->reserved_bytes = 0;
    transaction->transactions->partition_count -= transaction->partition_count;
    free(transaction->partitions);
    transaction->partitions = NULL;
    transaction->partition_count = transaction->partition_capacity = 0;
}

void transaction_destroy(struct transaction *transaction)
{
    if (transaction->offsets.count > 0)
        groups_pending_end(transaction->transactions->groups, &transaction->offsets, false);
    clear(transaction);
    TAILQ_REMOVE(list_of(transaction), transaction, link);
    tdelete(transaction, &transaction->transactions->tree, compare_ids);
    transaction->transactions->count--;
    free((void *)(uintptr_t)transaction->loaded.data);
    free(transaction);
}

// Moves the transaction to the list that its state calls for.
static void update_list(struct transaction *transaction)
{
    bool is_active = transaction->state == TRANSACTION_ONGOING ||
                     transaction_is_decided(transaction) || transaction->must_store ||
                     transaction->is_outdated || transaction->in_flight > 0;
    if (is_active == transaction->is_active)
        return;
    TAILQ_REMOVE(list_of(transaction), transaction, link);
    transaction->is_active = is_active;
    TAILQ_INSERT_TAIL(list_of(transaction), transaction, link);
}

static uint64_t limit_of(const struct transactions *transactions, uint64_t max, uint64_t log_bytes)
{
    uint64_t share = space_usage(transactions->store->cleaner).bytes / log_bytes;
    return MIN(share, max);
}

static int16_t refuse_for_space(void)
{
    static struct log_limit limit = LOG_LIMIT(1, 60ull * NANOSECONDS_PER_SECOND);
    log_limited(&limit, LOG_ERROR, "the log is full: transactions cannot begin or grow",
                LOG_STRING("remedy", "lower retention.ms or retention.bytes, delete topics or "
                                     "records, run weirctl topic alter NAME --when-full "
                                     "drop-oldest, or increase log.size and restart"));
    return KAFKA_ERROR_COORDINATOR_NOT_AVAILABLE;
}

int16_t transaction_begin(struct transaction *transaction, size_t more_bytes)
{
    static struct log_limit limit = LOG_LIMIT(1, 60ull * NANOSECONDS_PER_SECOND);
    struct transactions *transactions = transaction->transactions;
    if (transaction->state == TRANSACTION_ONGOING)
        return more_bytes == 0 || transaction_reserve_records(transaction, more_bytes)
                   ? KAFKA_ERROR_NONE
                   : refuse_for_space();
    if (transaction_is_decided(transaction) || transaction->must_store)
        return KAFKA_ERROR_CONCURRENT_TRANSACTIONS;
    if (isolation_aborted(transactions->store->partitions)->count >=
        limit_of(transactions, RANGES_MAX, LOG_BYTES_A_RANGE)) {
        log_limited(
            &limit, LOG_ERROR, "new transactions are refused: the log holds too many aborted ones",
            LOG_STRING("remedy", "lower the retention of their topics, or delete their records"));
        return KAFKA_ERROR_COORDINATOR_NOT_AVAILABLE;
    }
    if (!transaction_reserve_records(transaction, more_bytes))
        return refuse_for_space();
    transaction->state = TRANSACTION_ONGOING;
    transaction->must_store = true;
    transaction->start_ms = broker_unix_ms(transactions->broker);
    transactions->figures.open++;
    update_list(transaction);
    return KAFKA_ERROR_NONE;
}

// Returns the position of a partition, or where it would be.
static uint32_t position_of(const struct transaction *transaction, const uint8_t topic_id[16],
                            uint32_t index)
{
    uint32_t from = 0, to = transaction->partition_count;
    while (from < to) {
        uint32_t middle = from + (to - from) / 2;
        const struct transaction_partition *joined = &transaction->partitions[middle];
        int order = memcmp(joined->topic_id, topic_id, sizeof(joined->topic_id));
        if (order < 0 || (order == 0 && joined->index < index))
            from = middle + 1;
        else
            to = middle;
    }
    return from;
}

struct transaction_partition *transaction_find_partition(const struct transaction *transaction,
                                                         const uint8_t topic_id[16], uint32_t index)
{
    uint32_t at = position_of(transaction, topic_id, index);
    if (at == transaction->partition_count)
        return NULL;
    struct transaction_partition *joined = &transaction->partitions[at];
    return joined->index == index &&
                   memcmp(joined->topic_id, topic_id, sizeof(joined->topic_id)) == 0
               ? joined
               : NULL;
}

// The decision is one batch. Its partitions and its offsets may each take half of it.
static size_t half_batch_size(const struct transaction *transaction)
{
    uint32_t size = space_limits(transaction->transactions->store->cleaner).batch_size_max;
    return (MIN(size, BATCH_SIZE_CAP) - TRANSACTION_BATCH_SIZE) / 2;
}

size_t transaction_offsets_size_max(const struct transaction *transaction)
{
    return half_batch_size(transaction) / 2;
}

int16_t transaction_add_partition(struct transaction *transaction, const uint8_t topic_id[16],
                                  uint32_t index)
{
    uint32_t count = transaction->partition_count;
    if (transaction_find_partition(transaction, topic_id, index))
        return KAFKA_ERROR_NONE;
    // What was stored is restored whatever the limits are now.
    if (!transaction->loaded.data &&
        count >= half_batch_size(transaction) / TRANSACTION_PARTITION_SIZE)
        return KAFKA_ERROR_POLICY_VIOLATION;
    if (!transaction->loaded.data && transaction->transactions->partition_count >= PARTITIONS_MAX)
        return KAFKA_ERROR_COORDINATOR_NOT_AVAILABLE;
    if (count == transaction->partition_capacity) {
        void *larger =
            reallocarray(transaction->partitions, 2 * count + 1, sizeof(*transaction->partitions));
        if (!larger)
            return KAFKA_ERROR_COORDINATOR_NOT_AVAILABLE;
        transaction->partitions = larger;
        transaction->partition_capacity = 2 * count + 1;
    }
    uint32_t at = position_of(transaction, topic_id, index);
    struct transaction_partition *joined = &transaction->partitions[at];
    memmove(joined + 1, joined, (count - at) * sizeof(*joined));
    *joined = (struct transaction_partition){.index = index};
    memcpy(joined->topic_id, topic_id, sizeof(joined->topic_id));
    transaction->partition_count++;
    transaction->transactions->partition_count++;
    if (!transaction->loaded.data)
        transaction_reserve_marker(transaction, joined); // or else with its first batch
    return KAFKA_ERROR_NONE;
}

void transaction_decide(struct transaction *transaction, bool commits)
{
    struct transactions_figures *figures = &transaction->transactions->figures;
    CHECK(transaction->state == TRANSACTION_ONGOING);
    transaction->state = commits ? TRANSACTION_PREPARE_COMMIT : TRANSACTION_PREPARE_ABORT;
    transaction->must_store = true;
    transaction->is_released = false;
    figures->open--;
    figures->committed += commits;
    figures->aborted += !commits;
}

void transaction_fence(struct transaction *transaction)
{
    CHECK(transaction->epoch < INT16_MAX);
    transaction->epoch++;
    transaction->last_producer_id = -1;
    transaction_decide(transaction, false);
}

static void appended(struct store_append *done, enum error error)
{
    struct transaction_append *append = (struct transaction_append *)done;
    struct transactions *transactions = append->transactions;
    struct transaction *transaction = append->transaction;
    // Offsets take effect in the order of the log, as they would after a restart.
    if (append->is_decision && !error)
        groups_pending_end(transactions->groups, &transaction->offsets,
                           transaction->state == TRANSACTION_PREPARE_COMMIT);
    LIST_REMOVE(append, link);
    free(append);
    if (!transaction || --transaction->in_flight > 0)
        return;
    transaction_advance(transaction);
    transactions_answer(transactions);
}

static enum error append_batch(struct transactions *transactions, struct transaction *transaction,
                               struct partition *partition, const struct batch *batch)
{
    enum error error = isolation_enable(transactions->store->journal);
    if (error)
        return error;
    struct transaction_append *append = malloc(sizeof(*append));
    if (!append)
        return ERROR_NO_MEMORY;
    *append = (struct transaction_append){
        .append.done = appended,
        .transactions = transactions,
        .transaction = transaction,
        .is_decision =
            transaction && transaction_is_decided(transaction) && transaction->must_store,
    };
    error = store_append(transactions->store, partition, batch, &append->append);
    if (error) {
        free(append);
        return error;
    }
    LIST_INSERT_HEAD(&transactions->appends, append, link);
    if (transaction)
        transaction->in_flight++;
    return ERROR_NONE;
}

// The appends that follow the topic's creation report a failure.
static void topic_created(struct store_waiter *waiter, enum error error)
{
}

// Appends a batch to the offsets topic, and frees it.
static enum error append_records(struct transactions *transactions, struct transaction *transaction,
                                 uint8_t *bytes)
{
    const struct span name = span_of_string(STORE_OFFSETS_TOPIC);
    enum error error = bytes ? ERROR_NONE : ERROR_NO_MEMORY;
    if (!error && !partitions_find_topic(transactions->store->partitions, name)) {
        const struct store_topic topic = broker_offsets_topic();
        error = store_create_topic(transactions->store, &topic, &transactions->created);
    }
    if (!error) {
        const struct batch batch = batch_header_at(bytes);
        error = append_batch(transactions, transaction,
                             partitions_find(transactions->store->partitions, name, 0), &batch);
    }
    free(bytes);
    return error;
}

enum error transaction_store(struct transaction *transaction)
{
    enum error error =
        append_records(transaction->transactions, transaction, transaction_encode(transaction));
    if (error)
        return error;
    transaction->must_store = transaction->is_outdated = false;
    for (uint32_t i = 0; i < transaction->partition_count; i++) {
        struct transaction_partition *joined = &transaction->partitions[i];
        joined->is_stored = joined->is_open || joined->is_reserved;
    }
    return ERROR_NONE;
}

// Appends the missing markers. A partition without batches of the transaction needs none.
static enum error append_markers(struct transaction *transaction)
{
    uint8_t memory[MARKER_SIZE];
    const struct batch marker = marker_write(memory, transaction->producer_id, transaction->epoch,
                                             transaction->state == TRANSACTION_PREPARE_COMMIT,
                                             broker_unix_ms(transaction->transactions->broker));
    enum error result = ERROR_NONE;
    for (uint32_t i = 0; i < transaction->partition_count && result != ERROR_FULL; i++) {
        struct transaction_partition *joined = &transaction->partitions[i];
        struct partition *partition = transaction_partition(transaction, joined);
        if (!partition || joined->end_offset == 0 || joined->is_marked)
            continue;
        enum error error =
            transaction_reserve_marker(transaction, joined)
                ? append_batch(transaction->transactions, transaction, partition, &marker)
                : ERROR_NO_SPACE;
        joined->is_marked = !error;
        if (joined->is_marked)
            release_marker(transaction, joined);
        result = error ? error : result;
    }
    return result;
}

// Lets readers pass the transaction, whose decision is durable.
static enum error release(struct transaction *transaction)
{
    struct store *store = transaction->transactions->store;
    for (uint32_t i = 0; i < transaction->partition_count; i++) {
        struct transaction_partition *joined = &transaction->partitions[i];
        struct partition *partition = transaction_partition(transaction, joined);
        if (!partition || !joined->is_open)
            continue;
        const struct aborted_range range = transaction_range(transaction, joined);
        if (transaction->state == TRANSACTION_PREPARE_ABORT && range.end_offset > 0 &&
            aborted_add(isolation_aborted(store->partitions), &range))
            return ERROR_NO_MEMORY;
        isolation_close(store->partitions, partition, joined->first_offset);
        joined->is_open = false;
    }
    transaction->is_released = true;
    return ERROR_NONE;
}

// An abort is complete when its ranges are appended. A commit has nothing more to store, so the
// record of the next transaction usually takes the place of its own.
static enum error complete(struct transaction *transaction)
{
    if (transaction->state == TRANSACTION_PREPARE_COMMIT) {
        transaction->state = TRANSACTION_COMPLETE_COMMIT;
        transaction->is_outdated = true;
    } else {
        transaction->state = TRANSACTION_COMPLETE_ABORT;
        enum error error =
            append_records(transaction->transactions, NULL, transaction_encode(transaction));
        if (error) {
            transaction->state = TRANSACTION_PREPARE_ABORT;
            return error;
        }
    }
    clear(transaction);
    return ERROR_NONE;
}

static enum error append_due(struct transaction *transaction)
{
    if (journal_has_failed(transaction->transactions->store->journal))
        return ERROR_DEVICE;
    enum error error = transaction->must_store ? transaction_store(transaction) : ERROR_NONE;
    if (error || !transaction_is_decided(transaction))
        return error;
    if (transaction->in_flight == 0 && !transaction->is_released)
        error = release(transaction);
    if (!error)
        error = append_markers(transaction);
    return error || transaction->in_flight > 0 ? error : complete(transaction);
}

void transaction_advance(struct transaction *transaction)
{
    struct transactions *transactions = transaction->transactions;
    enum error error = append_due(transaction);
    update_list(transaction);
    if (error == ERROR_FULL && !transactions->waits_for_room) {
        transactions->waits_for_room = true;
        journal_wait_for_room(transactions->store->journal, &transactions->room);
    }
    if (error == ERROR_FULL || transaction->in_flight > 0)
        return;
    for (struct transaction_waiter *waiter = TAILQ_FIRST(&transaction->waiters); waiter;
         waiter = TAILQ_NEXT(waiter, link)) {
        if (transaction->must_store || journal_has_failed(transactions->store->journal))
            waiter->fail(waiter);
        waiter->transaction = NULL;
    }
    TAILQ_CONCAT(&transactions->answered, &transaction->waiters, link);
}

void transactions_answer(struct transactions *transactions)
{
    struct transaction_waiter *waiter;
    if (transactions->is_answering)
        return;
    transactions->is_answering = true;
    while ((waiter = TAILQ_FIRST(&transactions->answered))) {
        TAILQ_REMOVE(&transactions->answered, waiter, link);
        waiter->exchange->state = NULL;
        broker_answer(waiter->exchange, waiter->response, 0);
    }
    transactions->is_answering = false;
}

static void room_made(struct store_waiter *waiter, enum error error)
{
    struct transactions *transactions = CONTAINER_OF(waiter, struct transactions, room);
    transactions->waits_for_room = false;
    for (struct transaction *at = TAILQ_FIRST(&transactions->active), *next; at; at = next) {
        next = TAILQ_NEXT(at, link);
        transaction_advance(at);
    }
    transactions_answer(transactions);
}

int32_t transactions_max_timeout_ms(const struct broker_context *broker)
{
    int32_t timeout_ms = broker->policy.max_transaction_timeout_ms;
    return timeout_ms > 0 ? timeout_ms : MAX_TIMEOUT_MS;
}

void transaction_abort(struct transaction *transaction, const char *reason)
{
    static struct log_limit limit = LOG_LIMIT(10, 60ull * NANOSECONDS_PER_SECOND);
    char id[256];
    snprintf(id, sizeof(id), "%.*s", BROKER_QUOTED(transaction->id));
    log_limited(&limit, LOG_WARNING, "transaction aborted", LOG_STRING("transactional_id", id),
                LOG_STRING("reason", reason));
    transaction_fence(transaction);
}

static void abort_if_expired(struct transaction *transaction, int64_t now_ms)
{
    struct broker_context *broker = transaction->transactions->broker;
    if (now_ms - transaction->start_ms > transaction->timeout_ms)
        transaction_abort(transaction, "transaction.timeout.ms has passed");
    else if (now_ms - transaction->start_ms > transactions_max_timeout_ms(broker))
        transaction_abort(transaction, "log.max-transaction-timeout has passed");
    else
        return;
    // No other producer has taken the id, so this one may recover with InitProducerId (KIP-588).
    transaction->last_producer_id = transaction->producer_id;
    transaction->last_epoch = (int16_t)(transaction->epoch - 1);
    transaction->transactions->figures.expired++;
}

// Returns true if the id that is idle longest was removed.
static bool expire_oldest(struct transactions *transactions, int64_t idle_since_ms)
{
    struct transaction *oldest = TAILQ_FIRST(&transactions->idle);
    if (!oldest || oldest->update_ms > idle_since_ms ||
        append_records(transactions, NULL, transaction_encode_expiry(oldest)))
        return false;
    transaction_destroy(oldest);
    return true;
}

static void expire_idle(struct transactions *transactions, int64_t now_ms)
{
    now_ms = (int64_t)cleaner_aging_time_ms(transactions->store->cleaner, (uint64_t)now_ms,
                                            ID_EXPIRY_MS);
    for (uint32_t i = 0; i < EXPIRY_BATCH && expire_oldest(transactions, now_ms - ID_EXPIRY_MS);)
        i++;
}

bool transactions_make_room(struct transactions *transactions)
{
    // The id's record is appended at once, so the space need not stay reserved.
    if (!isolation_reserve_records(transactions->store->cleaner, TRANSACTION_BATCH_SIZE)) {
        refuse_for_space();
        return false;
    }
    isolation_release_records(transactions->store->cleaner, TRANSACTION_BATCH_SIZE);
    return transactions->count < limit_of(transactions, IDS_MAX, LOG_BYTES_AN_ID) ||
           expire_oldest(transactions, INT64_MAX);
}

static void forget_obsolete_ranges(struct transactions *transactions)
{
    struct aborted_range ranges[OBSOLETE_BATCH];
    uint32_t count =
        isolation_find_obsolete(transactions->store->partitions, ranges, OBSOLETE_BATCH);
    if (count == 0 || append_records(transactions, NULL,
                                     transactions_encode_obsolete(transactions, ranges, count)))
        return;
    for (uint32_t i = 0; i < count; i++)
        aborted_remove(isolation_aborted(transactions->store->partitions), &ranges[i]);
}

static void sweep(struct timer *timer, uint64_t now_ns, void *context)
{
    struct transactions *transactions = CONTAINER_OF(timer, struct transactions, sweep);
    struct broker_context *broker = transactions->broker;
    broker->now_ns = now_ns;
    int64_t now_ms = broker_unix_ms(broker);
    for (struct transaction *at = TAILQ_FIRST(&transactions->active), *next; at; at = next) {
        next = TAILQ_NEXT(at, link);
        if (at->state == TRANSACTION_ONGOING)
            abort_if_expired(at, now_ms);
        else if (at->is_outdated && at->state == TRANSACTION_COMPLETE_COMMIT)
            transaction_store(at); // or in the next sweep
        transaction_advance(at);
    }
    if (now_ns >= broker->options.now_ns + RETURN_NS)
        expire_idle(transactions, now_ms);
    forget_obsolete_ranges(transactions);
    transactions_schedule(transactions);
    transactions_answer(transactions);
}

static void step_times(struct transaction_list *list, int64_t step_ms)
{
    for (struct transaction *at = TAILQ_FIRST(list); at; at = TAILQ_NEXT(at, link)) {
        if (at->start_ms >= 0)
            at->start_ms = MAX(at->start_ms + step_ms, 0);
        at->update_ms = MAX(at->update_ms + step_ms, 0);
    }
}

void transactions_step_clock(struct transactions *transactions, int64_t step_ms)
{
    step_times(&transactions->active, step_ms);
    step_times(&transactions->idle, step_ms);
}

void transactions_schedule(struct transactions *transactions)
{
    const struct broker_context *broker = transactions->broker;
    if (!timer_is_running(&transactions->sweep) &&
        (transactions->count > 0 || isolation_aborted(transactions->store->partitions)->count > 0))
        timer_start(broker->options.timers, &transactions->sweep, broker->now_ns + SWEEP_NS);
}

struct transactions *transactions_create(struct broker_context *broker, struct groups *groups)
{
    struct transactions *made = calloc(1, sizeof(*made));
    if (!made)
        return NULL;
    made->broker = broker;
    made->groups = groups;
    made->store = broker->options.store;
    made->room.done = room_made;
    made->created.done = topic_created;
    TAILQ_INIT(&made->active);
    TAILQ_INIT(&made->idle);
    TAILQ_INIT(&made->answered);
    timer_init(&made->sweep, sweep);
    return made;
}

struct transactions_figures transactions_figures(const struct transactions *transactions)
{
    return transactions->figures;
}

enum error transactions_start(struct transactions *transactions)
{
    enum error error = transactions->load_error;
    for (struct transaction *at = TAILQ_FIRST(&transactions->idle), *next; at && !error;
         at = next) {
        next = TAILQ_NEXT(at, link);
        error = transaction_restore(at);
        if (error == ERROR_INVALID) {
            log_error("the record of a transactional id is malformed and is ignored");
            transaction_destroy(at);
            error = ERROR_NONE;
        } else
            update_list(at);
    }
    if (error)
        return error;
    if (transactions->count > 0 || isolation_aborted(transactions->store->partitions)->count > 0)
        isolation_enable(transactions->store->journal); // an older version has written them
    // The markers come after all transactions have noted where their partitions end.
    room_made(&transactions->room, ERROR_NONE);
    transactions_schedule(transactions);
    return ERROR_NONE;
}

static void destroy_all(struct transaction_list *list)
{
    for (struct transaction *at = TAILQ_FIRST(list), *next; at; at = next) {
        next = TAILQ_NEXT(at, link);
        transaction_destroy(at);
    }
}

void transactions_destroy(struct transactions *transactions)
{
    if (!transactions)
        return;
    timer_cancel(transactions->broker->options.timers, &transactions->sweep);
    destroy_all(&transactions->active);
    destroy_all(&transactions->idle);
    for (struct transaction_append *at = LIST_FIRST(&transactions->appends), *next; at; at = next) {
        next = LIST_NEXT(at, link);
        free(at);
    }
    free(transactions);
}
