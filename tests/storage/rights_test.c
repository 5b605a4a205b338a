// Every API of the broker against every right, and the quotas.
#include <stdio.h>

#include "tests/storage/broker_rig.h"
#include "tests/test.h"

#define SECOND_NS UINT64_C(1000000000)

static uint64_t refusals[AUTH_REFUSALS];
static struct config_log_user user;
static struct principal principal;
static char *everything[] = {"*"};
static const int32_t first = 0;

static struct broker_rig *log_in(void **state, struct config_log_user settings)
{
    struct broker_rig *rig = *state;
    user = settings;
    principal = (struct principal){.user = &user, .refusals = refusals};
    memset(refusals, 0, sizeof(refusals));
    rig->principal = &principal;
    return rig;
}

static const struct kafka_produce_response *produce(struct broker_rig *rig, struct span topic,
                                                    size_t size)
{
    static const uint8_t zeros[4096];
    const struct record record = {.timestamp_ms = RIG_NOW_MS, .value = span_of(zeros, size)};
    return ASK(PRODUCE, produce, 9, .acks = -1,
               .topics = ONE(produce_request_topic, topic,
                             ONE(produce_request_partition,
                                 .records = small_log_batch(&rig->log, record, COMPRESSION_NONE))));
}

static const struct kafka_fetch_response *fetch(struct broker_rig *rig, int16_t version,
                                                struct span topic, struct kafka_uuid id)
{
    return ASK(FETCH, fetch, version, .max_bytes = 1 << 20,
               .topics = ONE(fetch_request_topic, topic, id,
                             ONE(fetch_request_partition, .max_bytes = 1 << 20)));
}

// Returns the error of an API that names a topic and a group.
static int16_t ask_about_offsets(struct broker_rig *rig, enum kafka_api api, struct span topic,
                                 struct span group)
{
    const struct kafka_offset_delete_response *deleted;
    switch (api) {
    case KAFKA_OFFSET_COMMIT:
        return ASK(OFFSET_COMMIT, offset_commit, 8, group, -1,
                   .topics = ONE(offset_commit_topic, topic,
                                 ONE(offset_commit_partition, .committed_offset = 7)))
            ->PARTITION->error_code;
    case KAFKA_OFFSET_FETCH:
        return ASK(OFFSET_FETCH, offset_fetch, 1, .group_id = group,
                   .topics = ONE(offset_fetch_request_topic, topic, {&first, 1}))
            ->PARTITION->error_code;
    default:
        deleted = ASK(OFFSET_DELETE, offset_delete, 0, group,
                      ONE(offset_delete_topic, topic, {&first, 1}));
        return deleted->error_code ? deleted->error_code : deleted->PARTITION->error_code;
    }
}

static int16_t ask_about_topic(struct broker_rig *rig, enum kafka_api api, struct span name)
{
    switch (api) {
    case KAFKA_PRODUCE:
        return produce(rig, name, 1)->PARTITION->error_code;
    case KAFKA_FETCH:
        return fetch(rig, 12, name, (struct kafka_uuid){{0}})->PARTITION->error_code;
    case KAFKA_LIST_OFFSETS:
        return ASK(LIST_OFFSETS, list_offsets, 7,
                   .topics = ONE(list_offsets_request_topic, name,
                                 ONE(list_offsets_request_partition, .timestamp = -1)))
            ->PARTITION->error_code;
    case KAFKA_METADATA:
        return ASK(METADATA, metadata, 12, .topics = ONE(metadata_request_topic, .name = name))
            ->topics.items->error_code;
    case KAFKA_OFFSET_FOR_LEADER_EPOCH:
        return ASK(OFFSET_FOR_LEADER_EPOCH, offset_for_leader_epoch, 4,
                   .topics = ONE(epoch_request_topic, name, ONE(epoch_request_partition, 0)))
            ->PARTITION->error_code;
    case KAFKA_DESCRIBE_CONFIGS:
        return ASK(DESCRIBE_CONFIGS, describe_configs, 4,
                   .resources = ONE(describe_configs_resource, 2, .resource_name = name))
            ->results.items->error_code;
    case KAFKA_CREATE_TOPICS:
        return ASK(CREATE_TOPICS, create_topics, 7, .validate_only = true,
                   .topics = ONE(creatable_topic, name, 1, .replication_factor = 1))
            ->topics.items->error_code;
    case KAFKA_CREATE_PARTITIONS:
        return ASK(CREATE_PARTITIONS, create_partitions, 3,
                   .topics = ONE(create_partitions_topic, name, .count = 2))
            ->results.items->error_code;
    case KAFKA_ALTER_CONFIGS:
        return ASK(ALTER_CONFIGS, alter_configs, 2,
                   .resources = ONE(alter_configs_resource, 2, .resource_name = name))
            ->results.items->error_code;
    case KAFKA_INCREMENTAL_ALTER_CONFIGS:
        return ASK(INCREMENTAL_ALTER_CONFIGS, incremental_alter_configs, 1,
                   .resources = ONE(incremental_configs_resource, 2, .resource_name = name))
            ->results.items->error_code;
    case KAFKA_DESCRIBE_PRODUCERS:
        return ASK(DESCRIBE_PRODUCERS, describe_producers, 0,
                   ONE(transaction_topic, name, {&(int32_t){0}, 1}))
            ->PARTITION->error_code;
    case KAFKA_DELETE_RECORDS:
        return ASK(DELETE_RECORDS, delete_records, 2,
                   .topics = ONE(delete_records_topic, name, ONE(delete_records_partition, 0)))
            ->PARTITION->error_code;
    case KAFKA_DELETE_TOPICS:
        return ASK(DELETE_TOPICS, delete_topics, 5, .topic_names = {&name, 1})
            ->topics.items->error_code;
    default:
        return ask_about_offsets(rig, api, name, span_of_string("t"));
    }
}

