#include "dataplane/log/log_lag.h"

#include <search.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#include "base/bytes/text.h"
#include "dataplane/log/log_counters.h"
#include "storage/kafka/groups/lag.h"

#define GROUPS_PER_CALL  10000u
#define OFFSETS_PER_CALL 200000u

struct series {
    char label[STATS_LABEL_SIZE]; // first, as the tree's key; empty if the slot is free
    bool seen;                    // during the current pass
    uint64_t offsets;             // the sum of the committed ones, at the last pass
};

struct log_lag {
    uint32_t skipped; // calls since the last visit of the groups
    struct stats *stats;
    void *tree;          // tsearch(3) over the slots in use
    uint32_t used;       // slots from this index on were never in use
    uint32_t first_free; // no slot before this index is free
    uint64_t omitted;
    uint64_t offsets; // the sum of the current topic's partitions so far
    struct series series[LOG_LAG_SERIES];
};

// A group ID may hold any bytes, so those that a label cannot carry are percent-encoded. Returns
// false if the label does not fit.
static bool format_label(struct span group, struct span topic, char *label)
{
    char id[STATS_LABEL_SIZE];
    size_t length = 0;
    for (size_t i = 0; i < group.size; i++) {
        uint8_t byte = group.data[i];
        if (length + sizeof("%00") > sizeof(id))
            return false;
        if (byte >= ' ' && byte <= '~' && !strchr("\"\\%", byte))
            id[length++] = (char)byte;
        else
            length += (size_t)snprintf(id + length, sizeof(id) - length, "%%%02X", byte);
    }
    return snprintf(label, STATS_LABEL_SIZE, "group=\"%.*s\",topic=\"%.*s\"", (int)length, id,
                    (int)topic.size, (const char *)topic.data) < STATS_LABEL_SIZE;
}

static struct series *add_series(struct log_lag *lag, const char *label)
{
    while (lag->first_free < LOG_LAG_SERIES && lag->series[lag->first_free].label[0])
        lag->first_free++;
    if (lag->first_free == LOG_LAG_SERIES)
        return NULL;
    struct series *series = &lag->series[lag->first_free];
    memcpy(series->label, label, strlen(label) + 1);
    if (!tsearch(series, &lag->tree, string_order)) {
        series->label[0] = '\0';
        return NULL;
    }
    if (lag->used <= lag->first_free)
        lag->used = lag->first_free + 1;
    return series;
}

static void add_partition(void *context, const struct lag_partition *partition)
{
    ((struct log_lag *)context)->offsets += (uint64_t)partition->committed_offset;
}

static void set_label(struct log_lag *lag, uint32_t slot, const char *label)
{
    stats_set_label(lag->stats, LOG_GROUP_LAG, slot, label);
    stats_set_label(lag->stats, LOG_GROUP_COMMITTED, slot, label);
}

static void publish_topic(void *context, struct span group, struct span topic, uint64_t records)
{
    struct log_lag *lag = context;
    char label[STATS_LABEL_SIZE];
    struct series *const *known = NULL, *series = NULL;
    const uint64_t offsets = lag->offsets;
    lag->offsets = 0;
    if (format_label(group, topic, label)) {
        known = tfind(label, &lag->tree, string_order);
        series = known ? *known : add_series(lag, label);
    }
    if (!series) {
        lag->omitted++;
        return;
    }
    uint32_t slot = (uint32_t)(series - lag->series);
    series->seen = true;
    stats_set(stats_slot(lag->stats, LOG_GROUP_LAG, 0, slot), records);
    uint64_t *committed = stats_slot(lag->stats, LOG_GROUP_COMMITTED, 0, slot);
    stats_set(committed, known ? *committed + (offsets - MIN(offsets, series->offsets)) : 0);
    series->offsets = offsets;
    if (!known)
        set_label(lag, slot, label);
}

void log_lag_publish(struct log_lag *lag, const struct broker *broker)
{
    const struct lag_visitor visitor = {
        .partition = add_partition, .topic = publish_topic, .context = lag};
    // Clients wait during a visit, so it is repeated less often the longer it takes.
    const struct broker_figures figures = broker_figures(broker);
    if (lag->skipped++ < figures.groups / GROUPS_PER_CALL + figures.offsets / OFFSETS_PER_CALL)
        return;
    lag->skipped = 0;
    lag->omitted = 0;
    lag->first_free = 0;
    coordinator_visit_lag(broker_coordinator(broker), NULL, &visitor);
    stats_set(stats_slot(lag->stats, LOG_GROUP_LAG_OMITTED, 0, 0), lag->omitted);
    for (uint32_t slot = 0; slot < lag->used; slot++) {
        struct series *series = &lag->series[slot];
        if (series->label[0] && !series->seen) {
            tdelete(series, &lag->tree, string_order);
            series->label[0] = '\0';
            set_label(lag, slot, "");
        }
        series->seen = false;
    }
}

struct log_lag *log_lag_create(struct stats *stats)
{
    struct log_lag *lag = calloc(1, sizeof(*lag));
    if (lag)
        lag->stats = stats;
    return lag;
}

static void keep_series(void *series)
{
}

void log_lag_destroy(struct log_lag *lag)
{
    if (lag)
        tdestroy(lag->tree, keep_series);
    free(lag);
}
