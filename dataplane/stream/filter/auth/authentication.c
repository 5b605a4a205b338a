// Tries the entries of a route's `authentication` in order, until one accepts a client that meets
// the route's `require`. Refuses the request otherwise.
#include <stdio.h>
#include <stdlib.h>

#include "dataplane/stream/filter/auth/method.h"
#include "dataplane/stream/filter/rate_limit/rate_limit.h"
#include "dataplane/stream/filter/variables.h"

#define CHALLENGE_SIZE 256U

static const struct auth_method *const methods[CONFIG_AUTH_METHODS] = {
    [CONFIG_AUTH_BASIC] = &auth_basic,
    [CONFIG_AUTH_FORWARD] = &auth_forward,
    [CONFIG_AUTH_JWT] = &auth_jwt,
    [CONFIG_AUTH_API_KEY] = &auth_api_key,
    [CONFIG_AUTH_SIGNED_URL] = &auth_signed_url,
    [CONFIG_AUTH_SIGNED_REQUEST] = &auth_signed_request,
};

struct entries {
    const struct config *config;
    struct used_signatures *signatures; // borrowed, or NULL
    void *shared[];                     // by entry; owned
};

// One route's part of a request. It lasts until the request ends.
struct request_auth {
    struct filter_mark mark;
    const struct config_http_route *route;
    struct auth_check check; // of the entry that is tried, or was tried last
    uint8_t tried;           // entries of the route that have a result
    uint8_t results[CONFIG_ROUTE_AUTHENTICATIONS_MAX]; // enum auth_result
    uint8_t faults[CONFIG_ROUTE_AUTHENTICATIONS_MAX];  // enum auth_fault
    uint8_t highest;                                   // of `results`
    uint8_t charged; // a bit for each entry whose failure limit has counted the request
    bool challenges; // a method with a scheme has refused credentials
    bool lacks_keys; // of any check
    bool is_reading; // the request takes another route
    bool has_reply;  // the reply of `check` is the response
    struct rate_limit_verdict limit; // of the failure limit that refused it
};

static const struct request_auth *auth_at(struct filter_mark *mark)
{
    return filter_mark_find(mark, &filter_authentication);
}

static bool wants_route(const struct config *config, const struct config_http_route *route)
{
    return route->authentication_count > 0;
}

static enum error create_shared(const struct config *config, void **shared, char *errbuf)
{
    struct entries *entries =
        calloc(1, sizeof(*entries) + (config->authentication_count * sizeof(void *)));
    if (!entries)
        return ERROR_NO_MEMORY;
    entries->config = config;
    *shared = entries;
    for (uint32_t i = 0; i < config->authentication_count; i++) {
        const struct config_authentication *entry = &config->authentications[i];
        error_buffer message = "out of memory";
        enum error error = methods[entry->method]->create(entry, &entries->shared[i], message);
        if (error)
            return error_explain(errbuf, ERRBUF_SIZE, error, "authentication %s: %.420s",
                                 entry->name, message);
    }
    return ERROR_NONE;
}

static void destroy_shared(void *shared)
{
    struct entries *entries = shared;
    for (uint32_t i = 0; i < entries->config->authentication_count; i++) {
        if (entries->shared[i])
            methods[entries->config->authentications[i].method]->destroy(entries->shared[i]);
    }
    free(entries);
}

enum error auth_entry_validate(const struct config_authentication *entry, char *errbuf)
{
    void *shared = NULL;
    enum error error = methods[entry->method]->create(entry, &shared, errbuf);
    if (shared)
        methods[entry->method]->destroy(shared);
    return error;
}

void auth_use_signatures(void *shared, struct used_signatures *used)
{
    ((struct entries *)shared)->signatures = used;
}

static void fini_local(void *local)
{
    login_cache_fini(local);
}

static const struct config_authentication *
entry_at(const struct http_stream *stream, const struct request_auth *auth, uint32_t position)
{
    return &stream->env->config->authentications[auth->route->authentications[position]];
}

static void release(struct auth_check *check)
{
    if (check->pending)
        methods[check->config->method]->release(check);
    identity_release(check->identity);
}

static void begin_check(struct http_stream *stream, struct request_auth *auth)
{
    const struct entries *entries = stream->env->shared[FILTER_INDEX_authentication];
    release(&auth->check);
    auth->check = (struct auth_check){
        .stream = stream,
        .config = entry_at(stream, auth, auth->tried),
        .shared = entries->shared[stream->route->authentications[auth->tried]],
        .signatures = entries->signatures,
        .logins = stream->env->locals[FILTER_INDEX_authentication],
    };
}

