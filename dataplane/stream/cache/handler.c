// A request's way through the cache: the lookup, the wait for another request's fetch, and the
// choice between serving, fetching and forwarding.

#include "dataplane/resilience/deadline.h"
#include "dataplane/stream/cache/cache_priv.h"

// A request waits again if the response was another variant, or was purged or failed.
#define WAITS_MAX 3U
// Lookups in a row whose result changed before it could be used. The request then goes alone.
#define RACES_MAX 4U

// What one lookup has found.
struct lookup {
    struct cache_query query;
    struct cache_object *stored; // `client->object` unless that is a marker
    bool other_variants;
    bool has_bytes; // `stored` has all that the reply needs
    bool has_gap;   // except for the slices in `gap`
    bool has_stale; // `stored` may be served if the fetch fails
    struct cache_slice_gap gap;
};

static void look_up(struct cache_client *client);

static void drop_object(struct cache_client *client)
{
    serve_close(client);
    if (client->hold)
        slices_drop_hold(client);
    cache_object_release(client->worker->thread, client->object);
    client->object = NULL;
}

static void forward(struct cache_client *client)
{
    struct exchange *exchange = exchange_of(client);
    client->phase = CACHE_PHASE_FORWARDING;
    if (client->fetches > 0) // it has the attempts of the last fetch
        exchange->upstream.dispatch.attempt = (struct attempt){0};
    handler_forward.start(exchange);
}

static void bypass(struct cache_client *client, enum cache_reason reason)
{
    struct exchange *exchange = exchange_of(client);
    struct cache_worker *worker = client->worker;
    struct cache_query query;
    drop_object(client);
    if (reason != CACHE_REASON_METHOD && query_build(client, &query))
        cache_refusals_note(&worker->cache->refusals, &query.key, reason, 0, cache_now_ms(worker));
    client->status = (struct cache_status){
        .fwd = reason == CACHE_REASON_METHOD ? CACHE_FWD_METHOD : CACHE_FWD_BYPASS,
        .reason = reason == CACHE_REASON_METHOD ? CACHE_REASON_NONE : reason,
    };
    exchange->stream.cache = CACHE_RESULT_BYPASS;
    // RFC 9111 section 5.2.1.7
    if (client->request.flags & CACHE_REQUEST_ONLY_IF_CACHED && reason != CACHE_REASON_METHOD) {
        exchange_respond(exchange, &(struct config_answer){.status = 504});
        return;
    }
    if (exchange->stream.request.method == HTTP_POST)
        post_begin(client);
    forward(client);
}

static void receive_report(struct cache_client *client, enum fetch_report report);

// A server that compresses for some clients must not do so for the rest of an uncompressed body.
static bool is_uncompressed(const struct cache_object *object)
{
    return cache_head_coding(cache_object_head(object)).size == 0;
}

// Fetches the rest of a body that is no longer stored. Returns false: the exchange may have ended.
static bool resume(struct cache_client *client)
{
    struct cache_query query;
    serve_close(client);
    slices_drop_hold(client);
    if (client->fetch)
        fetch_abandon(client->fetch);
    struct fetch_plan plan = {
        .kind = FETCH_RESUME,
        .query = &query,
        .old = client->object,
        .report = receive_report,
    };
    if (cache_has_strong_validator(stored_of(client->object)))
        plan.forward = (struct cache_forward){.stored = stored_of(client->object),
                                              .range = CACHE_RANGE_GAP,
                                              .first = client->reply.first,
                                              .end = client->reply.end};
    plan.forward.as_identity = is_uncompressed(client->object);
    if (!query_build(client, &query) || fetch_start(client, &plan) != FETCH_STARTED)
        exchange_refuse(exchange_of(client), REFUSAL_NO_MEMORY);
    return false;
}

// Returns false if the exchange may have ended.
static bool after_serving(struct cache_client *client, enum serve_result result)
{
    if (result == SERVE_SLICE)
        result = slices_serve(client);
    if (result != SERVE_OVERRUN)
        return result == SERVE_MORE;
    return fetch_has_next_byte(client) ? fetch_unpark(client->fetch) : resume(client);
}

static void serve(struct cache_client *client, struct cache_stored stored, struct span personal)
{
    struct exchange *exchange = exchange_of(client);
    if (after_serving(client, serve_start(client, stored, personal)))
        exchange->downstream->flow(exchange);
}

