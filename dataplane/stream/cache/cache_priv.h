// Shared by the files of the cache handler. Calls go from handler.c to fetch.c, post.c and
// invalidate.c, from fetch.c to fetch_response.c, slice_response.c and resume.c, and from all of
// them to slice_reader.c, serve.c, request.c and node.c.
#pragma once

#include "base/containers/container.h"
#include "base/containers/pool.h"
#include "base/os/clock.h"
#include "dataplane/cache/slices.h"
#include "dataplane/cache/tier.h"
#include "dataplane/stream/cache/cache.h"
#include "dataplane/stream/cache/forecast.h"
#include "dataplane/stream/cache/rules/cache_rules.h"
#include "dataplane/stream/forward/subrequest.h"
#include "dataplane/stream/http/signature.h"

#define CACHE_MEMO_SLOTS 8192U
// A range waits for at most this many earlier bytes of a body that is still arriving.
#define RANGE_AHEAD_MAX (1U << 20)
// The defaults of `wait-timeout`. The wait is short if nothing suggests that the response will be
// stored. It may be a long poll, whose server must get each request. The short wait grows with the
// round trip to the server.
#define WAIT_MS            5000U
#define SHORT_WAIT_MIN_MS  100U
#define SHORT_WAIT_MAX_MS  1000U
#define SHORT_WAIT_STEP_NS (50 * NANOSECONDS_PER_MILLISECOND) // between two looks at the round trip
// A speculative wait may be in vain, and must leave the request time for a fetch of its own.
#define SPECULATIVE_WAIT_FRACTION 4U // of the time left to the deadline

// A set of hashes that expire. It is direct-mapped, and may lose or confuse entries: no response
// depends on it.
struct cache_memo {
    _Atomic uint64_t slots[CACHE_MEMO_SLOTS]; // writers: all workers
};

struct http_cache {
    struct cache_store *store;
    _Atomic uint32_t refreshes;  // background fetches in flight; writers: all workers
    struct cache_memo refreshed; // objects whose background fetch has just started
    struct cache_memo unshared;  // see unshared_hash()
    // Objects that a background fetch without its client's credentials has failed to confirm.
    struct cache_memo unconfirmed;
    struct cache_memo stalled; // see stall.c
    struct forecast_table forecasts;
    struct cache_refusals refusals;
    struct purge_relay relay;
    struct catch_up catch_up;
    struct cache_thread *main_thread; // see main_thread.c; owned, as the next, or NULL
    struct ring *main_ring;
    _Atomic bool is_retiring; // writer: the main thread
};

struct cache_worker {
    struct timer flush_timer; // first; runs while the thread keeps references to hot objects
    struct http_cache *cache;
    struct cache_store *store;
    struct cache_thread *thread;
    struct transport *transport;
    uint64_t clock_read_ns; // the turn in which `now_ms` was read
    int64_t now_ms;
    struct pool fetches, transfers;
    uint32_t detached, detached_max; // fetches without a client
    bool woken;                      // a waiter has run in this poll
    // Scratch space. Any call that can end an exchange may overwrite `key` and `head`. `entry` is
    // valid until the worker reads the next response from a server.
    uint8_t key[CACHE_KEY_SIZE_MAX];
    uint8_t head[HTTP_HEAD_SIZE_MAX];
    struct http_field fields[CACHE_HEAD_FIELDS_MAX];
    struct cache_entry entry;
    struct cache_meta_with_id meta; // replaces that of `entry` on a route that compresses
};

enum cache_phase {
    CACHE_PHASE_LOOKING,
    CACHE_PHASE_DISK,       // waiting for the disk tier to load an object or to commit a purge
    CACHE_PHASE_WAITING,    // for the response headers of another request's fetch
    CACHE_PHASE_FETCHING,   // for those of its own fetch, which may then pass the response on
    CACHE_PHASE_SERVING,    // from the store
    CACHE_PHASE_FORWARDING, // by handler_forward
};

