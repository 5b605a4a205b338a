// Routes a request again: for `reroute`, an index file, an error page or X-Accel-Redirect. The
// exchange stays the same, so the request is logged and counted once.

#include "base/config/model/listeners.h"
#include "base/log.h"
#include "dataplane/resilience/deadline.h"
#include "dataplane/stream/body/filters.h"
#include "dataplane/stream/exchange/exchange_priv.h"
#include "dataplane/stream/filter/variables.h"
#include "dataplane/stream/forward/mirror.h"
#include "dataplane/stream/http/conditional.h"
#include "dataplane/stream/http/retarget.h"

#define REROUTES_MAX     10U
#define KEPT_HEADERS_MAX 32U

// What nginx keeps of a response with X-Accel-Redirect.
static const char *const accel_kept_headers[] = {"Content-Type",
                                                 "Content-Disposition",
                                                 "Cache-Control",
                                                 "Expires",
                                                 "Accept-Ranges",
                                                 "Set-Cookie",
                                                 NULL};

struct kept_header {
    const char *name;
    struct piece value;
    bool describes_content; // it would be wrong on an error
};

// All pieces are owned, and may be empty.
struct reroute {
    struct http_message original; // the client's request
    struct span original_head, original_path;
    struct piece original_target;
    struct piece head;     // the bytes of the changed request
    struct piece redirect; // the X-Accel-Redirect of the response that is being discarded
    uint16_t due_error;    // or its status, if that has an error page
    uint16_t error_status; // that led to the error page
    uint16_t status;       // replaces that of the final response; 0: none
    uint8_t refusal;       // enum refusal: what led to the error page
    uint8_t count;
    bool drops_conditions; // the request is repeated without them
    bool follows_response; // a response or an error has moved the request
    bool has_error_page;   // a request is rerouted to only one
    bool sends_page;       // the response is that page
    uint32_t kept_count;
    struct kept_header kept[KEPT_HEADERS_MAX]; // not zeroed
};

// Where a request goes next.
struct move {
    struct span target; // empty: unchanged
    uint32_t first;     // the route at which matching starts, or CONFIG_NONE
    bool as_get;
    bool follows_response;
    bool is_expanded, is_listener_page; // as in struct route_entry
    bool is_error_page;
    bool hands_over; // the error page is the real action of a deny route
};

// Returns NULL if out of memory.
static struct reroute *ensure_state(struct exchange *exchange)
{
    if (exchange->hops.reroute)
        return exchange->hops.reroute;
    struct reroute *state = buffers_allocate(exchange_memory(exchange), sizeof(*state));
    if (!state)
        return NULL;
    memset(state, 0, offsetof(struct reroute, kept));
    state->original = exchange->stream.request;
    state->original_head = exchange->stream.received_head;
    state->original_path = exchange->stream.original_path;
    return exchange->hops.reroute = state;
}

static bool copy(struct exchange *exchange, struct span text, struct piece *piece)
{
    uint8_t *bytes = piece_create(exchange_memory(exchange), (uint32_t)text.size, piece);
    if (bytes)
        memcpy(bytes, text.data, text.size);
    return bytes != NULL;
}

// Makes a piece of `path` and the request's query. Returns false if out of memory.
static bool join_query(struct exchange *exchange, struct span path, struct piece *target)
{
    const struct http_message *request = &exchange->stream.request;
    uint32_t size = request->query.at > 0 ? request->query.size + 1U : 0;
    uint8_t *bytes = piece_create(exchange_memory(exchange), (uint32_t)path.size + size, target);
    if (!bytes)
        return false;
    memcpy(bytes, path.data, path.size);
    if (size > 0)
        memcpy(bytes + path.size, request->bytes + request->query.at - 1, size);
    return true;
}