static void receive_report(struct cache_client *client, enum fetch_report report)
{
    const struct cache_entry *entry = &client->worker->entry;
    if (report == FETCH_REPORT_SERVE) {
        serve(client, (struct cache_stored){&entry->meta, entry->content.head}, entry->personal);
    } else if (report == FETCH_REPORT_COMPLETE) {
        exchange_finish(exchange_of(client), true);
    } else if (report == FETCH_REPORT_CONTINUE) {
        client->phase = CACHE_PHASE_SERVING;
        client->slice_tries = 0;
        if (after_serving(client, client->reads_slices ? SERVE_SLICE : SERVE_OVERRUN))
            exchange_of(client)->downstream->flow(exchange_of(client));
    } else if (report == FETCH_REPORT_BROKEN) {
        exchange_refuse(exchange_of(client), (enum refusal)client->refusal);
    } else {
        if (client->fetch)
            fetch_abandon(client->fetch);
        client->alone = true;
        look_up(client);
    }
}

static void stop_waiting(struct cache_client *client)
{
    cache_waiter_cancel(&client->waiter);
    timer_cancel(transport_timers(client->worker->transport), &client->timer);
}

static void fetch_ended(struct cache_waiter *waiter)
{
    struct cache_client *client = CONTAINER_OF(waiter, struct cache_client, waiter);
    uint32_t outcome = waiter->outcome & ~FETCH_OUTCOME_VALUE;
    uint16_t value = waiter->outcome & FETCH_OUTCOME_VALUE;
    client->worker->woken = true;
    stop_waiting(client);
    if (outcome == FETCH_OUTCOME_REFUSAL) {
        // The first failure may be due to the other request, so the waiters try once more.
        client->refusal = client->saw_error ? (uint8_t)value : REFUSAL_NONE;
        client->saw_error = true;
    } else if (outcome == FETCH_OUTCOME_STATUS) {
        client->saw_error = true;
        client->error_status = client->status.fwd_status = value;
    } else if (outcome == FETCH_OUTCOME_PROVEN) { // the fetch for all begins only now
        client->waited_since_ns = http_stream_now_ns(&exchange_of(client)->stream);
    }
    client->alone = client->waits >= WAITS_MAX || outcome == FETCH_OUTCOME_PASSED ||
                    outcome == FETCH_OUTCOME_STATUS;
    look_up(client);
}

// Starts the timer of a waiting request. Returns false if its wait is over.
static bool continue_wait(struct cache_client *client, uint64_t now_ns)
{
    const struct http_stream *stream = &exchange_of(client)->stream;
    uint64_t wait_ns = wait_timeout_ns(&stream->route->cache), next_ns = UINT64_MAX;
    if (client->has_short_wait) {
        uint32_t wait_ms = client->waiter.short_wait_ms;
        wait_ns = MAX(wait_ms, SHORT_WAIT_MIN_MS) * NANOSECONDS_PER_MILLISECOND;
        next_ns = now_ns + SHORT_WAIT_STEP_NS;
    }
    if (client->has_speculative_wait) {
        uint64_t left_ns = deadline_left(stream->deadline_ns, client->waited_since_ns);
        wait_ns = min_u64(wait_ns, left_ns / SPECULATIVE_WAIT_FRACTION);
    }
    uint64_t until_ns = min_u64(client->waited_since_ns + wait_ns, stream->deadline_ns);
    timer_start(transport_timers(client->worker->transport), &client->timer,
                min_u64(until_ns, next_ns));
    return now_ns < until_ns;
}

static void wait_expired(struct timer *timer, uint64_t now_ns, void *context)
{
    struct cache_client *client = CONTAINER_OF(timer, struct cache_client, timer);
    struct exchange *exchange = exchange_of(client);
    if (continue_wait(client, now_ns))
        return;
    stop_waiting(client);
    stats_add(&exchange->stream.env->counters->cache_wait_timeouts[counter_slot(exchange)], 1);
    if (now_ns >= exchange->stream.deadline_ns)
        client->refusal = REFUSAL_SERVER_LATE;
    // A slow server has not failed, unless the route says so (RFC 9111 section 4.2.4).
    client->saw_error |=
        client->refusal != REFUSAL_NONE || client->request.route->cache.stale_timeout_ns > 0;
    client->alone = true;
    look_up(client);
}

