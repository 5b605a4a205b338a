// Creates and describes the topics of a forwarder's target. The requests block, so they have their
// own thread, and their own client, whose metadata requests create no topic.
//
// Reading a broker's defaults needs a right on the whole cluster. So a topic is created with the
// defaults, and those that are too low are raised before its first record.
#include <pthread.h>
#include <semaphore.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include "base/check.h"
#include "base/log.h"
#include "base/os/clock.h"
#include "base/os/shortage.h"
#include "storage/transfer/target_priv.h"

#define POLL_MS        100
#define IDLE_S         5   // without a check, after which the client is closed
#define TIMEOUT_MIN_MS 500 // of a metadata request, which a stop cannot interrupt
#define TIMEOUT_MAX_MS 8000
#define REQUEST_MS     10000 // of an admin request, in addition to that timeout

struct target_admin {
    pthread_t thread;
    const rd_kafka_conf_t *conf; // borrowed
    void (*wake)(void *context);
    void *context;
    sem_t work;                // posted for each check, and for the stop
    _Atomic bool stop;         // writer: the log's thread
    _Atomic bool has_ended;    // passes `check` back to the log's thread
    struct target_check check; // the thread's, from the submission until `has_ended`
    // The thread alone:
    rd_kafka_t *client; // NULL while idle
    rd_kafka_queue_t *queue;
    int32_t broker; // that gets the admin requests
    int timeout_ms; // doubles until it exceeds the round trip
};

static bool open_client(struct target_admin *admin)
{
    static const char *const disabled[] = {"allow.auto.create.topics", "enable.idempotence",
                                           "enable.gapless.guarantee"};
    rd_kafka_conf_t *conf = rd_kafka_conf_dup(admin->conf);
    for (size_t i = 0; i < COUNT_OF(disabled); i++)
        CHECK(!rd_kafka_conf_set(conf, disabled[i], "false", NULL, 0));
    admin->client = rd_kafka_new(RD_KAFKA_PRODUCER, conf, admin->check.error, TARGET_TEXT_SIZE);
    if (admin->client)
        admin->queue = rd_kafka_queue_new(admin->client);
    else
        rd_kafka_conf_destroy(conf);
    return admin->client;
}

static void close_client(struct target_admin *admin)
{
    if (!admin->client)
        return;
    rd_kafka_queue_destroy(admin->queue);
    rd_kafka_destroy(admin->client);
    admin->client = NULL;
}

// Reads the topic's partitions and its error. Returns false if the target does not respond.
static bool find_topic(struct target_admin *admin, rd_kafka_resp_err_t *topic_error)
{
    const rd_kafka_metadata_t *metadata;
    rd_kafka_topic_t *topic = rd_kafka_topic_new(admin->client, admin->check.topic, NULL);
    if (!topic)
        return false;
    rd_kafka_resp_err_t error =
        rd_kafka_metadata(admin->client, 0, topic, &metadata, admin->timeout_ms);
    rd_kafka_topic_destroy(topic);
    rd_kafka_poll(admin->client, 0); // reports connection errors
    if (error == RD_KAFKA_RESP_ERR__TIMED_OUT && admin->timeout_ms < TIMEOUT_MAX_MS)
        admin->timeout_ms *= 2;
    if (error)
        return false;
    bool is_complete = metadata->topic_cnt == 1 && metadata->broker_cnt > 0;
    if (is_complete) {
        *topic_error = metadata->topics[0].err;
        if (metadata->topics[0].partition_cnt > 0)
            admin->check.target.values[TARGET_PARTITIONS] = metadata->topics[0].partition_cnt;
    }
    // librdkafka would wait for a controller even if the cluster names none.
    int32_t controller = rd_kafka_controllerid(admin->client, 0);
    for (int i = 0; i < metadata->broker_cnt; i++)
        if (i == 0 || metadata->brokers[i].id == controller)
            admin->broker = metadata->brokers[i].id;
    rd_kafka_metadata_destroy(metadata);
    return is_complete;
}

