#include "tests/unit/storage/kafka/groups_lab.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/os/clock.h"
#include "tests/unit/storage/kafka/sample.h"

#define BEGIN_MS 1700000000000

static void put(char *out, size_t room, struct span bytes)
{
    CHECK(bytes.size < room);
    if (bytes.size > 0)
        memcpy(out, bytes.data, bytes.size);
    out[bytes.size] = '\0';
}

static bool has_partition(void *context, struct span topic, int32_t index)
{
    return index < 1000;
}

struct groups_options lab_options(void)
{
    struct groups_options options = groups_options_default;
    options.has_partition = has_partition;
    options.seed = 1;
    return options;
}

void lab_start(struct lab *lab, const struct groups_options *options)
{
    *lab = (struct lab){.now = {NANOSECONDS_PER_SECOND, BEGIN_MS}};
    lab->log = calloc(LAB_RECORDS, sizeof(*lab->log));
    CHECK(lab->log);
    lab_restart(lab, options);
}

void lab_restart(struct lab *lab, const struct groups_options *options)
{
    struct groups_options usual = lab_options();
    groups_destroy(lab->groups);
    CHECK(!groups_create(options ? options : &usual, lab->now, &lab->groups));
    for (uint32_t i = 0; i < lab->log_count; i++)
        CHECK(!groups_load(lab->groups, lab->log[i].key, lab->log[i].value));
    groups_start(lab->groups, lab->now);
}

void lab_stop(struct lab *lab)
{
    groups_destroy(lab->groups);
    for (uint32_t i = 0; i < lab->log_count; i++) {
        free((void *)(uintptr_t)lab->log[i].key.data);
        free((void *)(uintptr_t)lab->log[i].value.data);
    }
    free(lab->log);
}

static struct span copy(struct span bytes)
{
    if (!bytes.data)
        return bytes;
    void *memory = malloc(bytes.size);
    CHECK(memory);
    memcpy(memory, bytes.data, bytes.size);
    return span_of(memory, bytes.size);
}

void lab_store(struct lab *lab)
{
    const struct groups_write *write;
    while ((write = groups_write_next(lab->groups))) {
        for (uint32_t i = 0; i < write->count && !lab->is_failing; i++) {
            CHECK(lab->log_count < LAB_RECORDS);
            lab->log[lab->log_count++] =
                (struct groups_record){copy(write->records[i].key), copy(write->records[i].value)};
        }
        groups_write_end(lab->groups, lab->now, write, !lab->is_failing);
    }
}

static void turn(struct lab *lab)
{
    if (!lab->is_slow)
        lab_store(lab);
}

void lab_pass(struct lab *lab, int64_t ms)
{
    struct groups_now end = {lab->now.monotonic_ns + (uint64_t)ms * NANOSECONDS_PER_MILLISECOND,
                             lab->now.unix_ms + ms};
    while (groups_next_ns(lab->groups) < end.monotonic_ns) {
        uint64_t next_ns = groups_next_ns(lab->groups);
        if (next_ns > lab->now.monotonic_ns) {
            lab->now.unix_ms =
                end.unix_ms - (int64_t)((end.monotonic_ns - next_ns) / NANOSECONDS_PER_MILLISECOND);
            lab->now.monotonic_ns = next_ns;
        }
        groups_expire(lab->groups, lab->now);
        turn(lab);
    }
    lab->now = end;
    groups_expire(lab->groups, lab->now);
    turn(lab);
}

struct asked {
    struct groups_waiter waiter; // first
    struct lab *lab;
    enum kafka_api api;
};

static void tell(struct groups_waiter *waiter, union kafka_response response)
{
    struct asked *asked = (struct asked *)waiter;
    CHECK(response.produce);
    sample_text(kafka_api_find((int16_t)asked->api)->response(), waiter->version, response.produce,
                asked->lab->text, LAB_TEXT);
}

