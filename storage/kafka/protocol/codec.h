// Kafka's protocol as plain C structs: bytes become requests, answers become bytes. Which messages
// there are, which fields each has and since which version stands in one table (messages.def), from
// which the structs below are made and by which all is read and written. Nothing here knows of
// sockets, disks or clocks, allocates, or keeps anything between two calls.
//
//   struct kafka_request request;
//   if (kafka_request_read(&source, &arena, &request) == KAFKA_FAULT_NONE)
//       switch (request.header.api) { case KAFKA_PRODUCE: store(request.produce); ... }
//
//   struct kafka_produce_response answer = {...};
//   kafka_response_write(&output, &request.header, &answer);
//   sendmsg() of output.pieces
//
// In all structs, what is NULL on the wire is a NULL pointer here, and what is empty is not.
#pragma once

#include <stdbool.h>
#include <sys/uio.h>

#include "base/bytes/span.h"

// What we speak: X(KEY, ENUMERATOR, prefix of its structs, Kafka's name, from version, to version,
// first flexible version). Produce is offered from 0, or older clients stop compressing
// (KAFKA-18659); its versions before 3 bring records of a format that nobody stores any more.
#define KAFKA_API_LIST(X)                                                                          \
    X(0, KAFKA_PRODUCE, produce, "Produce", 0, 9, 9)                                               \
    X(1, KAFKA_FETCH, fetch, "Fetch", 4, 13, 12)                                                   \
    X(2, KAFKA_LIST_OFFSETS, list_offsets, "ListOffsets", 0, 9, 6)                                 \
    X(3, KAFKA_METADATA, metadata, "Metadata", 0, 12, 9)                                           \
    X(8, KAFKA_OFFSET_COMMIT, offset_commit, "OffsetCommit", 0, 9, 8)                              \
    X(9, KAFKA_OFFSET_FETCH, offset_fetch, "OffsetFetch", 0, 9, 6)                                 \
    X(10, KAFKA_FIND_COORDINATOR, find_coordinator, "FindCoordinator", 0, 4, 3)                    \
    X(11, KAFKA_JOIN_GROUP, join_group, "JoinGroup", 0, 9, 6)                                      \
    X(12, KAFKA_HEARTBEAT, heartbeat, "Heartbeat", 0, 4, 4)                                        \
    X(13, KAFKA_LEAVE_GROUP, leave_group, "LeaveGroup", 0, 5, 4)                                   \
    X(14, KAFKA_SYNC_GROUP, sync_group, "SyncGroup", 0, 5, 4)                                      \
    X(15, KAFKA_DESCRIBE_GROUPS, describe_groups, "DescribeGroups", 0, 5, 5)                       \
    X(16, KAFKA_LIST_GROUPS, list_groups, "ListGroups", 0, 5, 3)                                   \
    X(17, KAFKA_SASL_HANDSHAKE, sasl_handshake, "SaslHandshake", 0, 1, 2)                          \
    X(18, KAFKA_API_VERSIONS, api_versions, "ApiVersions", 0, 4, 3)                                \
    X(19, KAFKA_CREATE_TOPICS, create_topics, "CreateTopics", 0, 7, 5)                             \
    X(20, KAFKA_DELETE_TOPICS, delete_topics, "DeleteTopics", 0, 6, 4)                             \
    X(21, KAFKA_DELETE_RECORDS, delete_records, "DeleteRecords", 0, 2, 2)                          \
    X(22, KAFKA_INIT_PRODUCER_ID, init_producer_id, "InitProducerId", 0, 4, 2)                     \
    X(23, KAFKA_OFFSET_FOR_LEADER_EPOCH, offset_for_leader_epoch, "OffsetForLeaderEpoch", 2, 4, 4) \
    X(24, KAFKA_ADD_PARTITIONS_TO_TXN, add_partitions_to_txn, "AddPartitionsToTxn", 0, 3, 3)       \
    X(25, KAFKA_ADD_OFFSETS_TO_TXN, add_offsets_to_txn, "AddOffsetsToTxn", 0, 3, 3)                \
    X(26, KAFKA_END_TXN, end_txn, "EndTxn", 0, 3, 3)                                               \
    X(28, KAFKA_TXN_OFFSET_COMMIT, txn_offset_commit, "TxnOffsetCommit", 0, 3, 3)                  \
    X(29, KAFKA_DESCRIBE_ACLS, describe_acls, "DescribeAcls", 0, 3, 2)                             \
    X(32, KAFKA_DESCRIBE_CONFIGS, describe_configs, "DescribeConfigs", 0, 4, 4)                    \
    X(33, KAFKA_ALTER_CONFIGS, alter_configs, "AlterConfigs", 0, 2, 2)                             \
    X(35, KAFKA_DESCRIBE_LOG_DIRS, describe_log_dirs, "DescribeLogDirs", 0, 4, 2)                  \
    X(36, KAFKA_SASL_AUTHENTICATE, sasl_authenticate, "SaslAuthenticate", 0, 2, 2)                 \
    X(37, KAFKA_CREATE_PARTITIONS, create_partitions, "CreatePartitions", 0, 3, 2)                 \
    X(42, KAFKA_DELETE_GROUPS, delete_groups, "DeleteGroups", 0, 2, 2)                             \
    X(44, KAFKA_INCREMENTAL_ALTER_CONFIGS, incremental_alter_configs, "IncrementalAlterConfigs",   \
      0, 1, 1)                                                                                     \
    X(47, KAFKA_OFFSET_DELETE, offset_delete, "OffsetDelete", 0, 0, 1)                             \
    X(60, KAFKA_DESCRIBE_CLUSTER, describe_cluster, "DescribeCluster", 0, 1, 0)                    \
    X(61, KAFKA_DESCRIBE_PRODUCERS, describe_producers, "DescribeProducers", 0, 0, 0)              \
    X(65, KAFKA_DESCRIBE_TRANSACTIONS, describe_transactions, "DescribeTransactions", 0, 0, 0)     \
    X(66, KAFKA_LIST_TRANSACTIONS, list_transactions, "ListTransactions", 0, 1, 0)

