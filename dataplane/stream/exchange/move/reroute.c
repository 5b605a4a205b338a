// Routes a request again: for `reroute`, an index file, an error page or X-Accel-Redirect. The
// exchange stays the same, so the request is logged and counted once.

#include "base/config/model/listeners.h"
#include "dataplane/resilience/deadline.h"
#include "dataplane/stream/exchange/move/move_priv.h"
#include "dataplane/stream/exchange/reply/error_reply.h"
#include "dataplane/stream/http/conditional.h"

#define REROUTES_MAX 10U

// Where a request goes next.
struct reroute_plan {
    struct span target; // empty: unchanged
    uint32_t first;     // the route at which matching starts, or CONFIG_NONE
    bool as_get;
    bool follows_response;
    bool is_expanded, is_listener_page; // as in struct route_entry
    bool is_error_page;
    bool hands_over; // the error page is the real action of a deny route
};

// The handler has stopped.
static void move_request(struct exchange *exchange, const struct reroute_plan *plan)
{
    struct http_stream *stream = &exchange->stream;
    struct reroute *state = reroute_ensure_state(exchange);
    enum refusal refusal = state ? REFUSAL_NONE : REFUSAL_NO_MEMORY;
    if (state && ++state->count > REROUTES_MAX)
        refusal = REFUSAL_REROUTE_LOOP;
    else if (state && (plan->target.size > 0 || plan->as_get))
        refusal = reroute_change_request(exchange, plan->target, plan->as_get);
    if (refusal != REFUSAL_NONE) {
        reroute_log_failure(exchange, refusal_help(refusal));
        bool by_server =
            state && state->redirect.buffer && refusal == (enum refusal)HTTP_FAULT_TARGET;
        exchange_refuse(exchange, by_server ? REFUSAL_NO_ROUTE : refusal);
        return;
    }
    piece_drop(exchange_memory(exchange), &state->redirect);
    state->follows_response |= plan->follows_response;
    stream->deadline_ns = DEADLINE_NONE; // only the timeout of the last route applies
    stream->client_deadline = false;
    if (plan->follows_response) // stops the request body
        exchange->downstream->flow(exchange);
    uint8_t overrides = stream->hop->waived | (stream->route ? stream->route->overrides : 0);
    // Neither an earlier response nor the upload of a held body counts against the timeout.
    bool restarts_timeout = plan->follows_response || exchange->buffered_request;
    bool is_refused = !plan->hands_over && hops_refused_on(exchange);
    bool names_target = plan->hands_over || (plan->target.size > 0 && !plan->is_expanded);
    const struct route_entry entry = {
        .kind = !plan->is_error_page ? HOP_REROUTE
                : is_refused         ? HOP_REFUSAL_PAGE
                                     : HOP_ERROR_PAGE,
        .first = plan->first == CONFIG_NONE ? NULL : &stream->env->config->http_routes[plan->first],
        .began_ns = restarts_timeout ? http_stream_now_ns(stream) : stream->times.began_ns,
        .overrides = is_refused && !names_target ? 0 : overrides,
        .is_expanded = plan->is_expanded,
        .is_listener_page = plan->is_listener_page,
        .names_target = names_target,
    };
    exchange_move(exchange, &(struct move){.entry = &entry});
}

void reroute_as_get(struct exchange *exchange)
{
    move_request(exchange,
                 &(struct reroute_plan){.first = exchange->stream.route->index, .as_get = true});
}

// Returns true if the path of a target has a variable. Its query does not count.
static bool has_variable_path(const struct text_template *template)
{
    return template->variables &&
           (template->parts[0].variable != VARIABLE_NONE ||
            !memchr(template->parts[0].text.data, '?', template->parts[0].text.size));
}

static void follow_template(struct exchange *exchange, const struct text_template *path,
                            struct reroute_plan plan)
{
    exchange_stop_handler(exchange);
    plan.is_expanded = path && has_variable_path(path);
    if (path && !exchange_expand_target(exchange, path, &plan.target))
        exchange_refuse(exchange, (enum refusal)HTTP_FAULT_TARGET);
    else
        move_request(exchange, &plan);
}

void exchange_reroute(struct exchange *exchange, const struct text_template *path, uint32_t first)
{
    follow_template(exchange, path, (struct reroute_plan){.first = first});
}

void exchange_reroute_path(struct exchange *exchange, struct span path, bool keeps_overrides)
{
    struct buffers *buffers = exchange_memory(exchange);
    struct piece target;
    if (!reroute_join_query(exchange, path, &target)) {
        exchange_refuse(exchange, REFUSAL_NO_MEMORY);
        return;
    }
    exchange_stop_handler(exchange);
    move_request(exchange, &(struct reroute_plan){.target = piece_span(&target),
                                                  .first = CONFIG_NONE,
                                                  .is_expanded = !keeps_overrides});
    piece_drop(buffers, &target);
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
        exchange_error_status(exchange) != 0)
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
    return hops_have_moved(exchange) ? exchange->hops.reroute->error_status : 0;
}