// The stream gets the identity also if it is not enough, so that the access log names the user.
static enum auth_result authorize(struct http_stream *stream, const struct auth_check *check)
{
    CHECK(check->identity);
    identity_release(stream->identity);
    stream->identity = identity_acquire(check->identity);
    bool meets = auth_meets(stream->identity, &stream->route->require);
    stream->authentication.accepted_by = meets ? check->config : NULL;
    return meets ? AUTH_ACCEPTED : AUTH_FORBIDDEN;
}

static void count_check(const struct auth_check *check, enum auth_result result)
{
    const struct filter_env *env = check->stream->env;
    void *const *rows = env->counters->sets[FILTER_INDEX_authentication];
    uint64_t(*by_entry)[AUTHENTICATION_RESULTS] = rows[AUTH_METRIC_ENTRIES];
    uint64_t(*by_method)[AUTHENTICATION_RESULTS] = rows[AUTH_METRIC_METHODS];
    const uint32_t *slots = env->placement->slots[LEDGER_KIND_OF_SET(FILTER_INDEX_authentication)];
    stats_add(&by_entry[slots[check->config - env->config->authentications]][result], 1);
    stats_add(&by_method[check->config->method][result], 1);
}

static void record(struct request_auth *auth, enum auth_result result)
{
    const struct auth_check *check = &auth->check;
    count_check(check, result);
    auth->faults[auth->tried] = (uint8_t)check->fault;
    auth->lacks_keys |= check->lacks_keys;
    auth->results[auth->tried++] = (uint8_t)result;
    // A client whose credentials Weir itself has refused needs that 401, and not a login page.
    auth->has_reply =
        check->reply && result >= auth->highest && !(result == AUTH_INVALID && auth->challenges);
    auth->challenges |= result == AUTH_INVALID && methods[check->config->method]->scheme;
    if (result < auth->highest || (check->reply && !auth->has_reply))
        return;
    auth->highest = (uint8_t)result;
    check->stream->authentication.result =
        check->reason ? check->reason : authentication_result_names[result];
}

// This also runs after each wait. A client that sends many guesses at once thus learns no more
// results than the limit allows.
static bool is_over_failure_limit(struct http_stream *stream, struct request_auth *auth)
{
    for (uint32_t i = 0; i < stream->route->authentication_count; i++) {
        uint32_t limit = entry_at(stream, auth, i)->failure_limit;
        if (limit == CONFIG_NONE)
            continue;
        const struct rate_limit_subject subject = rate_limit_subject_of(stream);
        const struct rate_limiter limiter = rate_limiter_of(stream->env);
        if (rate_limiter_refuses(&limiter, limit, &subject, http_stream_now_ns(stream),
                                 &auth->limit))
            return true;
    }
    return false;
}

// An entry also refuses credentials that are meant for another. If that other one cannot judge
// them, the client is not at fault. Any client can send a token with an unknown key, so such a
// token excuses only the refusals of tokens.
static bool is_guess(const struct http_stream *stream, const struct request_auth *auth, uint32_t at)
{
    if (auth->results[at] != AUTH_INVALID || auth->faults[at] != AUTH_FAULT_CLIENT)
        return auth->faults[at] == AUTH_FAULT_PASSWORD;
    enum config_auth_method method = entry_at(stream, auth, at)->method;
    bool is_token = method == CONFIG_AUTH_JWT || (method == CONFIG_AUTH_FORWARD &&
                                                  auth_authorization(stream, "Bearer").size > 0);
    // The last check has no result yet if the client has left while it waited.
    return !memchr(auth->faults, AUTH_FAULT_SERVER, auth->tried) &&
           !(is_token && (memchr(auth->faults, AUTH_FAULT_KEYS, auth->tried) ||
                          auth->check.fault == AUTH_FAULT_KEYS));
}

static bool has_charged(const struct http_stream *stream, const struct request_auth *auth,
                        uint32_t limit)
{
    for (; auth; auth = auth_at(auth->mark.earlier)) {
        for (uint32_t i = 0; i < auth->tried; i++) {
            if (auth->charged >> i & 1 && entry_at(stream, auth, i)->failure_limit == limit)
                return true;
        }
    }
    return false;
}

// A limit that several entries or routes name counts the request once.
static void charge_failures(struct http_stream *stream, struct request_auth *auth)
{
    for (uint32_t i = 0; auth->highest != AUTH_ACCEPTED && i < auth->tried; i++) {
        uint32_t limit = entry_at(stream, auth, i)->failure_limit;
        if (limit == CONFIG_NONE || !is_guess(stream, auth, i) ||
            has_charged(stream, auth_at(stream->marks), limit))
            continue;
        auth->charged |= (uint8_t)(1U << i);
        const struct rate_limit_subject subject = rate_limit_subject_of(stream);
        const struct rate_limiter limiter = rate_limiter_of(stream->env);
        rate_limiter_charge(&limiter, limit, &subject, http_stream_now_ns(stream));
    }
}

