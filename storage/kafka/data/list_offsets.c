// Where a partition begins and ends: ListOffsets, OffsetForLeaderEpoch. There has never been
// another leader: all is of epoch 0.
#include "storage/kafka/data/data.h"

// Special timestamps.
#define LATEST         (-1)
#define EARLIEST       (-2)
#define MAX_TIMESTAMP  (-3) // the record with the highest timestamp (KIP-734)
#define EARLIEST_LOCAL (-4) // the same as EARLIEST without tiered storage (KIP-405)
#define LATEST_TIERED  (-5) // no offset without tiered storage (KIP-1005)

struct listing;

struct part {
    struct store_find find; // first
    struct listing *listing;
    struct span topic;
    const struct kafka_list_offsets_request_partition *asked;
    struct kafka_list_offsets_response_partition *answer;
    // Bisection for MAX_TIMESTAMP: a higher timestamp than the answer's is in [low_ms, end_ms).
    uint64_t low_ms, end_ms;
};

struct listing {
    struct broker_exchange *exchange;
    struct kafka_list_offsets_response answer;
    struct part *parts;
    struct request_key *keys; // by part
    uint32_t count, next;     // parts, and the one to look at next
    uint32_t under_way;
    struct timer pause;
};

static void answer_when_done(struct listing *listing)
{
    if (--listing->under_way == 0)
        broker_answer(listing->exchange, &listing->answer, 0);
}

static void set_offset(struct part *part, uint64_t offset)
{
    part->answer->offset = (int64_t)offset;
    part->answer->leader_epoch = 0;
    part->answer->old_style_offsets.items = &part->answer->offset;
    part->answer->old_style_offsets.count = part->asked->max_num_offsets > 0;
}

static struct partition *partition_of(const struct part *part)
{
    struct store *store = part->listing->exchange->broker->options.store;
    return partitions_find(store->partitions, part->topic, (uint32_t)part->asked->index);
}

// Returns the end of what the client may read.
static uint64_t end_offset(const struct part *part, const struct partition *partition)
{
    struct store_offsets offsets = partition_offsets(partition);
    int8_t isolation = part->listing->exchange->request.list_offsets->isolation_level;
    return isolation == BROKER_READ_COMMITTED ? offsets.stable : offsets.next;
}

static uint64_t middle_ms(const struct part *part)
{
    return part->low_ms + (part->end_ms - part->low_ms) / 2;
}

// Takes the result of one search. If all records are older, the answer has no offset.
static void take_result(struct part *part, enum error error)
{
    uint64_t searched_ms = middle_ms(part);
    if (error == ERROR_NOT_FOUND)
        return; // the records were deleted during the read, so the search is repeated
    part->answer->error_code = kafka_error_of(error);
    const struct partition *partition = partition_of(part);
    if (error || !partition || part->find.offset >= end_offset(part, partition)) {
        part->end_ms = error ? 0 : searched_ms;
        return;
    }
    set_offset(part, part->find.offset);
    part->answer->timestamp = part->find.timestamp_ms;
    part->low_ms = searched_ms + 1;
    if (part->find.timestamp_ms > (int64_t)searched_ms)
        part->low_ms = (uint64_t)part->find.timestamp_ms + 1;
}

// Searches until the range is empty. An ordinary timestamp is a range of one. Most steps of a
// bisection read nothing, because the log knows the highest timestamp of each segment.
static void search(struct part *part)
{
    struct store *store = part->listing->exchange->broker->options.store;
    while (part->low_ms < part->end_ms) {
        struct partition *partition = partition_of(part); // it may be deleted during a read
        enum error error;
        if (!partition) {
            part->answer->error_code = KAFKA_ERROR_UNKNOWN_TOPIC_OR_PARTITION;
            break;
        }
        if (!partition_find_time(store->partitions, partition, middle_ms(part), &part->find,
                                 &error))
            return;
        take_result(part, error);
    }
    answer_when_done(part->listing);
}

static void found(struct store_find *find, enum error error)
{
    take_result((struct part *)find, error);
    search((struct part *)find);
}

// Versions 7, 8 and 9 each add one special timestamp.
static int64_t lowest_timestamp(int16_t version)
{
    if (version >= 9)
        return LATEST_TIERED;
    if (version == 8)
        return EARLIEST_LOCAL;
    return version == 7 ? MAX_TIMESTAMP : EARLIEST;
}

static int16_t check_part(const struct part *part, const struct request_key *key)
{
    int16_t version = part->listing->exchange->request.header.version;
    if (broker_check_topic(part->listing->exchange, CONFIG_RIGHT_DESCRIBE, part->topic))
        return KAFKA_ERROR_TOPIC_AUTHORIZATION_FAILED;
    if (key->duplicated)
        return KAFKA_ERROR_INVALID_REQUEST;
    if (part->asked->timestamp < lowest_timestamp(version))
        return KAFKA_ERROR_UNSUPPORTED_VERSION;
    if (!partition_of(part))
        return KAFKA_ERROR_UNKNOWN_TOPIC_OR_PARTITION;
    return broker_check_epoch(part->asked->current_leader_epoch);
}

