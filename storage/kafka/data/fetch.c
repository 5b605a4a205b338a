// Fetch: what there is of each partition, in whole batches, sent from where it lies. Where that is
// less than the consumer wants to have at once, it waits: what was appended to is looked at again,
// and nothing else, until there is enough or the consumer's patience ends.
#include <stdlib.h>

#include "storage/kafka/data/fetch_priv.h"

#define NAMES_BY_ID 13 // Fetch's first version that does

#define CHECKED_MAX (2 << 20) // bytes decompressed for one response, while other clients wait

// The wait of a consumer whose records found no memory. Without it, the consumer would spin.
#define WITHHELD_WAIT_NS (50ull * NANOSECONDS_PER_MILLISECOND)

static void look(struct fetch *fetch);

// Only the first partition with records may exceed a size limit (KIP-74). Reads run concurrently
// and each returns at least one batch, so the limits are applied here. The client's next fetch
// begins with the first partition that had to give way to others.
static void apply_limits(struct fetch *fetch)
{
    struct broker_exchange *exchange = fetch->exchange;
    int64_t sum = 0;
    exchange->fetch_cursor = 0;
    for (uint32_t i = 0; i < fetch->part_count; i++) {
        struct part *part = fetch->parts[i];
        int64_t bytes = part->bytes;
        bool exceeds =
            sum > 0 && bytes > 0 &&
            (sum + bytes > exchange->request.fetch->max_bytes || bytes > part->asked->max_bytes);
        if (exchange->fetch_cursor == 0 && sum > 0 &&
            (exceeds || (part->has_backlog && (bytes == 0 || part->is_cut_short))))
            exchange->fetch_cursor = part->life;
        if (exceeds)
            fetch_release(part);
        else
            sum += bytes;
    }
    fetch->bytes = (uint64_t)sum;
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
    struct broker_context *broker = fetch->exchange->broker;
    timer_cancel(broker->options.timers, &fetch->patience);
    if (find_allowance(fetch->exchange) == 0) { // other connections have used the quota meanwhile
        broker_fetch_end(fetch->exchange);
        return answer_throttled(fetch->exchange);
    }
    apply_limits(fetch);
    fetch->data->fetched_bytes += fetch->bytes;
    fetch->answer.throttle_time_ms = broker_charge(fetch->exchange, QUOTA_FETCH, fetch->bytes);
    for (uint32_t i = 0; i < fetch->answer.topics.count; i++) {
        const struct kafka_fetch_response_topic *topic = &fetch->answer.topics.items[i];
        for (uint32_t k = 0; k < topic->partitions.count; k++)
            broker_count_error(broker, topic->partitions.items[k].error_code);
    }
    int64_t budget = CHECKED_MAX;
    for (uint32_t i = 0; i < fetch->part_count; i++) {
        struct part *part = fetch->parts[i];
        partition_unwatch(&part->watch);
        fetch_collect(part);
        if (fetch->exchange->is_local)
            fetch_check(fetch->data, fetch->exchange, part->answer, &part->replacement, &budget);
        pieces += 2 * part->answer->records.count;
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

static void watched(struct store_watch *watch)
{
    struct part *part = CONTAINER_OF(watch, struct part, watch);
    add_changed(part);
    if (part->fetch->under_way == 0)
        look(part->fetch);
}

// Nobody else can use the memory that is held for a consumer who waits.
static void let_go(struct fetch *fetch)
{
    struct part *part;
    while ((part = fetch->held)) {
        fetch->held = part->next_held;
        fetch_release(part);
        fetch->let_go |= part->bytes > 0;
    }
}

// All reads have ended: answers, or waits for more. A read that stopped before the end of its
// partition does not grow by waiting, so a consumer with a backlog is answered at once.
static void judge(struct fetch *fetch)
{
    int32_t wanted = fetch->exchange->request.fetch->min_bytes;
    bool enough = wanted <= 0 || fetch->bytes >= (uint64_t)wanted ||
                  (fetch->backlogs > 0 && fetch->bytes > 0);
    bool ends = enough || !fetch->in_time || fetch->failed;
    if (ends && !fetch->let_go)
        return answer(fetch);
    let_go(fetch);
    const struct broker_context *broker = fetch->exchange->broker;
    uint64_t retry_ns = broker_quota_now_ns(broker) + WITHHELD_WAIT_NS;
    if (!ends && fetch->backlogs > 0 && retry_ns < fetch->deadline_ns) {
        fetch->deadline_ns = retry_ns;
        timer_start(broker->options.timers, &fetch->patience, retry_ns);
    }
    for (uint32_t i = 0; ends && i < fetch->part_count; i++)
        if (fetch->parts[i]->bytes > 0 || fetch->parts[i]->has_backlog)
            add_changed(fetch->parts[i]);
    fetch->let_go &= !ends;
    if (ends || fetch->changed)
        look(fetch);
}

static void out_of_patience(struct timer *timer, uint64_t now_ns, void *context)
{
    struct fetch *fetch = CONTAINER_OF(timer, struct fetch, patience);
    fetch->in_time = false;
    if (fetch->under_way == 0)
        judge(fetch);
}

// Since version 13 topics are named by their ids (KIP-516).
static struct partition *find_partition(const struct broker_exchange *exchange,
                                        const struct kafka_fetch_request_topic *asked,
                                        int32_t index,
                                        struct kafka_fetch_response_partition *answer)
{
    struct store *store = exchange->broker->options.store;
    struct span name = asked->name;
    if (exchange->request.header.version >= NAMES_BY_ID) {
        const struct topic *topic =
            partitions_find_topic_id(store->partitions, asked->topic_id.bytes);
        answer->error_code = KAFKA_ERROR_UNKNOWN_TOPIC_ID;
        if (!topic)
            return NULL;
        name = topic_view(topic).name;
    }
    answer->error_code = broker_check_topic(exchange, CONFIG_RIGHT_READ, name);
    if (answer->error_code)
        return NULL;
    answer->error_code = KAFKA_ERROR_UNKNOWN_TOPIC_OR_PARTITION;
    return partitions_find(store->partitions, name, (uint32_t)index);
}

// Queues one partition, which is watched from before its reads on: it may be gone meanwhile.
static void begin_part(struct part *part)
{
    struct fetch *fetch = part->fetch;
    partition_unwatch(&part->watch);
    part->partition =
        find_partition(fetch->exchange, part->topic, part->asked->index, part->answer);
    if (part->partition) {
        part->life = partition_life(part->partition);
        part->answer->error_code = broker_check_epoch(part->asked->current_leader_epoch);
        part->watch.called = watched;
        partition_watch(part->partition, &part->watch);
    }
    fetch->failed |= part->answer->error_code != KAFKA_ERROR_NONE;
    fetch_queue(part);
}

static void look(struct fetch *fetch)
{
    struct part *part;
    while ((part = fetch->changed)) {
        fetch->changed = part->next_changed;
        part->changed = false;
        part->next_held = fetch->held;
        fetch->held = part;
        begin_part(part);
    }
    fetch_read(fetch);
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
                              .life = partition_life(partition)};
        fetch->parts[fetch->part_count++] = *place = part;
    }
    return true;
}

