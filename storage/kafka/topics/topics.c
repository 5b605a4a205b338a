#include "storage/kafka/topics/topics.h"

#include "storage/kafka/topics/topic_config.h"

#define NAME_SIZE_MAX 249u

bool broker_is_topic_name(struct span name)
{
    if (name.size == 0 || name.size > NAME_SIZE_MAX || span_equal(name, span_of_string(".")) ||
        span_equal(name, span_of_string("..")))
        return false;
    for (size_t i = 0; i < name.size; i++) {
        uint8_t c = name.data[i];
        bool good = (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
                    c == '.' || c == '_' || c == '-';
        if (!good)
            return false;
    }
    return true;
}

bool broker_is_internal(struct span topic)
{
    return span_equal(topic, span_of_string(STORE_OFFSETS_TOPIC)) ||
           span_equal(topic, span_of_string(BROKER_DELAY_TOPIC));
}

struct store_topic broker_new_topic(const struct store_defaults *defaults, struct span name,
                                    uint32_t partitions)
{
    struct store_topic topic = {.name = name, .partitions = partitions};
    struct topic_settings settings;
    uint8_t unused[STORE_SETTINGS_MAX];
    topic_settings_init(&settings);
    topic_settings_inherit(&settings, defaults, NULL);
    topic_settings_store(&settings, &topic, unused);
    return topic;
}

struct store_topic broker_topic_defaults(struct span name, uint32_t partitions)
{
    return broker_new_topic(&(struct store_defaults){0}, name, partitions);
}

struct store_topic broker_offsets_topic(void)
{
    struct store_topic topic = broker_topic_defaults(span_of_string(STORE_OFFSETS_TOPIC), 1);
    topic.compacted = true;
    topic.retention_ms = UINT64_MAX;
    return topic;
}
