// The access log: workers put records into mailboxes, and one thread makes lines of them and writes
// those, or gives them to the durable log. No worker ever waits: what finds its mailbox full is
// lost, and counted.
#pragma once

#include "base/mailbox.h"
#include "dataplane/stream/observe/access_record.h"
#include "dataplane/stream/observe/counters.h"

#define ACCESS_LOG_WHY_SIZE 512

// A record travels in as many messages in a row as it needs.
#define ACCESS_MESSAGE_SIZE 256u

#define ACCESS_MESSAGES_OF(size) (((size) + ACCESS_MESSAGE_SIZE - 1) / ACCESS_MESSAGE_SIZE)

union access_messages {
    struct access_record record;
    uint8_t each[ACCESS_MESSAGES_OF(sizeof(struct access_record))][ACCESS_MESSAGE_SIZE];
};

struct access_log;
struct access_file; // an open file, a socket or a topic, and how it is written
struct feed;

// The mailboxes, and the thread that empties them. `counts` is the thread's row of the statistics.
enum error access_log_create(uint32_t workers, struct worker_counts *counts,
                             struct access_log **log);
// Writes what is there, and ends. The workers are gone. NULL is allowed.
void access_log_destroy(struct access_log *log);

// Where worker `index` puts its records.
struct mailbox *access_log_inbox(struct access_log *log, uint32_t index);

// Opens what the configuration names; where it has no access log, what is written goes nowhere.
// `feed` leads to its topic, and may be NULL where it names none. On an error `why` has a sentence:
// ERROR_SYSTEM, ERROR_NO_MEMORY, ERROR_INVALID (its format).
enum error access_file_open(const struct config_access_log *config, struct feed *feed,
                            struct access_file **file, char *why);
// Returns the file that `log` writes to, with a valid new format. NULL: out of memory or
// descriptors. Main thread.
struct access_file *access_file_keep(const struct access_log *log, const char *format);
void access_file_close(struct access_file *file); // one that no log has; NULL is allowed

// Writes there from now on; `file` is taken. Cannot fail. Main thread.
void access_log_direct(struct access_log *log, struct access_file *file);

// Gives the log a record of which `size` bytes are in use. By a worker, with its own counts.
void access_log_put(struct mailbox *inbox, const union access_messages *record, size_t size,
                    struct worker_counts *counts);

// Makes the thread move the lines that other processes append to the file `fd` into this access
// log. The file offset marks the next line. `fd` is borrowed; -1 stops it.
void access_log_import(struct access_log *log, int fd);

// Returns when the thread has acted on all earlier calls.
void access_log_wait(struct access_log *log);
