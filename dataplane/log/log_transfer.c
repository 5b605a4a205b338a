#include "dataplane/log/log_transfer.h"

#include <stdio.h>

#include "base/log.h"
#include "base/os/clock.h"
#include "dataplane/log/log_counters.h"

static const char *find_target(void *context, struct span topic)
{
    return transfer_delay_target(*(struct transfer **)context, topic);
}

// Many clients show only the error code, so the reason goes to the log as well.
static const char *log_refusal(const char *reason)
{
    static struct log_limit limit = LOG_LIMIT(5, 60ull * NANOSECONDS_PER_SECOND);
    if (reason)
        log_limited(&limit, LOG_WARNING, "delayed record refused", LOG_STRING("error", reason));
    return reason;
}

static const char *check_space(void *context)
{
    return log_refusal(transfer_delay_check_space(*(struct transfer **)context));
}

static const char *check_record(void *context, const char *target, const struct record *record)
{
    return log_refusal(transfer_delay_check(*(struct transfer **)context, target, record));
}

struct broker_record_rules log_transfer_rules(struct transfer **transfer)
{
    return (struct broker_record_rules){find_target, check_space, check_record, transfer};
}

void log_transfer_label(struct stats *stats, const struct config *config)
{
    for (uint32_t i = 0; i < CONFIG_FORWARDERS_MAX; i++) {
        char label[STATS_LABEL_SIZE] = "";
        if (i < config->log.forwarder_count)
            snprintf(label, sizeof(label), "forwarder=\"%s\"", config->log.forwarders[i].name);
        for (size_t family = LOG_FORWARD_LAG; family <= LOG_FORWARD_LOST; family++)
            stats_set_label(stats, family, i, label);
        for (uint32_t k = 0; k < TARGET_SETTINGS; k++) {
            if (i < config->log.forwarder_count)
                snprintf(label, sizeof(label), "forwarder=\"%s\",setting=\"%s\"",
                         config->log.forwarders[i].name, target_setting_names[k]);
            stats_set_label(stats, LOG_FORWARD_DIFFERENCES, i * TARGET_SETTINGS + k, label);
        }
    }
}

// `family` is the first of a row that has the layout of `struct transfer_counts`.
static void publish(struct stats *stats, enum log_counter family, uint32_t instance,
                    const struct transfer_counts *counts)
{
    struct transfer_counts *row = (void *)stats_slot(stats, family, 0, instance);
    stats_set(&row->lag, counts->lag);
    stats_set(&row->failing, counts->failing);
    stats_set(&row->records, counts->records);
    stats_set(&row->bytes, counts->bytes);
    stats_set(&row->errors, counts->errors);
    stats_set(&row->skipped, counts->skipped);
    stats_set(&row->lost, counts->lost);
}

static void count_difference(void *context, const struct transfer_difference *difference)
{
    ((uint64_t *)context)[difference->setting]++;
}

void log_transfer_publish(struct stats *stats, const struct transfer *transfer)
{
    struct transfer_status status;
    for (uint32_t i = 0; transfer_forwarder_status(transfer, i, &status); i++) {
        uint64_t counts[TARGET_SETTINGS] = {0};
        publish(stats, LOG_FORWARD_LAG, i, &status.counts);
        transfer_forwarder_differences(transfer, i, count_difference, counts);
        for (uint32_t k = 0; k < TARGET_SETTINGS; k++)
            stats_set(stats_slot(stats, LOG_FORWARD_DIFFERENCES, 0, i * TARGET_SETTINGS + k),
                      counts[k]);
    }
    if (!transfer_delay_status(transfer, &status))
        return;
    publish(stats, LOG_DELAY_PENDING, 0, &status.counts);
    stats_set(stats_slot(stats, LOG_DELAY_PENDING_BYTES, 0, 0),
              transfer_delay_space(transfer).bytes);
}