// One request's state, in `handler_state` of its exchange.
struct cache_client {
    struct cache_worker *worker;
    struct cache_object *object;     // one reference, or NULL
    struct cache_transfer *transfer; // reads the body of `object`; NULL: it is not needed or open
    struct fetch *fetch;             // that this request has started, while it is attached
    struct cache_slice_hold *hold;   // keeps the slices of `object` that the reply needs, or NULL
    struct cache_post *post;         // stores the response to a POST; NULL: none
    struct purge_job *purge_job;     // compiles the request's pattern; NULL: none
    struct cache_status status;
    int64_t waited_since_ms; // 0: it has not waited
    uint32_t checksum;       // CRC-32C of the body so far, if the transfer has `checksums`
    uint16_t error_status;   // of a failed fetch; 0: no server responded
    bool saw_error;          // a fetch has failed, so a stale response may be served
    uint8_t refusal;         // enum refusal: the response unless there is a stale one
    uint8_t phase;           // enum cache_phase
    uint8_t waits, fetches;  // so far
    bool alone;              // it no longer waits for other fetches
    bool has_short_wait, has_speculative_wait; // as in struct fetch_plan
    bool tried_disk;
    bool watches_stall;    // `stall_timer` has been started
    bool reads_slices;     // it has joined those of `object`; the loads and the waiter are in use
    bool pauses;           // `timer` runs until the next try to get a slice
    uint8_t slice_tries;   // loads since the last byte
    uint8_t slice_refusal; // enum cache_reason: why it cannot fetch slices
    // The rest is not zeroed.
    struct cache_request request;
    struct cache_reply reply;
    uint64_t checksum_from; // the offset of the first byte in `checksum`
    struct cache_load load, prefetch;
    union { // a POST never waits
        struct {
            int64_t post_ms;      // when it was forwarded
            uint64_t post_purges; // the sequence number of purges at that time
        };
        struct {
            uint64_t waited_since_ns, wait_until_ns;
        };
    };
    struct cache_waiter waiter;
    struct timer timer, stall_timer;
};

_Static_assert(sizeof(struct cache_client) <= HANDLER_STATE_SIZE, "it is the handler's state");

static inline struct cache_client *client_of(const struct exchange *exchange)
{
    return (struct cache_client *)(uintptr_t)exchange->handler_state;
}

static inline struct exchange *exchange_of(const struct cache_client *client)
{
    return CONTAINER_OF((uintptr_t)client, struct exchange, handler_state);
}

static inline struct cache_stored stored_of(const struct cache_object *object)
{
    return (struct cache_stored){(const void *)cache_object_meta(object).data,
                                 cache_object_head(object)};
}

static inline bool has_credentials(const struct cache_request *request)
{
    return request->flags &
           (CACHE_REQUEST_AUTHORIZATION | CACHE_REQUEST_COOKIE | CACHE_REQUEST_HIDDEN_CREDENTIAL);
}

// Returns true if an error says nothing about the next response for a URL that is expected to be
// cacheable. A player that is ahead of a live stream gets 404 just before all others ask.
static inline bool is_transient_error(uint16_t status)
{
    return status == 404 || status == 429 || status >= 500;
}

// Returns true if the request has conditions that the server gets on a miss, unless the URL is
// known to be cacheable.
static inline bool keeps_conditions(const struct cache_request *request)
{
    return (http_has(request->message, HTTP_IF_NONE_MATCH) ||
            http_has(request->message, HTTP_IF_MODIFIED_SINCE)) &&
           (request->route->cache.convert_conditional == CONFIG_OFF ||
            http_signs_headers(request->message));
}

static inline uint64_t wait_timeout_ns(const struct config_route_cache *config)
{
    return config->wait_timeout_ns > 0 ? config->wait_timeout_ns
                                       : WAIT_MS * NANOSECONDS_PER_MILLISECOND;
}

// Returns true if the route gives the response a lifetime. None applies with credentials.
static inline bool gets_configured_lifetime(const struct cache_request *request)
{
    return cache_has_configured_lifetime(&request->route->cache) && !has_credentials(request);
}

// Names the credential for which a request cannot use a stored response.
static inline enum cache_reason credential_reason(const struct cache_request *request)
{
    if (request->flags & (CACHE_REQUEST_AUTHORIZATION | CACHE_REQUEST_HIDDEN_CREDENTIAL))
        return CACHE_REASON_AUTHORIZATION;
    return has_credentials(request) ? CACHE_REASON_COOKIE : CACHE_REASON_CREDENTIAL_HEADER;
}