static int16_t ask_about_group(struct broker_rig *rig, enum kafka_api api, struct span id)
{
    switch (api) {
    case KAFKA_FIND_COORDINATOR:
        return ASK(FIND_COORDINATOR, find_coordinator, 3, .key = id)->error_code;
    case KAFKA_JOIN_GROUP:
        return ASK(JOIN_GROUP, join_group, 9, .group_id = id)->error_code;
    case KAFKA_SYNC_GROUP:
        return ASK(SYNC_GROUP, sync_group, 5, .group_id = id)->error_code;
    case KAFKA_HEARTBEAT:
        return ASK(HEARTBEAT, heartbeat, 4, .group_id = id)->error_code;
    case KAFKA_LEAVE_GROUP:
        return ASK(LEAVE_GROUP, leave_group, 5, .group_id = id)->error_code;
    case KAFKA_DESCRIBE_GROUPS:
        return ASK(DESCRIBE_GROUPS, describe_groups, 5, .groups = {&id, 1})
            ->groups.items->error_code;
    case KAFKA_DELETE_GROUPS:
        return ASK(DELETE_GROUPS, delete_groups, 2, {&id, 1})->results.items->error_code;
    default:
        return ask_about_offsets(rig, api, span_of_string("t"), id);
    }
}

// The rights that suffice, by their initials. What deletes comes last.
static const struct {
    enum kafka_api api;
    const char *on_topic, *on_group;
} needs[] = {
    {KAFKA_PRODUCE, "wa", NULL},
    {KAFKA_FETCH, "ra", NULL},
    {KAFKA_DESCRIBE_PRODUCERS, "ra", NULL},
    {KAFKA_LIST_OFFSETS, "drwa", NULL},
    {KAFKA_METADATA, "drwa", NULL},
    {KAFKA_OFFSET_FOR_LEADER_EPOCH, "drwa", NULL},
    {KAFKA_DESCRIBE_CONFIGS, "drwa", NULL},
    {KAFKA_OFFSET_COMMIT, "ra", "ra"},
    {KAFKA_OFFSET_FETCH, "drwa", "dra"},
    {KAFKA_OFFSET_DELETE, "ra", "a"},
    {KAFKA_FIND_COORDINATOR, NULL, "dra"},
    {KAFKA_JOIN_GROUP, NULL, "ra"},
    {KAFKA_SYNC_GROUP, NULL, "ra"},
    {KAFKA_HEARTBEAT, NULL, "ra"},
    {KAFKA_LEAVE_GROUP, NULL, "ra"},
    {KAFKA_DESCRIBE_GROUPS, NULL, "dra"},
    {KAFKA_CREATE_TOPICS, "a", NULL},
    {KAFKA_CREATE_PARTITIONS, "a", NULL},
    {KAFKA_ALTER_CONFIGS, "a", NULL},
    {KAFKA_INCREMENTAL_ALTER_CONFIGS, "a", NULL},
    {KAFKA_DELETE_RECORDS, "a", NULL},
    {KAFKA_DELETE_GROUPS, NULL, "a"},
    {KAFKA_DELETE_TOPICS, "a", NULL},
    // Tested below:
    {KAFKA_LIST_GROUPS, NULL, NULL},
    {KAFKA_INIT_PRODUCER_ID, NULL, NULL},
    {KAFKA_DESCRIBE_LOG_DIRS, NULL, NULL},
    {KAFKA_DESCRIBE_ACLS, NULL, NULL},
    // Tested in transactions_test.c:
    {KAFKA_ADD_PARTITIONS_TO_TXN, NULL, NULL},
    {KAFKA_ADD_OFFSETS_TO_TXN, NULL, NULL},
    {KAFKA_END_TXN, NULL, NULL},
    {KAFKA_TXN_OFFSET_COMMIT, NULL, NULL},
    {KAFKA_DESCRIBE_TRANSACTIONS, NULL, NULL},
    {KAFKA_LIST_TRANSACTIONS, NULL, NULL},
    // Need no right:
    {KAFKA_API_VERSIONS, NULL, NULL},
    {KAFKA_DESCRIBE_CLUSTER, NULL, NULL},
    {KAFKA_SASL_HANDSHAKE, NULL, NULL},
    {KAFKA_SASL_AUTHENTICATE, NULL, NULL},
};
#define API_KEY(key, ...) key,
_Static_assert(sizeof((char[]){KAFKA_API_LIST(API_KEY)}) == COUNT_OF(needs),
               "a new API needs a check of rights, and a row here");