static rd_kafka_AdminOptions_t *new_options(const struct target_admin *admin)
{
    rd_kafka_AdminOptions_t *options = rd_kafka_AdminOptions_new(admin->client, 0);
    rd_kafka_AdminOptions_set_request_timeout(options, REQUEST_MS + admin->timeout_ms, NULL, 0);
    rd_kafka_AdminOptions_set_operation_timeout(options, REQUEST_MS, NULL, 0);
    rd_kafka_AdminOptions_set_broker(options, admin->broker, NULL, 0);
    return options;
}

// Waits for the result of the request, and frees its options. The caller destroys `*event`.
static rd_kafka_resp_err_t await(struct target_admin *admin, rd_kafka_AdminOptions_t *options,
                                 rd_kafka_event_t **event)
{
    rd_kafka_AdminOptions_destroy(options);
    do
        *event = rd_kafka_queue_poll(admin->queue, POLL_MS);
    while (!*event && !admin->stop);
    return *event ? rd_kafka_event_error(*event) : RD_KAFKA_RESP_ERR__INTR;
}

// Returns true if repeating the request would not help.
static bool is_refusal(rd_kafka_resp_err_t error)
{
    switch (error) {
    case RD_KAFKA_RESP_ERR_TOPIC_AUTHORIZATION_FAILED:
    case RD_KAFKA_RESP_ERR_CLUSTER_AUTHORIZATION_FAILED:
    case RD_KAFKA_RESP_ERR_POLICY_VIOLATION:
    case RD_KAFKA_RESP_ERR_INVALID_CONFIG:
    case RD_KAFKA_RESP_ERR_INVALID_PARTITIONS:
    case RD_KAFKA_RESP_ERR_INVALID_REQUEST:
    case RD_KAFKA_RESP_ERR_UNSUPPORTED_VERSION:
    case RD_KAFKA_RESP_ERR__UNSUPPORTED_FEATURE:
        return true;
    default:
        return false;
    }
}

static rd_kafka_resp_err_t create_topic(struct target_admin *admin)
{
    const struct target_check *check = &admin->check;
    char text[TARGET_TEXT_SIZE];
    rd_kafka_NewTopic_t *topic = rd_kafka_NewTopic_new(
        check->topic, (int)check->source.values[TARGET_PARTITIONS], -1, text, sizeof(text));
    if (!topic)
        return RD_KAFKA_RESP_ERR_INVALID_PARTITIONS;
    target_settings_format(&check->source, TARGET_POLICY, text);
    rd_kafka_NewTopic_set_config(topic, target_setting_names[TARGET_POLICY], text);
    rd_kafka_AdminOptions_t *options = new_options(admin);
    rd_kafka_CreateTopics(admin->client, &topic, 1, options, admin->queue);
    rd_kafka_NewTopic_destroy(topic);
    rd_kafka_event_t *event;
    rd_kafka_resp_err_t error = await(admin, options, &event);
    if (!error) {
        size_t count;
        const rd_kafka_topic_result_t **results =
            rd_kafka_CreateTopics_result_topics(event, &count);
        error = count == 1 && results[0] ? rd_kafka_topic_result_error(results[0])
                                         : RD_KAFKA_RESP_ERR__BAD_MSG;
    }
    rd_kafka_event_destroy(event);
    return error;
}

static rd_kafka_resp_err_t error_of(const rd_kafka_ConfigResource_t **results, size_t count)
{
    return count == 1 && results[0] ? rd_kafka_ConfigResource_error(results[0])
                                    : RD_KAFKA_RESP_ERR__BAD_MSG;
}