// Gives the client the stale response. The revalidation continues in the background.
static void revalidation_stalled(struct timer *timer, uint64_t now_ns, void *context)
{
    struct cache_client *client = CONTAINER_OF(timer, struct cache_client, stall_timer);
    if (!stall_confirm(client))
        return;
    if (client->phase == CACHE_PHASE_WAITING)
        stop_waiting(client);
    client->saw_error = true;
    receive_report(client, FETCH_REPORT_LOOK_UP);
}

// The waiter is armed. All waits of a request count towards one timeout.
static void begin_wait(struct cache_client *client, const struct fetch_plan *plan)
{
    struct exchange *exchange = exchange_of(client);
    const struct http_stream *stream = &exchange->stream;
    drop_object(client);
    if (client->waits++ == 0) {
        client->waited_since_ms = cache_now_ms(client->worker);
        client->waited_since_ns = http_stream_now_ns(stream);
    }
    client->has_short_wait = plan->has_short_wait;
    client->has_speculative_wait = plan->has_speculative_wait;
    client->phase = CACHE_PHASE_WAITING;
    timer_init(&client->timer, wait_expired);
    (void)continue_wait(client, http_stream_now_ns(stream));
    exchange->downstream->flow(exchange);
}

// Chooses what the server is asked for. `is_proven`: the URL is known to be cacheable.
static struct cache_forward plan_forward(const struct cache_client *client,
                                         const struct lookup *lookup, bool expects_pass,
                                         bool is_proven)
{
    const struct http_message *request = client->request.message;
    const struct cache_object *object = lookup->stored;
    // A response without a lifetime gains nothing from the cache's conditions.
    bool has_no_lifetime = object && stored_of(object).meta->flags & CACHE_META_ALWAYS_VALIDATE;
    bool keeps = keeps_conditions(&client->request) &&
                 (!is_proven || has_no_lifetime || client->fetches > 0);
    // After one fetch has led nowhere, the client's request is sent as it is.
    if (!object || client->fetches > 0)
        return (struct cache_forward){
            .client_conditionals = keeps || expects_pass,
            .as_get = client->fetches == 0 && !expects_pass && !http_has(request, HTTP_RANGE),
            .range = CACHE_RANGE_CLIENT,
        };
    struct cache_stored stored = stored_of(object);
    bool validates = cache_has_validator(stored.meta) && !(keeps && has_no_lifetime);
    if (lookup->has_bytes)
        return (struct cache_forward){
            .stored = validates ? stored : (struct cache_stored){0},
            .client_conditionals = keeps,
            .range = range_to_validate(object),
        };
    // The response for a gap is useless unless it is stored, which a large one may not be.
    uint64_t first = cache_object_run_end(object, client->reply.first);
    if (first == client->reply.first || client->reply.end > RANGE_AHEAD_MAX ||
        cache_object_is_filling(object) || !cache_has_strong_validator(stored))
        return (struct cache_forward){.client_conditionals = keeps, .range = CACHE_RANGE_CLIENT};
    return (struct cache_forward){
        .stored = stored, .range = CACHE_RANGE_GAP, .first = first, .end = client->reply.end};
}

static bool select_any(void *context, struct span variant)
{
    return true;
}

// Clients that all give up before a slow server responds would never fill the cache, so a fetch
// that others wait for may outlive its client.
static enum fetch_survival plan_survival(const struct cache_request *request, bool is_speculative,
                                         struct forecast forecast)
{
    if (!is_speculative)
        return FETCH_SURVIVES;
    return forecast.is_suspect || has_credentials(request) ? FETCH_ENDS_WITH_CLIENT
                                                           : FETCH_SURVIVES_IF_AWAITED;
}