// Changes the stream's request, whose bytes are then in `head`.
static enum refusal retarget(struct exchange *exchange, struct span target, bool as_get,
                             struct piece *head)
{
    struct http_stream *stream = &exchange->stream;
    size_t size =
        (exchange->hops.reroute ? exchange->hops.reroute->original_head : stream->received_head)
            .size;
    uint8_t *bytes = piece_create(exchange_memory(exchange),
                                  (uint32_t)http_retarget_capacity(size, target.size), head);
    if (!bytes)
        return REFUSAL_NO_MEMORY;
    enum http_fault fault = http_retarget(&stream->request, size, target, as_get, bytes, &size);
    head->size = (uint32_t)size;
    if (fault)
        piece_drop(exchange_memory(exchange), head);
    return (enum refusal)fault;
}

static enum refusal change_request(struct exchange *exchange, const struct move *move)
{
    struct http_stream *stream = &exchange->stream;
    struct http_message *request = &stream->request;
    struct reroute *state = exchange->hops.reroute;
    struct span target = move->target, path = http_path(request);
    if (!state->original_target.buffer &&
        !join_query(exchange, stream->original_path.size > 0 ? stream->original_path : path,
                    &state->original_target))
        return REFUSAL_NO_MEMORY;
    if (target.size == 0) // the query directly follows the path
        target = span_of(path.data, path.size + (request->query.at > 0 && request->path.size > 0
                                                     ? request->query.size + 1U
                                                     : 0));
    struct piece head;
    enum refusal refusal = retarget(exchange, target, move->as_get, &head);
    if (refusal != REFUSAL_NONE)
        return refusal;
    if (move->as_get)
        http_remove_fields(request,
                           HTTP_FIELD_BIT(HTTP_EXPECT) | HTTP_FIELD_BIT(HTTP_CONTENT_LENGTH));
    exchange->drops_body |= move->as_get;
    if (move->as_get && exchange->buffered_request)
        buffered_request_destroy(exchange);
    piece_drop(exchange_memory(exchange), &state->head);
    state->head = head;
    stream->received_head = piece_span(&head);
    stream->original_path = span_of(NULL, 0);
    stream->original_request = &state->original;
    stream->original_target = piece_span(&state->original_target);
    return REFUSAL_NONE;
}

static void log_failure(const struct exchange *exchange, const char *cause)
{
    static struct log_limit limit = LOG_LIMIT(1, 10 * NANOSECONDS_PER_SECOND);
    const struct config_http_route *route = exchange->stream.route;
    log_limited(&limit, LOG_WARNING, "request not rerouted",
                LOG_STRING("route", route ? route->name : "-"), LOG_STRING("cause", cause));
}

static bool is_body_spent(const struct exchange *exchange)
{
    return exchange->body_taken && http_has_body(&exchange->stream.request);
}

