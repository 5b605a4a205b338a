// HTTP filters. A filter is a file or a directory with a const table of hooks, and one line in
// FILTER_LIST (dataplane/stream/features/features.h).
// Hooks run on the worker that owns the stream. They must not block: a filter that needs an event
// returns filter_wait().
#pragma once

#include "base/check.h"
#include "dataplane/stream/filter/stream.h"
#include "dataplane/stream/http/write.h"

#define FILTER_INDEX(name) FILTER_INDEX_##name,
enum {
    FILTER_LIST(FILTER_INDEX) FILTER_COUNT
};
#undef FILTER_INDEX

enum filter_verdict {
    FILTER_CONTINUE,
    FILTER_PAUSE,   // returned by filter_pause()
    FILTER_WAIT,    // returned by filter_wait()
    FILTER_RESPOND, // returned by filter_respond() and filter_reply()
};

#define FILTER_LINE_MAX        64U
#define HEADER_EDITS_MAX       320u  // 64 of a listener, 64 of a route, cookies, and all others
#define HEADER_EDITS_TEXT_SIZE 8192u // for the values that filters compute

// Changes to a header block. The codec applies them while it serializes the block.
struct header_edits {
    uint32_t count;
    uint32_t text_size;
    uint32_t expanded_size; // bytes of `filter_env.expansions` that the values use
    struct http_edit items[HEADER_EDITS_MAX];
    char text[HEADER_EDITS_TEXT_SIZE];
};

struct filter_service;
struct tls_context;

// Every hook is optional. `state` is the filter's own `state_size` bytes for this request, zeroed
// at its start.
struct filter {
    const struct filter_service *service; // its part on the main thread, or NULL
    enum config_guard guard;              // a filter with one also runs for a derived target
    uint32_t state_size;
    // A rerouted request passes the chain of each of its routes, with a new state each time. With
    // this flag, the hooks after `request_headers` also run for the states of earlier routes.
    // Without it, only those of the last route run, and that includes `done`.
    bool outlasts_route;

    // State for one configuration, which all workers share as `env->shared[FILTER_INDEX_name]`. It
    // is created at prepare time, and may stay NULL. ERROR_NO_MEMORY; ERROR_INVALID with a message.
    // After an error, a state that is not NULL is still destroyed. Any thread may destroy it.
    enum error (*create_shared)(const struct config *config, void **shared, char *errbuf);
    // Completes a state that is not NULL from the TLS contexts, of which each listener has one or
    // NULL.
    enum error (*add_tls)(void *shared, struct tls_context *const *contexts, char *errbuf);
    void (*destroy_shared)(void *shared);
    // State for one worker, as `env->locals[FILTER_INDEX_name]`. It starts as zeros, and survives
    // reloads.
    uint32_t local_size;
    void (*fini_local)(void *local);

    // The filter joins a chain if either function returns true. They run at prepare time.
    bool (*wants_listener)(const struct config *config, const struct config_listener *listener);
    bool (*wants_route)(const struct config *config, const struct config_http_route *route);

    // Runs after each routing and before the handler, also if the route responds locally.
    enum filter_verdict (*request_headers)(struct http_stream *stream, void *state);
    // Runs before each slice of the request body is forwarded. It must not pause or wait.
    enum filter_verdict (*request_body)(struct http_stream *stream, void *state, struct span slice);
    // Runs before each server selection. Returns the server to prefer, or NULL.
    struct server *(*upstream_server)(struct http_stream *stream, void *state,
                                      const struct backend *backend);
    // Runs for each attempt, after the server is chosen.
    void (*upstream_headers)(struct http_stream *stream, void *state, struct header_edits *edits);
    // Runs for the final response, whether it is proxied or local. The request hooks may not have
    // run: the request was invalid, or an earlier filter responded.
    void (*response_headers)(struct http_stream *stream, void *state,
                             const struct http_message *response, struct header_edits *edits);
    // For a filter whose `response_headers` only adds one line: writes that line with its CRLF, in
    // at most FILTER_LINE_MAX bytes, and returns its end. Headers that are serialized already need
    // no parsing if the chain has no other `response_headers`.
    char *(*response_line)(const struct http_stream *stream, char *out);
    // Adds to the access log record, if the filter has left a mark. Returns false if the filter
    // takes over writing the record.
    bool (*complete_record)(struct http_stream *stream, struct filter_mark *mark,
                            const struct access_facts *facts, struct span *texts);
    // The request is about to start again under a newer configuration. A guard that has counted it
    // adds a receipt, by which it knows the request in `stream->receipts`.
    void (*issue_receipts)(const struct http_stream *stream, const void *state,
                           struct receipts *receipts);
    // The response has begun. Drops what the state has of its configuration, so that
    // `request_body`, `complete_record` and `done` can run under this or a newer one. Returns false
    // if it cannot. A filter with a state and without this hook keeps the response in its
    // configuration.
    bool (*release_config)(struct http_stream *stream, void *state);
    // Runs exactly once, however the request ends. A filter that waits cancels its event here. If
    // the request starts again, it runs only for guards. A filter with a state needs it.
    void (*done)(struct http_stream *stream, void *state);
};

// A response of a filter's own. The filter keeps it until its `done`.
struct filter_reply {
    struct http_message message; // the status and the headers
    struct piece body;           // may be empty
};

