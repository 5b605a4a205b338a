// A broker on a simulated disk for tests of single requests. A request goes in as a struct; the
// response is encoded in the request's version and decoded again.
#pragma once

#include "storage/kafka/broker.h"
#include "tests/storage/small_log.h"

#define RIG_NODE   1
#define RIG_NOW_MS INT64_C(1700000000000) // the broker's clock at the start

struct broker_rig {
    struct broker_exchange exchange; // first
    struct small_log log;            // has topic "t" with one partition and default settings
    struct timer_wheel timers;
    struct broker *broker;
    struct principal *principal; // of the requests; NULL: all rights
    int64_t start_ms;            // the broker's clock after the next restart
    uint64_t now_ns;
    uint64_t waited_ms;    // for the last response
    uint32_t fetch_cursor; // for the next requests
    int16_t unreported;    // of the last exchange
    bool answered;
};

// cmocka fixtures: `*state` is the rig.
int rig_setup(void **state);
int rig_teardown(void **state);

// Cuts the power and starts a new broker on the same disk.
void rig_restart(struct broker_rig *rig);

// Moves the clock on, runs the timers that are due, and waits for the disk.
void rig_pass(struct broker_rig *rig, uint64_t ms);

// Returns the response, valid until the next request, or NULL if the broker sends none.
const void *rig_ask(struct broker_rig *rig, enum kafka_api api, int16_t version,
                    const void *request);

// An array of one item.
#define ONE(type, ...) {&(const struct kafka_##type){__VA_ARGS__}, 1}
// Sends a request to `rig` and returns the response.
#define ASK(API, api, version, ...)                  \
    ((const struct kafka_##api##_response *)rig_ask( \
        rig, KAFKA_##API, version, &(const struct kafka_##api##_request){__VA_ARGS__}))
#define PARTITION topics.items->partitions.items

// Splits "key=value;key=value" into at most RIG_CONFIGS entries. A key without `=` has a null
// value.
#define RIG_CONFIGS 48u
uint32_t rig_configs(const char *text, struct kafka_config_value *configs);

// Creates a topic through CreateTopics 7.
const struct kafka_created_topic *rig_create(struct broker_rig *rig, const char *name,
                                             int32_t partitions, const char *configs);

// Sends one batch through Produce 9 with acks=all.
const struct kafka_produce_response_partition *
rig_produce(struct broker_rig *rig, const char *topic, int32_t partition, struct span batch);