// Gives the settings in `raised` their source's values. AlterConfigs resets what it omits, so the
// request repeats the topic's own settings. librdkafka has the incremental request only since 2.2.
static rd_kafka_resp_err_t alter_topic(struct target_admin *admin, uint32_t raised,
                                       const rd_kafka_ConfigEntry_t **entries, size_t count)
{
    struct target_check *check = &admin->check;
    rd_kafka_ConfigResource_t *topic =
        rd_kafka_ConfigResource_new(RD_KAFKA_RESOURCE_TOPIC, check->topic);
    uint32_t written = raised | TARGET_BIT(TARGET_POLICY);
    for (size_t i = 0; i < count; i++) {
        const char *name = rd_kafka_ConfigEntry_name(entries[i]);
        const char *value = rd_kafka_ConfigEntry_value(entries[i]);
        bool is_kept = value && rd_kafka_ConfigEntry_source(entries[i]) ==
                                    RD_KAFKA_CONFIG_SOURCE_DYNAMIC_TOPIC_CONFIG;
        for (enum target_setting k = 0; k < TARGET_SETTINGS; k++)
            is_kept &= !(written & TARGET_BIT(k)) || strcmp(name, target_setting_names[k]) != 0;
        if (is_kept)
            rd_kafka_ConfigResource_set_config(topic, name, value);
    }
    struct target_settings altered = check->target;
    for (enum target_setting k = 0; k < TARGET_SETTINGS; k++) {
        char text[TARGET_TEXT_SIZE];
        if (raised & TARGET_BIT(k))
            altered.values[k] = check->source.values[k];
        target_settings_format(&altered, k, text);
        if (written & TARGET_BIT(k))
            rd_kafka_ConfigResource_set_config(topic, target_setting_names[k], text);
    }
    rd_kafka_AdminOptions_t *options = new_options(admin);
    rd_kafka_AlterConfigs(admin->client, &topic, 1, options, admin->queue);
    rd_kafka_ConfigResource_destroy(topic);
    rd_kafka_event_t *event;
    rd_kafka_resp_err_t error = await(admin, options, &event);
    if (!error) {
        const rd_kafka_ConfigResource_t **results =
            rd_kafka_AlterConfigs_result_resources(event, &count);
        error = error_of(results, count);
    }
    rd_kafka_event_destroy(event);
    if (!error)
        check->target = altered;
    return error;
}

static void warn_refused(const char *message, const char *topic, rd_kafka_resp_err_t error)
{
    static struct log_limit limit = LOG_LIMIT(5, 60ULL * NANOSECONDS_PER_SECOND);
    log_limited(&limit, LOG_WARNING, message, LOG_STRING("topic", topic),
                LOG_STRING("error", rd_kafka_err2str(error)),
                LOG_STRING("remedy", "do that in the target, or grant the right"));
}

// Returns an error only if another attempt may succeed.
static rd_kafka_resp_err_t raise_limits(struct target_admin *admin,
                                        const rd_kafka_ConfigEntry_t **entries, size_t count)
{
    uint32_t raised = target_settings_compare(&admin->check.source, &admin->check.target) &
                      ~(TARGET_BIT(TARGET_PARTITIONS) | TARGET_BIT(TARGET_POLICY));
    rd_kafka_resp_err_t error = raised ? alter_topic(admin, raised, entries, count) : 0;
    // Many targets cap the size of a batch. Such caps must not keep the retention from being
    // raised.
    if (is_refusal(error) && (raised & TARGET_REFUSING) && (raised & ~TARGET_REFUSING))
        error = alter_topic(admin, raised & ~TARGET_REFUSING, entries, count);
    if (!is_refusal(error))
        return error;
    warn_refused("the forwarder cannot raise the limits of a new topic", admin->check.topic, error);
    return RD_KAFKA_RESP_ERR_NO_ERROR;
}

// Reads the topic's settings, and raises those of a new one.
static rd_kafka_resp_err_t describe_topic(struct target_admin *admin)
{
    struct target_check *check = &admin->check;
    rd_kafka_ConfigResource_t *topic =
        rd_kafka_ConfigResource_new(RD_KAFKA_RESOURCE_TOPIC, check->topic);
    rd_kafka_AdminOptions_t *options = new_options(admin);
    rd_kafka_DescribeConfigs(admin->client, &topic, 1, options, admin->queue);
    rd_kafka_ConfigResource_destroy(topic);
    rd_kafka_event_t *event;
    rd_kafka_resp_err_t error = await(admin, options, &event);
    size_t count = 0;
    const rd_kafka_ConfigResource_t **results =
        error ? NULL : rd_kafka_DescribeConfigs_result_resources(event, &count);
    if (!error && !(error = error_of(results, count))) {
        const rd_kafka_ConfigEntry_t **entries =
            rd_kafka_ConfigResource_configs(results[0], &count);
        for (size_t i = 0; i < count; i++)
            if (rd_kafka_ConfigEntry_value(entries[i]))
                target_settings_parse(&check->target, rd_kafka_ConfigEntry_name(entries[i]),
                                      rd_kafka_ConfigEntry_value(entries[i]));
        if (check->must_raise)
            error = raise_limits(admin, entries, count);
    }
    rd_kafka_event_destroy(event);
    return error;
}