static struct config_log_rights only(char right, char **patterns)
{
    return (struct config_log_rights){patterns,     patterns,     patterns, right == 'r',
                                      right == 'w', right == 'a', patterns, right == 'd'};
}

// "t" and "t2" match the pattern, and "t" exists. A refusal is the same for both.
static void check_api(void **state, enum kafka_api api, bool of_group, const char *sufficient)
{
    static char *prefix[] = {"t*"};
    for (const char *right = of_group ? "-dra" : "-drwa"; *right; right++)
        for (const char *const *name = (const char *[]){"other", "t2", "t", NULL}; *name; name++) {
            struct config_log_rights tested = only(*right, prefix), all = only('a', everything);
            struct broker_rig *rig =
                log_in(state, (struct config_log_user){.topics = of_group ? all : tested,
                                                       .groups = of_group ? tested : all});
            int16_t error =
                (of_group ? ask_about_group : ask_about_topic)(rig, api, span_of_string(*name));
            bool denied = !strchr(sufficient, *right) || **name != 't';
            int16_t refusal = of_group ? KAFKA_ERROR_GROUP_AUTHORIZATION_FAILED
                                       : KAFKA_ERROR_TOPIC_AUTHORIZATION_FAILED;
            if ((error == refusal) != denied)
                fail_msg("%s of %s with right %c: error %d", kafka_api_name(api), *name, *right,
                         error);
            assert_int_equal(refusals[of_group ? AUTH_GROUP : AUTH_TOPIC], denied);
        }
}

static void each_api_needs_its_right(void **state)
{
    for (size_t i = 0; i < COUNT_OF(needs); i++) {
        if (needs[i].on_topic)
            check_api(state, needs[i].api, false, needs[i].on_topic);
        if (needs[i].on_group)
            check_api(state, needs[i].api, true, needs[i].on_group);
    }
}

static void a_refused_request_changes_nothing(void **state)
{
    const struct span t = span_of_string("t"), g = span_of_string("g"),
                      fresh = span_of_string("fresh");
    struct broker_rig *rig = log_in(state, (struct config_log_user){.name = "nobody"});
    produce(rig, t, 1);
    ask_about_topic(rig, KAFKA_DELETE_TOPICS, t);
    ask_about_offsets(rig, KAFKA_OFFSET_COMMIT, t, g);
    user.groups = only('r', everything);
    ask_about_offsets(rig, KAFKA_OFFSET_COMMIT, t, g);
    assert_int_equal(broker_figures(rig->broker).groups, 0);
    assert_int_equal(partition_offsets(partitions_find(rig->log.store->partitions, t, 0)).next, 0);
    for (const char *right = "wa"; *right; right++) {
        user.topics = only(*right, everything);
        int16_t error = ASK(METADATA, metadata, 12, .allow_auto_topic_creation = true,
                            .topics = ONE(metadata_request_topic, .name = fresh))
                            ->topics.items->error_code;
        assert_int_equal(error, *right == 'a' ? 0 : KAFKA_ERROR_TOPIC_AUTHORIZATION_FAILED);
        assert_int_equal(partitions_find_topic(rig->log.store->partitions, fresh) != NULL,
                         *right == 'a');
    }
}