// Identifies a key whose response was not stored because of the request, as with credentials. A
// marker would hide the response that other requests can share.
static inline uint64_t unshared_hash(const struct cache_key *key,
                                     const struct cache_request *request)
{
    return key->hash ^ has_credentials(request) ^ (keeps_conditions(request) ? 2U : 0U);
}

static inline struct forecast_subject subject_of(const struct cache_key *key,
                                                 const struct cache_request *request)
{
    return forecast_subject_of(key, request->route->name, has_credentials(request));
}

// Identifies one version of a stored response.
static inline uint64_t version_hash(const struct cache_key *key, const struct cache_object *object)
{
    uintptr_t address = (uintptr_t)object;
    return key->hash ^ address * 0x9e3779b97f4a7c15U ^ (uint64_t)stored_of(object).meta->stored_ms;
}

// Returns what a revalidation asks for, in case the response has changed.
static inline enum cache_forward_range range_to_validate(const struct cache_object *object)
{
    return cache_object_is(object, CACHE_OBJECT_PARTIAL) || cache_object_slices_id(object)
               ? CACHE_RANGE_CLIENT
               : CACHE_RANGE_WHOLE;
}

// Returns the slot of the exchange's route in the counters of the cache.
static inline uint32_t counter_slot(const struct exchange *exchange)
{
    const struct http_stream *stream = &exchange->stream;
    return exchange->env->placement->slots[LEDGER_CACHE_ROUTE][stream->route->index];
}

// node.c

// Returns the wall clock, which is read once per turn.
int64_t cache_now_ms(struct cache_worker *worker);
void cache_memo_add(struct cache_memo *memo, uint64_t hash, int64_t until_ms);
bool cache_memo_has(const struct cache_memo *memo, uint64_t hash, int64_t now_ms);

// request.c

// Calls cache_request_init() with what the connection adds to the request.
enum cache_reason request_init(struct cache_request *request, const struct http_stream *stream,
                               const struct config_http_route *route);
// Returns true if the key has a header that Weir sets or removes. Building it then overwrites
// the worker's expansions of templates.
bool key_needs_edits(const struct cache_request *request);
// Builds the request's key in `worker->key`. Returns false if it is too long.
bool query_build(struct cache_client *client, struct cache_query *query);
// Returns a query for a key and a request, which are both borrowed.
struct cache_query query_of(const struct cache_key *key, const struct cache_request *request);

// serve.c

// A slice of a body that is sent from where the store has it.
struct cache_loan {
    struct buffer_lent lent; // first
    uint32_t size;
    bool returned;
};

// Reads one reply's body from the store. It outlives its exchange until all loans are returned.
struct cache_transfer {
    struct cache_reader reader; // first
    struct cache_worker *worker;
    struct cache_client *client; // NULL: the exchange has ended
    struct cache_object *object; // one reference
    uint64_t base;               // the offset of `object` in the body, if it is a slice
    struct piece trailers;       // serialized; `buffer` is NULL if there are none
    bool checksums;              // the body has no strong validator by which to resume it
    bool splices;                // the transport may splice the loans
    uint32_t oldest, count;      // of the ring `loans`
    struct cache_loan loans[CONNECTION_PIECES];
};

// Returns true if the reply has body bytes for this client.
static inline bool serve_has_body(const struct cache_client *client)
{
    return client->reply.first < client->reply.end && client->request.message->method != HTTP_HEAD;
}

// Sets `client->reply`. Returns false if the object is partial and lacks the bytes.
bool serve_plan(struct cache_client *client, const struct cache_object *object,
                struct cache_stored stored);
// Prepares to send `client->reply` from `client->object`. ERROR_NOT_FOUND: the bytes are gone.
// ERROR_NO_MEMORY.
enum error serve_open(struct cache_client *client);

enum serve_result {
    SERVE_MORE,    // serve_body() continues
    SERVE_ENDED,   // the exchange has ended
    SERVE_OVERRUN, // the bytes from `client->reply.first` are no longer stored
    SERVE_SLICE,   // they are in a slice that is not open
};

