// Filter chains. At prepare time each pair of a listener and a route gets one array of hooks per
// phase, so a request pays only for the filters that apply to it. Chains are immutable and shared
// by all workers.
#pragma once

#include "dataplane/stream/filter/filter.h"

struct filter_link {
    const struct filter *filter; // NULL: the end of the phase
    uint32_t state_at;           // offset of its state
    uint8_t guard;               // enum config_guard, if the filter may be inherited; or 0
};

struct filter_chain {
    uint32_t set; // one bit for each of its filters
    uint32_t state_size;
    struct filter_link request_headers[FILTER_COUNT + 1];
    struct filter_link request_body[FILTER_COUNT + 1];
    struct filter_link upstream_server[FILTER_COUNT + 1];
    struct filter_link upstream_headers[FILTER_COUNT + 1];
    struct filter_link response_headers[FILTER_COUNT + 1];
    struct filter_link done[FILTER_COUNT + 1];
};

struct filter_chains;

// `filters` is the table of FILTER_LIST. It and `config` are borrowed as long as the chains live.
// ERROR_NO_MEMORY; ERROR_INVALID: `errbuf`, of ERRBUF_SIZE bytes, names the file that a
// filter cannot use.
enum error filter_chains_create(const struct filter *const *filters, const struct config *config,
                                struct filter_chains **chains, char *errbuf);
// Runs the hooks `add_tls`.
enum error filter_chains_add_tls(struct filter_chains *chains, struct tls_context *const *contexts,
                                 char *errbuf);
// Returns chains without any filter, or NULL if out of memory.
struct filter_chains *filter_chains_create_empty(const struct config *config);
void filter_chains_destroy(struct filter_chains *chains); // NULL is allowed
// Returns the array for `filter_env.shared`.
void *const *filter_chains_shared(const struct filter_chains *chains);

// Creates the array for `filter_env.locals`. Returns false if out of memory. The caller calls
// filter_locals_fini() in either case.
bool filter_locals_init(const struct filter *const *filters, void *locals[static FILTER_COUNT]);
void filter_locals_fini(const struct filter *const *filters, void *locals[static FILTER_COUNT]);

// One request's pass through its chain.
struct filter_run {
    const struct filter_chain *chain;
    const struct filter_link *next; // the request_headers hook that runs next
    uint8_t *state;                 // of all filters; owned if the chain has any
    struct filter_run *earlier;     // owned: that of an earlier route or of guards, or NULL
    uint8_t skipped;                // enum config_guard
};

// Selects the chain of the stream's listener and route. Returns false if out of memory, and the
// chain is then empty.
bool filter_run_init(struct filter_run *run, const struct filter_chains *chains,
                     const struct http_stream *stream);

// Starts the chain of the stream's new route. Returns false if out of memory.
bool filter_run_reroute(struct filter_run *run, const struct filter_chains *chains,
                        const struct http_stream *stream);

// Starts a chain of only the guards of the stream's route, which is not that of `run`. The result
// belongs to `run`, like that of an earlier route. Returns NULL if out of memory.
struct filter_run *filter_run_add_guards(struct filter_run *run, const struct filter_chains *chains,
                                         const struct http_stream *stream);

// The next three include the runs of earlier routes.

// Runs the hooks `issue_receipts`.
void filter_run_issue_receipts(const struct filter_run *run, const struct http_stream *stream,
                               struct receipts *receipts);
// Ends a run whose request starts again. Nothing is logged or traced.
void filter_run_abandon(struct filter_run *run, struct http_stream *stream);
// Moves the run of a response that has begun to the same filters in `chains`. Returns false if it
// must stay.
bool filter_run_migrate(struct filter_run *run, const struct filter_chains *chains,
                        struct http_stream *stream);
// Returns the chain that has exactly this set of filters, or NULL.
const struct filter_chain *filter_chains_find(const struct filter_chains *chains, uint32_t set);

// These run the hooks that outlast earlier routes.
enum filter_verdict filter_earlier_request_body(struct filter_run *run, struct http_stream *stream,
                                                struct span slice);
void filter_earlier_upstream_headers(struct filter_run *run, struct http_stream *stream,
                                     struct header_edits *edits);
void filter_earlier_response_headers(struct filter_run *run, struct http_stream *stream,
                                     const struct http_message *response,
                                     struct header_edits *edits);
void filter_earlier_done(struct filter_run *run, struct http_stream *stream); // also frees them
void filter_earlier_free(struct filter_run *run, struct http_stream *stream);

// The next call continues with the next filter after FILTER_PAUSE, and with the same one after
// FILTER_WAIT.
static inline enum filter_verdict filter_run_request_headers(struct filter_run *run,
                                                             struct http_stream *stream)
{
    enum filter_verdict verdict = FILTER_CONTINUE;
    for (; verdict == FILTER_CONTINUE && run->next->filter; run->next++) {
        if (!(run->next->guard & run->skipped))
            verdict = run->next->filter->request_headers(stream, run->state + run->next->state_at);
    }
    if (verdict == FILTER_WAIT)
        run->next--;
    return verdict;
}

static inline enum filter_verdict
filter_run_request_body(struct filter_run *run, struct http_stream *stream, struct span slice)
{
    enum filter_verdict verdict =
        run->earlier ? filter_earlier_request_body(run, stream, slice) : FILTER_CONTINUE;
    const struct filter_link *link = run->chain->request_body;
    for (; verdict == FILTER_CONTINUE && link->filter; link++)
        verdict = link->filter->request_body(stream, run->state + link->state_at, slice);
    CHECK(verdict == FILTER_CONTINUE || verdict == FILTER_RESPOND);
    return verdict;
}

// Returns the first server that a filter prefers, or NULL.
static inline struct server *filter_run_upstream_server(struct filter_run *run,
                                                        struct http_stream *stream,
                                                        const struct backend *backend)
{
    struct server *server = NULL;
    const struct filter_link *link = run->chain->upstream_server;
    for (; !server && link->filter; link++)
        server = link->filter->upstream_server(stream, run->state + link->state_at, backend);
    return server;
}

static inline void filter_run_upstream_headers(struct filter_run *run, struct http_stream *stream,
                                               struct header_edits *edits)
{
    if (run->earlier)
        filter_earlier_upstream_headers(run, stream, edits);
    for (const struct filter_link *link = run->chain->upstream_headers; link->filter; link++)
        link->filter->upstream_headers(stream, run->state + link->state_at, edits);
}

static inline void filter_run_response_headers(struct filter_run *run, struct http_stream *stream,
                                               const struct http_message *response,
                                               struct header_edits *edits)
{
    if (run->earlier)
        filter_earlier_response_headers(run, stream, response, edits);
    for (const struct filter_link *link = run->chain->response_headers; link->filter; link++)
        link->filter->response_headers(stream, run->state + link->state_at, response, edits);
}

// Ends the run, and frees its state.
static inline void filter_run_done(struct filter_run *run, struct http_stream *stream)
{
    for (const struct filter_link *link = run->chain->done; link->filter; link++)
        link->filter->done(stream, run->state + link->state_at);
    if (run->earlier)
        filter_earlier_done(run, stream);
    stream->marks = NULL;
    if (run->chain->state_size == 0)
        return;
    buffers_free(transport_buffers(stream->env->transport), run->state, run->chain->state_size);
    identity_release(stream->identity);
    stream->identity = NULL;
}