enum kafka_api {
#define KAFKA_API_ENUMERATOR(key, enumerator, prefix, name, from, to, flexible) enumerator = key,
    KAFKA_API_LIST(KAFKA_API_ENUMERATOR)
#undef KAFKA_API_ENUMERATOR
};

// What a broker answers: X(name after KAFKA_ERROR_, number). Source: Errors.java in apache/kafka.
#define KAFKA_ERROR_LIST(X)                      \
    X(UNKNOWN_SERVER_ERROR, -1)                  \
    X(NONE, 0)                                   \
    X(OFFSET_OUT_OF_RANGE, 1)                    \
    X(CORRUPT_MESSAGE, 2)                        \
    X(UNKNOWN_TOPIC_OR_PARTITION, 3)             \
    X(LEADER_NOT_AVAILABLE, 5)                   \
    X(REQUEST_TIMED_OUT, 7)                      \
    X(MESSAGE_TOO_LARGE, 10)                     \
    X(OFFSET_METADATA_TOO_LARGE, 12)             \
    X(COORDINATOR_LOAD_IN_PROGRESS, 14)          \
    X(COORDINATOR_NOT_AVAILABLE, 15)             \
    X(INVALID_TOPIC_EXCEPTION, 17)               \
    X(RECORD_LIST_TOO_LARGE, 18)                 \
    X(INVALID_REQUIRED_ACKS, 21)                 \
    X(ILLEGAL_GENERATION, 22)                    \
    X(INCONSISTENT_GROUP_PROTOCOL, 23)           \
    X(INVALID_GROUP_ID, 24)                      \
    X(UNKNOWN_MEMBER_ID, 25)                     \
    X(INVALID_SESSION_TIMEOUT, 26)               \
    X(REBALANCE_IN_PROGRESS, 27)                 \
    X(INVALID_COMMIT_OFFSET_SIZE, 28)            \
    X(TOPIC_AUTHORIZATION_FAILED, 29)            \
    X(GROUP_AUTHORIZATION_FAILED, 30)            \
    X(CLUSTER_AUTHORIZATION_FAILED, 31)          \
    X(INVALID_TIMESTAMP, 32)                     \
    X(UNSUPPORTED_SASL_MECHANISM, 33)            \
    X(ILLEGAL_SASL_STATE, 34)                    \
    X(UNSUPPORTED_VERSION, 35)                   \
    X(TOPIC_ALREADY_EXISTS, 36)                  \
    X(INVALID_PARTITIONS, 37)                    \
    X(INVALID_REPLICATION_FACTOR, 38)            \
    X(INVALID_REPLICA_ASSIGNMENT, 39)            \
    X(INVALID_CONFIG, 40)                        \
    X(INVALID_REQUEST, 42)                       \
    X(UNSUPPORTED_FOR_MESSAGE_FORMAT, 43)        \
    X(POLICY_VIOLATION, 44)                      \
    X(OUT_OF_ORDER_SEQUENCE_NUMBER, 45)          \
    X(DUPLICATE_SEQUENCE_NUMBER, 46)             \
    X(INVALID_PRODUCER_EPOCH, 47)                \
    X(INVALID_TXN_STATE, 48)                     \
    X(INVALID_PRODUCER_ID_MAPPING, 49)           \
    X(INVALID_TRANSACTION_TIMEOUT, 50)           \
    X(CONCURRENT_TRANSACTIONS, 51)               \
    X(TRANSACTIONAL_ID_AUTHORIZATION_FAILED, 53) \
    X(SECURITY_DISABLED, 54)                     \
    X(OPERATION_NOT_ATTEMPTED, 55)               \
    X(KAFKA_STORAGE_ERROR, 56)                   \
    X(SASL_AUTHENTICATION_FAILED, 58)            \
    X(UNKNOWN_PRODUCER_ID, 59)                   \
    X(NON_EMPTY_GROUP, 68)                       \
    X(GROUP_ID_NOT_FOUND, 69)                    \
    X(FETCH_SESSION_ID_NOT_FOUND, 70)            \
    X(INVALID_FETCH_SESSION_EPOCH, 71)           \
    X(FENCED_LEADER_EPOCH, 74)                   \
    X(UNKNOWN_LEADER_EPOCH, 75)                  \
    X(UNSUPPORTED_COMPRESSION_TYPE, 76)          \
    X(MEMBER_ID_REQUIRED, 79)                    \
    X(GROUP_MAX_SIZE_REACHED, 81)                \
    X(FENCED_INSTANCE_ID, 82)                    \
    X(GROUP_SUBSCRIBED_TO_TOPIC, 86)             \
    X(INVALID_RECORD, 87)                        \
    X(UNSTABLE_OFFSET_COMMIT, 88)                \
    X(PRODUCER_FENCED, 90)                       \
    X(UNKNOWN_TOPIC_ID, 100)                     \
    X(TRANSACTIONAL_ID_NOT_FOUND, 105)           \
    X(MISMATCHED_ENDPOINT_TYPE, 114)             \
    X(UNSUPPORTED_ENDPOINT_TYPE, 115)

