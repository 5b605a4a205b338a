// What the broker's files share: each answers some APIs.
#pragma once

#include <stdarg.h>
#include <string.h>

#include "base/os/clock.h"
#include "base/stats/stats.h"
#include "storage/kafka/broker.h"
#include "storage/kafka/groups/groups.h"

#define BROKER_READ_COMMITTED 1 // the isolation level
#define BROKER_OLD_CLIENTS    251u

#define BROKER_NOT_AUTHORIZED "Authorization failed: the user lacks this right in log.users."

struct coordinator;
struct lending;
struct record_reader;
struct transactions;

struct broker {
    struct broker_options options;
    struct broker_policy policy;
    struct coordinator *coordinator;   // owned
    struct transactions *transactions; // owned
    struct lending *lending;           // as lending.c says
    struct compressor *compressor;     // owned; NULL until a batch is decompressed
    uint64_t now_ns;                   // when it was asked last
    struct broker_figures figures;
    struct broker_exchange *waiting;          // for memory
    struct timer look;                        // whether there is some
    bool is_gone;                             // and is freed with the last answer
    uint32_t old_clients[BROKER_OLD_CLIENTS]; // hashes, of produce_log_old_format()
};

// Of a partition's answer.
static inline void broker_count_error(const struct broker *broker, int16_t error)
{
    if (error && broker->options.errors)
        stats_add(&broker->options.errors[BROKER_ERROR_SLOT(error)], 1);
}

// Returns 0, or the error for a client that lacks this right on a topic. The check comes before any
// lookup, so that the error does not show whether the topic exists.
static inline int16_t broker_check_topic(const struct broker_exchange *exchange,
                                         enum config_right right, struct span topic)
{
    return exchange->principal ? principal_check(exchange->principal, right, CONFIG_TOPIC, topic)
                               : KAFKA_ERROR_NONE;
}

// The wheel's time is the later one when a response has waited.
static inline uint64_t broker_quota_now_ns(const struct broker *broker)
{
    uint64_t wheel_ns = broker->options.timers->reached * broker->options.timers->tick_ns;
    return wheel_ns > broker->now_ns ? wheel_ns : broker->now_ns;
}

// Charges record bytes to the client's quota, and returns the response's throttle_time_ms.
static inline int32_t broker_charge(const struct broker_exchange *exchange, enum quota quota,
                                    uint64_t bytes)
{
    if (!exchange->principal)
        return 0;
    return principal_charge(exchange->principal, quota, bytes,
                            broker_quota_now_ns(exchange->broker));
}

void broker_handle(struct broker_exchange *exchange);

// memory.c
void memory_begin(struct broker_exchange *exchange);
void memory_end(struct broker_exchange *exchange);
void memory_look(struct timer *timer, uint64_t now_ns, void *context);
void memory_leave(struct broker *broker); // frees it, now or with the last answer

// False: it is not for others' answers that there is no memory, or it has changed something by now.
bool memory_wait(struct broker_exchange *exchange);
bool memory_cancel(struct broker_exchange *exchange); // false: it does not wait

// lending.c: memory of the log that answers keep. `lending` goes with the last one.
enum error lending_create(struct span memory, struct lending **lending);
void lending_leave(struct lending *lending);

// Bytes that an answer is to have at most, so that others get something, too, and slow consumers
// have taken it before they are cut off.
uint32_t lending_most(const struct lending *lending);

// Returns true if responses hold half of the memory that they may.
bool lending_is_scarce(const struct lending *lending);

// Keeps what was read until lending_end(). False: that is more than answers may, and it is ended.
bool lending_begin(struct lending *lending, struct spool_read *read);
void lending_end(struct lending *lending, struct spool_read *read);

// Memory for an answer, zeroed; until broker_end(). NULL: it would take more than any may, or than
// others have left: broker_fail() knows.
void *broker_take(struct broker_exchange *exchange, size_t size);

