// Fetch: what there is of each partition, in whole batches, sent from where it lies. Where that is
// less than the consumer wants to have at once, it waits: what was appended to is looked at again,
// and nothing else, until there is enough or the consumer's patience ends.
#include "storage/kafka/broker_priv.h"
#include "storage/log/isolation.h"

#define NAMES_BY_ID 13 // Fetch's first version that does

#define CHECKED_MAX (2 << 20) // bytes decompressed for one response, while other clients wait

struct fetch;

struct part {
    struct spool_read read;   // first
    struct spool_watch watch; //
    struct fetch *fetch;
    const struct partition *partition; // as it was asked for: it may be gone
    const struct kafka_fetch_request_topic *topic;
    const struct kafka_fetch_request_partition *asked;
    struct kafka_fetch_response_partition *answer;
    struct part *next, *next_changed, *next_held;
    struct span replacement; // for fetch_check()
    struct aborted_list aborted;
    uint32_t bytes; // that were found, or may be
    bool changed;
    bool has_backlog; // the partition has records after those that were read
};

struct fetch {
    struct broker_exchange *exchange;
    struct lending *lending; // the broker's, which may be gone before
    struct kafka_fetch_response answer;
    struct part *parts;   // the last one first, until the response is written
    struct part **places; // by partition
    uint64_t place_mask;
    struct part *changed; // to be looked at
    struct part *held;    // were looked at, and hold what was found
    uint64_t bytes;       // of all parts
    uint64_t bytes_max;
    uint32_t under_way; // reads
    uint32_t backlogs;  // parts with `has_backlog`
    bool reading;       // they are being started
    bool let_go;        // some hold nothing of what was found
    bool failed;        // some part has an error
    bool in_time;       // it may wait for more
    struct timer patience;
};

static void look(struct fetch *fetch);

static bool reads_committed(const struct fetch *fetch)
{
    return fetch->exchange->request.fetch->isolation_level == BROKER_READ_COMMITTED;
}

// Only the first partition with records may exceed a size limit (KIP-74). Reads run concurrently
// and each returns at least one batch, so the limits are applied here, in the request's order.
static void apply_limits(struct fetch *fetch)
{
    struct part *part = fetch->parts, *next;
    for (fetch->parts = NULL; part; part = next) {
        next = part->next;
        part->next = fetch->parts;
        fetch->parts = part;
    }
    int64_t left = fetch->exchange->request.fetch->max_bytes;
    fetch->bytes = 0;
    for (part = fetch->parts; part; part = part->next) {
        int64_t bytes = part->bytes;
        if (fetch->bytes > 0 && (bytes > left || bytes > part->asked->max_bytes)) {
            lending_end(fetch->lending, &part->read);
            continue;
        }
        left -= bytes;
        fetch->bytes += part->bytes;
    }
}

static uint64_t find_allowance(const struct broker_exchange *exchange)
{
    return principal_fetch_allowance(exchange->principal, broker_quota_now_ns(exchange->broker));
}

// As in Kafka, the response names no partition. Some clients would take a partition without
// records for one that compaction has emptied.
static void answer_throttled(struct broker_exchange *exchange)
{
    struct kafka_fetch_response response = kafka_fetch_response_default;
    response.throttle_time_ms = broker_charge(exchange, QUOTA_FETCH, 0);
    broker_answer(exchange, &response, 0);
}

static void answer(struct fetch *fetch)
{
    size_t pieces = 0;
    struct broker *broker = fetch->exchange->broker;
    timer_cancel(broker->options.timers, &fetch->patience);
    if (find_allowance(fetch->exchange) == 0) { // other connections have used the quota meanwhile
        broker_fetch_end(fetch->exchange);
        return answer_throttled(fetch->exchange);
    }
    apply_limits(fetch);
    broker->figures.fetched_bytes += fetch->bytes;
    fetch->answer.throttle_time_ms = broker_charge(fetch->exchange, QUOTA_FETCH, fetch->bytes);
    for (uint32_t i = 0; i < fetch->answer.topics.count; i++) {
        const struct kafka_fetch_response_topic *topic = &fetch->answer.topics.items[i];
        for (uint32_t k = 0; k < topic->partitions.count; k++)
            broker_count_error(broker, topic->partitions.items[k].error_code);
    }
    int64_t budget = CHECKED_MAX;
    for (struct part *part = fetch->parts; part; part = part->next) {
        spool_unwatch(&part->watch);
        part->answer->records.items = part->read.pieces;
        part->answer->records.count = part->read.count;
        if (fetch->exchange->is_local)
            fetch_check(fetch->exchange, part->answer, &part->replacement, &budget);
        if (part->read.count == 0)
            part->answer->aborted_transactions.count = 0;
        pieces += 2 * part->read.count;
    }
    broker_answer(fetch->exchange, &fetch->answer, pieces);
}