// The handler has stopped.
static void move_request(struct exchange *exchange, const struct move *move)
{
    struct http_stream *stream = &exchange->stream;
    struct reroute *state = ensure_state(exchange);
    CHECK(exchange->state == EXCHANGE_ROUTING);
    enum refusal refusal = state ? REFUSAL_NONE : REFUSAL_NO_MEMORY;
    if (state && ++state->count > REROUTES_MAX)
        refusal = REFUSAL_REROUTE_LOOP;
    else if (state && (move->target.size > 0 || move->as_get))
        refusal = change_request(exchange, move);
    if (refusal != REFUSAL_NONE) {
        log_failure(exchange, refusal_help(refusal));
        bool by_server =
            state && state->redirect.buffer && refusal == (enum refusal)HTTP_FAULT_TARGET;
        exchange_refuse(exchange, by_server ? REFUSAL_NO_ROUTE : refusal);
        return;
    }
    piece_drop(exchange_memory(exchange), &state->redirect);
    state->follows_response |= move->follows_response;
    if (exchange->mirror)
        mirror_abandon(exchange);
    exchange->handler = NULL;
    exchange->prefix_size = 0;
    stream->captures = (struct route_captures){.path = NULL};
    stream->refusal = REFUSAL_NONE;
    stream->cache = CACHE_RESULT_NONE;
    stream->deadline_ns = DEADLINE_NONE;
    stream->client_deadline = stream->local = false;
    if (move->follows_response) // stops the request body
        exchange->downstream->flow(exchange);
    const struct config_http_route *routes = stream->env->config->http_routes;
    uint8_t overrides = stream->hop->waived | (stream->route ? stream->route->overrides : 0);
    // Neither an earlier response nor the upload of a held body counts against the timeout.
    bool restarts_timeout = move->follows_response || exchange->buffered_request;
    bool is_refused = !move->hands_over && hops_refused_on(exchange);
    bool names_target = move->hands_over || (move->target.size > 0 && !move->is_expanded);
    const struct route_entry entry = {
        .kind = !move->is_error_page ? HOP_REROUTE
                : is_refused         ? HOP_REFUSAL_PAGE
                                     : HOP_ERROR_PAGE,
        .first = move->first == CONFIG_NONE ? NULL : &routes[move->first],
        .began_ns = restarts_timeout ? http_stream_now_ns(stream) : stream->times.began_ns,
        .overrides = is_refused && !names_target ? 0 : overrides,
        .is_expanded = move->is_expanded,
        .is_listener_page = move->is_listener_page,
        .names_target = names_target,
    };
    exchange_enter_route(exchange, &entry);
}

void reroute_as_get(struct exchange *exchange)
{
    move_request(exchange, &(struct move){.first = exchange->stream.route->index, .as_get = true});
}

// Not inlined, so that its large frame is off the stack while the next route runs.
__attribute__((noinline)) bool exchange_expand_target(struct exchange *exchange,
                                                      const struct text_template *template,
                                                      struct span *target)
{
    struct http_stream *stream = &exchange->stream;
    struct header_edits edits;
    header_edits_init(&edits);
    bool by_prefix = stream->captures.by_prefix;
    stream->captures.by_prefix = false; // the template replaces more than the prefix
    bool expanded = http_stream_expand(stream, template, &edits, target);
    stream->captures.by_prefix = by_prefix;
    return expanded;
}

// Returns true if the path of a target has a variable. Its query does not count.
static bool has_variable_path(const struct text_template *template)
{
    return template->variables &&
           (template->parts[0].variable != VARIABLE_NONE ||
            !memchr(template->parts[0].text.data, '?', template->parts[0].text.size));
}

static void follow_template(struct exchange *exchange, const struct text_template *path,
                            struct move move)
{
    exchange_stop_handler(exchange);
    move.is_expanded = path && has_variable_path(path);
    if (path && !exchange_expand_target(exchange, path, &move.target))
        exchange_refuse(exchange, (enum refusal)HTTP_FAULT_TARGET);
    else
        move_request(exchange, &move);
}

void exchange_reroute(struct exchange *exchange, const struct text_template *path, uint32_t first)
{
    follow_template(exchange, path, (struct move){.first = first});
}

void exchange_reroute_path(struct exchange *exchange, struct span path, bool keeps_overrides)
{
    struct buffers *buffers = exchange_memory(exchange);
    struct piece target;
    if (!join_query(exchange, path, &target)) {
        exchange_refuse(exchange, REFUSAL_NO_MEMORY);
        return;
    }
    exchange_stop_handler(exchange);
    move_request(exchange, &(struct move){.target = piece_span(&target),
                                          .first = CONFIG_NONE,
                                          .is_expanded = !keeps_overrides});
    piece_drop(buffers, &target);
}