// Starts a fetch, or waits for one. Returns false if the lookup must be repeated.
static bool fetch_or_wait(struct cache_client *client, const struct lookup *lookup)
{
    struct cache_worker *worker = client->worker;
    struct cache_object *seen = client->object, *sibling = NULL;
    int64_t now_ms = cache_now_ms(worker);
    const struct cache_meta *meta = lookup->stored ? stored_of(lookup->stored).meta : NULL;
    const struct config_route_cache *config = &client->request.route->cache;
    const struct forecast_subject subject = subject_of(&lookup->query.key, &client->request);
    const struct forecast forecast = forecast_get(&worker->cache->forecasts, &subject);
    bool is_proven = forecast.is_proven || gets_configured_lifetime(&client->request) ||
                     (meta && meta->flags & CACHE_META_EXPLICIT);
    bool expects_store = is_proven || forecast.is_likely;
    bool is_speculative = !is_proven && !lookup->stored && config->wait_timeout_ns == 0;
    bool is_marked = seen && !lookup->stored && now_ms < stored_of(seen).meta->expires_ms &&
                     !(expects_store && is_transient_error(stored_of(seen).meta->status));
    bool expects_pass =
        is_marked || cache_memo_has(&worker->cache->unshared,
                                    unshared_hash(&lookup->query.key, &client->request), now_ms);
    if (meta && expects_store && is_transient_error(meta->status))
        meta = NULL; // the next response may be the page, whatever the error's directives say
    struct fetch_plan plan = {
        .kind = FETCH_FOREGROUND,
        .query = &lookup->query,
        .seen = seen,
        .old = client->fetches == 0 ? lookup->stored : NULL,
        .forward = plan_forward(client, lookup, expects_pass, is_proven),
        .other_variants = lookup->other_variants,
        .has_stale = lookup->has_stale,
        .claims = !client->alone && !expects_pass && cache_may_collapse(&client->request, meta),
        .has_short_wait = is_speculative && !forecast.is_likely,
        .has_speculative_wait = is_speculative,
        .survival = plan_survival(&client->request, is_speculative, forecast),
        .waiter = &client->waiter,
        .report = receive_report,
    };
    // Such a request keeps its conditions, so its fetch would end in a 304 for it alone.
    plan.claims &=
        !keeps_conditions(&client->request) || !http_signs_headers(client->request.message);
    uint8_t variant[CACHE_VARIANT_SIZE_MAX];
    if (seen) {
        plan.variant = cache_object_variant(seen);
    } else if (plan.claims && lookup->other_variants) {
        sibling =
            cache_peek(worker->thread, &(struct cache_query){lookup->query.key, select_any, NULL});
        struct span text = sibling ? cache_object_variant(sibling) : span_of("", 0);
        CHECK(text.size <= sizeof(variant));
        plan.variant = span_of(memcpy(variant, text.data, text.size), text.size);
        cache_object_release(worker->thread, sibling);
    }
    client->waiter = (struct cache_waiter){.ready = fetch_ended};
    client->status.fwd_status = 0;
    enum fetch_start result = fetch_start(client, &plan);
    if (result == FETCH_BUSY)
        begin_wait(client, &plan);
    else if (result == FETCH_FAILED)
        bypass(client, CACHE_REASON_NO_MEMORY);
    return result != FETCH_CHANGED;
}

// One request gets all that the reply lacks, and the reply waits for its response. Neither a change
// on the server nor a link that expires can then cut the reply off. That response also validates a
// stale object for this client.
static void fill_gap_or_wait(struct cache_client *client, const struct lookup *lookup)
{
    const struct cache_request *request = &client->request;
    struct cache_worker *worker = client->worker;
    // A request with credentials may be unable to store what it is allowed to read.
    if (has_credentials(request) &&
        cache_memo_has(&worker->cache->unshared, unshared_hash(&lookup->query.key, request),
                       cache_now_ms(worker)))
        client->slice_refusal = (uint8_t)credential_reason(request);
    if (client->slice_refusal) {
        bypass(client, client->slice_refusal);
        return;
    }
    uint64_t size = cache_object_size(client->object), end = lookup->gap.end * CACHE_SLICE_SIZE;
    const struct fetch_plan plan = {
        .kind = FETCH_SLICES,
        .query = &lookup->query,
        .old = client->object,
        .variant = cache_object_variant(client->object),
        .forward.stored = stored_of(client->object),
        .forward.as_identity = is_uncompressed(client->object),
        .forward.range = CACHE_RANGE_GAP,
        .forward.first = lookup->gap.first * CACHE_SLICE_SIZE,
        .forward.end = MIN(end, size),
        .gap = lookup->gap,
        .other_variants = lookup->other_variants,
        .waiter = client->alone ? NULL : &client->waiter,
        .report = receive_report,
    };
    client->waiter = (struct cache_waiter){.ready = fetch_ended};
    enum fetch_start result = fetch_start(client, &plan);
    if (result == FETCH_BUSY)
        begin_wait(client, &plan);
    else if (result == FETCH_FAILED)
        bypass(client, CACHE_REASON_NO_MEMORY);
}