// Sends the headers, with `personal` as further lines, and the beginning of the body.
enum serve_result serve_start(struct cache_client *client, struct cache_stored stored,
                              struct span personal);
enum serve_result serve_body(struct cache_client *client);
// Ends a body of which all bytes have been sent.
enum serve_result serve_end(struct cache_client *client);
// Prepares to send the slice that has `client->reply.first`. Returns false if that fails.
bool serve_open_slice(struct cache_client *client, struct cache_object *slice);
// Makes the client read the whole of `copy` in place of its object's body. Returns false, and
// changes nothing, if that fails.
bool serve_substitute(struct cache_client *client, struct cache_object *copy);
// Keeps trailers to send after the body.
void serve_keep_trailers(struct cache_client *client, const struct http_message *trailers);
// Ends the client's use of its transfer and of its object's slices.
void serve_close(struct cache_client *client);

// fetch.c

// What requests that waited for a fetch receive. The low 16 bits hold a value.
enum fetch_outcome {
    FETCH_OUTCOME_RETRY = 0,          // repeat the lookup
    FETCH_OUTCOME_PASSED = 1 << 16,   // the response was not stored
    FETCH_OUTCOME_UNSHARED = 2 << 16, // the same, because of the request
    FETCH_OUTCOME_STATUS = 3 << 16,   // the server responded with this 5xx status
    FETCH_OUTCOME_REFUSAL = 4 << 16,  // the fetch failed with this enum refusal
    FETCH_OUTCOME_PROVEN = 5 << 16,   // a 304 has shown that the URL is cacheable
};

#define FETCH_OUTCOME_VALUE 0xffffU

// What a fetch tells the client that started it.
enum fetch_report {
    FETCH_REPORT_NONE,
    FETCH_REPORT_SERVE,    // `object` and `reply` are ready; the head is in `worker->entry`
    FETCH_REPORT_LOOK_UP,  // repeat the lookup; `saw_error` may be set
    FETCH_REPORT_COMPLETE, // the fetch has sent the client a whole response
    FETCH_REPORT_CONTINUE, // it has sent the bytes before `reply.first`, and has no more
    FETCH_REPORT_BROKEN,   // end the exchange with `refusal`
};

typedef void fetch_reporter(struct cache_client *client, enum fetch_report report);

enum fetch_kind {
    FETCH_FOREGROUND,
    FETCH_BACKGROUND, // refreshes an object; it has no client
    FETCH_RESUME,     // gets the rest of a body for an overrun client
    FETCH_SLICES,     // gets all slices that a reply lacks, before the reply begins
};

enum fetch_mode {
    FETCH_AWAITING,   // the response headers
    FETCH_FILLING,    // the body goes into the store
    FETCH_PARKED,     // the body waits until the client has read the stored bytes before it
    FETCH_PASSING,    // the body goes to the client
    FETCH_DISCARDING, // the body is not wanted
};

// When a fetch that has no response yet continues without its client. The server then does not see
// the client leave, and a long poll would hand out a message that reaches nobody.
enum fetch_survival {
    FETCH_SURVIVES, // the URL's own responses or the configuration justify it
    FETCH_SURVIVES_IF_AWAITED,
    FETCH_ENDS_WITH_CLIENT,
};

struct fetch_plan {
    enum fetch_kind kind;
    const struct cache_query *query;
    struct cache_object *seen; // the result of the lookup; may be NULL or a marker
    struct cache_object *old;  // the stored response that the fetch may update, or NULL
    struct span variant;       // of any response for the key, to group requests by; may be empty
    struct cache_forward forward;
    struct cache_slice_gap gap; // of FETCH_SLICES
    bool other_variants;        // the lookup has passed over a variant of the key
    bool has_stale;             // the client gets a stale response if the fetch fails
    bool claims;                // other requests wait for it
    bool has_short_wait;
    bool has_speculative_wait; // neither the URL's own responses nor the route justify the wait
    enum fetch_survival survival;
    struct cache_waiter *waiter; // armed if another fetch holds the claim; may be NULL
    fetch_reporter *report;
};

