// Applies the configuration to the internal consumers, and runs them.
#include "storage/transfer/transfer.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/config/config.h"
#include "base/log.h"
#include "base/os/clock.h"
#include "storage/transfer/delay_priv.h"
#include "storage/transfer/forwarder_priv.h"

#define REFRESH_MS 100u

struct transfer_plan {
    const struct config *config; // held
    struct sender_settings settings[CONFIG_FORWARDERS_MAX];
};

struct transfer {
    struct store *store;
    void (*wake)(void *context);
    void *context;
    struct transfer_plan *plan;
    struct positions positions;
    struct forwarder *forwarders; // including removed ones that wind down
    struct delay delay;
    bool has_delay;
    bool stale;        // the consumers do not match the plan
    uint32_t created;  // partitions_created() at the last selection
    uint64_t commits;  // of positions, when the holds were last set
    bool holds_stale;  // lanes have changed since then
    uint64_t last_ms;  // of the last turn
    uint64_t fresh_ms; // when the status was last refreshed
};

enum error transfer_plan_create(const struct config *config, struct transfer_plan **plan,
                                char *errbuf)
{
    struct transfer_plan *made = calloc(1, sizeof(*made));
    if (!made)
        return error_explain(errbuf, ERRBUF_SIZE, ERROR_NO_MEMORY, "log: out of memory");
    made->config = config_hold(config);
    for (uint32_t i = 0; i < config->log.forwarder_count; i++) {
        const struct config_forwarder *forwarder = &config->log.forwarders[i];
        error_buffer reason;
        const void *field;
        if (!sender_settings_init(&made->settings[i], forwarder, &field, reason))
            continue;
        error_explain(errbuf, ERRBUF_SIZE, ERROR_INVALID, "log: forwarder %s: %s", forwarder->name,
                      reason);
        transfer_plan_destroy(made);
        return ERROR_INVALID;
    }
    *plan = made;
    return ERROR_NONE;
}

void transfer_plan_destroy(struct transfer_plan *plan)
{
    if (!plan)
        return;
    for (uint32_t i = 0; i < CONFIG_FORWARDERS_MAX; i++)
        sender_settings_fini(&plan->settings[i]);
    config_destroy((struct config *)(uintptr_t)plan->config);
    free(plan);
}

void transfer_review(const struct config *config, struct reader *reader)
{
    for (uint32_t i = 0; i < config->log.forwarder_count; i++) {
        const struct config_forwarder *forwarder = &config->log.forwarders[i];
        struct sender_settings settings;
        error_buffer reason;
        const void *field;
        if (sender_settings_init(&settings, forwarder, &field, reason))
            config_complain(reader, field, forwarder, reason,
                            "use a file that Weir can read: a password on its first line, or PEM "
                            "without a passphrase");
        sender_settings_fini(&settings);
        if (!sender_repeats_nonce(forwarder))
            continue;
        snprintf(reason, sizeof(reason), SENDER_NONCE_PROBLEM ", and this machine has %s",
                 rd_kafka_version_str());
        config_warn(reader, &forwarder->sasl.user, &forwarder->sasl, reason,
                    "if the target is Kafka 4, install a newer librdkafka or use `mechanism: "
                    "plain` with `tls: on`");
    }
}

static const struct config_log *config_of(const struct transfer *transfer)
{
    return &transfer->plan->config->log;
}

static struct forwarder *find_forwarder(const struct transfer *transfer, const char *name)
{
    struct forwarder *forwarder = transfer->forwarders;
    while (forwarder && strcmp(forwarder->consumer.name, name) != 0)
        forwarder = forwarder->next;
    return forwarder;
}

bool transfer_is_active(const struct transfer *transfer)
{
    return transfer->forwarders || transfer->has_delay || transfer->positions.dirty ||
           config_of(transfer)->forwarder_count > 0;
}

// Gives the forwarder its entry of the plan, or none.
static void configure(const struct transfer *transfer, struct forwarder *forwarder)
{
    const struct config_log *config = config_of(transfer);
    for (uint32_t i = 0; i < config->forwarder_count; i++)
        if (strcmp(config->forwarders[i].name, forwarder->consumer.name) == 0)
            return forwarder_configure(forwarder, &config->forwarders[i],
                                       &transfer->plan->settings[i]);
    forwarder_configure(forwarder, NULL, NULL);
}

// Returns false without memory.
static bool add_forwarders(struct transfer *transfer)
{
    const struct config_log *config = config_of(transfer);
    for (uint32_t i = 0; i < config->forwarder_count; i++) {
        const char *name = config->forwarders[i].name;
        if (find_forwarder(transfer, name))
            continue;
        struct forwarder *forwarder =
            forwarder_create(name, &transfer->positions, transfer->wake, transfer->context);
        if (!forwarder)
            return false;
        forwarder->next = transfer->forwarders;
        transfer->forwarders = forwarder;
        configure(transfer, forwarder);
    }
    return true;
}

