// A Kafka broker that is alone in its cluster: requests in, answers out, over a log. It knows no
// sockets, and time only by its wheel of timers. One thread owns it, and the log with it.
#pragma once

#include "base/containers/timer.h"
#include "storage/kafka/protocol/codec.h"
#include "storage/kafka/request/principal.h"
#include "storage/log/spool.h"

struct broker;
struct intake;

// The internal topic in which delayed records wait.
#define BROKER_DELAY_TOPIC "__weir_delayed"

// Returns true for the topics that clients cannot create, write, alter or delete.
bool broker_is_internal(struct span topic);

// Return the options of a new ordinary topic, of one with Kafka's defaults, and of the offsets
// topic.
struct spool_topic broker_new_topic(const struct spool_defaults *defaults, struct span name,
                                    uint32_t partitions);
struct spool_topic broker_topic_defaults(struct span name, uint32_t partitions);
struct spool_topic broker_offsets_topic(void);

struct record;

// Bytes to which a compressed batch may expand in a topic that has a record rule.
#define BROKER_RULE_UNPACKED_MAX (64u << 20)

// Further rules for the records that clients produce to some topics.
struct broker_record_rules {
    // Returns the argument for `check`, or NULL if the topic has no rule. NULL: no topic has one.
    const char *(*find)(void *context, struct span topic);
    // Returns why such topics take no records now (static storage), or NULL. Clients retry.
    const char *(*check_space)(void *context);
    // Returns why the record is refused (static storage), or NULL.
    const char *(*check)(void *context, const char *rule, const struct record *record);
    void *context;
};

struct broker_options {
    struct spool *spool;        // borrowed, as all below
    struct timer_wheel *timers; //
    struct span host;           // advertised to clients; empty: each exchange's `local_host`
    struct span cluster;        // its name
    struct span path;           // of the log, for DescribeLogDirs
    uint16_t port;
    int32_t node;
    uint64_t now_ns;     // the monotonic clock as the broker begins,
    int64_t unix_ms;     // and milliseconds since 1970 then
    uint32_t partitions; // of topics that are created because somebody asks for them; 0: none are
    // Partitions of Produce and Fetch that were answered with an error: slots of the statistics, at
    // BROKER_ERROR_SLOT(). Or NULL.
    uint64_t *errors;
    struct broker_record_rules record_rules;
};

#define BROKER_ERROR_SLOT(error) ((uint32_t)((error) + 1))
#define BROKER_ERROR_SLOTS       (BROKER_ERROR_SLOT(KAFKA_ERROR_UNSUPPORTED_ENDPOINT_TYPE) + 1)

// Loads what is known of consumer groups and transactions, and waits for it. Errors as
// spool_read().
enum error broker_create(const struct broker_options *options, struct broker **broker);

// What it was asked may end later. NULL is allowed.
void broker_destroy(struct broker *broker);

// The settings that a reload can change. They start as zeros.
struct broker_policy {
    const struct config_log_user *users; // borrowed until the next broker_set_policy()
    uint32_t user_count;
    bool accepts_replicas;              // requests for more than one replica succeed
    int32_t max_transaction_timeout_ms; // 0: Kafka's default
};
void broker_set_policy(struct broker *broker, struct broker_policy policy);

// Adopts a step of the wall clock. The step ends no transaction, and the default retention of
// offsets starts again. `now_ns` is monotonic.
void broker_follow_clock(struct broker *broker, uint64_t now_ns, int64_t unix_ms);

struct broker_figures {
    uint64_t fetched_bytes; // records for consumers
    uint64_t memory;        // bytes that answers take
    uint64_t waited;        // requests that had to wait for it
    uint64_t withheld;      // reads that brought nothing: others' answers had the log's memory
    uint64_t groups, members, rebalances, expired_members;
    uint64_t open_transactions, committed_transactions, aborted_transactions;
    uint64_t expired_transactions; // aborted ones that the broker has ended
    uint64_t aborted_ranges;
};
struct broker_figures broker_figures(const struct broker *broker);

#define BROKER_MEMORY_MAX (64u << 20)  // bytes that one answer may take, besides its records
#define BROKER_MEMORY_ALL (256u << 20) // and all of them together

struct broker_exchange;

struct broker_user {
    // The next request of the same client may be asked: this one's records have their offsets.
    void (*taken)(struct broker_exchange *exchange);
    // exchange->output has the answer; nothing to send where there are no pieces.
    void (*answered)(struct broker_exchange *exchange);
};

// A request and its answer; embedded by the caller, who sets what is above the line. All else
// begins as zeros.
struct broker_exchange {
    const struct broker_user *user;
    struct kafka_request request; // read; its bytes stay until broker_end()
    struct principal *principal;  // stays until broker_end(); NULL: it may do everything
    struct span client_host;      // its address, as text; stays until broker_end()
    struct span local_host;       // the address that the client connected to; likewise
    bool is_local;                // the client is weirctl: see fetch_check.c
    struct intake *intake;        // that has received the request, or NULL; likewise
    struct kafka_arena arena;     // what is left of the request's
    // The partition that a Fetch serves first, or 0 for the request's order. The broker updates it,
    // and the caller passes it to the connection's next Fetch.
    uint32_t fetch_cursor;
    // -----
    struct kafka_output output;
    int16_t unreported; // an error of a Produce with acks=0: the caller closes the connection
    struct broker *broker;
    void *state;               // of the API's own
    struct memory_piece *more; // of memory, where the arena did not do
    uint32_t more_size;        // bytes
    bool starves;              // it is others who have the memory that it needs
    bool waits, has_waited;    // for that
    bool has_begun;            // to change something: it is not handled again
    struct broker_exchange *next;
    // As it was before it was handled:
    const struct memory_piece *lent;
    struct kafka_arena unused;
};

// Memory for a request that the usual arena does not do for; until broker_end(). NULL: there is
// none just now.
void *broker_lend(struct broker *broker, struct broker_exchange *exchange, size_t size);

// The caller handles SaslHandshake and SaslAuthenticate itself.
//
// Asks. Both calls of the user may come from inside.
void broker_ask(struct broker *broker, struct broker_exchange *exchange, uint64_t now_ns);

// Nobody wants the answer any more, which comes all the same, and soon.
void broker_cancel(struct broker_exchange *exchange);

// The answer was sent, or is thrown away.
void broker_end(struct broker_exchange *exchange);