// Serves the object that the lookup found. Returns false if its bytes are gone.
static bool serve_found(struct cache_client *client, const struct lookup *lookup,
                        enum cache_result result, bool refreshes)
{
    struct exchange *exchange = exchange_of(client);
    enum error error = serve_open(client);
    if (error == ERROR_NOT_FOUND)
        return false;
    exchange->stream.cache = (uint8_t)result;
    if (error) {
        exchange_refuse(exchange, REFUSAL_NO_MEMORY);
        return true;
    }
    if (refreshes && !(client->request.flags & CACHE_REQUEST_ONLY_IF_CACHED))
        fetch_refresh(client, &lookup->query);
    serve(client, stored_of(client->object), span_of(NULL, 0));
    return true;
}

// A video player asks for the end of a file, or seeks, while the beginning is being fetched.
static bool is_far_ahead(const struct cache_client *client)
{
    struct cache_thread *thread = client->worker->thread;
    const struct cache_object *object = client->object;
    uint64_t first = client->reply.first;
    if (first <= RANGE_AHEAD_MAX || client->fetches > 0 || !serve_has_body(client) ||
        client->request.flags & CACHE_REQUEST_ONLY_IF_CACHED)
        return false;
    bool is_far =
        cache_object_slices_id(object)
            ? !slices_can_be_fetched(object) &&
                  cache_slice_locate(thread, object, cache_slice_at(first - RANGE_AHEAD_MAX)) ==
                      CACHE_SLICE_COMING
            : cache_object_pending_before(thread, object, first) > RANGE_AHEAD_MAX;
    // A server without range support would send the whole body again.
    return is_far && (cache_object_is(object, CACHE_OBJECT_PARTIAL) ||
                      cache_head_accepts_ranges(cache_object_head(object)));
}

static bool serve_usable(struct cache_client *client, const struct lookup *lookup,
                         enum cache_use use)
{
    if (is_far_ahead(client)) {
        bypass(client, CACHE_REASON_RANGE_AHEAD);
        return true;
    }
    enum cache_result result = use == CACHE_USE_STALE ? CACHE_RESULT_STALE : CACHE_RESULT_HIT;
    if (client->waits > 0 && result == CACHE_RESULT_HIT) {
        result = CACHE_RESULT_COLLAPSED;
        client->status.collapsed = true;
    } else {
        client->status = (struct cache_status){.fwd = CACHE_FWD_NONE};
    }
    return serve_found(client, lookup, result, use != CACHE_USE_FRESH);
}

// A reply with several ranges also reads the bytes between them. Returns true if those would have
// to be fetched, loaded or awaited, and the server can do without them.
static bool has_costly_gaps(const struct lookup *lookup)
{
    const struct cache_object *object = lookup->stored;
    return !lookup->has_bytes || lookup->has_gap ||
           ((cache_object_slices_id(object) || cache_object_is_filling(object)) &&
            cache_head_accepts_ranges(cache_object_head(object)));
}

static bool must_discard(struct cache_client *client, const struct cache_object *object)
{
    const struct cache_meta *meta = stored_of(object).meta;
    struct cache_worker *worker = client->worker;
    const struct config_route_cache *config = &client->request.route->cache;
    return cache_is_obsolete(config, meta) ||
           (config->slices == CONFIG_OFF && cache_object_slices_id(object)) ||
           catch_up_distrusts(&worker->cache->catch_up, meta->stored_ms, cache_now_ms(worker));
}

// An object that a background fetch has failed to confirm gets no further one.
static enum cache_use without_futile_refresh(const struct cache_client *client,
                                             const struct lookup *lookup, enum cache_use use,
                                             int64_t now_ms)
{
    if ((use != CACHE_USE_REFRESH && use != CACHE_USE_STALE) ||
        !cache_memo_has(&client->worker->cache->unconfirmed,
                        version_hash(&lookup->query.key, lookup->stored), now_ms))
        return use;
    return use == CACHE_USE_STALE ? CACHE_USE_EXPIRED : CACHE_USE_FRESH;
}