static void for_each_consumer(struct transfer *transfer, void (*call)(struct consumer *consumer))
{
    for (struct forwarder *forwarder = transfer->forwarders; forwarder; forwarder = forwarder->next)
        call(&forwarder->consumer);
    if (transfer->has_delay) {
        call(&transfer->delay.intake);
        call(&transfer->delay.levels);
    }
}

// Makes the lanes match the plan and the topics.
static void select_lanes(struct transfer *transfer)
{
    bool stale =
        transfer->stale || transfer->created != partitions_created(transfer->store->partitions);
    for (struct forwarder *forwarder = transfer->forwarders; forwarder; forwarder = forwarder->next)
        stale |= forwarder->consumer.stale;
    if (!stale && !transfer->delay.intake.stale && !transfer->delay.levels.stale)
        return;
    transfer->created = partitions_created(transfer->store->partitions);
    transfer->stale = !add_forwarders(transfer);
    transfer->holds_stale = true;
    for_each_consumer(transfer, consumer_select);
    positions_prune(&transfer->positions);
}

bool transfer_hold(struct transfer *transfer)
{
    if (!transfer->positions.loaded)
        return !transfer_is_active(transfer);
    if (transfer_is_active(transfer))
        select_lanes(transfer);
    if (transfer->holds_stale || transfer->commits != transfer->positions.commits) {
        for_each_consumer(transfer, consumer_release_holds);
        for_each_consumer(transfer, consumer_hold);
    }
    transfer->holds_stale = false;
    transfer->commits = transfer->positions.commits;
    return !transfer->stale || !transfer_is_active(transfer);
}

static void refresh(struct transfer *transfer, uint64_t now_ms)
{
    struct forwarder *forwarder;
    transfer->fresh_ms = now_ms;
    select_lanes(transfer);
    for (struct forwarder **link = &transfer->forwarders; (forwarder = *link);) {
        forwarder_refresh(forwarder, now_ms);
        if (!forwarder_is_done(forwarder)) {
            link = &forwarder->next;
            continue;
        }
        *link = forwarder->next;
        forwarder_destroy(forwarder);
        transfer->holds_stale = true;
    }
    if (transfer->has_delay)
        delay_refresh(&transfer->delay, now_ms);
}

// The times that were planned by the earlier clock would be too far ahead.
static void follow_clock_back(struct transfer *transfer, uint64_t step_ms)
{
    for_each_consumer(transfer, consumer_wake);
    transfer->positions.due_ms = transfer->positions.retry_ms = transfer->fresh_ms = 0;
    delay_follow_clock_back(&transfer->delay, step_ms);
}

// Loads the positions for the first consumer that a reload adds. Returns true when it is done.
static bool load_positions(struct transfer *transfer)
{
    static struct log_limit limit = LOG_LIMIT(1, 60ull * NANOSECONDS_PER_SECOND);
    enum error error = positions_load(&transfer->positions);
    if (error && error != ERROR_FULL)
        log_limited(&limit, LOG_ERROR,
                    "cannot read the positions of forwarders and delay topics; retention waits",
                    LOG_STRING("error", error_text(error)));
    return transfer->positions.loaded;
}

uint64_t transfer_turn(struct transfer *transfer, uint64_t now_ms)
{
    if (!transfer->positions.loaded && !load_positions(transfer))
        return now_ms + REFRESH_MS;
    if (now_ms < transfer->last_ms)
        follow_clock_back(transfer, transfer->last_ms - now_ms);
    transfer->last_ms = now_ms;
    if (now_ms >= transfer->fresh_ms + REFRESH_MS)
        refresh(transfer, now_ms);
    uint64_t next_ms = transfer->fresh_ms + REFRESH_MS;
    for (struct forwarder *forwarder = transfer->forwarders; forwarder; forwarder = forwarder->next)
        next_ms = min_u64(next_ms, forwarder_turn(forwarder, now_ms));
    if (transfer->has_delay)
        next_ms = min_u64(next_ms, delay_turn(&transfer->delay, now_ms));
    return min_u64(next_ms, positions_turn(&transfer->positions, now_ms));
}

void transfer_adopt(struct transfer *transfer, struct transfer_plan *plan)
{
    struct transfer_plan *old = transfer->plan;
    transfer->plan = plan;
    transfer->stale = true;
    transfer->fresh_ms = 0; // the next turn selects the lanes before it reads
    for (struct forwarder *forwarder = transfer->forwarders; forwarder; forwarder = forwarder->next)
        configure(transfer, forwarder);
    delay_configure(&transfer->delay, config_of(transfer));
    transfer->has_delay |= delay_is_needed(transfer->store, config_of(transfer));
    transfer_plan_destroy(old);
}