static void add_changed(struct part *part)
{
    if (part->changed)
        return;
    part->changed = true;
    part->next_changed = part->fetch->changed;
    part->fetch->changed = part;
}

static void watched(struct spool_watch *watch)
{
    struct part *part = (struct part *)((uint8_t *)watch - offsetof(struct part, watch));
    add_changed(part);
    if (part->fetch->under_way == 0 && !part->fetch->reading)
        look(part->fetch);
}

// Nobody else can use the memory that is held for a consumer who waits.
static void let_go(struct fetch *fetch)
{
    struct part *part;
    while ((part = fetch->held)) {
        fetch->held = part->next_held;
        lending_end(fetch->lending, &part->read);
        fetch->let_go |= part->bytes > 0;
    }
}

// All reads have ended: answers, or waits for more. A read that stopped before the end of its
// partition does not grow by waiting, so a consumer with a backlog is answered at once.
static void judge(struct fetch *fetch)
{
    int32_t wanted = fetch->exchange->request.fetch->min_bytes;
    bool enough = wanted <= 0 || fetch->bytes >= (uint64_t)wanted || fetch->backlogs > 0;
    bool ends = enough || !fetch->in_time || fetch->failed;
    if (ends && !fetch->let_go)
        return answer(fetch);
    let_go(fetch);
    for (struct part *part = fetch->parts; ends && part; part = part->next)
        if (part->bytes > 0)
            add_changed(part);
    fetch->let_go &= !ends;
    if (ends || fetch->changed)
        look(fetch);
}

static void out_of_patience(struct timer *timer, uint64_t now_ns, void *context)
{
    struct fetch *fetch = (struct fetch *)((uint8_t *)timer - offsetof(struct fetch, patience));
    fetch->in_time = false;
    if (fetch->under_way == 0)
        judge(fetch);
}

static void set_bytes(struct part *part, uint32_t bytes)
{
    part->fetch->bytes += bytes;
    part->fetch->bytes -= part->bytes;
    part->bytes = bytes;
}

static void set_backlog(struct part *part, bool has_backlog)
{
    part->fetch->backlogs += (uint32_t)has_backlog - part->has_backlog;
    part->has_backlog = has_backlog;
}

// Returns the offset after the last batch of a read that found records.
static uint64_t offset_after(const struct spool_read *read)
{
    const struct span *piece = &read->pieces[read->count - 1];
    const uint8_t *last = piece->data;
    while (last + batch_size_at(last) < piece->data + piece->size)
        last += batch_size_at(last);
    return batch_next_offset_at(last);
}

// Where there is no memory to read into just now, there is nothing just now; nor is there where
// others' answers have it.
static void end_read(struct part *part, enum error error)
{
    uint64_t bytes = 0;
    int64_t end = part->answer->high_watermark;
    if (reads_committed(part->fetch)) {
        end = part->answer->last_stable_offset;
        isolation_cut_read(&part->read);
        if (!fetch_list_aborted(part->fetch->exchange, &part->read, &part->aborted, part->answer))
            spool_read_end(&part->read);
    }
    if (!lending_begin(part->fetch->lending, &part->read))
        part->fetch->exchange->broker->figures.withheld++;
    for (uint32_t i = 0; i < part->read.count; i++)
        bytes += part->read.pieces[i].size;
    set_bytes(part, (uint32_t)bytes);
    if (bytes > 0 && (int64_t)bytes < part->fetch->exchange->request.fetch->min_bytes)
        set_backlog(part, offset_after(&part->read) < (uint64_t)end);
    part->answer->error_code = error == ERROR_FULL ? KAFKA_ERROR_NONE : kafka_error_of(error);
    part->fetch->failed |= part->answer->error_code != KAFKA_ERROR_NONE;
}

static void read_done(struct spool_read *read, enum error error)
{
    struct part *part = (struct part *)read;
    struct fetch *fetch = part->fetch;
    end_read(part, error);
    if (--fetch->under_way == 0 && !fetch->reading)
        judge(fetch);
}