// Orders the partitions in a circle that begins at the cursor, whatever the request's order.
static int by_turn(const void *one, const void *other)
{
    const struct part *a = *(struct part *const *)one, *b = *(struct part *const *)other;
    uint32_t cursor = a->fetch->exchange->fetch_cursor;
    return (a->life - cursor > b->life - cursor) - (a->life - cursor < b->life - cursor);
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
    fetch->parts = broker_take(exchange, count * sizeof(struct part *));
    if (!topics || !fetch->places || !fetch->parts)
        return false;
    for (uint32_t i = 0; i < request->topics.count; i++)
        if (!prepare_topic(fetch, &request->topics.items[i], &topics[i]))
            return false;
    if (exchange->fetch_cursor)
        qsort(fetch->parts, fetch->part_count, sizeof(struct part *), by_turn);
    KAFKA_ARRAY_SET(fetch->answer.topics, topics, request->topics.count);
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

void broker_fetch(struct broker_data *data, struct broker_exchange *exchange)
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
    fetch->reads_ended = judge;
    fetch->data = data;
    fetch->lending = data->lending;
    fetch->bytes_max = find_most(fetch);
    if (!prepare(fetch))
        return broker_fail(exchange);
    exchange->state = fetch;
    timer_init(&fetch->patience, out_of_patience);
    fetch->in_time = patience_ms > 0 && fetch->part_count > 0;
    fetch->deadline_ns =
        exchange->broker->now_ns + (uint64_t)patience_ms * NANOSECONDS_PER_MILLISECOND;
    if (fetch->in_time)
        timer_start(timers, &fetch->patience, fetch->deadline_ns);
    for (uint32_t i = 0; i < fetch->part_count; i++)
        add_changed(fetch->parts[i]);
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
    for (uint32_t i = 0; fetch && i < fetch->part_count; i++) {
        partition_unwatch(&fetch->parts[i]->watch);
        fetch_release(fetch->parts[i]);
    }
}
