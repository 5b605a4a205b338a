#include "dataplane/stream/worker/log_counters.h"

#include <stdio.h>

static const struct stats_family families[LOG_COUNTERS] = {
#define LOG_COUNTER_FAMILY(enumerator, beside, name, type, capacity, help) \
    [enumerator] = {name, help, type, capacity, beside},
    LOG_COUNTER_LIST(LOG_COUNTER_FAMILY)
#undef LOG_COUNTER_FAMILY
};

static void label(struct stats *stats, enum log_counter family, uint32_t instance, const char *key,
                  const char *value)
{
    char text[STATS_LABEL_SIZE];
    snprintf(text, sizeof(text), "%s=\"%s\"", key, value);
    stats_set_label(stats, family, instance, text);
}

static void label_all(struct stats *stats)
{
    static const char *const cuts[LOG_CUTS] = {"no-request", "too-large", "stalled", "slow"};
    for (enum log_counter family = 0; family < LOG_COUNTERS; family++) {
        if (families[family].capacity == 1 && family != LOG_CERTIFICATE_EXPIRY)
            label(stats, family, 0, "plane", "log");
    }
    for (uint32_t i = 0; i < LOG_CUTS; i++)
        label(stats, LOG_CUT, i, "reason", cuts[i]);
    for (enum login_method i = 0; i < LOGIN_COUNTED; i++)
        label(stats, LOG_LOGINS, i, "method", login_method_name(i));
    for (enum auth_refusal i = 0; i < AUTH_REFUSALS; i++)
        label(stats, LOG_AUTH_REFUSALS, i, "reason", auth_refusal_label(i));
    label(stats, LOG_THROTTLED, QUOTA_PRODUCE, "quota", "produce");
    label(stats, LOG_THROTTLED, QUOTA_FETCH, "quota", "fetch");
#define LABEL_API(key, enumerator, prefix, name, from, to, flexible) \
    label(stats, LOG_REQUESTS, enumerator, "api", name);
    KAFKA_API_LIST(LABEL_API)
#undef LABEL_API
#define LABEL_ERROR(name, number)     \
    if ((number) != KAFKA_ERROR_NONE) \
        label(stats, LOG_ERRORS, BROKER_ERROR_SLOT(number), "error", #name);
    KAFKA_ERROR_LIST(LABEL_ERROR)
#undef LABEL_ERROR
}

enum error log_counters_create(struct stats **stats, struct log_counters *counters)
{
    enum error error = stats_create(families, LOG_COUNTERS, 1, stats);
    if (error)
        return error;
    label_all(*stats);
#define SLOTS(family) ((void *)stats_slots(*stats, family, 0))
    *counters = (struct log_counters){
        .clients = SLOTS(LOG_CONNECTIONS),
        .transactions = SLOTS(LOG_OPEN_TRANSACTIONS),
        .disk = SLOTS(LOG_DISK),
        .records = SLOTS(LOG_APPENDED_RECORDS),
        .cut = SLOTS(LOG_CUT),
        .requests = SLOTS(LOG_REQUESTS),
        .errors = SLOTS(LOG_ERRORS),
        .logins = SLOTS(LOG_LOGINS),
        .auth_refusals = SLOTS(LOG_AUTH_REFUSALS),
        .throttled = SLOTS(LOG_THROTTLED),
        .append_times = SLOTS(LOG_APPEND),
        .flush_times = SLOTS(LOG_FLUSH),
    };
#undef SLOTS
    return ERROR_NONE;
}

static void publish_clients(const struct log_counters *counters, const struct log_parts *parts,
                            const struct broker_figures *broker)
{
    const struct clients_figures *clients = clients_figures(parts->clients);
    struct log_client_counts *to = counters->clients;
    stats_set(&to->connections, clients->open);
    stats_set(&to->accepted, clients->connections);
    stats_set(&to->refused, transport_counters(parts->transport)->refused);
    stats_set(&to->groups, broker->groups);
    stats_set(&to->members, broker->members);
    stats_set(&to->rebalances, broker->rebalances);
    stats_set(&to->expired_members, broker->expired_members);
    stats_set(&counters->cut[LOG_CUT_NO_REQUEST], clients->broken);
    stats_set(&counters->cut[LOG_CUT_TOO_LARGE], clients->too_large);
    stats_set(&counters->cut[LOG_CUT_STALLED], clients->stalled);
    stats_set(&counters->cut[LOG_CUT_SLOW], clients->slow);
}

static void publish_transactions(struct log_transaction_counts *to,
                                 const struct broker_figures *broker)
{
    stats_set(&to->open, broker->open_transactions);
    stats_set(&to->committed, broker->committed_transactions);
    stats_set(&to->aborted, broker->aborted_transactions);
    stats_set(&to->expired, broker->expired_transactions);
    stats_set(&to->aborted_ranges, broker->aborted_ranges);
}

static void publish_disk(struct log_disk_counts *to, const struct spool *spool)
{
    const struct spool_figures *figures = spool_figures(spool);
    struct spool_space space = spool_space(spool);
    stats_set(&to->bytes, space.bytes);
    stats_set(&to->used_bytes, space.used_bytes);
    stats_set(&to->failed, spool_has_failed(spool));
    stats_set(&to->rotten_bytes, figures->journal_rotten + figures->rotten + figures->scrub_rotten);
    stats_set(&to->scrubbed_bytes, figures->scrubbed);
    stats_set(&to->compacted_bytes, figures->compacted);
    stats_set(&to->dropped_bytes, figures->dropped);
    stats_set(&to->recovered, figures->recovered);
}

void log_counters_publish(const struct log_counters *counters, const struct log_parts *parts)
{
    const struct spool_figures *figures = spool_figures(parts->spool);
    struct broker_figures broker = broker_figures(parts->broker);
    struct log_record_counts *to = counters->records;
    publish_clients(counters, parts, &broker);
    publish_transactions(counters->transactions, &broker);
    publish_disk(counters->disk, parts->spool);
    stats_set(&to->appended, figures->appended_records);
    stats_set(&to->appended_bytes, figures->appended_bytes);
    stats_set(&to->fetched_bytes, broker.fetched_bytes);
    stats_set(&to->disk_read_bytes, figures->disk_read_bytes);
    stats_set(&to->refused, figures->refused);
    stats_set(&to->withheld, broker.withheld);
    const struct transport_counters *transport = transport_counters(parts->transport);
    stats_set(&to->zero_copy_bytes, transport->zero_copy_bytes);
    stats_set(&to->zero_copy_fallbacks, transport->zero_copy_fallbacks);
}

void log_counters_publish_expiry(struct stats *stats, int64_t expiry)
{
    stats_set(stats_slots(stats, LOG_CERTIFICATE_EXPIRY, 0), expiry > 0 ? (uint64_t)expiry : 0);
    label(stats, LOG_CERTIFICATE_EXPIRY, 0, "plane", "log");
}