// Since version 13 topics are named by their ids (KIP-516).
static struct partition *find_partition(const struct broker_exchange *exchange,
                                        const struct kafka_fetch_request_topic *asked,
                                        int32_t index,
                                        struct kafka_fetch_response_partition *answer)
{
    struct spool *spool = exchange->broker->options.spool;
    struct span name = asked->name;
    if (exchange->request.header.version >= NAMES_BY_ID) {
        const struct topic *topic = spool_find_topic_id(spool, asked->topic_id.bytes);
        answer->error_code = KAFKA_ERROR_UNKNOWN_TOPIC_ID;
        if (!topic)
            return NULL;
        name = spool_topic_view(topic).name;
    }
    answer->error_code = broker_check_topic(exchange, CONFIG_RIGHT_READ, name);
    if (answer->error_code)
        return NULL;
    answer->error_code = KAFKA_ERROR_UNKNOWN_TOPIC_OR_PARTITION;
    return spool_partition(spool, name, (uint32_t)index);
}

// Starts to read one partition, which is watched from before that on: it may be gone meanwhile.
static void read_part(struct part *part)
{
    struct fetch *fetch = part->fetch;
    struct spool *spool = fetch->exchange->broker->options.spool;
    struct partition *partition =
        find_partition(fetch->exchange, part->topic, part->asked->index, part->answer);
    set_bytes(part, 0);
    set_backlog(part, false);
    spool_unwatch(&part->watch);
    fetch->failed |= !partition;
    if (!partition)
        return;
    struct spool_offsets offsets = spool_offsets(partition);
    uint32_t size = part->asked->max_bytes > 0 ? (uint32_t)part->asked->max_bytes : 0;
    enum error error;
    part->answer->high_watermark = (int64_t)offsets.next;
    part->answer->last_stable_offset = (int64_t)offsets.stable;
    part->answer->log_start_offset = (int64_t)offsets.first;
    part->answer->error_code = broker_check_epoch(part->asked->current_leader_epoch);
    if (part->answer->error_code) {
        fetch->failed = true;
        return;
    }
    if (reads_committed(fetch)) // the list is empty rather than null
        part->answer->aborted_transactions.items = &kafka_fetch_aborted_transaction_default;
    part->read.done = read_done;
    part->watch.called = watched;
    spool_watch(partition, &part->watch);
    uint64_t offset = (uint64_t)part->asked->fetch_offset;
    part->answer->aborted_transactions.count = 0;
    // An offset that is assigned but not yet visible is in range.
    uint64_t end = reads_committed(fetch) ? offsets.stable : offsets.next;
    if (fetch->bytes >= fetch->bytes_max || (offset >= end && offset <= offsets.appended))
        return;
    uint64_t left = fetch->bytes_max - fetch->bytes;
    size = size < left ? size : (uint32_t)left;
    if (spool_read_shared(spool, partition, offset, size, &part->read, &error))
        return end_read(part, error);
    set_bytes(part, size);
    fetch->under_way++;
}

static void look(struct fetch *fetch)
{
    struct part *part;
    fetch->reading = true;
    while ((part = fetch->changed)) {
        fetch->changed = part->next_changed;
        part->changed = false;
        part->next_held = fetch->held;
        fetch->held = part;
        read_part(part);
    }
    fetch->reading = false;
    if (fetch->under_way == 0)
        judge(fetch);
}

// Where a partition's part is named, or will be: all places are found by the partition's address,
// and half of them stay free.
static struct part **place_of(const struct fetch *fetch, const struct partition *partition)
{
    uint64_t at = (uintptr_t)partition * UINT64_C(0x9e3779b97f4a7c15) >> 32;
    while (fetch->places[at & fetch->place_mask] &&
           fetch->places[at & fetch->place_mask]->partition != partition)
        at++;
    return &fetch->places[at & fetch->place_mask];
}

// Of a partition that is named twice, the last one counts, as in Kafka's FetchRequest.fetchData():
// a part takes memory, and is woken by each append. One that is not there has none.
static bool prepare_topic(struct fetch *fetch, const struct kafka_fetch_request_topic *topic,
                          struct kafka_fetch_response_topic *answer)
{
    struct broker_exchange *exchange = fetch->exchange;
    struct kafka_fetch_response_partition *answers =
        broker_array(exchange, fetch_response_partition, topic->partitions.count);
    if (!answers)
        return false;
    answer->name = topic->name;
    answer->topic_id = topic->topic_id;
    answer->partitions.items = answers;
    for (uint32_t i = 0; i < topic->partitions.count; i++) {
        const struct kafka_fetch_request_partition *asked = &topic->partitions.items[i];
        struct kafka_fetch_response_partition *told = &answers[answer->partitions.count];
        struct partition *partition = find_partition(exchange, topic, asked->index, told);
        struct part **place = partition ? place_of(fetch, partition) : NULL;
        if (place && *place) {
            (*place)->asked = asked;
            continue;
        }
        told->index = asked->index;
        answer->partitions.count++;
        fetch->failed |= !partition;
        if (!partition)
            continue;
        struct part *part = broker_take(exchange, sizeof(*part));
        if (!part)
            return false;
        *part = (struct part){.fetch = fetch,
                              .partition = partition,
                              .topic = topic,
                              .asked = asked,
                              .answer = told,
                              .next = fetch->parts};
        fetch->parts = *place = part;
    }
    return true;
}

