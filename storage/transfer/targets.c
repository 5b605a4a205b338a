// What a forwarder knows of the topics in its target, and when it checks them. The log's thread.
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#include "base/backoff.h"
#include "base/log.h"
#include "base/os/clock.h"
#include "storage/transfer/target_priv.h"

#define PAUSE_MIN_MS 1000U // doubles while a topic's settings are not known
#define PAUSE_MAX_MS 60000U

// A topic that was found moves to the front, because the lanes of a topic follow each other.
struct target *targets_acquire(struct targets *targets, const uint8_t topic_id[16])
{
    struct target **link = &targets->first;
    while (*link && memcmp((*link)->topic_id, topic_id, sizeof((*link)->topic_id)) != 0)
        link = &(*link)->next;
    struct target *target = *link ? *link : calloc(1, sizeof(*target));
    if (!target)
        return NULL;
    *link = target->next;
    target->next = targets->first;
    targets->first = target;
    memcpy(target->topic_id, topic_id, sizeof(target->topic_id));
    target->lane_count++;
    return target;
}

void targets_release(struct targets *targets, struct target *target)
{
    if (--target->lane_count > 0)
        return;
    struct target **link = &targets->first;
    while (*link != target)
        link = &(*link)->next;
    *link = target->next;
    if (targets->checked == target)
        targets->checked = NULL;
    free(target);
}

void targets_fini(struct targets *targets)
{
    for (struct target *target; (target = targets->first); free(target))
        targets->first = target->next;
}

void targets_recheck(struct targets *targets)
{
    for (struct target *target = targets->first; target; target = target->next)
        target->due_ms = target->pause_ms = 0;
}

void targets_reset(struct targets *targets)
{
    targets->checked = NULL;
    targets_recheck(targets);
    for (struct target *target = targets->first; target; target = target->next) {
        target->is_ready = target->must_raise = false;
        target->differences = 0;
        target->error[0] = '\0';
    }
}

void target_name(const struct config_forwarder *config, struct span source,
                 char name[TARGET_NAME_SIZE])
{
    (void)snprintf(name, TARGET_NAME_SIZE, "%s%.*s",
                   config->topic_prefix ? config->topic_prefix : "", (int)source.size,
                   (const char *)source.data);
}

static bool is_urgent(const struct target *target)
{
    return target->has_records && !target->is_ready;
}

static struct target *find_due(const struct targets *targets, const struct store *store,
                               uint64_t now_ms)
{
    struct target *best = NULL;
    for (struct target *target = targets->first; target; target = target->next) {
        bool is_due = now_ms >= target->due_ms || target->due_ms - now_ms > PAUSE_MAX_MS;
        if ((!is_due && !is_urgent(target)) ||
            !partitions_find_topic_id(store->partitions, target->topic_id))
            continue;
        if (!best || (is_urgent(target) == is_urgent(best) ? target->due_ms < best->due_ms
                                                           : is_urgent(target)))
            best = target;
    }
    return best;
}

void targets_submit(struct targets *targets, struct target_admin *admin, const struct store *store,
                    const struct config_forwarder *config, uint64_t now_ms)
{
    struct target *target = targets->is_checking ? NULL : find_due(targets, store, now_ms);
    if (!target)
        return;
    const struct store_topic topic =
        topic_view(partitions_find_topic_id(store->partitions, target->topic_id));
    const struct store_limits limits = space_limits(store->cleaner);
    struct target_check check = {.source = target_settings_of(&topic, &limits),
                                 .creates = target->has_records,
                                 .must_raise = target->must_raise};
    target_name(config, topic.name, check.topic);
    target->has_records = false;
    targets->checked = target;
    targets->is_checking = true;
    target_admin_submit(admin, &check);
}

void target_visit_differences(const struct target *target, transfer_difference_visit *visit,
                              void *context)
{
    for (enum target_setting i = 0; i < TARGET_SETTINGS; i++) {
        if (!(target->differences & TARGET_BIT(i)))
            continue;
        char here[TARGET_TEXT_SIZE], there[TARGET_TEXT_SIZE];
        target_settings_format(&target->check.source, i, here);
        target_settings_format(&target->check.target, i, there);
        const struct transfer_difference difference = {
            .topic = target->check.topic,
            .setting = i,
            .source = i == TARGET_UNKNOWN ? NULL : here,
            .target = i == TARGET_UNKNOWN ? target->check.error : there};
        visit(context, &difference);
    }
}

static void log_difference(void *context, const struct transfer_difference *difference)
{
    static struct log_limit limit = LOG_LIMIT(20, 60ULL * NANOSECONDS_PER_SECOND);
    log_limited(&limit, LOG_WARNING, "a forwarded topic may lose records in the target",
                LOG_STRING("forwarder", context), LOG_STRING("topic", difference->topic),
                LOG_STRING("setting", target_setting_names[difference->setting]),
                LOG_STRING("target", difference->target),
                LOG_STRING("remedy", "see weirctl show forwarding"));
}

static uint32_t find_differences(const struct target_check *check,
                                 const struct config_forwarder *config)
{
    if (check->result != CHECK_DESCRIBED)
        return check->result == CHECK_OPAQUE ? TARGET_BIT(TARGET_UNKNOWN) : 0;
    uint32_t differences = target_settings_compare(&check->source, &check->target);
    if (config->on_refused != CONFIG_FORWARDER_SKIP) // a refused record then stops its partition
        differences &= ~TARGET_REFUSING;
    return differences;
}

bool targets_collect(struct targets *targets, struct target_admin *admin,
                     const struct config_forwarder *config, uint64_t now_ms)
{
    const struct target_check *check = targets->is_checking ? target_admin_collect(admin) : NULL;
    struct target *target = targets->checked;
    targets->is_checking &= !check;
    if (!check || !target)
        return false;
    target->pause_ms = check->result == CHECK_DESCRIBED
                           ? PAUSE_MAX_MS
                           : (uint32_t)backoff_next(PAUSE_MIN_MS, PAUSE_MAX_MS, target->pause_ms);
    if (check->result == CHECK_ABSENT && check->creates && !target->is_ready)
        target->pause_ms = PAUSE_MIN_MS; // the first record may have the topic created
    target->due_ms = now_ms + target->pause_ms;
    target->must_raise = check->must_raise;
    target->error[0] = '\0';
    if (check->result == CHECK_UNDECIDED) {
        memcpy(target->error, check->error, sizeof(target->error));
        target->is_ready &= !check->must_raise;
        return false;
    }
    bool was_ready = target->is_ready;
    uint32_t before = target->differences;
    target->check = *check;
    target->is_ready = check->result != CHECK_ABSENT || check->creates;
    target->differences = find_differences(check, config);
    if (target->differences & ~before)
        target_visit_differences(target, log_difference, (void *)(uintptr_t)config->name);
    return target->is_ready && !was_ready;
}
