#include "storage/kafka/request/principal.h"

#include <stdio.h>

#include "base/log.h"
#include "storage/kafka/request/response.h"

#define BURST_NS (1ull * NANOSECONDS_PER_SECOND) // of its quota that an idle user saves up

// Bits of AclOperation codes.
#define MAY_READ             (1 << 3)
#define MAY_WRITE            (1 << 4)
#define MAY_CREATE           (1 << 5)
#define MAY_DELETE           (1 << 6)
#define MAY_ALTER            (1 << 7)
#define MAY_DESCRIBE         (1 << 8)
#define MAY_CLUSTER_ACTION   (1 << 9)
#define MAY_DESCRIBE_CONFIGS (1 << 10)
#define MAY_ALTER_CONFIGS    (1 << 11)
#define MAY_IDEMPOTENT_WRITE (1 << 12)

static const struct span all = {NULL, 0}; // see config_log_user_may()

const char *auth_refusal_label(enum auth_refusal refusal)
{
    static const char *const labels[] = {
#define LABEL(enumerator, label) label,
        AUTH_REFUSAL_LIST(LABEL)
#undef LABEL
    };
    return labels[refusal];
}

bool principal_may(const struct principal *principal, enum config_right right,
                   enum config_resource resource, struct span name)
{
    if (!principal)
        return true;
    if (!principal->user || !config_log_user_may(principal->user, right, resource, name))
        return false;
    // The records of this topic show the members and offsets of every group.
    if (right == CONFIG_RIGHT_READ && resource == CONFIG_TOPIC &&
        span_equal(name, span_of_string(STORE_OFFSETS_TOPIC)))
        return config_log_user_may(principal->user, right, CONFIG_GROUP, all);
    return true;
}

static void report(const struct principal *principal, enum auth_refusal refusal, const char *right,
                   struct span name)
{
    static struct log_limit limit = LOG_LIMIT(5, NANOSECONDS_PER_SECOND);
    char text[256];
    snprintf(text, sizeof(text), "%.*s", BROKER_QUOTED(name));
    stats_add(&principal->refusals[refusal], 1);
    log_limited(&limit, LOG_WARNING, "Kafka request refused: not authorized",
                LOG_STRING("user", principal->user ? principal->user->name : "(removed)"),
                LOG_STRING("needs", right), LOG_STRING("resource", auth_refusal_label(refusal)),
                LOG_STRING("name", text));
}

int16_t principal_check(const struct principal *principal, enum config_right right,
                        enum config_resource resource, struct span name)
{
    static const char *const rights[] = {[CONFIG_RIGHT_DESCRIBE] = "any right",
                                         [CONFIG_RIGHT_READ] = "read",
                                         [CONFIG_RIGHT_WRITE] = "write",
                                         [CONFIG_RIGHT_ADMIN] = "admin"};
    if (principal_may(principal, right, resource, name))
        return KAFKA_ERROR_NONE;
    report(principal, resource == CONFIG_TOPIC ? AUTH_TOPIC : AUTH_GROUP, rights[right], name);
    return resource == CONFIG_TOPIC ? KAFKA_ERROR_TOPIC_AUTHORIZATION_FAILED
                                    : KAFKA_ERROR_GROUP_AUTHORIZATION_FAILED;
}

static bool is_cluster_admin(const struct principal *principal)
{
    return principal_may(principal, CONFIG_RIGHT_ADMIN, CONFIG_TOPIC, all);
}

static bool is_producer(const struct principal *principal)
{
    return !principal || (principal->user && (principal->user->topics.write_count > 0 ||
                                              principal->user->topics.admin_count > 0));
}

int16_t principal_check_cluster(const struct principal *principal)
{
    if (is_cluster_admin(principal))
        return KAFKA_ERROR_NONE;
    report(principal, AUTH_CLUSTER, "admin on all topics", all);
    return KAFKA_ERROR_CLUSTER_AUTHORIZATION_FAILED;
}

int16_t principal_check_producer(const struct principal *principal)
{
    if (is_producer(principal))
        return KAFKA_ERROR_NONE;
    report(principal, AUTH_CLUSTER, "write on a topic", all);
    return KAFKA_ERROR_CLUSTER_AUTHORIZATION_FAILED;
}