static bool prepare(struct fetch *fetch)
{
    struct broker_exchange *exchange = fetch->exchange;
    const struct kafka_fetch_request *request = exchange->request.fetch;
    struct kafka_fetch_response_topic *topics =
        broker_array(exchange, fetch_response_topic, request->topics.count);
    uint64_t count = 0;
    for (uint32_t i = 0; i < request->topics.count; i++)
        count += request->topics.items[i].partitions.count;
    while (fetch->place_mask < 2 * count)
        fetch->place_mask = 2 * fetch->place_mask + 1;
    fetch->places = broker_take(exchange, (fetch->place_mask + 1) * sizeof(struct part *));
    if (!topics || !fetch->places)
        return false;
    for (uint32_t i = 0; i < request->topics.count; i++)
        if (!prepare_topic(fetch, &request->topics.items[i], &topics[i]))
            return false;
    fetch->answer.topics.items = topics;
    fetch->answer.topics.count = request->topics.count;
    return true;
}

// Who waits for more than others leave him would wait in vain.
static uint64_t find_most(const struct fetch *fetch)
{
    const struct kafka_fetch_request *request = fetch->exchange->request.fetch;
    int32_t most = (int32_t)lending_most(fetch->lending);
    if (most < request->min_bytes)
        most = request->min_bytes;
    if (most > request->max_bytes)
        most = request->max_bytes;
    uint64_t allowance = find_allowance(fetch->exchange);
    return most <= 0 ? 1 : (uint64_t)most < allowance ? (uint64_t)most : allowance;
}

// No session is ever created (KIP-227), so an incremental request refers to an unknown one. The
// client falls back to a full request.
static void refuse_session(struct broker_exchange *exchange)
{
    struct kafka_fetch_response refusal = kafka_fetch_response_default;
    refusal.error_code = KAFKA_ERROR_FETCH_SESSION_ID_NOT_FOUND;
    broker_count_error(exchange->broker, refusal.error_code);
    broker_answer(exchange, &refusal, 0);
}

void broker_fetch(struct broker_exchange *exchange)
{
    if (exchange->request.fetch->session_epoch > 0)
        return refuse_session(exchange);
    if (find_allowance(exchange) == 0)
        return answer_throttled(exchange);
    struct fetch *fetch = broker_take(exchange, sizeof(*fetch));
    int32_t patience_ms = exchange->request.fetch->max_wait_ms;
    struct timer_wheel *timers = exchange->broker->options.timers;
    if (!fetch)
        return broker_fail(exchange);
    fetch->exchange = exchange;
    fetch->lending = exchange->broker->lending;
    fetch->bytes_max = find_most(fetch);
    if (!prepare(fetch))
        return broker_fail(exchange);
    exchange->state = fetch;
    timer_init(&fetch->patience, out_of_patience);
    fetch->in_time = patience_ms > 0 && fetch->parts;
    if (fetch->in_time)
        timer_start(timers, &fetch->patience,
                    exchange->broker->now_ns + (uint64_t)patience_ms * NANOSECONDS_PER_MILLISECOND);
    for (struct part *part = fetch->parts; part; part = part->next)
        add_changed(part);
    look(fetch);
}

void broker_fetch_cancel(struct broker_exchange *exchange)
{
    struct fetch *fetch = exchange->state;
    if (fetch && timer_is_running(&fetch->patience)) {
        timer_cancel(exchange->broker->options.timers, &fetch->patience);
        out_of_patience(&fetch->patience, 0, NULL);
    }
}

void broker_fetch_end(struct broker_exchange *exchange)
{
    const struct fetch *fetch = exchange->state;
    for (struct part *part = fetch ? fetch->parts : NULL; part; part = part->next) {
        spool_unwatch(&part->watch);
        lending_end(fetch->lending, &part->read);
    }
}