static void lists_show_only_what_the_user_has_a_right_on(void **state)
{
    static char *exact[] = {"t"};
    struct broker_rig *rig = *state;
    const struct span t = span_of_string("t"), t2 = span_of_string("t2");
    rig_create(rig, "t2", 1, "");
    assert_int_equal(ask_about_offsets(rig, KAFKA_OFFSET_COMMIT, t, t), 0);
    assert_int_equal(ask_about_offsets(rig, KAFKA_OFFSET_COMMIT, t2, t), 0);
    assert_int_equal(ask_about_offsets(rig, KAFKA_OFFSET_COMMIT, t, t2), 0);
    log_in(state, (struct config_log_user){.topics = only('r', exact), .groups = only('r', exact)});
    const struct kafka_metadata_response *topics =
        ASK(METADATA, metadata, 12, .include_topic_authorized_operations = true);
    assert_int_equal(topics->topics.count, 1);
    assert_true(span_equal(topics->topics.items->name, t));
    assert_int_equal(topics->topics.items->authorized_operations, 0x508); // read, describe twice
    assert_int_equal(ASK(LIST_GROUPS, list_groups, 5, .states_filter = {NULL, 0})->groups.count, 1);
    const struct kafka_offset_fetch_request_group both[] = {{.group_id = t}, {.group_id = t2}};
    const struct kafka_offset_fetch_response_group *groups =
        ASK(OFFSET_FETCH, offset_fetch, 8, .groups = {both, 2})->groups.items;
    assert_int_equal(groups[0].topics.count, 1);
    assert_int_equal(groups[0].PARTITION->committed_offset, 7);
    assert_int_equal(groups[1].error_code, KAFKA_ERROR_GROUP_AUTHORIZATION_FAILED);
    assert_int_equal(groups[1].topics.count, 0);
    const struct kafka_coordinator *found =
        ASK(FIND_COORDINATOR, find_coordinator, 4, .coordinator_keys = {(struct span[]){t, t2}, 2})
            ->coordinators.items;
    assert_int_equal(found[0].node_id, RIG_NODE);
    assert_int_equal(found[1].error_code, KAFKA_ERROR_GROUP_AUTHORIZATION_FAILED);
}

static void a_topic_id_gives_neither_rights_nor_the_name(void **state)
{
    const struct kafka_uuid id = rig_create(*state, "secret", 1, "")->topic_id;
    struct broker_rig *rig = log_in(state, (struct config_log_user){.name = "nobody"});
    assert_int_equal(fetch(rig, 13, span_of_string(NULL), id)->PARTITION->error_code,
                     KAFKA_ERROR_TOPIC_AUTHORIZATION_FAILED);
    const struct kafka_metadata_topic *described =
        ASK(METADATA, metadata, 12, .topics = ONE(metadata_request_topic, .topic_id = id))
            ->topics.items;
    assert_int_equal(described->error_code, KAFKA_ERROR_TOPIC_AUTHORIZATION_FAILED);
    assert_null(described->name.data);
    const struct kafka_deleted_topic *deleted =
        ASK(DELETE_TOPICS, delete_topics, 6, .topics = ONE(deletable_topic, .topic_id = id))
            ->topics.items;
    assert_int_equal(deleted->error_code, KAFKA_ERROR_TOPIC_AUTHORIZATION_FAILED);
    assert_null(deleted->name.data);
}