#define FETCH_FIELDS_MAX  (HTTP1_FIELDS_MAX + 8)
#define FETCH_INLINE_SIZE 4096U

struct fetch {
    struct cache_fetch store;
    struct cache_worker *worker;
    struct cache_client *client; // NULL: detached
    fetch_reporter *report;
    struct cache_object *old;    // one reference, or NULL
    struct cache_object *filled; // one reference, or NULL
    struct cache_slice_writer writer;
    struct buffer *large; // holds the key, the group and `sent` if `bytes` is too small
    struct piece backlog; // received, and not yet taken by a stream
    struct timer timer;   // updates the short wait of other requests
    uint64_t first, end;  // of a parked or resumed body: its bytes in the whole body
    uint64_t skip, left;  // of a resumed body: bytes before the client's, and the client's
    uint64_t expected;    // bytes of a resumed body yet to come; unknown: they are not counted
    uint32_t checksum;    // CRC-32C of the skipped bytes
    uint32_t outcome;     // enum fetch_outcome
    uint8_t kind;         // enum fetch_kind
    uint8_t mode;         // enum fetch_mode
    uint8_t due;          // enum fetch_report that the client has yet to get
    uint8_t survival;     // enum fetch_survival
    bool claimed;
    bool validates, fills_gap;
    bool checks_sum;       // only the skipped bytes can show that a resumed body is the same
    bool has_advanced;     // the client has got bytes of a resumed body
    bool has_conditionals; // the server gets those of the client
    bool withholds;        // the server does not get some credentials of the client
    bool has_variants;     // the key is known to have some
    bool requesting;       // `subrequest` is in use
    bool received;         // the server has sent the whole body
    // The rest is not zeroed.
    int64_t marked_until_ms; // when the marker that the lookup found expires; 0: there was none
    int64_t request_ms;
    uint64_t whole_left; // bytes until the body continues in slices
    uint64_t size_max;   // of a body that stays in the cache
    uint32_t source;     // as in struct cache_slice_plan
    struct cache_key key;
    struct cache_request request; // the client's
    struct http_message sent;     // the request as the rules have rewritten it
    struct subrequest subrequest;
    struct http_field sent_fields[FETCH_FIELDS_MAX];
    uint8_t bytes[FETCH_INLINE_SIZE];
};

enum fetch_start {
    FETCH_STARTED, // the client may have got a report, and may be gone
    FETCH_BUSY,    // as CACHE_CLAIM_BUSY
    FETCH_CHANGED, // as CACHE_CLAIM_CHANGED
    FETCH_FAILED,  // no memory, or the request is too large
};

enum fetch_start fetch_start(struct cache_client *client, const struct fetch_plan *plan);
// Starts a background fetch of `client->object`, within the node's budget.
void fetch_refresh(struct cache_client *client, const struct cache_query *query);
// The client's codec may accept more, or less.
void fetch_flow(struct fetch *fetch);
// Returns true if the client's fetch is parked, and has the byte at `client->reply.first`.
static inline bool fetch_has_next_byte(const struct cache_client *client)
{
    const struct fetch *fetch = client->fetch;
    return fetch && fetch->mode == FETCH_PARKED && fetch->first <= client->reply.first &&
           client->reply.first < fetch->end;
}

// Sends the body of such a fetch to its client. Returns false if the exchange may have ended.
bool fetch_unpark(struct fetch *fetch);
// The client is leaving. The fetch continues if others may have a use for it.
void fetch_abandon(struct fetch *fetch);

// fetch_response.c

// Returns how long a request waits for this fetch if its response is not likely to be stored.
uint32_t fetch_short_wait_ms(const struct fetch *fetch);
// Decides what becomes of a final response: sets `mode`, `outcome` and `due`. It ends no exchange.
enum error fetch_receive_headers(struct fetch *fetch, const struct http_message *response);

// stall.c

// Returns true if a revalidation of `client->object` is not worth waiting for.
bool stall_is_known(const struct cache_client *client, const struct cache_key *key);
// Starts `client->stall_timer`, once for each request, before `client->object` is revalidated.
void stall_watch(struct cache_client *client, enum cache_use use,
                 void (*fire)(struct timer *timer, uint64_t now_ns, void *context));