enum refusal exchange_match_path(struct exchange *exchange, struct span path,
                                 const struct config_http_route *first, struct route_match *match)
{
    struct http_stream *stream = &exchange->stream;
    const struct http_message request = stream->request;
    const struct span original_path = stream->original_path;
    struct piece target, head;
    if (!join_query(exchange, path, &target))
        return REFUSAL_NO_MEMORY;
    enum refusal refusal = retarget(exchange, piece_span(&target), false, &head);
    if (refusal == REFUSAL_NONE) {
        stream->original_path = span_of(NULL, 0);
        exchange_match(exchange, first, match);
        stream->request = request;
        stream->original_path = original_path;
        piece_drop(exchange_memory(exchange), &head);
        refusal = match->refused ? (enum refusal)HTTP_FAULT_TARGET : REFUSAL_NONE;
    }
    piece_drop(exchange_memory(exchange), &target);
    return refusal;
}

// Returns the error page to which this status reroutes the request, or NULL. An invalid or
// unwelcome request gets no further work.
static const struct config_error_page *find_page(const struct exchange *exchange, uint16_t status,
                                                 const struct text_template **path)
{
    const struct http_stream *stream = &exchange->stream;
    bool is_invalid = stream->refusal != REFUSAL_NONE && stream->refusal <= REFUSAL_OF_FAULTS;
    if (stream->times.whole_ns == 0 || is_invalid || stream->refusal == REFUSAL_NO_MEMORY ||
        stream->grpc || stream->request.method == HTTP_CONNECT ||
        (exchange->hops.reroute && exchange->hops.reroute->has_error_page))
        return NULL;
    const struct config_error_page *page = error_reply_page(exchange, status, path);
    return page && !page->file ? page : NULL;
}

static bool is_own_page(const struct config_http_route *route, const struct config_error_page *page)
{
    bool is_own = false;
    for (uint32_t i = 0; route && i < route->error_page_count; i++)
        is_own |= page == &route->error_pages[i];
    return is_own;
}

// Returns true if a deny route only passes its requests on: its own error page sets the status.
// That does not undo a refusal by the guard of another route.
static bool hands_over(const struct exchange *exchange, const struct config_error_page *page)
{
    const struct config_http_route *route = exchange->stream.route;
    if (exchange->hops.due && exchange->hops.due != exchange->hops.own)
        return false;
    return is_own_page(route, page) && config_route_denies(route) &&
           page->keep_status == CONFIG_OFF;
}

uint16_t exchange_error_status(const struct exchange *exchange)
{
    return exchange->hops.reroute && exchange->hops.reroute->has_error_page
               ? exchange->hops.reroute->error_status
               : 0;
}

bool hops_take_error_page(struct exchange *exchange, uint16_t status)
{
    const struct text_template *path;
    const struct config_error_page *page =
        exchange->state == EXCHANGE_ROUTING ? find_page(exchange, status, &path) : NULL;
    struct reroute *state = page ? ensure_state(exchange) : NULL;
    if (!state)
        return false;
    state->has_error_page = true;
    state->error_status = status;
    state->refusal = exchange->stream.refusal;
    state->status = page->new_status                 ? page->new_status
                    : page->keep_status == CONFIG_ON ? status
                                                     : 0;
    if (state->status != 0) // the client's conditions are not about the page
        http_remove_fields(&exchange->stream.request, HTTP_CONDITIONS);
    follow_template(exchange, path,
                    (struct move){.first = page->reroute.route,
                                  .as_get = path || (state->status != 0 && is_body_spent(exchange)),
                                  .follows_response = true,
                                  .is_listener_page = !is_own_page(exchange->stream.route, page),
                                  .is_error_page = true,
                                  .hands_over = hands_over(exchange, page)});
    return true;
}

static void drop_kept(struct exchange *exchange, uint32_t count)
{
    struct reroute *state = exchange->hops.reroute;
    while (state->kept_count > count)
        piece_drop(exchange_memory(exchange), &state->kept[--state->kept_count].value);
}