// Returns true if the gap cannot be fetched. `size` is the object's from before the gap was found.
// If that is unknown, the gap has no end, and another worker may have completed the body since.
static bool gives_up_gap(struct cache_client *client, struct cache_object *object, uint64_t size)
{
    if (size != CACHE_SIZE_UNKNOWN && slices_can_be_fetched(object))
        return false;
    if (cache_object_size(object) == size)
        cache_object_remove(client->worker->thread, object);
    return true;
}

// Acts on one lookup. Returns false if it must be repeated.
static bool use_lookup(struct cache_client *client, struct lookup *lookup)
{
    struct exchange *exchange = exchange_of(client);
    const struct cache_object *object = lookup->stored;
    enum cache_fwd fwd = lookup->other_variants ? CACHE_FWD_VARY_MISS : CACHE_FWD_URI_MISS;
    if (object) {
        struct cache_stored stored = stored_of(object);
        if (must_discard(client, object)) {
            cache_object_remove(client->worker->thread, lookup->stored);
            return false;
        }
        const struct cache_moment moment = {
            .now_ms = cache_now_ms(client->worker),
            .waited_since_ms = client->waited_since_ms,
            .hits = cache_object_hits(object),
            .soft_purged = cache_object_is(object, CACHE_OBJECT_SOFT_PURGED),
        };
        enum cache_use use = cache_use_of(&client->request, stored.meta, &moment);
        if (use == CACHE_USE_PASS) {
            bypass(client, credential_reason(&client->request));
            return true;
        }
        use = without_futile_refresh(client, lookup, use, moment.now_ms);
        const uint64_t size = cache_object_size(object);
        lookup->has_bytes = serve_plan(client, object, stored);
        lookup->has_gap = cache_object_slices_id(object) && slices_find_gap(client, &lookup->gap);
        if (client->reply.is_multipart && has_costly_gaps(lookup)) {
            bypass(client, CACHE_REASON_RANGE_AHEAD);
            return true;
        }
        if (lookup->has_gap && gives_up_gap(client, lookup->stored, size))
            return false;
        lookup->has_bytes &= !lookup->has_gap;
        if (lookup->has_bytes && use <= CACHE_USE_STALE)
            return serve_usable(client, lookup, use);
        fwd = !lookup->has_bytes          ? CACHE_FWD_PARTIAL
              : use == CACHE_USE_REJECTED ? CACHE_FWD_REQUEST
                                          : CACHE_FWD_STALE;
        lookup->has_stale =
            lookup->has_bytes && cache_serves_on_error(&client->request, stored.meta,
                                                       client->error_status, moment.now_ms);
        if (lookup->has_stale) {
            client->status = (struct cache_status){.fwd = fwd, .fwd_status = client->error_status};
            bool stalled = stall_is_known(client, &lookup->query.key);
            if (client->saw_error || stalled)
                return serve_found(client, lookup, CACHE_RESULT_STALE_ERROR, stalled);
            stall_watch(client, use, revalidation_stalled);
        }
    }
    client->status = (struct cache_status){.fwd = fwd};
    exchange->stream.cache = CACHE_RESULT_MISS;
    if (client->refusal != REFUSAL_NONE)
        exchange_refuse(exchange, (enum refusal)client->refusal);
    else if (client->request.flags & CACHE_REQUEST_ONLY_IF_CACHED) // RFC 9111 section 5.2.1.7
        exchange_respond(exchange, &(struct config_answer){.status = 504});
    else if (client->fetches > 1)
        bypass(client, CACHE_REASON_NO_MEMORY);
    else if (client->worker->cache->is_retiring)
        bypass(client, CACHE_REASON_RETIRING);
    else if (!object && exchange->stream.request.method == HTTP_HEAD &&
             exchange->stream.route->cache.convert_head == CONFIG_OFF)
        bypass(client, CACHE_REASON_HEAD);
    else if (lookup->has_gap)
        fill_gap_or_wait(client, lookup);
    else
        return fetch_or_wait(client, lookup);
    return true;
}

static void await_disk(struct cache_client *client)
{
    struct exchange *exchange = exchange_of(client);
    client->phase = CACHE_PHASE_DISK;
    exchange->downstream->flow(exchange);
}