// An array of `count` of a message's structs, as its defaults have them.
#define broker_array(exchange, message, count)                                     \
    ((struct kafka_##message *)broker_copies(exchange, &kafka_##message##_default, \
                                             sizeof(struct kafka_##message), count))
void *broker_copies(struct broker_exchange *exchange, const void *value, size_t size, size_t count);

struct span broker_copy(struct broker_exchange *exchange, struct span bytes);

// Writes the answer, whose records lie in `pieces` places.
void broker_write(struct broker_exchange *exchange, union kafka_response answer, size_t pieces);

// The same, and tells the user.
void broker_answer(struct broker_exchange *exchange, union kafka_response answer, size_t pieces);

// There is no answer, since none is wanted.
void broker_end_silently(struct broker_exchange *exchange);

// There was no memory for the answer. If others have it, the request is handled again when they
// have ended; else the connection ends.
void broker_fail(struct broker_exchange *exchange);

// Translate an error of the log into Kafka's code, and into a message (static storage).
int16_t kafka_error_of(enum error error);
const char *broker_error_text(enum error error);

// Returns the time of the latest request, in milliseconds since 1970.
static inline int64_t broker_unix_ms(const struct broker *broker)
{
    uint64_t since_ms = (broker->now_ns - broker->options.now_ns) / NANOSECONDS_PER_MILLISECOND;
    return broker->options.unix_ms + (int64_t)since_ms;
}

static inline struct groups_now broker_now(const struct broker *broker)
{
    return (struct groups_now){broker->now_ns, broker_unix_ms(broker)};
}

// Formats an error message into the response's memory. Bytes that are not printable ASCII become
// `?`: messages quote names from the request, and clients decode them as UTF-8. Returns a null
// span if there is no memory.
__attribute__((format(printf, 2, 0))) struct span
broker_message_v(struct broker_exchange *exchange, const char *format, va_list arguments);
__attribute__((format(printf, 2, 3))) struct span broker_message(struct broker_exchange *exchange,
                                                                 const char *format, ...);

// The arguments of "%.*s" for a name from a request, cut to a length that fits a message.
#define BROKER_QUOTED(span) \
    (int)((span).size < 255 ? (span).size : 255), (span).data ? (const char *)(span).data : ""

static inline struct span broker_text(const char *text)
{
    return span_of(text, strlen(text));
}

// Returns the host that this client must use for further connections.
static inline struct span broker_host(const struct broker_exchange *exchange)
{
    struct span configured = exchange->broker->options.host;
    return configured.size > 0 ? configured : exchange->local_host;
}

// Checks a request's current_leader_epoch (KIP-320). The leader never changes, so its epoch is 0.
static inline int16_t broker_check_epoch(int32_t epoch)
{
    if (epoch > 0)
        return KAFKA_ERROR_UNKNOWN_LEADER_EPOCH;
    return epoch < -1 ? KAFKA_ERROR_FENCED_LEADER_EPOCH : KAFKA_ERROR_NONE;
}

// duplicates.c: identifies one item of a request.
struct request_key {
    struct span name;
    int32_t number;    // a partition or a resource type
    uint32_t position; // in the request
    bool duplicated;   // another item has the same name and number
    bool repeats;      // an earlier item has them
};

// Sets `position`, `duplicated` and `repeats` in O(n log n). The keys keep their order.
void request_keys_mark(struct request_key *keys, uint32_t count);

// Orders names by size, and those of one size by their bytes. Returns a value as memcmp() does.
static inline int broker_compare_names(struct span a, struct span b)
{
    if (a.size != b.size)
        return a.size < b.size ? -1 : 1;
    return a.size > 0 ? memcmp(a.data, b.data, a.size) : 0;
}

// Returns true if Kafka allows a topic to have this name.
bool broker_is_topic_name(struct span name);

// Returns the partition count of a topic that is created without one.
static inline uint32_t broker_default_partitions(const struct broker *broker)
{
    return broker->options.partitions ? broker->options.partitions : 1;
}

// coordinator.c
enum error coordinator_create(struct broker *broker);
void coordinator_destroy(struct coordinator *coordinator);
void coordinator_ask(struct broker_exchange *exchange);
void coordinator_cancel(struct broker_exchange *exchange);
struct groups *coordinator_groups(const struct coordinator *coordinator);
void coordinator_forget_topic(struct broker *broker, struct span topic);
void broker_find_coordinator(struct broker_exchange *exchange);

// Validates the records of a batch, and sets the answer's error if they are refused. ERROR_FULL:
// there is no memory to decompress them now.
enum error produce_check(struct broker_exchange *exchange, const struct spool_topic *topic,
                         const struct batch *batch,
                         struct kafka_produce_response_partition *answer);

// Logs that the client uses message format 0 or 1, once for each address and client id.
void produce_log_old_format(const struct broker_exchange *exchange);

// Returns true if clients send a batch for an existing partition again after this error.
static inline bool produce_is_retriable(int16_t error)
{
    return error == KAFKA_ERROR_KAFKA_STORAGE_ERROR || error == KAFKA_ERROR_REQUEST_TIMED_OUT ||
           error == KAFKA_ERROR_CORRUPT_MESSAGE;
}

// Returns the most bytes into which one batch is decompressed.
uint64_t broker_unpacked_max(const struct broker *broker);

// Decompresses into the log's memory. The caller releases `*extent` unless it is NULL. ERROR_FULL:
// no memory is free now. Other errors are those of record_reader_init().
enum error broker_unpack(struct broker *broker, const struct batch *batch, uint64_t size_max,
                         struct record_reader *reader, struct extent **extent);

// Ends a partition's records before a malformed batch, or replaces that batch if it is the first.
// They also end when `*budget` bytes have been decompressed. `answer` may borrow `replacement`.
void fetch_check(struct broker_exchange *exchange, struct kafka_fetch_response_partition *answer,
                 struct span *replacement, int64_t *budget);

// Memory for a partition's list of aborted transactions, which is used again by later reads.
struct aborted_list {
    struct kafka_fetch_aborted_transaction *items;
    uint32_t capacity;
    uint32_t count, unended; // the last `unended` items have no marker so far
};

// Adds the aborted transactions of a read that has just ended. Returns false without memory.
bool fetch_list_aborted(struct broker_exchange *exchange, const struct spool_read *read,
                        struct aborted_list *list);

// Lends the complete list to the response. NULL is an empty list.
void fetch_report_aborted(struct aborted_list *list, struct kafka_fetch_response_partition *answer);

void broker_produce(struct broker_exchange *exchange);
void broker_produce_cancel(struct broker_exchange *exchange);
void broker_fetch(struct broker_exchange *exchange);
void broker_fetch_cancel(struct broker_exchange *exchange);
void broker_fetch_end(struct broker_exchange *exchange);
void broker_list_offsets(struct broker_exchange *exchange);
void broker_list_offsets_cancel(struct broker_exchange *exchange);
void broker_metadata(struct broker_exchange *exchange);
void broker_create_topics(struct broker_exchange *exchange);
void broker_delete_topics(struct broker_exchange *exchange);
void broker_create_partitions(struct broker_exchange *exchange);
void broker_describe_acls(struct broker_exchange *exchange);
void broker_describe_configs(struct broker_exchange *exchange);
void broker_alter_configs(struct broker_exchange *exchange);
void broker_incremental_alter_configs(struct broker_exchange *exchange);
void broker_delete_records(struct broker_exchange *exchange);
void broker_describe_cluster(struct broker_exchange *exchange);
void broker_describe_log_dirs(struct broker_exchange *exchange);
void broker_offset_for_leader_epoch(struct broker_exchange *exchange);
