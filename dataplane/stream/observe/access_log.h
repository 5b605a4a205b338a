// The access log. Each worker formats lines into a block of its own, and one thread moves the
// blocks to the destination. No worker ever waits: a line that finds its block full is lost, and
// counted.
#pragma once

#include "dataplane/stream/observe/access_record.h"
#include "dataplane/stream/observe/counters.h"

struct access_log;
struct access_file; // an open file, a socket or a topic, and how it is written
struct feed;

// Creates the workers' queues and the thread. `counts` is the thread's row of the statistics.
enum error access_log_create(uint32_t workers, struct worker_counts *counts,
                             struct access_log **log);
// Writes what is there, and ends. The workers are gone. NULL is allowed.
void access_log_destroy(struct access_log *log);

// Where worker `index` puts its records.
struct access_queue *access_log_inbox(struct access_log *log, uint32_t index);

// Opens what the configuration names; where it has no access log, what is written goes nowhere.
// `feed` leads to its topic, and may be NULL where it names none. On an error `why` has a sentence:
// ERROR_SYSTEM, ERROR_NO_MEMORY, ERROR_INVALID (its format).
//
// `kept_fd` is a borrowed descriptor from an earlier open of the same path, or -1. With it, the
// caller touches no disk. The thread opens the path again, and keeps the old file if that fails.
enum error access_file_open(const struct config_access_log *config, struct feed *feed, int kept_fd,
                            struct access_file **file, char *why);
// Returns the borrowed descriptor if `log` writes to `path`, which may be NULL, or else -1. Main
// thread.
int access_log_descriptor(const struct access_log *log, const char *path);
void access_file_close(struct access_file *file); // one that no log has; NULL is allowed

// Writes there from now on; `file` is taken. Cannot fail. Main thread.
void access_log_direct(struct access_log *log, struct access_file *file);

// Formats and queues a line. Only the worker that owns `counters` may call it.
void access_log_put(const struct stream_counters *counters, const struct access_facts *facts,
                    const struct span *texts);

// Makes the thread move the lines that other processes append to the file `fd` into this access
// log. The file offset marks the next line. `fd` is borrowed; -1 stops it.
void access_log_import(struct access_log *log, int fd);
// Sets whether such a process is running. If none is, the thread rarely looks at the file.
void access_log_expect_imports(struct access_log *log, bool expects_imports);

// Returns true until the thread has closed its last topic.
bool access_log_uses_feed(const struct access_log *log);
// Waits until the thread has acted on all earlier calls, but no longer than the timeout.
void access_log_wait(struct access_log *log, uint64_t timeout_ns);