static enum error keep_headers(struct exchange *exchange, const struct http_message *response,
                               const char *const *names)
{
    struct reroute *state = exchange->hops.reroute;
    for (const char *const *name = names; *name; name++) {
        const struct http_field *field = NULL;
        while ((field = http_find_name(response, span_of_string(*name), field)) != NULL) {
            if (field->value_size == 0)
                continue;
            if (state->kept_count == KEPT_HEADERS_MAX) {
                log_failure(exchange, "the response has more than 32 headers to keep");
                return ERROR_FULL;
            }
            struct kept_header *kept = &state->kept[state->kept_count];
            kept->name = *name;
            kept->describes_content = names == accel_kept_headers && field->id != HTTP_SET_COOKIE;
            if (!copy(exchange, http_value(response, field), &kept->value))
                return ERROR_NO_MEMORY;
            state->kept_count++;
        }
    }
    return ERROR_NONE;
}

bool reroute_refusal(struct exchange *exchange, const struct http_message *refusal)
{
    const struct text_template *path;
    if (exchange->state != EXCHANGE_ROUTING || !find_page(exchange, refusal->status, &path) ||
        !ensure_state(exchange) || keep_headers(exchange, refusal, error_reply_kept_headers))
        return false;
    exchange->stream.reply = NULL;
    return hops_take_error_page(exchange, refusal->status);
}

// The handler cannot stop while it sends headers, so the reroute follows when it has finished.
static enum error defer(struct exchange *exchange, const struct http_message *response,
                        const struct http_field *redirect)
{
    struct reroute *state = ensure_state(exchange);
    if (!state)
        return ERROR_NO_MEMORY;
    uint32_t count = state->kept_count;
    enum error error =
        keep_headers(exchange, response, redirect ? accel_kept_headers : error_reply_kept_headers);
    if (!error && redirect && !copy(exchange, http_value(response, redirect), &state->redirect))
        error = ERROR_NO_MEMORY;
    if (!error)
        error = intercept_divert(exchange);
    if (error) {
        piece_drop(exchange_memory(exchange), &state->redirect);
        drop_kept(exchange, count); // another server may be tried
        return error;
    }
    state->due_error = redirect ? 0 : response->status;
    struct header_edits unused;
    header_edits_init(&unused);
    if (exchange->handler->response_headers) // a POST still invalidates the cache
        exchange->handler->response_headers(exchange, response, &unused);
    return ERROR_NONE;
}

bool reroute_response(struct exchange *exchange, const struct http_message *response,
                      enum error *error)
{
    const struct http_stream *stream = &exchange->stream;
    const struct text_template *path;
    const struct config_error_page *page =
        response->status >= 400 ? find_page(exchange, response->status, &path) : NULL;
    const struct http_field *redirect = NULL;
    if (!page || page->intercept == CONFIG_OFF) {
        if (stream->route && stream->route->accel_redirect == CONFIG_ON)
            redirect = http_find_name(response, span_of_string("x-accel-redirect"), NULL);
        if (!redirect || redirect->value_size == 0)
            return false;
    }
    *error = defer(exchange, response, redirect);
    return true;
}

enum error reroute_unconditionally(struct exchange *exchange)
{
    struct reroute *state = ensure_state(exchange);
    if (!state || intercept_divert(exchange))
        return ERROR_NO_MEMORY;
    state->drops_conditions = true;
    return ERROR_NONE;
}

static void repeat_unconditionally(struct exchange *exchange)
{
    struct http_stream *stream = &exchange->stream;
    exchange->hops.reroute->drops_conditions = false;
    http_remove_fields(&stream->request, HTTP_CONDITIONS);
    move_request(exchange, &(struct move){.first = stream->route->index, .follows_response = true});
}

static void follow_redirect(struct exchange *exchange, struct span value)
{
    const struct config *config = exchange->stream.env->config;
    struct move move = {value, CONFIG_NONE, .as_get = true, .follows_response = true,
                        .is_expanded = true};
    for (uint32_t i = 0; value.data[0] == '@' && i < config->http_route_count; i++) {
        const struct config_http_route *route = &config->http_routes[i];
        if (config_route_is_named(route) &&
            span_equal(span_of(value.data + 1, value.size - 1), span_of_string(route->name)))
            move = (struct move){.first = i, .follows_response = true};
    }
    move_request(exchange, &move);
}

