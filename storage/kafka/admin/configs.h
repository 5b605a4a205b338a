// The parts of the config handlers that CreateTopics shares.
#pragma once

#include "storage/kafka/admin/changes.h"
#include "storage/kafka/topics/topic_config.h"

// Kafka's ConfigResource.Type.
#define CONFIG_RESOURCE_TOPIC  2
#define CONFIG_RESOURCE_BROKER 4

// Reads a complete list of settings; the others get their defaults. Returns false after refusing
// the item.
bool configs_read(struct change *change, const struct kafka_config_value *items, uint32_t count,
                  struct topic_settings *settings);

// Returns true if log.replica-settings lets the topic ask for replicas. Otherwise refuses the item
// with `error`. `asked` begins the message.
bool configs_accept_replicas(struct change *change, struct span topic, int16_t error,
                             const char *asked);

// Compares the new settings with those of `topic`, which has none if it is new. Logs changes that
// have no effect. Returns false after refusing the item.
bool configs_accept(struct change *change, const struct store_topic *topic,
                    const struct topic_settings *settings);

// Fills in the settings of a CreateTopics result. Returns false if there is no memory.
bool configs_describe_created(struct broker_exchange *exchange,
                              const struct topic_settings *settings,
                              struct kafka_created_topic *result);