enum kafka_error {
#define KAFKA_ERROR_ENUMERATOR(name, number) KAFKA_ERROR_##name = number,
    KAFKA_ERROR_LIST(KAFKA_ERROR_ENUMERATOR)
#undef KAFKA_ERROR_ENUMERATOR
};

struct kafka_uuid {
    uint8_t bytes[16];
};

// One struct a MESSAGE: kafka_produce_request, kafka_produce_request_topic, ... An array is
// {items, count}. Strings, bytes and records are borrowed; arrays lie in the request's arena, or,
// in an answer, where its writer has them.
#define KAFKA_TYPE_int8    int8_t
#define KAFKA_TYPE_int16   int16_t
#define KAFKA_TYPE_int32   int32_t
#define KAFKA_TYPE_int64   int64_t
#define KAFKA_TYPE_boolean bool
#define KAFKA_TYPE_uuid    struct kafka_uuid
#define KAFKA_TYPE_string  struct span
#define KAFKA_TYPE_bytes   struct span
#define KAFKA_TYPE_records struct span
#define KAFKA_TYPE_lent           \
    struct {                      \
        const struct span *items; \
        uint32_t count;           \
    }
#define KAFKA_TYPE_ARRAY(message)            \
    struct {                                 \
        const struct kafka_##message *items; \
        uint32_t count;                      \
    }
#define KAFKA_TYPE_VALUES(type)         \
    struct {                            \
        const KAFKA_TYPE_##type *items; \
        uint32_t count;                 \
    }
// clang-format off
#define MESSAGE(name)          struct kafka_##name {
#define FIELD(type, name, ...) KAFKA_TYPE_##type name;
#define END(name)              };
// clang-format on
#include "storage/kafka/protocol/messages.def"

#define KAFKA_ARRAY_SET(array, first, length) ((array) = (__typeof__(array)){(first), (length)})

// Each of them as Kafka's defaults have it: where an answer begins.
//   struct kafka_fetch_response_partition partition = kafka_fetch_response_partition_default;
#define MESSAGE(name) extern const struct kafka_##name kafka_##name##_default;
#define FIELD(type, name, ...)
#define END(name)
#include "storage/kafka/protocol/messages.def"

// Why a request cannot be read: X(enumerator, text after the field's name).
#define KAFKA_FAULT_LIST(X)                        \
    X(KAFKA_FAULT_NONE, "is valid")                \
    X(KAFKA_FAULT_TRUNCATED, "is truncated")       \
    X(KAFKA_FAULT_LENGTH, "has an invalid length") \
    X(KAFKA_FAULT_API, "is not supported")         \
    X(KAFKA_FAULT_VERSION, "is not supported")     \
    X(KAFKA_FAULT_TOO_LARGE, "exceeds the memory limit of a request")

