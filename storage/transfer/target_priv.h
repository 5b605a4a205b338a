// The topics in a forwarder's target. A topic's records wait until the topic exists there, because
// a producer would have it created with the target's defaults. The forwarder changes only a topic
// that it has just created. It compares all others with their source, and reports what loses data.
#pragma once

#include <librdkafka/rdkafka.h>

#include "storage/transfer/transfer.h"

#define TARGET_NAME_SIZE  (2 * CONFIG_TOPIC_NAME_MAX + 1)
#define TARGET_TEXT_SIZE  160
#define TARGET_UNLIMITED  INT64_MAX
#define TARGET_COMPACTS   1 // bits of TARGET_POLICY
#define TARGET_DELETES    2
#define TARGET_BIT(which) (1U << (which))
// The limits by which a target refuses a record, instead of deleting it later.
#define TARGET_REFUSING (TARGET_BIT(TARGET_BATCH_BYTES) | TARGET_BIT(TARGET_FUTURE_MS))

// target_settings.c: pure.

struct target_settings {
    int64_t values[TARGET_SETTINGS];
};

struct target_settings target_settings_of(const struct store_topic *topic,
                                          const struct store_limits *limits);

// Returns settings that lose nothing. They stand for those that a target does not report.
struct target_settings target_settings_lossless(void);

// Takes over one entry of DescribeConfigs, unless it is irrelevant or malformed.
void target_settings_parse(struct target_settings *settings, const char *name, const char *value);

void target_settings_format(const struct target_settings *settings, enum target_setting setting,
                            char text[TARGET_TEXT_SIZE]);

// Returns a TARGET_BIT() for each setting by which `target` keeps less than `source`.
uint32_t target_settings_compare(const struct target_settings *source,
                                 const struct target_settings *target);

// target_admin.c: a thread that checks one topic at a time.

enum check_result {
    CHECK_UNDECIDED, // the target did not respond, or cannot create the topic yet
    CHECK_ABSENT,    // with `creates`: the target refuses to create it
    CHECK_OPAQUE,    // the target does not report the topic's settings
    CHECK_DESCRIBED,
};

struct target_check {
    char topic[TARGET_NAME_SIZE];
    struct target_settings source;
    bool creates;    // a missing topic is created
    bool must_raise; // in and out: the forwarder has created the topic, but not raised its limits
    enum check_result result;
    struct target_settings target;
    char error[TARGET_TEXT_SIZE]; // empty after a connection error, which the sender reports
};

struct target_admin;

// Borrows `conf` until target_admin_join(). The thread calls `wake` after each check. Returns NULL
// without memory or a thread.
struct target_admin *target_admin_create(const rd_kafka_conf_t *conf, void (*wake)(void *context),
                                         void *context);
void target_admin_stop(struct target_admin *admin); // never waits
void target_admin_join(struct target_admin *admin);
void target_admin_destroy(struct target_admin *admin); // after the join; NULL is allowed

// The log's thread collects each check before it submits the next. NULL: it has not ended.
void target_admin_submit(struct target_admin *admin, const struct target_check *check);
const struct target_check *target_admin_collect(struct target_admin *admin);

// targets.c: the log's thread.

struct target {
    uint8_t topic_id[16]; // of the source
    uint32_t lane_count;
    bool is_ready;        // records may be sent
    bool has_records;     // since the last check began; the forwarder sets it
    bool must_raise;      // see struct target_check
    uint32_t differences; // a TARGET_BIT() for each setting that loses data
    uint32_t pause_ms;    // between checks
    uint64_t due_ms;
    struct target_check check;    // the last one that was decided
    char error[TARGET_TEXT_SIZE]; // why records wait, or empty
    struct target *next;
};

struct targets {
    struct target *first;
    struct target *checked; // NULL: the result of the check in flight is not wanted
    bool is_checking;
};

// Finds or adds a topic, for one of its lanes. Returns NULL without memory.
struct target *targets_acquire(struct targets *targets, const uint8_t topic_id[16]);
void targets_release(struct targets *targets, struct target *target);
void targets_fini(struct targets *targets);

// Makes the check of every topic due.
void targets_recheck(struct targets *targets);

// Forgets what is known of the target, and the check in flight.
void targets_reset(struct targets *targets);

// Submits the most urgent check that is due, unless one is in flight.
void targets_submit(struct targets *targets, struct target_admin *admin, const struct store *store,
                    const struct config_forwarder *config, uint64_t now_ms);

// Takes the result of a check. Returns true if records that were waiting may now be sent.
bool targets_collect(struct targets *targets, struct target_admin *admin,
                     const struct config_forwarder *config, uint64_t now_ms);

void target_name(const struct config_forwarder *config, struct span source,
                 char name[TARGET_NAME_SIZE]);
void target_visit_differences(const struct target *target, transfer_difference_visit *visit,
                              void *context);