// A GET request without a body that a filter sends to a backend, with the stream's headers.
struct filter_fetch {
    uint32_t backend;
    uint64_t deadline_ns;
    // Runs for each attempt.
    void (*edit)(struct filter_fetch *fetch, struct header_edits *edits,
                 struct http_changes *changes);
    void *context; // for `edit`
    struct http_stream *stream;
    bool finished;
    struct filter_reply reply; // once finished; its status is 0 if the request failed
};

// A request body, or its start, that no handler has seen. It is borrowed until the hook returns.
struct filter_body {
    uint64_t size;
    struct span bytes; // empty if the body is in a file
    int fd;            // of that file, or -1
    bool complete;
    enum refusal failure; // why the body cannot be held
};

// What the layers above do for filters.
struct filter_host {
    void (*wake)(struct http_stream *stream);
    // Returns true and sets `body` once all of the request body or more than `limit` bytes are
    // held. After false, the hook must return filter_wait().
    bool (*hold_body)(struct http_stream *stream, uint64_t limit, struct filter_body *body);
    // Returns a copy of `request` that has started, or NULL if out of memory. Unless it has
    // finished already, it wakes the stream when it does.
    struct filter_fetch *(*fetch_start)(const struct filter_fetch *request);
    // Frees a fetch, and cancels it if it has not finished.
    void (*fetch_end)(struct filter_fetch *fetch);
};

#define FILTER_DECLARE(name) extern const struct filter filter_##name;
FILTER_LIST(FILTER_DECLARE)
#undef FILTER_DECLARE

// A `wants_listener` for filters that see every request.
bool filter_always(const struct config *config, const struct config_listener *listener);

// A `release_config` for filters whose later hooks read no pointer of their state into a
// configuration.
bool filter_needs_no_config(struct http_stream *stream, void *state);

// A rerouted request has one state of a filter for each route. A filter that needs an earlier one
// starts its state with a mark, and adds that to the stream. The filter must outlast routes.
struct filter_mark {
    const struct filter *filter;
    struct filter_mark *earlier;
};

static inline void filter_mark_add(struct http_stream *stream, const struct filter *filter,
                                   struct filter_mark *mark)
{
    *mark = (struct filter_mark){filter, stream->marks};
    stream->marks = mark;
}

// Returns the filter's latest state at or before `mark`, or NULL.
static inline void *filter_mark_find(struct filter_mark *mark, const struct filter *filter)
{
    while (mark && mark->filter != filter)
        mark = mark->earlier;
    return mark;
}

// Ends the request with the local response for `reason`.
static inline enum filter_verdict filter_respond(struct http_stream *stream, enum refusal reason)
{
    stream->refusal = (uint8_t)reason;
    return FILTER_RESPOND;
}

// Keeps the request from every server, also from that of an error page.
static inline void filter_bar(struct http_stream *stream, enum refusal reason)
{
    stream->hop->verdict = HOP_BARRED;
    stream->hop->reason = (uint8_t)reason;
}

// Ends the request with `reply`. `reason` is for the log and the metrics, and may be REFUSAL_NONE.
static inline enum filter_verdict filter_reply(struct http_stream *stream, enum refusal reason,
                                               const struct filter_reply *reply)
{
    stream->reply = reply;
    return filter_respond(stream, reason);
}

// Holds the request. The same hook runs again after filter_wake(), or at `until_ns` at the latest.
static inline enum filter_verdict filter_wait(struct http_stream *stream, uint64_t until_ns)
{
    stream->resume_ns = until_ns;
    return FILTER_WAIT;
}

// Ends a wait. It must not be called from a hook. The stream may be gone when this returns.
static inline void filter_wake(struct http_stream *stream)
{
    stream->env->host->wake(stream);
}

// Holds the request. At `until_ns` the chain resumes with the next filter.
static inline enum filter_verdict filter_pause(struct http_stream *stream, uint64_t until_ns)
{
    stream->resume_ns = until_ns;
    return FILTER_PAUSE;
}

static inline void header_edits_init(struct header_edits *edits)
{
    edits->count = edits->text_size = edits->expanded_size = 0;
}

// Makes the serializer refuse the header block, which it does for an edit without a name.
static inline void header_edits_fail(struct header_edits *edits)
{
    edits->count += edits->count < HEADER_EDITS_MAX;
    edits->items[edits->count - 1] =
        (struct http_edit){.kind = HTTP_REMOVE, .name = span_of("", 0), .value = span_of("", 0)};
}

// `name` and `value` are borrowed until the header block is serialized. Too many edits fail it.
static inline void header_edits_add(struct header_edits *edits, enum http_edit_kind kind,
                                    const char *name, struct span value)
{
    if (edits->count == HEADER_EDITS_MAX)
        header_edits_fail(edits);
    else
        edits->items[edits->count++] =
            (struct http_edit){.kind = kind, .name = span_of_string(name), .value = value};
}

// Drops the edits of this name among the first `count`. Returns how many of those remain.
uint32_t header_edits_drop(struct header_edits *edits, uint32_t count, const char *name);

// Returns `size` bytes for a value. They live as long as `edits`. Without space for them, the
// header block fails, and the bytes are those of earlier values.
static inline char *header_edits_reserve(struct header_edits *edits, uint32_t size)
{
    if (size > HEADER_EDITS_TEXT_SIZE - edits->text_size) {
        CHECK(size <= HEADER_EDITS_TEXT_SIZE);
        header_edits_fail(edits);
        return edits->text;
    }
    edits->text_size += size;
    return edits->text + edits->text_size - size;
}