static enum filter_verdict refuse(struct http_stream *stream, const struct request_auth *auth)
{
    if (auth->highest == AUTH_UNAVAILABLE)
        return filter_respond(stream, REFUSAL_NO_VERIFIER);
    bool forbids = auth->highest == AUTH_FORBIDDEN;
    if (auth->has_reply)
        return filter_reply(stream, forbids ? REFUSAL_FORBIDDEN : REFUSAL_UNAUTHENTICATED,
                            auth->check.reply);
    if (auth->lacks_keys && !forbids)
        return filter_respond(stream, REFUSAL_UNKNOWN_KEY);
    // RFC 9110 section 15.5.2: a 401 needs a challenge.
    bool has_scheme = false;
    for (uint32_t i = 0; i < auth->tried; i++)
        has_scheme |= methods[entry_at(stream, auth, i)->method]->scheme != NULL;
    return filter_respond(stream,
                          has_scheme && !forbids ? REFUSAL_UNAUTHENTICATED : REFUSAL_FORBIDDEN);
}

// Returns the check by which the entry has admitted the request to an earlier route, or NULL. No
// entry verifies a request twice: a signature may be for a single use.
static const struct auth_check *find_passed(const struct request_auth *auth,
                                            const struct config_authentication *entry)
{
    while ((auth = auth_at(auth->mark.earlier)) != NULL) {
        if (auth->highest == AUTH_ACCEPTED && auth->check.config == entry)
            return &auth->check;
    }
    return NULL;
}

static bool admit_as_before(struct http_stream *stream, const struct request_auth *auth)
{
    for (uint32_t i = 0; auth->mark.earlier && i < auth->route->authentication_count; i++) {
        const struct auth_check *passed = find_passed(auth, entry_at(stream, auth, i));
        if (passed && authorize(stream, passed) == AUTH_ACCEPTED)
            return true;
    }
    return false;
}

static enum auth_result verify(struct http_stream *stream, struct request_auth *auth)
{
    struct auth_check *check = &auth->check;
    if (find_passed(auth, check->config)) // and admit_as_before() has found that it is not enough
        return AUTH_FORBIDDEN;
    enum auth_result result = methods[check->config->method]->verify(check);
    return result == AUTH_ACCEPTED ? authorize(stream, check) : result;
}

static enum filter_verdict request_headers(struct http_stream *stream, void *state)
{
    struct request_auth *auth = state;
    struct auth_check *check = &auth->check;
    if (!auth->route) {
        auth->route = stream->route;
        auth->is_reading = stream->hop->kind == HOP_READING;
        filter_mark_add(stream, &filter_authentication, &auth->mark);
        if (admit_as_before(stream, auth))
            return FILTER_CONTINUE;
    }
    if (is_over_failure_limit(stream, auth)) {
        stream->rate_limit.name = auth->limit.name;
        return filter_respond(stream, REFUSAL_RATE_LIMITED);
    }
    while (auth->tried < stream->route->authentication_count) {
        if (check->until_ns == 0)
            begin_check(stream, auth);
        enum auth_result result = verify(stream, auth);
        if (result == AUTH_WAIT) {
            CHECK(check->until_ns > 0);
            return filter_wait(stream, check->until_ns);
        }
        check->until_ns = 0;
        record(auth, result);
        if (auth->highest == AUTH_ACCEPTED)
            return FILTER_CONTINUE;
    }
    charge_failures(stream, auth);
    return refuse(stream, auth);
}

static enum filter_verdict request_body(struct http_stream *stream, void *state, struct span slice)
{
    struct request_auth *auth = state;
    struct auth_check *check = &auth->check;
    if (auth->highest != AUTH_ACCEPTED)
        return FILTER_CONTINUE;
    const struct auth_method *method = methods[check->config->method];
    return method->request_body ? method->request_body(check, slice) : FILTER_CONTINUE;
}

static bool is_edited(const struct header_edits *edits, const char *name)
{
    for (uint32_t i = 0; i < edits->count; i++) {
        if (http_same(edits->items[i].name, span_of_string(name)))
            return true;
    }
    return false;
}

// The headers in which a route names the client to its backend belong to its login. The client must
// not supply the other headers that the route sets or removes either.
static void add_identity_edits(struct http_stream *stream, const struct config_http_route *route,
                               struct header_edits *edits)
{
    if (route->backend == CONFIG_NONE || route->index == CONFIG_NONE || !stream->backend ||
        stream->backend->config != &stream->env->config->backends[route->backend])
        return;
    const struct edit_templates *all = &templates_of_route(stream->env->templates, route)->request;
    for (uint32_t i = 0; i < all->count; i++) {
        struct edit_template edit = all->items[i];
        uint32_t variables = edit.value ? edit.value->variables : 0;
        if (!(variables & VARIABLES_OF_IDENTITY) || variables & VARIABLE_BIT(VARIABLE_CAPTURE)) {
            if (edit.kind == HTTP_ADD || edit.is_upgrade || strcmp(edit.name, "*") == 0 ||
                is_edited(edits, edit.name))
                continue;
            edit.kind = HTTP_REMOVE;
            edit.value = NULL;
        }
        header_edits_apply(stream, &(struct edit_templates){&edit, 1}, edits);
    }
}

