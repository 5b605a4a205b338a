#include "tests/storage/actors.h"

#include <stdlib.h>

void actor_check(struct actor *actor, enum kafka_api api, uint32_t topic, int16_t error)
{
    if (error == KAFKA_ERROR_KAFKA_STORAGE_ERROR || error == KAFKA_ERROR_REQUEST_TIMED_OUT ||
        (error == KAFKA_ERROR_UNKNOWN_TOPIC_OR_PARTITION &&
         topic_of(actor, topic)->presence != PRESENT))
        return;
    witness_accuse(actor->witness, "%s: %s answers %s", actor->client.name, kafka_api_name(api),
                   kafka_error_name((enum kafka_error)error));
}

static const struct producer producers[PRODUCERS] = {
    {.actor.client.name = "exact",
     .topic = TOPIC_SAFE,
     .more_partitions = 3,
     .acks = -1,
     .kind = LIBRDKAFKA},
    {.actor.client.name = "exact too",
     .topic = TOPIC_SAFE,
     .more_partitions = 1,
     .acks = 1,
     .kind = JAVA},
    {.actor.client.name = "plain", .topic = TOPIC_SAFE, .acks = -1},
    {.actor.client.name = "careless", .topic = TOPIC_SAFE, .partition = 1},
    {.actor.client.name = "exact pair",
     .topic = TOPIC_SAFE,
     .partition = 2,
     .more_partitions = 1,
     .acks = -1,
     .kind = LIBRDKAFKA},
    {.actor.client.name = "quick", .topic = TOPIC_QUICK, .acks = 1, .kind = JAVA},
    {.actor.client.name = "loose", .topic = TOPIC_LOOSE, .acks = 1},
    {.actor.client.name = "short", .topic = TOPIC_SHORT, .acks = -1, .kind = LIBRDKAFKA},
    {.actor.client.name = "brief", .topic = TOPIC_BRIEF, .acks = -1},
};

static const struct topic_known topics[WITNESS_TOPICS] = {
    [TOPIC_SAFE] = {.name = "safe", .durability = STORE_POWER_CUT, .partitions = 4},
    [TOPIC_QUICK] = {.name = "quick", .durability = STORE_PROCESS_CRASH, .partitions = 1},
    [TOPIC_LOOSE] = {.name = "loose", .durability = STORE_NOTHING, .partitions = 1},
    [TOPIC_SHORT] = {.name = "short",
                     .durability = STORE_POWER_CUT,
                     .partitions = 1,
                     .expires = true},
    [TOPIC_BRIEF] = {.name = "brief", .durability = STORE_POWER_CUT, .partitions = 2},
};

void cast_init(struct cast *cast, struct switchboard *switchboard, struct witness *witness)
{
    static const char *const readers[] = {"reads safe", "reads quick", "reads loose", "reads short",
                                          "reads brief"};
    static const char *const members[] = {"one", "two", "three"};
    uint32_t count = 0;
    memcpy(cast->producers, producers, sizeof(producers));
    memcpy(witness->topics, topics, sizeof(topics));
    for (uint32_t i = 0; i < PRODUCERS; i++) {
        struct producer *producer = &cast->producers[i];
        producer->id = -1;
        producer->actor.act = producer_act;
        producer->actor.client.hear = producer_hear;
        cast->all[count++] = &producer->actor;
    }
    for (uint32_t i = 0; i < CONSUMERS; i++) {
        cast->consumers[i] = (struct consumer){
            .actor = {.client = {.hear = consumer_hear, .name = readers[i]}, .act = consumer_act},
            .topic = i,
            .is_lost = true};
        cast->all[count++] = &cast->consumers[i].actor;
    }
    for (uint32_t i = 0; i < MEMBERS; i++) {
        cast->members[i] = (struct member){
            .actor = {.client = {.hear = member_hear, .name = members[i]}, .act = member_act}};
        cast->all[count++] = &cast->members[i].actor;
    }
    cast->administrator = (struct administrator){
        .actor = {.client = {.hear = administrator_hear, .name = "administrator"},
                  .act = administrator_act}};
    cast->all[count++] = &cast->administrator.actor;
    cast->clerk = (struct clerk){
        .actor = {.client = {.hear = clerk_hear, .name = "clerk"}, .act = clerk_act}};
    cast->all[count++] = &cast->clerk.actor;
    for (uint32_t i = 0; i < count; i++) {
        cast->all[i]->client.switchboard = switchboard;
        cast->all[i]->witness = witness;
        cast->all[i]->random = switchboard->random;
    }
}

void cast_vanish(struct cast *cast)
{
    for (uint32_t i = 0; i < ACTORS; i++)
        client_vanish(&cast->all[i]->client);
    for (uint32_t i = 0; i < PRODUCERS; i++)
        producer_vanish(&cast->producers[i]);
    for (uint32_t i = 0; i < MEMBERS; i++)
        cast->members[i].state = MEMBER_AWAY;
}

void cast_fini(struct cast *cast)
{
    for (uint32_t i = 0; i < PRODUCERS; i++)
        for (uint32_t k = 0; k < cast->producers[i].count; k++)
            free(cast->producers[i].window[k].bytes);
}