static void the_broker_and_the_offsets_topic_need_rights_on_everything(void **state)
{
    static char *prefix[] = {"t*"};
    const int16_t denied = KAFKA_ERROR_CLUSTER_AUTHORIZATION_FAILED;
    struct broker_rig *rig =
        log_in(state, (struct config_log_user){.topics = only('r', everything)});
    assert_int_equal(ASK(INIT_PRODUCER_ID, init_producer_id, 4, .producer_id = -1)->error_code,
                     denied);
    assert_int_equal(ask_about_topic(rig, KAFKA_FETCH, span_of_string(STORE_OFFSETS_TOPIC)),
                     KAFKA_ERROR_TOPIC_AUTHORIZATION_FAILED);
    user.groups = only('r', everything);
    assert_int_equal(ask_about_topic(rig, KAFKA_FETCH, span_of_string(STORE_OFFSETS_TOPIC)),
                     KAFKA_ERROR_UNKNOWN_TOPIC_OR_PARTITION);
    for (int all = 0; all <= 1; all++) {
        user.topics = only('a', all ? everything : prefix);
        assert_int_equal(ASK(INIT_PRODUCER_ID, init_producer_id, 4, .producer_id = -1)->error_code,
                         0);
        assert_int_equal(ASK(DESCRIBE_LOG_DIRS, describe_log_dirs, 4, {NULL, 0})->error_code,
                         all ? 0 : denied);
        assert_int_equal(ASK(DESCRIBE_CONFIGS, describe_configs, 4,
                             .resources = ONE(describe_configs_resource, 4,
                                              .resource_name = span_of_string("1")))
                             ->results.items->error_code,
                         all ? 0 : denied);
    }
    assert_int_equal(refusals[AUTH_CLUSTER], 3);
}

// Lists each resource as "type/pattern/name", and then its ACLs as ",user:operation".
static const char *acls_text(const struct kafka_describe_acls_response *response)
{
    static char text[512];
    FILE *out = fmemopen(memset(text, 0, sizeof(text)), sizeof(text), "w");
    assert_int_equal(response->error_code, KAFKA_ERROR_NONE);
    for (uint32_t i = 0; i < response->resources.count; i++) {
        const struct kafka_acl_resource *item = &response->resources.items[i];
        fprintf(out, "%s%d/%d/%.*s", i ? " " : "", item->resource_type, item->pattern_type,
                (int)item->resource_name.size, (const char *)item->resource_name.data);
        for (const struct kafka_acl *acl = item->acls.items;
             acl < item->acls.items + item->acls.count; acl++)
            fprintf(out, ",%.*s:%d", (int)acl->principal.size - 5,
                    (const char *)acl->principal.data + 5, acl->operation);
    }
    fclose(out);
    return text;
}

static void acls_show_the_configured_rights(void **state)
{
    static char *exact[] = {"t1"}, *prefix[] = {"t*"};
    const struct config_log_user users[] = {
        {"a", .topics = only('w', prefix), .groups = only('a', exact)},
        {"anonymous", .topics = only('d', everything)},
        {"b", .topics = only('r', exact), .groups = only('r', exact)}};
    static const struct {
        int8_t type, pattern, operation, permission;
        const char *name, *principal, *host, *expected;
    } cases[] = {
        {1, 1, 1, 1, .expected = "2/3/*,ANONYMOUS:8 2/3/t1,b:3 2/4/t,a:4 3/3/t1,a:2,b:3"},
        {2, 2, 1, 3, "t2", .expected = "2/3/*,ANONYMOUS:8 2/4/t,a:4"},
        {2, 2, 1, 3, "", .expected = "2/3/*,ANONYMOUS:8"},
        {2, 1, 1, 1, "t", .expected = "2/4/t,a:4"},
        {2, 3, 1, 1, "t", .expected = ""},
        {1, 4, 1, 1, .expected = "2/4/t,a:4"},
        {3, 1, 3, 1, .expected = "3/3/t1,b:3"},
        {1, 1, 1, 1, NULL, "User:a", "*", "2/4/t,a:4 3/3/t1,a:2"},
        {1, 1, 1, 1, .host = "192.0.2.1", .expected = ""},
        {1, 1, 1, 2, .expected = ""},
    };
    struct broker_rig *rig = *state;
#define ALL .resource_type = 1, .pattern_type = 1, .operation = 1, .permission_type = 1
    assert_int_equal(ASK(DESCRIBE_ACLS, describe_acls, 3, ALL)->error_code,
                     KAFKA_ERROR_SECURITY_DISABLED);
    broker_set_policy(rig->broker, (struct broker_policy){.users = users, .user_count = 3});
    for (size_t i = 0; i < COUNT_OF(cases); i++)
        assert_string_equal(
            acls_text(ASK(DESCRIBE_ACLS, describe_acls, 3, cases[i].type,
                          span_of_string(cases[i].name), cases[i].pattern,
                          span_of_string(cases[i].principal), span_of_string(cases[i].host),
                          cases[i].operation, cases[i].permission)),
            cases[i].expected);
    assert_int_equal(ASK(DESCRIBE_ACLS, describe_acls, 3, .resource_type = 1)->error_code,
                     KAFKA_ERROR_INVALID_REQUEST);
    log_in(state, users[1]);
    const struct kafka_describe_acls_response *denied = ASK(DESCRIBE_ACLS, describe_acls, 3, ALL);
    assert_int_equal(denied->error_code, KAFKA_ERROR_CLUSTER_AUTHORIZATION_FAILED);
    assert_int_equal(denied->resources.count, 0);
}