const char *lab_ask(struct lab *lab, enum kafka_api api, int16_t version, const void *message)
{
    struct asked asked = {.waiter = {.answer = tell}, .lab = lab, .api = api};
    struct kafka_request request = {.header = {.api = api, .version = version}};
    request.produce = message;
    lab->text[0] = '\0';
    groups_handle(lab->groups, lab->now, &request, span_of_string("lab"), &asked.waiter);
    turn(lab);
    groups_cancel(&asked.waiter);
    return lab->text;
}

// Consumers

struct consumer lab_consumer(struct lab *lab, const char *name)
{
    return (struct consumer){
        .lab = lab,
        .group = "g",
        .name = name,
        .protocols = {"range"},
        .topic = "t",
        .join_version = 5,
        .session_ms = 10000,
        .rebalance_ms = 60000,
    };
}

static void hear_join(struct consumer *consumer, const struct kafka_join_group_response *answer)
{
    consumer->error = answer->error_code;
    if (answer->error_code == KAFKA_ERROR_UNKNOWN_MEMBER_ID)
        consumer->id[0] = '\0';
    if (answer->error_code == KAFKA_ERROR_MEMBER_ID_REQUIRED || !answer->error_code)
        put(consumer->id, sizeof(consumer->id), answer->member_id);
    if (answer->error_code)
        return;
    consumer->generation = answer->generation_id;
    consumer->skips = answer->skip_assignment;
    consumer->leads = answer->leader.size == strlen(consumer->id) &&
                      memcmp(answer->leader.data, consumer->id, answer->leader.size) == 0;
    put(consumer->protocol, sizeof(consumer->protocol), answer->protocol_name);
    put(consumer->leader, sizeof(consumer->leader), answer->leader);
    consumer->member_count = answer->members.count;
    for (uint32_t i = 0; i < answer->members.count; i++)
        put(consumer->members[i], sizeof(consumer->members[i]), answer->members.items[i].member_id);
}

static void hear(struct groups_waiter *waiter, union kafka_response response)
{
    struct consumer *consumer =
        (struct consumer *)((uint8_t *)waiter - offsetof(struct consumer, waiter));
    CHECK(consumer->waits);
    consumer->waits = false;
    if (!response.produce) {
        consumer->error = LAB_CLOSED;
        return;
    }
    switch (consumer->asks) {
    case KAFKA_JOIN_GROUP:
        hear_join(consumer, response.join_group);
        break;
    case KAFKA_SYNC_GROUP:
        consumer->error = response.sync_group->error_code;
        put(consumer->part, sizeof(consumer->part), response.sync_group->assignment);
        break;
    case KAFKA_HEARTBEAT:
        consumer->error = response.heartbeat->error_code;
        break;
    case KAFKA_LEAVE_GROUP:
        consumer->error = response.leave_group->members.items[0].error_code;
        break;
    default:
        consumer->error = response.offset_commit->topics.items[0].partitions.items[0].error_code;
    }
}

static int ask(struct consumer *consumer, enum kafka_api api, int16_t version, const void *message)
{
    struct lab *lab = consumer->lab;
    struct kafka_request request = {
        .header = {.api = api, .version = version, .client_id = span_of_string(consumer->name)}};
    request.produce = message;
    CHECK(!consumer->waits);
    consumer->waits = true;
    consumer->asks = api;
    consumer->asked_ns = lab->now.monotonic_ns;
    consumer->waiter.answer = hear;
    groups_handle(lab->groups, lab->now, &request, span_of_string("lab"), &consumer->waiter);
    turn(lab);
    return consumer->waits ? LAB_WAITS : consumer->error;
}

int lab_join(struct consumer *consumer)
{
    struct kafka_join_group_protocol protocols[3];
    uint8_t metadata[64] = {0, 0, 0, 0, 0, 1, 0, (uint8_t)strlen(consumer->topic)};
    size_t size = 8 + strlen(consumer->topic);
    memcpy(metadata + 8, consumer->topic, size - 8);
    uint32_t count = 0;
    for (; count < 3 && consumer->protocols[count]; count++)
        protocols[count] =
            (struct kafka_join_group_protocol){span_of_string(consumer->protocols[count]),
                                               span_of(metadata, size - consumer->garbles)};
    struct kafka_join_group_request request = {
        .group_id = span_of_string(consumer->group),
        .session_timeout_ms = consumer->session_ms,
        .rebalance_timeout_ms = consumer->rebalance_ms,
        .member_id = span_of_string(consumer->id),
        .group_instance_id = span_of_string(consumer->instance),
        .protocol_type = span_of_string("consumer"),
        .protocols = {protocols, count},
    };
    int error = ask(consumer, KAFKA_JOIN_GROUP, consumer->join_version, &request);
    return error == KAFKA_ERROR_MEMBER_ID_REQUIRED ? lab_join(consumer) : error;
}