int32_t principal_operations(const struct principal *principal, enum config_resource resource,
                             struct span name)
{
    static const int32_t granted[][CONFIG_RIGHT_ADMIN + 1] = {
        [CONFIG_TOPIC] = {MAY_DESCRIBE | MAY_DESCRIBE_CONFIGS, MAY_READ, MAY_WRITE,
                          MAY_CREATE | MAY_DELETE | MAY_ALTER | MAY_ALTER_CONFIGS},
        [CONFIG_GROUP] = {MAY_DESCRIBE, MAY_READ, 0, MAY_DELETE},
    };
    int32_t operations = 0;
    for (enum config_right right = 0; right <= CONFIG_RIGHT_ADMIN; right++)
        if (principal_may(principal, right, resource, name))
            operations |= granted[resource][right];
    return operations;
}

int32_t principal_cluster_operations(const struct principal *principal)
{
    const int32_t administer = MAY_CREATE | MAY_ALTER | MAY_DESCRIBE | MAY_CLUSTER_ACTION |
                               MAY_DESCRIBE_CONFIGS | MAY_ALTER_CONFIGS;
    return (is_cluster_admin(principal) ? administer : 0) |
           (is_producer(principal) ? MAY_IDEMPOTENT_WRITE : 0);
}

uint64_t principal_rate(const struct principal *principal, enum quota quota)
{
    if (!principal || !principal->user)
        return 0;
    return quota == QUOTA_PRODUCE ? principal->user->produce_rate_bytes
                                  : principal->user->fetch_rate_bytes;
}

// The generic cell rate algorithm. A request or response has less than 2^32 bytes.
int32_t principal_charge(struct principal *principal, enum quota quota, uint64_t bytes,
                         uint64_t now_ns)
{
    uint64_t rate = principal_rate(principal, quota);
    if (rate == 0)
        return 0;
    uint64_t *until_ns = &principal->paid_until_ns[quota];
    if (*until_ns + BURST_NS < now_ns)
        *until_ns = now_ns - BURST_NS;
    *until_ns += bytes * NANOSECONDS_PER_SECOND / rate;
    uint64_t pause_ms = *until_ns > now_ns ? (*until_ns - now_ns) / NANOSECONDS_PER_MILLISECOND : 0;
    return pause_ms < INT32_MAX ? (int32_t)pause_ms : INT32_MAX;
}

// The consumers divide one second of the quota, so that each gets its turn about once a second.
// A consumer can also take what the others have left unused.
uint64_t principal_fetch_allowance(const struct principal *principal, uint64_t now_ns)
{
    uint64_t rate = principal_rate(principal, QUOTA_FETCH);
    if (rate == 0)
        return UINT64_MAX;
    uint64_t until_ns = principal->paid_until_ns[QUOTA_FETCH];
    if (until_ns > now_ns + FETCH_DEBT_MAX_NS)
        return 0;
    uint64_t unused_ns = until_ns < now_ns ? now_ns - until_ns : 0;
    uint64_t time_ns = BURST_NS / (principal->consumers > 0 ? principal->consumers : 1);
    if (unused_ns > time_ns)
        time_ns = MIN(unused_ns, BURST_NS);
    uint64_t bytes = (uint64_t)((unsigned __int128)rate * time_ns / NANOSECONDS_PER_SECOND);
    return bytes > 0 ? bytes : 1;
}

void principal_update(struct principal *principal, const struct config_log_user *user,
                      uint64_t now_ns)
{
    const struct principal before = *principal;
    principal->user = user;
    for (enum quota quota = 0; quota < QUOTAS; quota++) {
        uint64_t *until_ns = &principal->paid_until_ns[quota];
        uint64_t rate = principal_rate(principal, quota);
        if (rate == 0)
            *until_ns = 0;
        else if (*until_ns > now_ns)
            *until_ns = now_ns + (uint64_t)((unsigned __int128)(*until_ns - now_ns) *
                                            principal_rate(&before, quota) / rate);
    }
}
