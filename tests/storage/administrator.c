// An administrator: makes and deletes topics and records, and alters a topic's options. It waits
// for each answer, and never loses its connection.
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "tests/storage/actors.h"

#define RESOURCE_TOPIC 2
#define SHORT_BYTES    "600000"

static const struct span setting = {(const uint8_t *)"delete.retention.ms", 19};

void administrator_create(struct administrator *administrator, uint32_t number)
{
    struct topic_known *known = topic_of(&administrator->actor, number);
    const struct kafka_config_value configs[] = {
        {text("durability"), text(durability_word(known->durability))},
        {text("retention.ms"), text("-1")},
        {text("retention.bytes"), text(known->expires ? SHORT_BYTES : "-1")},
        {text("when.full"), text(known->expires ? "drop-oldest" : "refuse")},
        {setting, text("0")},
    };
    const struct kafka_creatable_topic topic = {.name = text(known->name),
                                                .num_partitions = (int32_t)known->partitions,
                                                .replication_factor = 1,
                                                .configs = {configs, 5}};
    const struct kafka_create_topics_request request = {.topics = {&topic, 1}, .timeout_ms = 1000};
    known->presence = COMING;
    administrator->found = false;
    client_ask(&administrator->actor.client, KAFKA_CREATE_TOPICS, &request, number);
}

static void delete_topic(struct administrator *administrator, uint32_t number)
{
    struct topic_known *known = topic_of(&administrator->actor, number);
    const struct span name = text(known->name);
    const struct kafka_deletable_topic topic = {.name = name};
    const struct kafka_delete_topics_request request = {
        .topics = {&topic, 1}, .topic_names = {&name, 1}, .timeout_ms = 1000};
    known->presence = GOING;
    client_ask(&administrator->actor.client, KAFKA_DELETE_TOPICS, &request, number);
}

// Up to a batch of topic "safe" that is there.
static void delete_records(struct administrator *administrator)
{
    struct witness *witness = administrator->actor.witness;
    if (witness->sent_count == 0)
        return;
    const struct sent *sent =
        &witness->sent[random_below(administrator->actor.random, witness->sent_count)];
    struct log_known *log = &witness->topics[TOPIC_SAFE].logs[sent->partition];
    if (sent->topic != TOPIC_SAFE || !sent->told || sent->offset < log->begins_most)
        return;
    const struct kafka_delete_records_partition partition = {.index = sent->partition,
                                                             .offset = sent->offset};
    const struct kafka_delete_records_topic topic = {.name = text("safe"),
                                                     .partitions = {&partition, 1}};
    const struct kafka_delete_records_request request = {.topics = {&topic, 1}, .timeout_ms = 1000};
    log->begins_most = sent->offset;
    client_ask(&administrator->actor.client, KAFKA_DELETE_RECORDS, &request, sent->partition);
}

static void alter(struct administrator *administrator)
{
    struct topic_known *known = topic_of(&administrator->actor, TOPIC_SAFE);
    char value[24];
    snprintf(value, sizeof(value), "%" PRId64, ++known->setting_most);
    const struct kafka_config_value configs[] = {{text("retention.ms"), text("-1")},
                                                 {setting, text(value)}};
    const struct kafka_alter_configs_resource resource = {
        .resource_type = RESOURCE_TOPIC, .resource_name = text("safe"), .configs = {configs, 2}};
    const struct kafka_alter_configs_request request = {.resources = {&resource, 1}};
    client_ask(&administrator->actor.client, KAFKA_ALTER_CONFIGS, &request,
               (uint64_t)known->setting_most);
}

void administrator_ask_topics(struct administrator *administrator)
{
    struct kafka_metadata_request request = kafka_metadata_request_default; // all of them
    administrator->found = false;
    client_ask(&administrator->actor.client, KAFKA_METADATA, &request, 0);
}

