#include "storage/kafka/admin/changes.h"

// How long a request waits for room in the journal. Room comes with each write, so this passes
// only if the disk hangs. It is shorter than the 30 s after which clients give up.
#define WAIT_MAX_NS (20ull * NANOSECONDS_PER_SECOND)

struct changes *changes_create(struct broker_exchange *exchange, uint32_t count)
{
    struct changes *changes = broker_take(exchange, sizeof(*changes));
    struct change *items = broker_take(exchange, count * sizeof(*items));
    struct request_key *keys = broker_take(exchange, count * sizeof(*keys));
    if (!changes || !items || !keys)
        return NULL;
    changes->exchange = exchange;
    changes->items = items;
    changes->keys = keys;
    changes->count = count;
    exchange->has_begun = true;
    return changes;
}

static void drop_repeats(struct changes *changes)
{
    uint8_t *results = changes->results;
    size_t size = changes->result_size;
    *changes->result_count = 0;
    for (uint32_t i = 0; i < changes->count; i++)
        if (!changes->keys[i].repeats)
            memmove(results + (*changes->result_count)++ * size, results + i * size, size);
}

static void finish_one(struct changes *changes)
{
    if (--changes->in_flight > 0)
        return;
    if (changes->result_count)
        drop_repeats(changes);
    broker_answer(changes->exchange, &changes->created, 0); // written as the request's API
}

bool change_refuse(struct change *change, int16_t error, const char *format, ...)
{
    *change->error_code = error;
    if (!change->error_message)
        return false;
    va_list arguments;
    va_start(arguments, format);
    *change->error_message = broker_message_v(change->changes->exchange, format, arguments);
    va_end(arguments);
    return false;
}

static void refuse_by_log(struct change *change, enum error error)
{
    change_refuse(change, kafka_error_of(error), "%s", broker_error_text(error));
}

static void changed(struct store_waiter *waiter, enum error error)
{
    struct change *change = (struct change *)waiter;
    if (error)
        refuse_by_log(change, error);
    finish_one(change->changes);
}

void change_submit(struct change *change, enum error error)
{
    struct changes *changes = change->changes;
    if (!error)
        changes->in_flight++;
    else if (error == ERROR_FULL && !changes->late)
        changes->blocked = true;
    else
        refuse_by_log(change, error);
}

bool change_is_authorized(struct change *change, struct span name)
{
    int16_t error = broker_check_topic(change->changes->exchange, CONFIG_RIGHT_ADMIN, name);
    return !error || change_refuse(change, error, BROKER_NOT_AUTHORIZED);
}

const struct topic *change_find_topic(struct change *change, struct span name)
{
    if (!change_is_authorized(change, name))
        return NULL;
    const struct topic *topic = partitions_find_topic(change_store(change)->partitions, name);
    if (!topic)
        change_refuse(change, KAFKA_ERROR_UNKNOWN_TOPIC_OR_PARTITION, BROKER_NO_SUCH_TOPIC,
                      BROKER_QUOTED(name));
    else if (broker_is_internal(name))
        change_refuse(change, KAFKA_ERROR_INVALID_TOPIC_EXCEPTION,
                      "Topic '%.*s' is internal and cannot be modified.", BROKER_QUOTED(name));
    return *change->error_code ? NULL : topic;
}

bool change_fits(struct change *change, const struct store_topic *topic, int16_t error)
{
    char errbuf[ERRBUF_SIZE];
    return !space_check_topic(change_store(change)->cleaner, topic, errbuf) ||
           change_refuse(change, error, "%s", errbuf);
}

static void deadline_passed(struct timer *timer, uint64_t now_ns, void *context)
{
    struct changes *changes = CONTAINER_OF(timer, struct changes, deadline);
    changes->late = true; // seen when the log next calls its waiters, within a second
}

static void start_items(struct store_waiter *waiter, enum error error)
{
    struct changes *changes = CONTAINER_OF(waiter, struct changes, room);
    const struct broker_context *broker = changes->exchange->broker;
    for (; changes->next < changes->count; changes->next++) {
        struct change *change = &changes->items[changes->next];
        *change = (struct change){.waiter.done = changed, .changes = changes};
        changes->blocked = false;
        changes->start(change, changes->next);
        if (!changes->blocked)
            continue;
        if (!timer_is_running(&changes->deadline))
            timer_start(broker->options.timers, &changes->deadline, broker->now_ns + WAIT_MAX_NS);
        return journal_wait_for_room(broker->options.store->journal, &changes->room);
    }
    timer_cancel(broker->options.timers, &changes->deadline);
    finish_one(changes);
}

void changes_run(struct changes *changes, change_start *start)
{
    request_keys_mark(changes->keys, changes->count);
    changes->exchange->state = changes;
    changes->start = start;
    changes->in_flight = 1; // until all items have started
    changes->room.done = start_items;
    timer_init(&changes->deadline, deadline_passed);
    start_items(&changes->room, ERROR_NONE);
}

void changes_cancel(struct broker_exchange *exchange)
{
    struct changes *changes = exchange->state;
    if (!changes)
        return;
    changes->late = true;
    timer_cancel(exchange->broker->options.timers, &changes->deadline);
}