static enum check_result check_topic(struct target_admin *admin)
{
    struct target_check *check = &admin->check;
    rd_kafka_resp_err_t error = RD_KAFKA_RESP_ERR_NO_ERROR;
    if ((!admin->client && !open_client(admin)) || !find_topic(admin, &error))
        return CHECK_UNDECIDED;
    if (error == RD_KAFKA_RESP_ERR_UNKNOWN_TOPIC_OR_PART) {
        if (!check->creates)
            return CHECK_ABSENT;
        error = create_topic(admin);
        if (is_refusal(error)) {
            warn_refused("the forwarder cannot create a topic", check->topic, error);
            check->must_raise = false;
            return CHECK_ABSENT;
        }
        // A request without a response, which has a negative error, may have taken effect.
        check->must_raise |= error <= 0 || error == RD_KAFKA_RESP_ERR_REQUEST_TIMED_OUT;
        if (error && error != RD_KAFKA_RESP_ERR_TOPIC_ALREADY_EXISTS) {
            (void)snprintf(check->error, sizeof(check->error), "CreateTopics: %s",
                           rd_kafka_err2str(error));
            return CHECK_UNDECIDED;
        }
    }
    error = describe_topic(admin);
    check->must_raise &= error && !is_refusal(error);
    if (!error)
        return CHECK_DESCRIBED;
    // A broker of a Kafka cluster learns of a new topic a moment after its creation.
    if (!check->must_raise || error != RD_KAFKA_RESP_ERR_UNKNOWN_TOPIC_OR_PART)
        (void)snprintf(check->error, sizeof(check->error), "%s: %s",
                       check->must_raise ? "raising its limits" : "DescribeConfigs",
                       rd_kafka_err2str(error));
    return check->must_raise ? CHECK_UNDECIDED : CHECK_OPAQUE;
}

static void await_work(struct target_admin *admin)
{
    struct timespec until;
    clock_gettime(CLOCK_MONOTONIC, &until);
    until.tv_sec += IDLE_S;
    if (sem_clockwait(&admin->work, CLOCK_MONOTONIC, &until) == 0)
        return;
    close_client(admin);
    while (sem_wait(&admin->work) != 0)
        ;
}

static void *run(void *argument)
{
    struct target_admin *admin = argument;
    pthread_setname_np(pthread_self(), "weir-topics");
    for (await_work(admin); !admin->stop; await_work(admin)) {
        admin->check.target = target_settings_lossless();
        admin->check.result = check_topic(admin);
        if (admin->stop) {
            admin->check.result = CHECK_UNDECIDED;
            admin->check.error[0] = '\0';
        }
        admin->has_ended = true;
        admin->wake(admin->context);
    }
    close_client(admin);
    return NULL;
}

struct target_admin *target_admin_create(const rd_kafka_conf_t *conf, void (*wake)(void *context),
                                         void *context)
{
    struct target_admin *admin = malloc(sizeof(*admin));
    if (!admin)
        return NULL;
    *admin = (struct target_admin){
        .conf = conf, .wake = wake, .context = context, .timeout_ms = TIMEOUT_MIN_MS};
    sem_init(&admin->work, 0, 0);
    if (thread_start(&admin->thread, run, admin))
        return admin;
    free(admin);
    return NULL;
}

void target_admin_stop(struct target_admin *admin)
{
    admin->stop = true;
    sem_post(&admin->work);
}

void target_admin_join(struct target_admin *admin)
{
    pthread_join(admin->thread, NULL);
}

void target_admin_destroy(struct target_admin *admin)
{
    free(admin);
}

void target_admin_submit(struct target_admin *admin, const struct target_check *check)
{
    admin->check = *check;
    sem_post(&admin->work);
}

const struct target_check *target_admin_collect(struct target_admin *admin)
{
    return atomic_exchange(&admin->has_ended, false) ? &admin->check : NULL;
}
