// Compresses bodies on a stream worker. A compressor bounds the memory of its encoders, and the
// time that they take in one event-loop iteration. Jobs that find the time used up continue in
// later iterations, round-robin.
//
// One worker owns a compressor and its jobs. The libraries allocate from the heap.
//
// No thread pool competes with the pinned workers. Small windows and the absence of the highest
// levels bound an encoder's memory and the time of a step. Compressing before the cache stores a
// response would need a fetch per encoding, or decompression for ranges.
#pragma once

#include "base/config/model/model.h"
#include "base/stats/stats.h"
#include "base/transport/memory/scratch.h"
#include "base/transport/task.h"
#include "base/transport/transport.h"

// Input stays in an encoder for at most this long, so a slow response reaches the client in time.
#define COMPRESS_FLUSH_NS 10000000ULL

#define COMPRESS_SIZE_UNKNOWN UINT64_MAX

struct compress_job;

// A worker's slots in the statistics.
struct compression_counts {
    uint64_t *responses, *input_bytes, *output_bytes; // by coding
    struct compression_totals {
        uint64_t memory_bytes, skipped, cache_hits;
    } *totals;
};

// All fields but `counts` are private.
struct compressor {
    struct transport *transport; // borrowed
    struct scratch *scratch;     // borrowed
    struct compression_counts counts;
    uint64_t memory_max;        // bytes
    uint64_t memory;            // reserved by jobs
    uint64_t turn_ns, spent_ns; // the current iteration, and the time that jobs took in it
    uint64_t turns;             // iterations in which jobs ran
    struct compress_job *jobs;  // all
    struct compress_job *first_waiting, *last_waiting;
    struct compress_job *resumed; // may run although others wait
    struct transport_task task;
    struct {
        void *state; // owned, or NULL
        uint32_t level;
    } spares[CONFIG_CODINGS];
};

// The compression of one body. It is the start of a larger allocation, which holds its user's
// state.
struct compress_job {
    // Called from the event loop when compress_run() has more to do.
    void (*resume)(struct compress_job *job);
    // The rest is private.
    struct compressor *compressor;
    struct compress_job *next, **at;
    struct compress_job *next_waiting, *previous_waiting;
    uint64_t queued_turn; // `turns` when it began to wait
    void *state;
    struct timer flush_timer;
    uint8_t coding, level;
    bool waiting;
    bool flush_due; // the timer has fired
    bool flushing;  // a flush has begun, and must end before more input
    bool finished;
};

void compressor_init(struct compressor *compressor, struct transport *transport,
                     struct scratch *scratch);
// Applies a configuration. This must precede the first job.
void compressor_configure(struct compressor *compressor, const struct config *config,
                          struct compression_counts counts);
// Frees the remaining jobs and calls nobody. The transport may be gone.
void compressor_fini(struct compressor *compressor);

// Returns a job at the start of `job_size` zeroed bytes, or NULL if the memory limit is reached or
// the worker cannot keep up with its jobs. `size` is the exact size of the input, or
// COMPRESS_SIZE_UNKNOWN.
struct compress_job *compress_job_create(struct compressor *compressor, size_t job_size,
                                         const struct config_compression *config,
                                         enum config_coding coding, uint64_t size);
void compress_job_destroy(struct compress_job *job);

enum compress_result {
    COMPRESS_MORE,   // call again when there is space for more output
    COMPRESS_HUNGRY, // all input is consumed; call again with more, or after `resume`
    COMPRESS_WAIT,   // the job is out of time; call again after `resume`
    COMPRESS_END,
    COMPRESS_FAILED,
};

// Compresses from `input` and advances it. `last`: no input follows this. With any result but
// COMPRESS_FAILED, `output` may have a buffer, which is then the caller's. It has at most `window`
// or WINDOW_MIN bytes, whichever is more.
enum compress_result compress_run(struct compress_job *job, struct span *input, bool last,
                                  uint32_t window, struct piece *output);