static void loaded(struct cache_load *load, struct cache_object *object)
{
    struct cache_client *client = CONTAINER_OF(load, struct cache_client, load);
    struct lookup lookup = {.stored = object};
    drop_object(client);
    client->object = object;
    client->phase = CACHE_PHASE_LOOKING;
    client->worker->woken = true;
    if (object && !cache_meta_is_valid(cache_object_meta(object), cache_object_head(object)))
        cache_object_remove(client->worker->thread, object);
    // The key may have changed during the load, if it has a header that Weir sets from the time.
    else if (object && query_build(client, &lookup.query) &&
             span_equal(lookup.query.key.text, cache_object_key(object).text) &&
             use_lookup(client, &lookup))
        return;
    look_up(client);
}

// A fresh hit can begin early, provided that the server can replace a piece that the disk has lost.
static bool accepts_unfinished(struct cache_load *load, const struct cache_object *object)
{
    struct cache_client *client = CONTAINER_OF(load, struct cache_client, load);
    const struct cache_moment moment = {
        .now_ms = cache_now_ms(client->worker),
        .soft_purged = cache_object_is(object, CACHE_OBJECT_SOFT_PURGED),
    };
    struct http_message response;
    return cache_meta_is_valid(cache_object_meta(object), cache_object_head(object)) &&
           !cache_object_slices_id(object) && slices_can_be_fetched(object) &&
           !http_has(client->request.message, HTTP_RANGE) &&
           !(client->request.flags & CACHE_REQUEST_ONLY_IF_CACHED) &&
           !must_discard(client, object) &&
           cache_use_of(&client->request, stored_of(object).meta, &moment) == CACHE_USE_FRESH &&
           cache_head_parse(cache_object_head(object), client->worker->fields, &response) &&
           !cache_may_compress(&client->request, &response);
}

// Returns true if the disk tier has the key. loaded() then goes on with the request.
static bool load_from_disk(struct cache_client *client, const struct cache_query *query)
{
    client->tried_disk = true;
    client->load = (struct cache_load){.done = loaded, .accepts_unfinished = accepts_unfinished};
    if (!cache_tier_load(client->worker->thread, &client->load, query, client->object))
        return false;
    client->waiter = (struct cache_waiter){0};
    await_disk(client);
    return true;
}

static void look_up(struct cache_client *client)
{
    struct lookup lookup;
    client->phase = CACHE_PHASE_LOOKING;
    if (!query_build(client, &lookup.query)) {
        bypass(client, CACHE_REASON_KEY_SIZE);
        return;
    }
    for (uint32_t races = 0; races <= RACES_MAX; races++) {
        if (client->object)
            drop_object(client);
        client->alone |= races == RACES_MAX;
        client->object =
            cache_lookup(client->worker->thread, &lookup.query, &lookup.other_variants);
        bool is_marker = client->object && cache_object_is(client->object, CACHE_OBJECT_MARKER);
        lookup.stored = is_marker ? NULL : client->object;
        lookup.has_bytes = lookup.has_gap = lookup.has_stale = false;
        if (!lookup.stored && !client->tried_disk && load_from_disk(client, &lookup.query))
            return;
        if (use_lookup(client, &lookup))
            return;
    }
    bypass(client, CACHE_REASON_NO_MEMORY);
}

static bool is_cached(const struct http_stream *stream)
{
    return stream->route && stream->route->cache.enabled == CONFIG_ON;
}

static void start(struct exchange *exchange)
{
    struct cache_client *client = client_of(exchange);
    struct http_stream *stream = &exchange->stream;
    memset(client, 0, offsetof(struct cache_client, request));
    client->worker = exchange->env->cache;
    if (stream->request.method == HTTP_METHOD_OTHER && purge_method_is_used(stream)) {
        purge_method_start(client);
        return;
    }
    if (!is_cached(stream)) {
        forward(client);
        return;
    }
    enum cache_reason reason = request_init(&client->request, stream, stream->route);
    // NTLM and Negotiate authenticate the connection, so later requests carry no Authorization.
    if (!reason && exchange->origin->pinned)
        reason = CACHE_REASON_AUTHORIZATION;
    if (!reason)
        look_up(client);
    else
        bypass(client, reason);
}

static bool flow(struct exchange *exchange)
{
    struct cache_client *client = client_of(exchange);
    if (client->phase == CACHE_PHASE_FORWARDING)
        return handler_forward.flow(exchange);
    if (client->phase == CACHE_PHASE_SERVING)
        return after_serving(client, serve_body(client));
    if (client->fetch)
        fetch_flow(client->fetch);
    return true;
}