// Called when that timer fires. If the client still waits for response headers, and a stale
// response may be served, records the stall and returns true.
bool stall_confirm(struct cache_client *client);
// Notes that the backend has responded to a fetch.
void stall_forget(const struct fetch *fetch);

// slice_response.c

// Returns true if the route may keep a compressed copy. Only a whole body can have one.
bool cache_may_compress(const struct cache_request *request, const struct http_message *response);
// Returns true if the worker's entry is stored in slices from its start, and then sets `plan`.
bool slices_plan_response(struct fetch *fetch, const struct http_message *response,
                          struct cache_slice_plan *plan);
// Judges the response to a fetch of slices, and returns why it is not stored, if so.
// CACHE_REASON_MISMATCH: the stored version is obsolete. If the client can use the bytes, it sets
// `fetch->first`, `fetch->end` and the worker's entry. Otherwise `fetch->end` stays 0.
enum cache_reason slices_accept_response(struct fetch *fetch, const struct cache_exchange *facts);
// Lets the client get the bytes of the response: through the store if the writer is shared, and
// otherwise directly.
void slices_connect_client(struct fetch *fetch);
// Works like cache_fill_append(), for a body that may be in slices or may continue in them.
size_t slices_append(struct fetch *fetch, struct span bytes);
// Returns the server that the slices of `fetch->old` came from, or NULL.
struct server *slices_select_server(struct fetch *fetch);

// slice_reader.c. The client's object has slices.

// Returns true if a later response can be proved to be of the same version.
bool slices_can_be_fetched(const struct cache_object *head);
// Gives the client a hold unless it has one. Returns false if there is no memory.
bool slices_hold(struct cache_client *client);
// The client may have any object, or none.
void slices_drop_hold(struct cache_client *client);
// Holds the slices of the reply. Returns true, and sets `gap`, if the server has to send some.
bool slices_find_gap(struct cache_client *client, struct cache_slice_gap *gap);
// Continues after SERVE_SLICE, and returns another result.
enum serve_result slices_serve(struct cache_client *client);

// compressed.c

// Gives the worker's entry the ID of its body: that of `same_body`, or after NULL a new one.
void compressed_identify(struct fetch *fetch, const struct cache_object *same_body);
// Implements handler.use_coding.
bool compressed_use(struct exchange *exchange, enum config_coding coding);

// post.c

// Notes that a POST on a caching route is being forwarded.
void post_begin(struct cache_client *client);
// Starts to store its response, if that is allowed. Returns true if `client->post` is then set.
bool post_store(struct cache_client *client, const struct http_message *response);
// These need `client->post`. The last slice ends it; before that, post_end() aborts it.
void post_copy(struct cache_client *client, const struct body_slice *slice);
void post_end(struct cache_client *client);

// resume.c

// Returns true if the response has the strong validator of `fetch->old`.
bool resume_has_same_validator(const struct fetch *fetch, const struct http_message *response);
// Starts to pass on the bytes from `fetch->first` to `fetch->end` that the client lacks.
void resume_begin(struct fetch *fetch);
// Returns the report for a resumed body that ends before the reply does.
enum fetch_report resume_report_early_end(const struct fetch *fetch);
// Does for FETCH_RESUME what fetch_receive_headers() does for the other kinds.
void resume_receive_headers(struct fetch *fetch, const struct http_message *response);
// Cuts a slice down to the bytes that the client lacks.
void resume_trim_slice(struct fetch *fetch, struct body_slice *slice);

// invalidate.c

// Invalidates what the response to an unsafe method makes obsolete.
void invalidate_for_response(struct exchange *exchange, const struct http_message *response);
// Purges in this process and in its successor.
void invalidate_by_purge(const struct cache_worker *worker, const struct cache_purge *purge);

// purge_method.c

// Returns true if the route handles this request as a purge.
bool purge_method_is_used(const struct http_stream *stream);
// Purges what the request names, if its client may. The exchange may end.
void purge_method_start(struct cache_client *client);
// Lets `client->purge_job` continue without the client.
void purge_method_abandon(struct cache_client *client);