static void responses_say_how_long_to_pause(void **state)
{
    const struct span t = span_of_string("t");
    struct broker_rig *rig = log_in(state, (struct config_log_user){.topics = only('a', everything),
                                                                    .produce_rate_bytes = 5000,
                                                                    .fetch_rate_bytes = 2000});
    rig->now_ns = 100 * SECOND_NS;
    assert_int_equal(produce(rig, t, 4000)->throttle_time_ms, 0);
    assert_in_range(produce(rig, t, 4000)->throttle_time_ms, 600, 640);
    // The response has only one of the two batches: that is more than a second's worth already.
    assert_in_range(fetch(rig, 12, t, (struct kafka_uuid){{0}})->throttle_time_ms, 1000, 1050);
    rig->now_ns += 2 * SECOND_NS;
    assert_int_equal(produce(rig, t, 4000)->throttle_time_ms, 0);
}

static void a_fetch_far_over_the_quota_gets_no_records(void **state)
{
    const struct span t = span_of_string("t");
    const struct kafka_uuid no_id = {{0}};
    struct broker_rig *rig = log_in(
        state, (struct config_log_user){.topics = only('a', everything), .fetch_rate_bytes = 500});
    rig->now_ns = 100 * SECOND_NS;
    produce(rig, t, 4000);
    int32_t pause_ms = fetch(rig, 12, t, no_id)->throttle_time_ms;
    assert_in_range(pause_ms, 7000, 7300);
    const struct kafka_fetch_response *response = fetch(rig, 12, t, no_id);
    assert_int_equal(response->topics.count, 0);
    assert_in_range(response->throttle_time_ms, pause_ms - 100, pause_ms);
    rig->now_ns += (uint64_t)pause_ms * (SECOND_NS / 1000);
    assert_int_equal(fetch(rig, 12, t, no_id)->topics.count, 1);
}

static void consumers_divide_the_fetch_quota(void **state)
{
    const uint64_t now_ns = 100 * SECOND_NS;
    log_in(state, (struct config_log_user){.fetch_rate_bytes = 10000});
    principal.consumers = 50;
    assert_int_equal(principal_fetch_allowance(&principal, now_ns), 10000);
    principal_charge(&principal, QUOTA_FETCH, 7000, now_ns);
    assert_int_equal(principal_fetch_allowance(&principal, now_ns), 3000);
    principal_charge(&principal, QUOTA_FETCH, 7000, now_ns);
    assert_int_equal(principal_fetch_allowance(&principal, now_ns), 200);
}

static void a_debt_follows_a_new_quota(void **state)
{
    const uint64_t now_ns = 100 * SECOND_NS;
    const struct config_log_user faster = {.produce_rate_bytes = 10000};
    log_in(state, (struct config_log_user){.produce_rate_bytes = 1000});
    assert_int_equal(principal_charge(&principal, QUOTA_PRODUCE, 11000, now_ns), 10000);
    assert_int_equal(principal_charge(&principal, QUOTA_FETCH, 11000, now_ns), 0);
    principal_update(&principal, &faster, now_ns);
    assert_int_equal(principal_charge(&principal, QUOTA_PRODUCE, 0, now_ns), 1000);
    principal_update(&principal, NULL, now_ns);
    assert_int_equal(principal.paid_until_ns[QUOTA_PRODUCE], 0);
    assert_false(
        principal_may(&principal, CONFIG_RIGHT_DESCRIBE, CONFIG_TOPIC, span_of_string("t")));
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, rig_setup, rig_teardown)
    const struct CMUnitTest tests[] = {
        TEST(each_api_needs_its_right),
        TEST(a_refused_request_changes_nothing),
        TEST(lists_show_only_what_the_user_has_a_right_on),
        TEST(a_topic_id_gives_neither_rights_nor_the_name),
        TEST(the_broker_and_the_offsets_topic_need_rights_on_everything),
        TEST(acls_show_the_configured_rights),
        TEST(responses_say_how_long_to_pause),
        TEST(a_fetch_far_over_the_quota_gets_no_records),
        TEST(consumers_divide_the_fetch_quota),
        TEST(a_debt_follows_a_new_quota),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