void administrator_ask_setting(struct administrator *administrator)
{
    const struct kafka_describe_configs_resource resource = {.resource_type = RESOURCE_TOPIC,
                                                             .resource_name = text("safe"),
                                                             .configuration_keys = {&setting, 1}};
    const struct kafka_describe_configs_request request = {.resources = {&resource, 1}};
    administrator->found = false;
    client_ask(&administrator->actor.client, KAFKA_DESCRIBE_CONFIGS, &request, 0);
}

void administrator_act(struct actor *actor)
{
    struct administrator *administrator = (struct administrator *)actor;
    enum presence brief = topic_of(actor, TOPIC_BRIEF)->presence;
    if (actor->client.under_way > 0)
        return;
    switch (random_below(actor->random, 8)) {
    case 0:
        return delete_records(administrator);
    case 1:
        return alter(administrator);
    case 2:
        return administrator_ask_setting(administrator);
    case 3:
        if (brief == PRESENT)
            delete_topic(administrator, TOPIC_BRIEF);
        else if (brief == ABSENT)
            administrator_create(administrator, TOPIC_BRIEF);
        return;
    default:
        return;
    }
}

static void hear_topics(struct administrator *administrator,
                        const struct kafka_metadata_response *answer)
{
    for (uint32_t i = 0; i < WITNESS_TOPICS; i++) {
        const char *name = topic_of(&administrator->actor, i)->name;
        bool is_there = false;
        for (uint32_t k = 0; k < answer->topics.count; k++) {
            struct span found = answer->topics.items[k].name;
            is_there |= found.size == strlen(name) && memcmp(found.data, name, found.size) == 0;
        }
        witness_found_topic(administrator->actor.witness, i, is_there);
    }
    administrator->found = true;
}

static void hear_setting(struct administrator *administrator,
                         const struct kafka_describe_configs_response *answer)
{
    const struct kafka_described_resource *result = &answer->results.items[0];
    const struct topic_known *known = topic_of(&administrator->actor, TOPIC_SAFE);
    struct witness *witness = administrator->actor.witness;
    if (result->error_code)
        return actor_check(&administrator->actor, KAFKA_DESCRIBE_CONFIGS, TOPIC_SAFE,
                           result->error_code);
    char value[24] = "";
    memcpy(value, result->configs.items[0].value.data, result->configs.items[0].value.size);
    int64_t found = strtoll(value, NULL, 10);
    if ((found < known->setting_least || found > known->setting_most) && !witness->rots)
        witness_accuse(witness, "%s has the setting %s, not %" PRId64, known->name, value,
                       known->setting_least);
    administrator->found = true;
}

static void hear_change(struct administrator *administrator, enum kafka_api api, uint64_t about,
                        union kafka_response answer)
{
    struct witness *witness = administrator->actor.witness;
    struct topic_known *safe = &witness->topics[TOPIC_SAFE];
    int16_t error;
    switch (api) {
    case KAFKA_CREATE_TOPICS:
        error = answer.create_topics->topics.items[0].error_code;
        if (!error)
            witness->topics[about].presence = PRESENT;
        break;
    case KAFKA_DELETE_TOPICS:
        error = answer.delete_topics->topics.items[0].error_code;
        if (!error)
            witness_deleted(witness, (uint32_t)about);
        break;
    case KAFKA_DELETE_RECORDS:
        error = answer.delete_records->topics.items[0].partitions.items[0].error_code;
        if (!error)
            safe->logs[about].begins_least = safe->logs[about].begins_most;
        break;
    default:
        error = answer.alter_configs->results.items[0].error_code;
        if (!error)
            safe->setting_least = (int64_t)about;
    }
    administrator->found = !error;
    if (error)
        actor_check(&administrator->actor, api, TOPIC_SAFE, error);
}

void administrator_hear(struct client *client, enum kafka_api api, uint64_t about,
                        union kafka_response answer)
{
    struct administrator *administrator = (struct administrator *)client;
    if (api == KAFKA_METADATA)
        hear_topics(administrator, answer.metadata);
    else if (api == KAFKA_DESCRIBE_CONFIGS)
        hear_setting(administrator, answer.describe_configs);
    else
        hear_change(administrator, api, about, answer);
}
