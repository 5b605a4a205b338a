// Asks a forwarder's target how large a batch may be. Runs on the sender's thread.
#include <stdlib.h>

#include "storage/transfer/sender_priv.h"

#define POLL_MS 100
#define POLLS   50

static uint64_t read_limit(rd_kafka_event_t *event)
{
    size_t count = 0;
    const rd_kafka_ConfigResource_t **topics =
        event && !rd_kafka_event_error(event)
            ? rd_kafka_DescribeConfigs_result_resources(event, &count)
            : NULL;
    const rd_kafka_ConfigEntry_t **entries =
        count > 0 ? rd_kafka_ConfigResource_configs(topics[0], &count) : NULL;
    for (size_t i = 0; i < count; i++) {
        const char *value = rd_kafka_ConfigEntry_value(entries[i]);
        if (value && strcmp(rd_kafka_ConfigEntry_name(entries[i]), "max.message.bytes") == 0)
            return strtoull(value, NULL, 10);
    }
    return 0;
}

uint64_t sender_fetch_limit(const rd_kafka_conf_t *settings, const char *topic,
                            const _Atomic bool *stop)
{
    rd_kafka_conf_t *conf = rd_kafka_conf_dup(settings);
    rd_kafka_t *client = rd_kafka_new(RD_KAFKA_PRODUCER, conf, NULL, 0);
    if (!client) {
        rd_kafka_conf_destroy(conf);
        return 0;
    }
    rd_kafka_queue_t *queue = rd_kafka_queue_new(client);
    rd_kafka_ConfigResource_t *resource =
        rd_kafka_ConfigResource_new(RD_KAFKA_RESOURCE_TOPIC, topic);
    rd_kafka_DescribeConfigs(client, &resource, 1, NULL, queue);
    rd_kafka_ConfigResource_destroy(resource);
    rd_kafka_event_t *event = NULL;
    for (int i = 0; i < POLLS && !event && !*stop; i++)
        event = rd_kafka_queue_poll(queue, POLL_MS);
    uint64_t limit = read_limit(event);
    rd_kafka_event_destroy(event);
    rd_kafka_queue_destroy(queue);
    rd_kafka_destroy(client);
    return limit;
}
