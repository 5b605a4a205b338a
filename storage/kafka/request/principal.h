// Who sent a request: the rights that the broker checks, and the quotas that it charges. Every
// function accepts NULL, which stands for a client that may do everything.
#pragma once

#include "base/config/model/log_rights.h"

// Why a client was refused: X(enumerator, label in the statistics).
#define AUTH_REFUSAL_LIST(X)                           \
    X(AUTH_WRONG_PASSWORD, "wrong-password")           \
    X(AUTH_UNKNOWN_USER, "unknown-user")               \
    X(AUTH_UNKNOWN_CERTIFICATE, "unknown-certificate") \
    X(AUTH_UNAUTHENTICATED, "unauthenticated")         \
    X(AUTH_MECHANISM, "unsupported-mechanism")         \
    X(AUTH_PLAIN_WITHOUT_TLS, "plain-without-tls")     \
    X(AUTH_MALFORMED, "malformed")                     \
    X(AUTH_ILLEGAL_STATE, "illegal-state")             \
    X(AUTH_TOO_LARGE, "too-large")                     \
    X(AUTH_TIMEOUT, "timeout")                         \
    X(AUTH_BUSY, "busy")                               \
    X(AUTH_REVOKED, "revoked")                         \
    X(AUTH_TOPIC, "topic")                             \
    X(AUTH_GROUP, "group")                             \
    X(AUTH_CLUSTER, "cluster")

enum auth_refusal {
#define AUTH_REFUSAL_ENUMERATOR(enumerator, label) enumerator,
    AUTH_REFUSAL_LIST(AUTH_REFUSAL_ENUMERATOR)
#undef AUTH_REFUSAL_ENUMERATOR
    AUTH_REFUSALS
};

const char *auth_refusal_label(enum auth_refusal refusal);

enum quota {
    QUOTA_PRODUCE,
    QUOTA_FETCH,
    QUOTAS,
};

// How far a user may be ahead of its fetch quota and still get records.
#define FETCH_DEBT_MAX_NS 5000000000ull

// One user, shared by all of its connections. The broker's thread owns it.
struct principal {
    const struct config_log_user *user; // borrowed; NULL: removed, and has no rights
    uint64_t *refusals;                 // slots of the statistics, by enum auth_refusal
    uint64_t paid_until_ns[QUOTAS];     // when the bytes so far are within the quota
    uint32_t consumers;                 // open connections that have sent a Fetch
};

bool principal_may(const struct principal *principal, enum config_right right,
                   enum config_resource resource, struct span name);

// Returns 0, or Kafka's error for a missing right, which it counts and logs.
int16_t principal_check(const struct principal *principal, enum config_right right,
                        enum config_resource resource, struct span name);

// The same for the broker's settings, disk and ACLs, which need `admin` on all topics.
int16_t principal_check_cluster(const struct principal *principal);

// The same for a producer id, which needs the right to write to some topic.
int16_t principal_check_producer(const struct principal *principal);

// Return what the principal may do as bits of Kafka's AclOperation codes (KIP-430).
int32_t principal_operations(const struct principal *principal, enum config_resource resource,
                             struct span name);
int32_t principal_cluster_operations(const struct principal *principal);

// Returns the quota in bytes per second, or 0 if there is none.
uint64_t principal_rate(const struct principal *principal, enum quota quota);

// Charges bytes to a quota. Returns how long the client must pause, for `throttle_time_ms`.
int32_t principal_charge(struct principal *principal, enum quota quota, uint64_t bytes,
                         uint64_t now_ns);

// Returns how many bytes of records a Fetch response should have now. It may exceed that by one
// batch. 0: the user is so far over its quota that the response must have no records.
uint64_t principal_fetch_allowance(const struct principal *principal, uint64_t now_ns);

// Applies new settings. Bytes that are not paid for yet are paid at the new rate.
void principal_update(struct principal *principal, const struct config_log_user *user,
                      uint64_t now_ns);
