// A forwarder's thread. It decodes the batches that the log's thread gives it, and produces their
// records through librdkafka. Everything that is slow or can block happens there.
#pragma once

#include <librdkafka/rdkafka.h>

#include "storage/transfer/target_priv.h"

// sender_settings.c

struct sender_settings {
    rd_kafka_conf_t *conf; // owned; only copied once it is built
    uint64_t digest;       // of the settings and of the contents of their files
};

// On an error, `field` is the setting at fault and `errbuf` (ERRBUF_SIZE bytes) says why.
enum error sender_settings_init(struct sender_settings *settings,
                                const struct config_forwarder *config, const void **field,
                                char *errbuf);
void sender_settings_fini(struct sender_settings *settings);

// Returns true if the login cannot work with Kafka 4. Before 2.6.1, librdkafka sends its own nonce
// twice in SCRAM's final message, which violates RFC 5802 section 5.1.
bool sender_repeats_nonce(const struct config_forwarder *config);

#define SENDER_NONCE_PROBLEM "librdkafka before 2.6.1 cannot log in to Kafka 4 with SCRAM"

// sender_limit.c

// Returns the max.message.bytes of a topic in the target, or 0 if the target does not tell. Waits
// for up to five seconds, or until `*stop` is set.
uint64_t sender_fetch_limit(const rd_kafka_conf_t *settings, const char *topic,
                            const _Atomic bool *stop);

// sender.c

#define SENDER_RESERVE (64u << 20) // bytes of records in flight, divided among the partitions
#define JOB_ERROR_SIZE 160

enum job_result {
    JOB_DONE,
    JOB_INTERRUPTED, // through no fault of its partition
    JOB_POSTPONED,   // its first record cannot be sent beside the records in flight
    JOB_FAILED,      // the target does not take records for this partition now
    JOB_REFUSED,     // a batch that has records of this job is unacceptable
};

// Partitions that go to the same target partition share the batches of their producer.
enum producer_kind {
    PRODUCER_NORMAL,
    PRODUCER_SUSPECT,   // a failure is likely, and must not disturb other partitions
    PRODUCER_UNBATCHED, // each record has its own batch, so a refusal concerns that record
    PRODUCER_KINDS,
};

// A part of one partition. The sender owns a job from sender_submit() until sender_collect().
struct job {
    struct lane *lane;
    char topic[TARGET_NAME_SIZE]; // in the target
    uint32_t partition;           // in the source
    uint32_t window;              // bytes to send at most, but one record at least
    uint32_t share;               // bytes: the partition's part of SENDER_RESERVE
    enum producer_kind kind;
    uint64_t producer;   // in and out: identifies the producer that last succeeded for the lane
    uint64_t offset;     // in and out: the first record that is not acknowledged
    uint64_t end_offset; // out: the offset after the records sent
    enum job_result result;
    uint32_t sent, sent_bytes;
    uint32_t acked, acked_bytes;
    bool is_cut; // out: the memory limit kept it from sending more
    char error[JOB_ERROR_SIZE];
    uint8_t *batches; // the sender frees them
    size_t size;
    // The sender's:
    struct receipt *receipts;
    uint32_t reports;
    bool has_large;  // one of the records in flight is larger than a batch of several
    size_t borrowed; // bytes in flight beyond `share`
    struct job *next;
};

struct sender;

// The sender calls `wake` when it has a job to collect, has room again, or has finished.
enum error sender_create(const char *name, const struct sender_settings *settings,
                         void (*wake)(void *context), void *context, struct sender **sender);

// Returns the thread for the target's topics, which stops and ends with the sender.
struct target_admin *sender_admin(const struct sender *sender);

// Returns true if a job may be submitted. Jobs that wait for the target do not count.
bool sender_has_room(const struct sender *sender);

void sender_submit(struct sender *sender, struct job *job);
struct job *sender_collect(struct sender *sender); // NULL: none has ended

// Returns the number of connection errors so far. `error` (ERRBUF_SIZE bytes) gets the last
// one, or is emptied if a record was acknowledged since.
uint64_t sender_errors(struct sender *sender, char *error);

// Tells the sender to end all jobs. That takes up to SENDER_STOP_NS, unless librdkafka waits for a
// DNS lookup, which nothing can interrupt. No job may be submitted afterwards.
#define SENDER_STOP_NS (2 * NANOSECONDS_PER_SECOND)
void sender_stop(struct sender *sender);
bool sender_has_finished(const struct sender *sender);

// Never waits. A stopped sender that has not finished frees itself and its remaining jobs later.
void sender_destroy(struct sender *sender);