bool hops_take_error_page(struct exchange *exchange, uint16_t status)
{
    const struct text_template *path;
    const struct config_error_page *page =
        exchange->state == EXCHANGE_ROUTING ? find_page(exchange, status, &path) : NULL;
    struct reroute *state = page ? reroute_ensure_state(exchange) : NULL;
    if (!state)
        return false;
    state->error_status = status;
    state->refusal = exchange->stream.refusal;
    state->status = page->new_status                 ? page->new_status
                    : page->keep_status == CONFIG_ON ? status
                                                     : 0;
    if (state->status != 0) // the client's conditions are not about the page
        http_remove_fields(&exchange->stream.request, HTTP_CONDITIONS);
    follow_template(exchange, path,
                    (struct reroute_plan){
                        .first = page->reroute.route,
                        .as_get = path || (state->status != 0 && exchange_body_is_spent(exchange)),
                        .follows_response = true,
                        .is_listener_page = !is_own_page(exchange->stream.route, page),
                        .is_error_page = true,
                        .hands_over = hands_over(exchange, page)});
    return true;
}

bool reroute_refusal(struct exchange *exchange, const struct http_message *refusal)
{
    const struct text_template *path;
    if (exchange->state != EXCHANGE_ROUTING || !find_page(exchange, refusal->status, &path) ||
        !reroute_ensure_state(exchange) || reroute_keep_headers(exchange, refusal, false))
        return false;
    exchange->stream.reply = NULL;
    return hops_take_error_page(exchange, refusal->status);
}

enum error reroute_response(struct exchange *exchange, const struct http_message *response,
                            const struct http_field *redirect)
{
    struct reroute *state = reroute_ensure_state(exchange);
    if (!state)
        return ERROR_NO_MEMORY;
    uint32_t count = state->kept_count;
    enum error error = reroute_keep_headers(exchange, response, redirect != NULL);
    if (!error && redirect &&
        !body_piece_append(exchange_memory(exchange), &state->redirect,
                           http_value(response, redirect)))
        error = ERROR_NO_MEMORY;
    if (error) {
        reroute_drop_kept(exchange, count); // another server may be tried
        return error;
    }
    exchange_set_state(exchange, EXCHANGE_DIVERTING);
    state->due_error = redirect ? 0 : response->status;
    struct header_edits unused;
    header_edits_init(&unused);
    if (exchange->handler->response_headers) // a POST still invalidates the cache
        exchange->handler->response_headers(exchange, response, &unused);
    return ERROR_NONE;
}

bool reroute_wants_response(const struct exchange *exchange, const struct http_message *response,
                            const struct http_field **redirect)
{
    const struct config_http_route *route = exchange->stream.route;
    const struct text_template *path;
    const struct config_error_page *page =
        response->status >= 400 ? find_page(exchange, response->status, &path) : NULL;
    bool has_page = page && page->intercept != CONFIG_OFF;
    *redirect = !has_page && route && route->accel_redirect == CONFIG_ON
                    ? http_find_name(response, span_of_string("x-accel-redirect"), NULL)
                    : NULL;
    return has_page || (*redirect && (*redirect)->value_size > 0);
}

enum error reroute_unconditionally(struct exchange *exchange)
{
    struct reroute *state = reroute_ensure_state(exchange);
    if (!state)
        return ERROR_NO_MEMORY;
    exchange_set_state(exchange, EXCHANGE_DIVERTING);
    state->due_error = 0;
    return ERROR_NONE;
}

static void follow_redirect(struct exchange *exchange, struct span value)
{
    const struct config *config = exchange->stream.env->config;
    struct reroute_plan plan = {value, CONFIG_NONE, .as_get = true, .follows_response = true,
                                .is_expanded = true};
    for (uint32_t i = 0; value.data[0] == '@' && i < config->http_route_count; i++) {
        const struct config_http_route *route = &config->http_routes[i];
        if (config_route_is_named(route) &&
            span_equal(span_of(value.data + 1, value.size - 1), span_of_string(route->name)))
            plan = (struct reroute_plan){.first = i, .follows_response = true};
    }
    move_request(exchange, &plan);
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
    if (state->redirect.buffer) {
        follow_redirect(exchange, piece_span(&state->redirect));
    } else if (state->due_error != 0) {
        CHECK(hops_take_error_page(exchange, state->due_error));
    } else {
        http_remove_fields(&exchange->stream.request, HTTP_CONDITIONS);
        move_request(exchange, &(struct reroute_plan){.first = exchange->stream.route->index,
                                                      .follows_response = true});
    }
    return true;
}