bool hops_leave_response(struct exchange *exchange)
{
    struct reroute *state = exchange->hops.reroute;
    exchange_stop_handler(exchange);
    body_chain_destroy(exchange);
    uint8_t refusal = exchange->stream.refusal;
    if (refusal != REFUSAL_NONE && refusal_status((enum refusal)refusal) < 500)
        return false; // the rest of the request body is not acceptable
    exchange->stream.refusal = REFUSAL_NONE;
    if (state->drops_conditions)
        repeat_unconditionally(exchange);
    else if (state->due_error != 0)
        CHECK(hops_take_error_page(exchange, state->due_error));
    else
        follow_redirect(exchange, piece_span(&state->redirect));
    return true;
}

bool hops_keep_headers(const struct exchange *exchange)
{
    return exchange->hops.reroute->status != 0 || exchange->hops.reroute->kept_count > 0;
}

// A route that fails or redirects has not produced the page.
static bool is_page(const struct http_stream *stream, const struct http_message *response)
{
    bool has_body = response->status >= 200 && response->status != 204 && response->status != 304;
    return has_body && stream->refusal == REFUSAL_NONE &&
           !(stream->local && response->status >= 300 &&
             !(stream->route && stream->route->answer.body));
}

bool hops_send_error_page(const struct exchange *exchange)
{
    return exchange->hops.reroute->sends_page;
}

void hops_edit_response(struct exchange *exchange, struct http_message *response,
                        struct header_edits *edits)
{
    struct reroute *state = exchange->hops.reroute;
    struct http_stream *stream = &exchange->stream;
    state->sends_page = state->status != 0 && is_page(stream, response);
    if (state->sends_page) {
        response->status = state->status;
        response->reason.size = 0;
        header_edits_drop(edits, edits->count, "Accept-Ranges");
        header_edits_drop(edits, edits->count, "Last-Modified");
    }
    if (response->status >= 400 && stream->refusal == REFUSAL_NONE)
        stream->refusal = state->refusal;
    uint32_t own = edits->count;
    for (const struct kept_header *kept = state->kept; kept < state->kept + state->kept_count;
         kept++) {
        bool is_type = strcmp(kept->name, "Content-Type") == 0;
        if ((kept->describes_content && response->status >= 400) ||
            (is_type && (response->status == 304 || http_has(response, HTTP_CONTENT_TYPE))))
            continue;
        own = header_edits_drop(edits, own, kept->name);
        if (is_type) // of an earlier redirect
            header_edits_drop(edits, edits->count, kept->name);
        header_edits_add(edits, kept->describes_content ? HTTP_SET : HTTP_ADD, kept->name,
                         piece_span(&kept->value));
    }
}

bool hops_can_restore_request(const struct exchange *exchange)
{
    return !exchange->hops.reroute->follows_response && !exchange->drops_body;
}

void hops_get_original(const struct exchange *exchange, struct http_stream *stream)
{
    struct reroute *state = exchange->hops.reroute;
    state->original.field_count = exchange->stream.request.field_count; // both have the same array
    state->original.known = exchange->stream.request.known;
    stream->request = state->original;
    stream->received_head = state->original_head;
    stream->original_path = state->original_path;
}

void hops_restore_request(struct exchange *exchange)
{
    struct reroute *state = exchange->hops.reroute;
    struct http_stream *stream = &exchange->stream;
    hops_get_original(exchange, stream);
    stream->captures = (struct route_captures){.path = NULL};
    stream->original_request = NULL;
    stream->original_target = span_of(NULL, 0);
    drop_kept(exchange, 0);
    piece_drop(exchange_memory(exchange), &state->original_target);
    piece_drop(exchange_memory(exchange), &state->head);
    piece_drop(exchange_memory(exchange), &state->redirect);
    buffers_free(exchange_memory(exchange), state, sizeof(*state));
    exchange->hops.reroute = NULL;
}