// Returns true if it started a search by time.
static bool list_partition(struct part *part, const struct request_key *key)
{
    int64_t timestamp = part->asked->timestamp;
    part->answer->index = part->asked->index;
    part->answer->error_code = check_part(part, key);
    if (part->answer->error_code || timestamp == LATEST_TIERED)
        return false;
    if (timestamp == EARLIEST || timestamp == EARLIEST_LOCAL || timestamp == LATEST) {
        const struct partition *partition = partition_of(part);
        set_offset(part, timestamp == LATEST ? end_offset(part, partition)
                                             : partition_offsets(partition).first);
        return false;
    }
    part->low_ms = timestamp == MAX_TIMESTAMP ? 0 : (uint64_t)timestamp;
    part->end_ms = (uint64_t)(timestamp == MAX_TIMESTAMP ? INT64_MAX : timestamp) + 1;
    part->find.done = found;
    part->listing->under_way++;
    search(part);
    return true;
}

static bool prepare(struct listing *listing)
{
    struct broker_exchange *exchange = listing->exchange;
    const struct kafka_list_offsets_request *request = exchange->request.list_offsets;
    struct kafka_list_offsets_response_topic *topics =
        broker_array(exchange, list_offsets_response_topic, request->topics.count);
    for (uint32_t i = 0; i < request->topics.count; i++)
        listing->count += request->topics.items[i].partitions.count;
    listing->parts = broker_take(exchange, listing->count * sizeof(*listing->parts));
    listing->keys = broker_take(exchange, listing->count * sizeof(*listing->keys));
    if (!topics || !listing->parts || !listing->keys)
        return false;
    struct part *part = listing->parts;
    for (uint32_t i = 0; i < request->topics.count; i++) {
        const struct kafka_list_offsets_request_topic *topic = &request->topics.items[i];
        struct kafka_list_offsets_response_partition *answers =
            broker_array(exchange, list_offsets_response_partition, topic->partitions.count);
        if (!answers)
            return false;
        for (uint32_t k = 0; k < topic->partitions.count; k++, part++) {
            part->listing = listing;
            part->topic = topic->name;
            part->asked = &topic->partitions.items[k];
            part->answer = &answers[k];
            listing->keys[part - listing->parts] =
                (struct request_key){.name = topic->name, .number = part->asked->index};
        }
        topics[i].name = topic->name;
        KAFKA_ARRAY_SET(topics[i].partitions, answers, topic->partitions.count);
    }
    request_keys_mark(listing->keys, listing->count);
    KAFKA_ARRAY_SET(listing->answer.topics, topics, request->topics.count);
    return true;
}

// A search by time reads and decompresses records: others have their turn before the next one.
static void go_on(struct timer *timer, uint64_t now_ns, void *context)
{
    struct listing *listing = CONTAINER_OF(timer, struct listing, pause);
    while (listing->next < listing->count) {
        uint32_t at = listing->next++;
        if (list_partition(&listing->parts[at], &listing->keys[at]) &&
            listing->next < listing->count)
            return timer_start(listing->exchange->broker->options.timers, timer, now_ns);
    }
    answer_when_done(listing);
}

void broker_list_offsets(struct broker_exchange *exchange)
{
    struct listing *listing = broker_take(exchange, sizeof(*listing));
    if (!listing)
        return broker_fail(exchange);
    *listing = (struct listing){.exchange = exchange, .under_way = 1};
    if (!prepare(listing))
        return broker_fail(exchange);
    exchange->state = listing;
    timer_init(&listing->pause, go_on);
    go_on(&listing->pause, exchange->broker->now_ns, NULL);
}

void broker_list_offsets_cancel(struct broker_exchange *exchange)
{
    struct listing *listing = exchange->state;
    if (!listing || !timer_is_running(&listing->pause))
        return;
    timer_cancel(exchange->broker->options.timers, &listing->pause);
    answer_when_done(listing);
}

void broker_offset_for_leader_epoch(struct broker_exchange *exchange)
{
    const struct kafka_offset_for_leader_epoch_request *request =
        exchange->request.offset_for_leader_epoch;
    struct store *store = exchange->broker->options.store;
    struct kafka_offset_for_leader_epoch_response answer =
        kafka_offset_for_leader_epoch_response_default;
    struct kafka_epoch_response_topic *topics =
        broker_array(exchange, epoch_response_topic, request->topics.count);
    if (!topics)
        return broker_fail(exchange);
    KAFKA_ARRAY_SET(answer.topics, topics, request->topics.count);
    for (uint32_t i = 0; i < request->topics.count; i++) {
        const struct kafka_epoch_request_topic *asked = &request->topics.items[i];
        struct kafka_epoch_response_partition *partitions =
            broker_array(exchange, epoch_response_partition, asked->partitions.count);
        if (!partitions)
            return broker_fail(exchange);
        topics[i].name = asked->name;
        KAFKA_ARRAY_SET(topics[i].partitions, partitions, asked->partitions.count);
        int16_t denied = broker_check_topic(exchange, CONFIG_RIGHT_DESCRIBE, asked->name);
        for (uint32_t k = 0; k < asked->partitions.count; k++) {
            const struct partition *partition = partitions_find(
                store->partitions, asked->name, (uint32_t)asked->partitions.items[k].index);
            partitions[k].index = asked->partitions.items[k].index;
            partitions[k].error_code =
                denied ? denied : (int16_t)KAFKA_ERROR_UNKNOWN_TOPIC_OR_PARTITION;
            if (denied || !partition)
                continue;
            partitions[k].error_code =
                broker_check_epoch(asked->partitions.items[k].current_leader_epoch);
            // Any other epoch never existed: its end is undefined.
            if (partitions[k].error_code || asked->partitions.items[k].leader_epoch != 0)
                continue;
            partitions[k].leader_epoch = 0;
            partitions[k].end_offset = (int64_t)partition_offsets(partition).next;
        }
    }
    broker_answer(exchange, &answer, 0);
}