enum kafka_fault {
#define KAFKA_FAULT_ENUMERATOR(name, text) name,
    KAFKA_FAULT_LIST(KAFKA_FAULT_ENUMERATOR)
#undef KAFKA_FAULT_ENUMERATOR
};

// Memory for the arrays of one request, taken from its start on; given back by making it anew.
struct kafka_arena {
    uint8_t *next; // borrowed, aligned to 8 bytes
    size_t left;   // bytes
};

struct kafka_header {
    enum kafka_api api;
    int16_t version;
    int32_t correlation_id;
    struct span client_id; // may be NULL
};

struct kafka_request {
    struct kafka_header header;
    union { // by header.api; in the arena
#define KAFKA_REQUEST_MEMBER(key, enumerator, prefix, name, from, to, flexible) \
    const struct kafka_##prefix##_request *prefix;
        KAFKA_API_LIST(KAFKA_REQUEST_MEMBER)
#undef KAFKA_REQUEST_MEMBER
    };
    const char *fault_field; // what the fault is of; NULL without one
};

// Reads a whole request, after its size.
// The arena is used up as far as the bytes justify, whatever counts they
// tell. The header is given as far as it was there. Who asks for ApiVersions in a version that we
// do not speak (KAFKA_FAULT_VERSION) is answered; with every other fault, Kafka closes the
// connection. Bytes after the last field are ignored, as in Kafka: librdkafka sends some.
enum kafka_fault kafka_request_read(struct span bytes, struct kafka_arena *arena,
                                    struct kafka_request *request);

// Static storage, to stand after the field's name: "topics has an invalid length".
const char *kafka_fault_text(enum kafka_fault fault);

// "Produce", or "unknown" for a key that is none of ours. Static storage.
const char *kafka_api_name(enum kafka_api api);

// "UNKNOWN_TOPIC_OR_PARTITION", or "unknown". Static storage.
const char *kafka_error_name(enum kafka_error error);

#define KAFKA_DEPTH_MAX 3u // a Produce request, its topics, their partitions

// Where records begin in a Produce request that is still coming in. A scan goes on
// where it stood, so that a request in many small pieces costs little more than one in a few.
struct kafka_scan {
    struct {
        const struct kafka_layout *layout;
        uint32_t field;
        uint32_t left; // elements, with this one
    } levels[KAFKA_DEPTH_MAX];
    size_t request_bytes; // set by the caller: the size that the request told
    size_t depth;         // 0 before the header was there
    size_t at;            // in the bytes that are given
    size_t found;         // length of the records just found, in bytes
    int16_t version;
    bool flexible;
    bool ended;
    struct span topic; // of the records just found, in the bytes that were given
    uint32_t partition;
};

enum kafka_scan_verdict {
    KAFKA_SCAN_MORE,    // nothing to tell before more bytes are there
    KAFKA_SCAN_RECORDS, // records begin that are not there wholly
    KAFKA_SCAN_END,     // no more of them: the request ends, is of another API, or is broken
};

// Goes on with a scan in what there is of a request after its size: always from its first byte.
// A scan begins as {.request_bytes = size}. With KAFKA_SCAN_RECORDS, gives the position and the
// size of the records. The scan continues when `bytes` covers them.
enum kafka_scan_verdict kafka_scan_next(struct kafka_scan *scan, struct span bytes,
                                        size_t *position, size_t *size);

// Answers on their way into memory that the caller gives. An answer that does not fit is left out
// wholly and makes the output fail; a failed output stays failed.
struct kafka_output {
    uint8_t *bytes; // borrowed: everything that is not records
    size_t room;
    size_t used;
    struct iovec *pieces; // borrowed: what to send; an answer has one, and two for each records
    size_t piece_room;
    size_t piece_count;
    bool failed;
};

// The struct kafka_*_response of the API that is answered.
union kafka_response {
#define KAFKA_RESPONSE_MEMBER(key, enumerator, prefix, name, from, to, flexible) \
    const struct kafka_##prefix##_response *prefix;
    KAFKA_API_LIST(KAFKA_RESPONSE_MEMBER)
#undef KAFKA_RESPONSE_MEMBER
} __attribute__((transparent_union));

// Appends an answer, with its size before it, to a request whose version we speak. Records are not
// copied: they become pieces of their own.
void kafka_response_write(struct kafka_output *output, const struct kafka_header *to,
                          union kafka_response response);

// Answers ApiVersions with what we speak. A version of it that we do not speak is answered in
// version 0 with KAFKA_ERROR_UNSUPPORTED_VERSION, from which clients learn which one to take
// (KIP-511).
void kafka_api_versions_write(struct kafka_output *output, const struct kafka_header *to);