static void stop(struct exchange *exchange)
{
    struct cache_client *client = client_of(exchange);
    const enum cache_reason reason =
        client->status.fwd == CACHE_FWD_METHOD ? CACHE_REASON_METHOD : client->status.reason;
    exchange->stream.cache_reason = reason ? cache_reason_word(reason) : NULL;
    if (client->phase == CACHE_PHASE_FORWARDING)
        handler_forward.stop(exchange);
    else if (client->phase == CACHE_PHASE_WAITING)
        stop_waiting(client);
    if (client->watches_stall)
        timer_cancel(transport_timers(client->worker->transport), &client->stall_timer);
    if (client->phase == CACHE_PHASE_DISK) {
        cache_load_cancel(&client->load);
        cache_waiter_cancel(&client->waiter);
    }
    drop_object(client);
    if (client->fetch)
        fetch_abandon(client->fetch);
    if (client->post)
        post_end(client);
    if (client->purge_job)
        purge_method_abandon(client);
}

static const char *state(const struct exchange *exchange)
{
    const struct cache_client *client = client_of(exchange);
    if (client->phase == CACHE_PHASE_FORWARDING)
        return handler_forward.state(exchange);
    if (client->phase == CACHE_PHASE_FETCHING)
        return upstream_state(&client->fetch->subrequest.upstream);
    return client->phase == CACHE_PHASE_SERVING ? "answering" : "waiting";
}

static bool send_body(struct exchange *exchange, const struct body_slice *slice)
{
    if (client_of(exchange)->phase == CACHE_PHASE_FORWARDING)
        return handler_forward.body(exchange, slice);
    // A request that announces no body can still end later than its headers.
    exchange_drop_body(exchange, slice);
    return true;
}

static enum exchange_half_close half_close(struct exchange *exchange)
{
    if (client_of(exchange)->phase == CACHE_PHASE_FORWARDING)
        return handler_forward.half_close(exchange);
    const struct config_backend *backend =
        exchange->backend == CONFIG_NONE // a reload has removed it
            ? exchange->stream.backend->config
            : &exchange->stream.env->config->backends[exchange->backend];
    return backend->abort_on_close == CONFIG_OVERRIDE_OFF ? HALF_CLOSE_IGNORED
                                                          : HALF_CLOSE_TOLERATED;
}

static void response_headers(struct exchange *exchange, const struct http_message *response,
                             struct header_edits *edits)
{
    const struct http_stream *stream = &exchange->stream;
    struct cache_client *client = client_of(exchange);
    struct cache_status status = {.fwd = CACHE_FWD_BYPASS}; // a filter has refused the request
    if (stream->cache != CACHE_RESULT_NONE)
        status = client->status;
    if (exchange_is_handling(exchange) && client->phase == CACHE_PHASE_FORWARDING) {
        status.fwd_status = response->status;
        invalidate_for_response(exchange, response);
        if (stream->request.method == HTTP_POST && stream->cache == CACHE_RESULT_BYPASS)
            status.stored = post_store(client, response);
    }
    if (!is_cached(stream))
        return;
    char *text = header_edits_reserve(edits, CACHE_STATUS_SIZE_MAX);
    header_edits_add(edits, HTTP_ADD, "Cache-Status",
                     span_of(text, cache_status_write(&status, text)));
}

static void response_body(struct exchange *exchange, const struct body_slice *slice)
{
    if (client_of(exchange)->post)
        post_copy(client_of(exchange), slice);
}

// A response that is stored may have to fetch a part, by the rules of its route.
static bool may_migrate(const struct exchange *exchange, const struct config_http_route *route)
{
    const struct cache_client *client = client_of(exchange);
    const struct fetch *fetch = client->fetch;
    if (!fetch)
        return client->phase == CACHE_PHASE_FORWARDING && !client->post;
    return fetch->kind == FETCH_FOREGROUND && fetch->mode == FETCH_PASSING && !fetch->writer.head &&
           !client->watches_stall;
}

const struct handler handler_cache = {
    .start = start,
    .flow = flow,
    .stop = stop,
    .state = state,
    .body = send_body,
    .half_close = half_close,
    .response_headers = response_headers,
    .response_body = response_body,
    .may_migrate = may_migrate,
    .use_coding = compressed_use,
};
