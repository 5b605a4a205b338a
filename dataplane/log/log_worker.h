// The log's thread: its disk, its Kafka clients and the broker between them share one ring. All
// that is the log's is this thread's.
#pragma once

#include "base/config/model/model.h"
#include "base/error.h"

struct broker;
struct feed;
struct log_worker;
struct stats_reader;
struct tls_context;
struct transfer;
struct transfer_plan;

// Opens the log of `config->log`, and listens. If `fd` listens at the log's address already, a
// duplicate of it is used. It may be -1. `why` has ERRBUF_SIZE bytes.
enum error log_worker_create(const struct config *config, int fd, struct log_worker **worker,
                             char *why);

// The same in two steps, which do not wait for the disk. The second returns ERROR_EMPTY while the
// log is being opened. After another error of that step, close and destroy the worker.
enum error log_worker_open(const struct config *config, int fd, bool must_exist,
                           struct log_worker **worker, char *why);
enum error log_worker_poll_open(struct log_worker *worker, char *why);
// Waits between those steps. Returns false if the disk has stalled, or another process keeps the
// log. The open then continues, and waits for that process until it is cancelled.
bool log_worker_await_open(struct log_worker *worker);
void log_worker_cancel_open(struct log_worker *worker);

// Returns true if the log has failed, and its disk works again. The log serves reads until it is
// closed. Only the recovery of a new worker can tell what the disk holds.
bool log_worker_needs_reopen(const struct log_worker *worker);

// Returns the listening socket, which is borrowed.
int log_worker_socket(const struct log_worker *worker);

// What `config->log.tls` asks for, with its certificates as they are now; `*tls` stays NULL where
// it asks for nothing. On an error `why` (ERRBUF_SIZE bytes) has a sentence.
enum error log_worker_read_tls(const struct config *config, struct tls_context **tls, char *why);

// Clients that connect from now on get these certificates. Takes `tls` over, which may be NULL
// where it was before.
void log_worker_adopt_tls(struct log_worker *worker, struct tls_context *tls);

// Applies the access rules of `config`, which it holds, to clients that connect from now on, and
// its users to all clients.
void log_worker_adopt_rules(struct log_worker *worker, const struct config *config);

// Changes the forwarders and delay topics. Takes `plan` over, which was made from `config`.
void log_worker_adopt_transfer(struct log_worker *worker, const struct config *config,
                               struct transfer_plan *plan);

// Only for use within log_worker_look().
struct transfer *log_worker_transfer(const struct log_worker *worker);

// By which another thread appends: that of the access log.
struct feed *log_worker_feed(struct log_worker *worker);

const struct stats_reader *log_worker_stats(const struct log_worker *worker); // log_counters.h
int log_worker_stats_fd(const struct log_worker *worker);                     // borrowed

// Tells those who read its statistics which configuration runs. The main thread's.
void log_worker_set_revision(struct log_worker *worker, uint64_t revision);

struct store;

// The broker may be used only inside a callback of log_worker_look().
const struct broker *log_worker_broker(const struct log_worker *worker);

// Calls `look` on the log's thread, between two turns, and waits for that. ERROR_TIMEOUT: the log
// does not answer, and `look` will not be called.
enum error log_worker_look(struct log_worker *worker,
                           void (*look)(void *context, const struct store *store), void *context);

// A connection to the broker as its clients have it, without an address and without TLS: `*fd` is
// the caller's, and closed by the other side if others took the last room meanwhile. Waits for
// nobody. ERROR_TIMEOUT: the log does not answer, and many wait for it; ERROR_FULL: it has no room
// for a client; ERROR_SYSTEM: no descriptor.
enum error log_worker_connect(struct log_worker *worker, int *fd);

struct span;
struct store_verification;

// Begins a verification as cleaner_verify() does, unless `topic` is NULL; then, or else at once,
// tells how it goes. ERROR_TIMEOUT: the log does not answer.
enum error log_worker_verify(struct log_worker *worker, const struct span *topic,
                             struct store_verification *verification);

// Aborts a transaction, and waits until that is durable. Errors as transactions_abort().
// ERROR_TIMEOUT: the log is slow or has failed, and the abort may still take effect.
enum error log_worker_abort_transaction(struct log_worker *worker, const struct span *id);

// Begins to respond to the requests in progress, and then to close the log. Call it until it
// returns true: log_worker_destroy() then does not wait. No other function may be called meanwhile.
bool log_worker_close(struct log_worker *worker);

// Closes the log, and waits for that. What was acknowledged is safe in any case. NULL is allowed.
void log_worker_destroy(struct log_worker *worker);