enum error transfer_create(struct store *store, struct transfer_plan *plan,
                           void (*wake)(void *context), void *context, struct transfer **transfer)
{
    struct transfer *made = calloc(1, sizeof(*made));
    if (!made) {
        transfer_plan_destroy(plan);
        return ERROR_NO_MEMORY;
    }
    *made = (struct transfer){.store = store, .wake = wake, .context = context};
    positions_init(&made->positions, store);
    delay_init(&made->delay, &made->positions);
    transfer_adopt(made, plan);
    while (transfer_is_active(made) && !made->positions.loaded) {
        enum error error = positions_load(&made->positions);
        if (error) {
            transfer_destroy(made);
            return error;
        }
        while (made->positions.reading)
            store_wait(store);
    }
    *transfer = made;
    return ERROR_NONE;
}

void transfer_stop(struct transfer *transfer, uint64_t now_ms)
{
    struct positions *positions = &transfer->positions;
    uint64_t until_ns = clock_monotonic_ns() + SENDER_STOP_NS;
    for (struct forwarder *forwarder = transfer->forwarders; forwarder; forwarder = forwarder->next)
        forwarder_configure(forwarder, NULL, NULL);
    for (struct forwarder *forwarder = transfer->forwarders; forwarder; forwarder = forwarder->next)
        forwarder_join(forwarder, until_ns, now_ms);
    for (;;) {
        bool moving = delay_settle(&transfer->delay, now_ms);
        positions->due_ms = positions->retry_ms = 0;
        positions_turn(positions, now_ms);
        if ((!moving && !positions->busy) || journal_has_failed(transfer->store->journal))
            return;
        store_submit(transfer->store);
        if (delay_settle(&transfer->delay, now_ms) || positions->busy)
            store_wait(transfer->store);
    }
}

void transfer_destroy(struct transfer *transfer)
{
    if (!transfer)
        return;
    struct forwarder *forwarder;
    while ((forwarder = transfer->forwarders)) {
        transfer->forwarders = forwarder->next;
        forwarder_destroy(forwarder);
    }
    delay_fini(&transfer->delay);
    positions_fini(&transfer->positions);
    transfer_plan_destroy(transfer->plan);
    free(transfer);
}

static const struct forwarder *forwarder_at(const struct transfer *transfer, uint32_t index)
{
    const struct config_log *config = config_of(transfer);
    return index < config->forwarder_count
               ? find_forwarder(transfer, config->forwarders[index].name)
               : NULL;
}

bool transfer_forwarder_status(const struct transfer *transfer, uint32_t index,
                               struct transfer_status *status)
{
    const struct forwarder *forwarder = forwarder_at(transfer, index);
    if (forwarder)
        *status = (struct transfer_status){.counts = forwarder->counts,
                                           .name = forwarder->consumer.name,
                                           .error = forwarder->error[0] ? forwarder->error : NULL};
    return forwarder;
}

void transfer_forwarder_partitions(const struct transfer *transfer, uint32_t index,
                                   void (*visit)(void *context, const struct transfer_partition *),
                                   void *context)
{
    const struct forwarder *forwarder = forwarder_at(transfer, index);
    for (const struct lane *lane = forwarder ? forwarder->consumer.lanes : NULL; lane;
         lane = lane->next) {
        if (lane->dropped || !lane_partition(lane))
            continue;
        const struct transfer_partition partition = {.topic = topic_view(lane->topic).name,
                                                     .index = lane->position->key.partition,
                                                     .offset = lane->position->offset,
                                                     .lag = lane_lag(lane),
                                                     .error = forwarder_lane_error(lane)};
        visit(context, &partition);
    }
}

void transfer_forwarder_differences(const struct transfer *transfer, uint32_t index,
                                    transfer_difference_visit *visit, void *context)
{
    const struct forwarder *forwarder = forwarder_at(transfer, index);
    for (const struct target *target = forwarder ? forwarder->targets.first : NULL; target;
         target = target->next)
        target_visit_differences(target, visit, context);
}

bool transfer_delay_status(const struct transfer *transfer, struct transfer_status *status)
{
    const struct delay *delay = &transfer->delay;
    if (transfer->has_delay)
        *status = (struct transfer_status){.counts = delay->counts,
                                           .error = delay->error[0] ? delay->error : NULL};
    return transfer->has_delay;
}

struct transfer_delay_space transfer_delay_space(const struct transfer *transfer)
{
    return delay_space(&transfer->delay);
}

enum error transfer_delay_begin(struct transfer *transfer, const struct delay_query *query,
                                uint64_t *id)
{
    if (!transfer->has_delay)
        return ERROR_NOT_FOUND;
    return delay_query_begin(&transfer->delay, query, transfer->last_ms, id);
}

const struct delay_result *transfer_delay_poll(struct transfer *transfer, uint64_t id)
{
    return delay_query_poll(&transfer->delay, id, transfer->last_ms);
}

const char *transfer_delay_target(const struct transfer *transfer, struct span topic)
{
    return delay_find_target(config_of(transfer), topic);
}

const char *transfer_delay_check_space(const struct transfer *transfer)
{
    return delay_check_space(&transfer->delay);
}

const char *transfer_delay_check(const struct transfer *transfer, const char *target,
                                 const struct record *record)
{
    return delay_check(transfer->store, target, record);
}
