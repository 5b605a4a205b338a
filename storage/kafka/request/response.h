// What the handlers of all APIs share: checks of a request, and the writing of its response.
#pragma once

#include <stdarg.h>
#include <string.h>

#include "base/containers/container.h"
#include "base/stats/stats.h"
#include "storage/kafka/request/exchange.h"

#define BROKER_READ_COMMITTED 1 // the isolation level

#define BROKER_NOT_AUTHORIZED "Authorization failed: the user lacks this right in log.users."

// Of a partition's answer.
static inline void broker_count_error(const struct broker_context *broker, int16_t error)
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

// Charges record bytes to the client's quota, and returns the response's throttle_time_ms.
static inline int32_t broker_charge(const struct broker_exchange *exchange, enum quota quota,
                                    uint64_t bytes)
{
    if (!exchange->principal)
        return 0;
    return principal_charge(exchange->principal, quota, bytes,
                            broker_quota_now_ns(exchange->broker));
}

// memory.c
void memory_begin(struct broker_exchange *exchange);
void memory_end(struct broker_exchange *exchange);
void memory_look(struct timer *timer, uint64_t now_ns, void *context);
void memory_leave(struct broker_context *broker); // frees it, now or with the last answer
void *memory_lend(struct broker_context *broker, struct broker_exchange *exchange, size_t size);

// False: it is not for others' answers that there is no memory, or it has changed something by now.
bool memory_wait(struct broker_exchange *exchange);
bool memory_cancel(struct broker_exchange *exchange); // false: it does not wait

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

void broker_api_versions(struct broker_exchange *exchange);

// There is no answer, since none is wanted.
void broker_end_silently(struct broker_exchange *exchange);

// There was no memory for the answer. If others have it, the request is handled again when they
// have ended; else the connection ends.
void broker_fail(struct broker_exchange *exchange);

// Translate an error of the log into Kafka's code, and into a message (static storage).
int16_t kafka_error_of(enum error error);
const char *broker_error_text(enum error error);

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