int lab_sync(struct consumer *consumer)
{
    struct kafka_sync_group_assignment parts[8];
    uint32_t count = consumer->leads ? consumer->member_count : 0;
    for (uint32_t i = 0; i < count; i++)
        parts[i] = (struct kafka_sync_group_assignment){span_of_string(consumer->members[i]),
                                                        span_of_string(consumer->members[i])};
    struct kafka_sync_group_request request = {
        .group_id = span_of_string(consumer->group),
        .generation_id = consumer->generation,
        .member_id = span_of_string(consumer->id),
        .group_instance_id = span_of_string(consumer->instance),
        .protocol_type = span_of_string("consumer"),
        .protocol_name = span_of_string(consumer->protocol),
        .assignments = {parts, count},
    };
    return ask(consumer, KAFKA_SYNC_GROUP, 5, &request);
}

int lab_heartbeat(struct consumer *consumer)
{
    struct kafka_heartbeat_request request = {span_of_string(consumer->group), consumer->generation,
                                              span_of_string(consumer->id),
                                              span_of_string(consumer->instance)};
    return ask(consumer, KAFKA_HEARTBEAT, 4, &request);
}

int lab_leave(struct consumer *consumer)
{
    struct kafka_leave_group_member member = {.member_id = span_of_string(consumer->id),
                                              .group_instance_id =
                                                  span_of_string(consumer->instance)};
    struct kafka_leave_group_request request = {.group_id = span_of_string(consumer->group),
                                                .members = {&member, 1}};
    return ask(consumer, KAFKA_LEAVE_GROUP, 5, &request);
}

int lab_commit(struct consumer *consumer, int32_t partition, int64_t offset)
{
    struct kafka_offset_commit_partition item = {.index = partition,
                                                 .committed_offset = offset,
                                                 .committed_leader_epoch = partition == 0 ? 0 : 3,
                                                 .committed_metadata = span_of_string("note")};
    struct kafka_offset_commit_topic topic = {span_of_string(consumer->topic), {&item, 1}};
    struct kafka_offset_commit_request request = {
        .group_id = span_of_string(consumer->group),
        .generation_id = consumer->generation,
        .member_id = span_of_string(consumer->id),
        .group_instance_id = span_of_string(consumer->instance),
        .topics = {&topic, 1},
    };
    return ask(consumer, KAFKA_OFFSET_COMMIT, 8, &request);
}

void lab_vanish(struct consumer *consumer)
{
    groups_cancel(&consumer->waiter);
    consumer->waits = false;
}

static void hear_offset(struct groups_waiter *waiter, union kafka_response response)
{
    struct asked *asked = (struct asked *)waiter;
    snprintf(
        asked->lab->text, LAB_TEXT, "%lld",
        (long long)response.offset_fetch->topics.items[0].partitions.items[0].committed_offset);
}

int64_t lab_offset(struct lab *lab, const char *group, int32_t partition)
{
    struct asked asked = {.waiter = {.answer = hear_offset}, .lab = lab};
    struct kafka_offset_fetch_request_topic topic = {span_of_string("t"), {&partition, 1}};
    struct kafka_offset_fetch_request message = {.group_id = span_of_string(group),
                                                 .topics = {&topic, 1}};
    struct kafka_request request = {.header = {.api = KAFKA_OFFSET_FETCH, .version = 7},
                                    .offset_fetch = &message};
    groups_handle(lab->groups, lab->now, &request, span_of_string("lab"), &asked.waiter);
    return strtoll(lab->text, NULL, 10);
}
