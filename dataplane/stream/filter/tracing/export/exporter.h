// Exports spans to an OTLP/HTTP collector. Workers put encoded spans into a bounded queue each, and
// one thread sends them in batches. A worker never waits: spans that find its queue full are
// dropped and counted. The queues and the thread exist from the first configuration with tracing.
#pragma once

#include "base/config/config.h"
#include "dataplane/stream/filter/tracing/export/otlp.h"
#include "dataplane/stream/observe/counters.h"

#define TRACE_MESSAGE_SIZE 256U

// The spans of one request. It travels in as many messages of the queue as it needs.
struct trace_record {
    uint32_t size; // bytes of `bytes` in use
    uint32_t spans;
    uint8_t bytes[128 * TRACE_MESSAGE_SIZE - 2 * sizeof(uint32_t)];
};

// A row of the statistics.
struct tracing_counts {
    uint64_t spans, dropped, exported, failed, errors, client_limited;
};

struct trace_queue;
struct trace_collector; // the destination, with its connection
struct trace_exporter;

// For --check: reports what trace_collector_create() would refuse, with its place.
void trace_collector_validate(const struct config_tracing *config, struct reader *reader);
// Reads the files of `stream.tracing`, and keeps no pointer into `config`. Without that section,
// `*collector` is NULL.
enum error trace_collector_create(const struct config *config, struct trace_collector **collector,
                                  char errbuf[static ERRBUF_SIZE]);
void trace_collector_destroy(struct trace_collector *collector); // NULL is allowed

// `counts` is the thread's own row of the statistics.
enum error trace_exporter_create(uint32_t workers, struct tracing_counts *counts,
                                 struct trace_exporter **exporter);
// Sends what is queued, for about two seconds at most. The workers are gone. NULL is allowed.
void trace_exporter_destroy(struct trace_exporter *exporter);
// Sends all further batches to `collector`, which is taken. Main thread.
void trace_exporter_direct(struct trace_exporter *exporter, struct trace_collector *collector);
struct trace_queue *trace_exporter_queue(struct trace_exporter *exporter, uint32_t worker);

// The rest is called by the worker that owns the queue.

// Returns false if the queue is full.
bool trace_queue_put(struct trace_queue *queue, const struct trace_record *record);
// Returns true for at most `per_second` calls per second of all workers together, with a burst of
// one second. Only a call that returns true writes to shared memory.
bool trace_queue_admit_client(struct trace_queue *queue, uint32_t per_second, uint64_t now_ns);
