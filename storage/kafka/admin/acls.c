// DescribeAcls: shows the rights of log.users as Kafka's ACLs. Filters match as in Kafka's
// ResourcePatternFilter and AccessControlEntryFilter.
#include <stdlib.h>

#include "storage/kafka/admin/admin.h"

// Kafka's ResourceType, PatternType, AclOperation and AclPermissionType. 0 is UNKNOWN in each.
#define ANY                1
#define RESOURCE_TOPIC     2
#define RESOURCE_GROUP     3
#define PATTERN_MATCH      2
#define PATTERN_LITERAL    3
#define PATTERN_PREFIXED   4
#define OPERATION_ALL      2
#define OPERATION_READ     3
#define OPERATION_WRITE    4
#define OPERATION_DESCRIBE 8
#define PERMISSION_ALLOW   3

struct binding {
    struct kafka_acl_resource resource; // without ACLs
    struct kafka_acl acl;
};

struct search {
    const struct kafka_describe_acls_request *filter;
    struct span principal;    // of the current user
    struct binding *bindings; // NULL: they are only counted
    uint32_t count;
};

static bool code_matches(int8_t filter, int8_t code)
{
    return filter == ANY || filter == code;
}

static bool text_matches(struct span filter, struct span text)
{
    return !filter.data || span_equal(filter, text);
}

static bool resource_matches(const struct kafka_describe_acls_request *filter,
                             const struct kafka_acl_resource *resource)
{
    struct span wanted = filter->resource_name, name = resource->resource_name;
    if (!code_matches(filter->resource_type, resource->resource_type))
        return false;
    if (filter->pattern_type != PATTERN_MATCH)
        return code_matches(filter->pattern_type, resource->pattern_type) &&
               text_matches(wanted, name);
    // MATCH selects the patterns that apply to a name.
    if (resource->pattern_type == PATTERN_PREFIXED && wanted.size > name.size)
        wanted.size = name.size;
    return text_matches(wanted, name) || span_equal(name, span_of_string("*"));
}

static void add_patterns(struct search *search, int8_t type, int8_t operation,
                         char *const *patterns, uint32_t count)
{
    if (!code_matches(search->filter->operation, operation))
        return;
    for (uint32_t i = 0; i < count; i++) {
        struct span name = span_of_string(patterns[i]);
        bool is_prefix = name.size > 1 && name.data[name.size - 1] == '*';
        const struct binding binding = {
            .resource = {.resource_type = type,
                         .resource_name = span_of(name.data, name.size - is_prefix),
                         .pattern_type = is_prefix ? PATTERN_PREFIXED : PATTERN_LITERAL},
            .acl = {search->principal, span_of_string("*"), operation, PERMISSION_ALLOW}};
        if (!resource_matches(search->filter, &binding.resource))
            continue;
        if (search->bindings)
            search->bindings[search->count] = binding;
        search->count++;
    }
}

static void add_rights(struct search *search, int8_t type, const struct config_log_rights *rights)
{
    add_patterns(search, type, OPERATION_DESCRIBE, rights->describe, rights->describe_count);
    add_patterns(search, type, OPERATION_READ, rights->read, rights->read_count);
    add_patterns(search, type, OPERATION_WRITE, rights->write, rights->write_count);
    add_patterns(search, type, OPERATION_ALL, rights->admin, rights->admin_count);
}

static void add_users(struct search *search, const struct broker_policy *policy,
                      const struct span *principals)
{
    const struct kafka_describe_acls_request *filter = search->filter;
    search->count = 0;
    if (!code_matches(filter->permission_type, PERMISSION_ALLOW) ||
        !text_matches(filter->host, span_of_string("*")))
        return;
    for (uint32_t i = 0; i < policy->user_count; i++) {
        search->principal = principals[i];
        if (!text_matches(filter->principal, search->principal))
            continue;
        add_rights(search, RESOURCE_TOPIC, &policy->users[i].topics);
        add_rights(search, RESOURCE_GROUP, &policy->users[i].groups);
    }
}

// Returns Kafka's name for each user, or NULL without memory.
static struct span *name_principals(struct broker_exchange *exchange)
{
    const struct broker_policy *policy = &exchange->broker->policy;
    struct span *names = broker_take(exchange, policy->user_count * sizeof(*names));
    for (uint32_t i = 0; names && i < policy->user_count; i++) {
        const char *name = policy->users[i].name;
        names[i] = broker_message(exchange, "User:%s",
                                  strcmp(name, CONFIG_LOG_ANONYMOUS) == 0 ? "ANONYMOUS" : name);
        if (!names[i].data)
            return NULL;
    }
    return names;
}

static int compare_resources(const void *left, const void *right)
{
    const struct kafka_acl_resource *a = left, *b = right;
    if (a->resource_type != b->resource_type)
        return a->resource_type - b->resource_type;
    if (a->pattern_type != b->pattern_type)
        return a->pattern_type - b->pattern_type;
    return broker_compare_names(a->resource_name, b->resource_name);
}

// Lists each resource once, with all of its ACLs. Returns false without memory.
static bool describe(struct broker_exchange *exchange, struct kafka_describe_acls_response *answer)
{
    struct search search = {.filter = exchange->request.describe_acls};
    const struct span *principals = name_principals(exchange);
    if (!principals)
        return false;
    add_users(&search, &exchange->broker->policy, principals);
    struct kafka_acl_resource *resources = broker_array(exchange, acl_resource, search.count);
    struct kafka_acl *acls = broker_array(exchange, acl, search.count);
    search.bindings = broker_take(exchange, search.count * sizeof(*search.bindings));
    if (!resources || !acls || !search.bindings)
        return false;
    add_users(&search, &exchange->broker->policy, principals);
    qsort(search.bindings, search.count, sizeof(*search.bindings), compare_resources);
    uint32_t count = 0;
    for (uint32_t i = 0; i < search.count; i++) {
        if (count == 0 || compare_resources(&resources[count - 1], &search.bindings[i]) != 0) {
            resources[count] = search.bindings[i].resource;
            resources[count++].acls.items = &acls[i];
        }
        acls[i] = search.bindings[i].acl;
        resources[count - 1].acls.count++;
    }
    KAFKA_ARRAY_SET(answer->resources, resources, count);
    return true;
}

void broker_describe_acls(struct broker_exchange *exchange)
{
    const struct kafka_describe_acls_request *filter = exchange->request.describe_acls;
    struct kafka_describe_acls_response answer = kafka_describe_acls_response_default;
    answer.error_code = principal_check_cluster(exchange->principal);
    if (answer.error_code) {
        answer.error_message = span_of_string(BROKER_NOT_AUTHORIZED);
    } else if (exchange->broker->policy.user_count == 0) {
        answer.error_code = KAFKA_ERROR_SECURITY_DISABLED;
        answer.error_message = span_of_string("Without log.users, every client may do everything.");
    } else if (!filter->resource_type || !filter->pattern_type || !filter->operation ||
               !filter->permission_type) {
        answer.error_code = KAFKA_ERROR_INVALID_REQUEST;
        answer.error_message = span_of_string("The filter has an UNKNOWN element. Use ANY.");
    } else if (!describe(exchange, &answer)) {
        return broker_fail(exchange);
    }
    broker_answer(exchange, &answer, 0);
}
