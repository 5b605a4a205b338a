// The settings that decide how much of a forwarded topic its target keeps. Pure.
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "storage/kafka/topics/topic_config.h"
#include "storage/transfer/target_priv.h"

const char *const target_setting_names[TARGET_SETTINGS] = {
    [TARGET_PARTITIONS] = "partitions",
    [TARGET_POLICY] = "cleanup.policy",
    [TARGET_RETENTION_MS] = "retention.ms",
    [TARGET_RETENTION_BYTES] = "retention.bytes",
    [TARGET_TOMBSTONE_MS] = "delete.retention.ms",
    [TARGET_COMPACTION_LAG_MS] = "min.compaction.lag.ms",
    [TARGET_BATCH_BYTES] = "max.message.bytes",
    [TARGET_FUTURE_MS] = "message.timestamp.after.max.ms",
    [TARGET_UNKNOWN] = "unknown",
};

static int64_t limit_of(uint64_t value)
{
    return value < TARGET_UNLIMITED ? (int64_t)value : TARGET_UNLIMITED;
}

struct target_settings target_settings_of(const struct store_topic *topic,
                                          const struct store_limits *limits)
{
    bool deletes = !topic->compacted || topic->expires;
    struct topic_settings settings;
    topic_settings_load(&settings, topic);
    return (struct target_settings){{
        [TARGET_PARTITIONS] = topic->partitions,
        [TARGET_POLICY] = (topic->compacted ? TARGET_COMPACTS : 0) | (deletes ? TARGET_DELETES : 0),
        [TARGET_RETENTION_MS] = limit_of(topic->retention_ms),
        [TARGET_RETENTION_BYTES] = limit_of(topic->retention_bytes),
        [TARGET_TOMBSTONE_MS] = limit_of(topic->tombstone_ms),
        [TARGET_COMPACTION_LAG_MS] = limit_of(topic->compaction_lag_min_ms),
        [TARGET_BATCH_BYTES] =
            topic->batch_size_max ? topic->batch_size_max : limits->batch_size_max,
        [TARGET_FUTURE_MS] = topic_settings_time_limit_ms(&settings, TOPIC_TIMESTAMP_AFTER_MAX_MS),
    }};
}

struct target_settings target_settings_lossless(void)
{
    struct target_settings settings;
    for (enum target_setting i = 0; i < TARGET_SETTINGS; i++)
        settings.values[i] = i == TARGET_POLICY ? 0 : TARGET_UNLIMITED;
    return settings;
}

void target_settings_parse(struct target_settings *settings, const char *name, const char *value)
{
    if (strcmp(name, target_setting_names[TARGET_POLICY]) == 0)
        settings->values[TARGET_POLICY] = (strstr(value, "compact") ? TARGET_COMPACTS : 0) |
                                          (strstr(value, "delete") ? TARGET_DELETES : 0);
    char *end;
    int64_t number = strtoll(value, &end, 10);
    for (enum target_setting i = TARGET_RETENTION_MS; i < TARGET_UNKNOWN; i++)
        if (end != value && !*end && strcmp(name, target_setting_names[i]) == 0)
            settings->values[i] = number < 0 ? TARGET_UNLIMITED : number;
}

void target_settings_format(const struct target_settings *settings, enum target_setting setting,
                            char text[TARGET_TEXT_SIZE])
{
    static const char *const policies[] = {"", "compact", "delete", "compact,delete"};
    int64_t value = settings->values[setting];
    bool is_retention = setting == TARGET_RETENTION_MS || setting == TARGET_RETENTION_BYTES;
    if (setting == TARGET_POLICY)
        (void)snprintf(text, TARGET_TEXT_SIZE, "%s", policies[value]);
    else
        (void)snprintf(text, TARGET_TEXT_SIZE, "%" PRId64,
                       is_retention && value == TARGET_UNLIMITED ? -1 : value);
}

uint32_t target_settings_compare(const struct target_settings *source,
                                 const struct target_settings *target)
{
    const int64_t *from = source->values, *to = target->values;
    int64_t shared = from[TARGET_POLICY] & to[TARGET_POLICY];
    int64_t added = to[TARGET_POLICY] & ~from[TARGET_POLICY];
    bool limits_bytes =
        (to[TARGET_POLICY] & TARGET_DELETES) && to[TARGET_RETENTION_BYTES] < TARGET_UNLIMITED;
    const bool matters[TARGET_SETTINGS] = {
        // Partitions that share one in the target also share its keys and its retention.bytes.
        [TARGET_PARTITIONS] = (to[TARGET_POLICY] & TARGET_COMPACTS) || limits_bytes,
        [TARGET_RETENTION_MS] = shared & TARGET_DELETES,
        [TARGET_RETENTION_BYTES] = shared & TARGET_DELETES,
        [TARGET_TOMBSTONE_MS] = shared & TARGET_COMPACTS,
        [TARGET_COMPACTION_LAG_MS] = shared & TARGET_COMPACTS,
        [TARGET_BATCH_BYTES] = true,
        [TARGET_FUTURE_MS] = true,
    };
    uint32_t differences = 0;
    for (enum target_setting i = 0; i < TARGET_SETTINGS; i++)
        if (matters[i] && to[i] < from[i])
            differences |= TARGET_BIT(i);
    if ((added & TARGET_COMPACTS) ||
        ((added & TARGET_DELETES) && (limits_bytes || to[TARGET_RETENTION_MS] < TARGET_UNLIMITED)))
        differences |= TARGET_BIT(TARGET_POLICY);
    return differences;
}