static void upstream_headers(struct http_stream *stream, void *state, struct header_edits *edits)
{
    struct request_auth *auth = state;
    struct auth_check *check = &auth->check;
    if (!stream->authentication.accepted_by)
        return;
    if (auth->is_reading)
        add_identity_edits(stream, auth->route, edits);
    if (auth->highest != AUTH_ACCEPTED || check->config != stream->authentication.accepted_by)
        return;
    const struct auth_method *method = methods[check->config->method];
    struct span user = identity_user(stream->identity);
    if (method->upstream_headers)
        method->upstream_headers(check, edits);
    if (user.size > 0)
        header_edits_add(edits, HTTP_ADD, USER_HEADER, user); // the client's has been removed
}

// RFC 7617 section 2.1; RFC 6750 section 3.
static const char *challenge_detail(const struct config_authentication *entry,
                                    enum auth_result result)
{
    if (entry->method == CONFIG_AUTH_BASIC)
        return ", charset=\"UTF-8\"";
    if (strcmp(methods[entry->method]->scheme, "Bearer") != 0)
        return "";
    if (result == AUTH_FORBIDDEN)
        return ", error=\"insufficient_scope\"";
    return result == AUTH_INVALID ? ", error=\"invalid_token\"" : "";
}

static void add_challenges(const struct http_stream *stream, const struct request_auth *auth,
                           struct header_edits *edits)
{
    for (uint32_t i = 0; i < auth->tried; i++) {
        const struct config_authentication *entry = entry_at(stream, auth, i);
        const char *scheme = methods[entry->method]->scheme;
        bool lacks_scope = auth->results[i] == AUTH_FORBIDDEN && entry->method == CONFIG_AUTH_JWT;
        if (!scheme || (stream->refusal == REFUSAL_FORBIDDEN && !lacks_scope))
            continue;
        char *text = header_edits_reserve(edits, CHALLENGE_SIZE);
        snprintf(text, CHALLENGE_SIZE, "%s realm=\"%s\"%s", scheme,
                 entry->realm ? entry->realm : entry->name,
                 challenge_detail(entry, auth->results[i]));
        header_edits_add(edits, HTTP_ADD, "WWW-Authenticate", span_of_string(text));
    }
}

static void response_headers(struct http_stream *stream, void *state,
                             const struct http_message *response, struct header_edits *edits)
{
    struct request_auth *auth = state;
    if (auth->limit.refused) {
        rate_limit_add_headers(&auth->limit, edits);
        return;
    }
    bool is_refused = stream->refusal == REFUSAL_UNAUTHENTICATED ||
                      stream->refusal == REFUSAL_FORBIDDEN ||
                      stream->refusal == REFUSAL_UNKNOWN_KEY;
    if (is_refused && auth->highest != AUTH_ACCEPTED &&
        (response->status == 401 || response->status == 403))
        add_challenges(stream, auth, edits);
    if (auth->tried > 0 && methods[auth->check.config->method]->response_headers)
        methods[auth->check.config->method]->response_headers(&auth->check, edits);
}

// An accepted check is complete, unless it has yet to see the end of the body.
static bool release_config(struct http_stream *stream, void *state)
{
    struct request_auth *auth = state;
    bool reads_body = auth->highest == AUTH_ACCEPTED && auth->check.pending &&
                      methods[auth->check.config->method]->request_body && !stream->body_ended;
    if (reads_body || auth->limit.refused || (auth->tried > 0 && auth->highest != AUTH_ACCEPTED))
        return false;
    release(&auth->check);
    *auth = (struct request_auth){.mark = auth->mark};
    stream->authentication.accepted_by = NULL;
    return true;
}

static void done(struct http_stream *stream, void *state)
{
    charge_failures(stream, state); // the client may have left while a later entry waited
    release(&((struct request_auth *)state)->check);
}

const struct filter filter_authentication = {
    .service = &auth_service,
    .guard = CONFIG_GUARD_AUTHENTICATION,
    .state_size = sizeof(struct request_auth),
    .outlasts_route = true,
    .create_shared = create_shared,
    .destroy_shared = destroy_shared,
    .local_size = sizeof(struct login_cache),
    .fini_local = fini_local,
    .wants_route = wants_route,
    .request_headers = request_headers,
    .request_body = request_body,
    .upstream_headers = upstream_headers,
    .response_headers = response_headers,
    .release_config = release_config,
    .done = done,
};
