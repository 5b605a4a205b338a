// A request from its headers to its answer: which route it takes, whether who asks may do that, and
// what is kept of it for the audit.
#include <poll.h>
#include <stdlib.h>
#include <string.h>

#include "base/containers/link.h"
#include "base/os/clock.h"
#include "controlplane/api/api_priv.h"

#define DENIALS_MAX 16 // that are written down in a second, in each log: they must not fill it
#define LINGER_S    2u // for which the rest of a refused body is discarded
#define NOTED_MAX \
    2048 // bytes of an argument: nor must those who may ask; none that is right has more

static const char *header(struct MHD_Connection *connection, const char *name)
{
    return MHD_lookup_connection_value(connection, MHD_HEADER_KIND, name);
}

const char *api_query(const struct api_request *request, const char *name)
{
    return MHD_lookup_connection_value(request->exchange->connection, MHD_GET_ARGUMENT_KIND, name);
}

struct query_walk {
    const char *name;
    void (*take)(void *context, const char *value);
    void *context;
};

static enum MHD_Result take_query(void *context, enum MHD_ValueKind kind, const char *name,
                                  const char *value)
{
    const struct query_walk *walk = context;
    if (strcmp(name, walk->name) == 0)
        walk->take(walk->context, value ? value : "");
    return MHD_YES;
}

void api_query_each(const struct api_request *request, const char *name,
                    void (*take)(void *context, const char *value), void *context)
{
    struct query_walk walk = {.name = name, .take = take, .context = context};
    MHD_get_connection_values(request->exchange->connection, MHD_GET_ARGUMENT_KIND, take_query,
                              &walk);
}

static bool is_for(const struct api_route *route, const char *path)
{
    size_t fixed = strcspn(route->path, "{");
    bool is_prefix = route_has_methods(route) || route->path[fixed];
    return strncmp(route->path, path, fixed) == 0 && (is_prefix || !path[fixed]);
}

// From now on the exchange has its answer, whatever comes of its body.
static struct api_answer *refuse(struct api_exchange *exchange)
{
    exchange->refused = true;
    return &exchange->answer;
}

static void find_route(struct api_exchange *exchange, const char *method, const char *path)
{
    if (strcmp(method, MHD_HTTP_METHOD_HEAD) == 0)
        method = MHD_HTTP_METHOD_GET;
    for (const struct api_route *route = exchange->api->options.routes; route->method; route++) {
        if (!is_for(route, path))
            continue;
        bool is_known = !route_has_methods(route) || rights_method(path + strlen(route->path));
        if (is_known)
            exchange->allow = route->method;
        if (strcmp(route->method, method) != 0)
            continue;
        if (is_known)
            exchange->allow = NULL;
        exchange->route = route;
        if (strchr(route->path, '{'))
            exchange->parameter = path + strcspn(route->path, "{");
        exchange->method =
            route_has_methods(route) ? rights_method(path + strlen(route->path)) : NULL;
        break;
    }
    if (exchange->allow)
        api_answer_problem(refuse(exchange), MHD_HTTP_METHOD_NOT_ALLOWED, "method-not-allowed",
                           NULL, "this path accepts only %s", exchange->allow);
    else if (!exchange->route)
        api_answer_problem(refuse(exchange), MHD_HTTP_NOT_FOUND, "not-found",
                           "GET /v1/openapi.json lists all routes", "there is no such route");
    else if (route_has_methods(exchange->route) && !exchange->method)
        api_answer_problem(refuse(exchange), MHD_HTTP_NOT_FOUND, "unknown-method",
                           "GET /v1/openapi.json lists all methods", "there is no such method");
}

static bool lacks_token_for_host(const struct api_exchange *exchange)
{
    const char *const *open = exchange->api->options.any_host_paths;
    while (open && *open && strcmp(*open, exchange->route->path) != 0)
        open++;
    return exchange->caller.rights.role == RIGHTS_NOBODY && !(open && *open) &&
           caller_names_foreign_host(exchange->api, exchange->connection);
}

static bool may_ask(const struct api_exchange *exchange)
{
    if (lacks_token_for_host(exchange))
        return false;
    return exchange->method
               ? rights_allows(&exchange->caller.rights, exchange->method) != RIGHTS_DENIED
               : exchange->caller.rights.role >= exchange->route->role;
}

static const char *stale_argument(const struct api_exchange *exchange)
{
    const char *value = "false";
    MHD_lookup_connection_value_n(exchange->connection, MHD_GET_ARGUMENT_KIND, "stale",
                                  strlen("stale"), &value, NULL);
    return value ? value : "true";
}

// A token that was revoked must not count because this member has not heard of that, or forgotten.
static bool can_judge(const struct api_exchange *exchange)
{
    const struct api_options *options = &exchange->api->options;
    bool stale = exchange->method ? strcmp(stale_argument(exchange), "true") == 0
                                  : strcmp(exchange->route->method, MHD_HTTP_METHOD_GET) == 0;
    return !exchange->caller.by_cluster || options->knows_rights(options->context, stale);
}

// Who asks, and whether he may. A wrong token is refused wherever it comes: whose it is believes to
// be somebody.
static void judge(struct api_exchange *exchange)
{
    struct api *api = exchange->api;
    struct caller *caller = &exchange->caller;
    exchange->judged = true;
    caller_find(api, exchange->connection, caller);
    bool has_token = caller_has_token(exchange->connection);
    if (has_token && caller->wrong) {
        brake_press(&api->brake, &caller->address, api->now_ns);
        api->counts.wrong_tokens++;
    }
    if (!exchange->refused && !can_judge(exchange)) {
        caller->rights.role = RIGHTS_NOBODY;
        if (exchange->method || !may_ask(exchange))
            api_answer_problem(
                refuse(exchange), MHD_HTTP_SERVICE_UNAVAILABLE, "undecided",
                "retry, use another node or the Unix socket, or read with ?stale",
                "this node cannot verify tokens until it has caught up with a leader");
        return;
    }
    if (exchange->refused || (may_ask(exchange) && !(has_token && caller->wrong)))
        return;
    if (!has_token && !exchange->method && exchange->route->role == RIGHTS_NOBODY)
        api_answer_problem(refuse(exchange), MHD_HTTP_UNAUTHORIZED, "unauthorized",
                           "send a token (weirctl token create) in `Authorization: Bearer`, or use "
                           "one of these in the URL",
                           "a token is required, because the Host header is not localhost, an IP "
                           "address or this node's host name");
    else if (caller->rights.role == RIGHTS_NOBODY)
        api_answer_problem(refuse(exchange), MHD_HTTP_UNAUTHORIZED, "unauthorized",
                           "send a token (weirctl token create) in `Authorization: Bearer`, or use "
                           "the Unix socket",
                           "%s", caller->wrong ? caller->wrong : "authentication is required");
    else
        api_answer_problem(refuse(exchange), MHD_HTTP_FORBIDDEN, "forbidden",
                           "use a token with a higher role: weirctl token create",
                           "%s is only %s %s", caller->name,
                           caller->rights.role == RIGHTS_OPERATOR ? "an" : "a",
                           rights_role_name(caller->rights.role));
}

static size_t body_limit(const struct api_exchange *exchange)
{
    const struct rights_method *method = exchange->method;
    return method && method->body_bytes_max ? method->body_bytes_max : API_BODY_BYTES_MAX;
}

static void answer_too_large(const struct api_exchange *exchange, struct api_answer *answer)
{
    api_answer_problem(answer, MHD_HTTP_CONTENT_TOO_LARGE, "too-large",
                       "make the request smaller; comments in a configuration count too",
                       "the request body exceeds %zu bytes", body_limit(exchange));
}

// Answers at once, then discards input for a while. Closing a socket with unread input resets the
// connection, and the client could lose the answer (RFC 9112 section 9.6).
static void refuse_body(struct api_exchange *exchange)
{
    if (!exchange->refused)
        answer_too_large(exchange, &exchange->answer);
    if (exchange->judged)
        exchange_note(exchange, &exchange->answer);
    answer_send_early(exchange, &exchange->answer);
    exchange->refused = false; // the answer is gone
    free(exchange->body);
    exchange->body = NULL;
    exchange->lingers_until_ns = exchange->api->now_ns + LINGER_S * NANOSECONDS_PER_SECOND;
    MHD_set_connection_option(exchange->connection, MHD_CONNECTION_OPTION_TIMEOUT, LINGER_S);
}

// False: there is no memory.
static bool take_body(struct api_exchange *exchange, const char *data, size_t size)
{
    exchange->received += size;
    if (exchange->received > body_limit(exchange))
        refuse_body(exchange);
    if (exchange->refused || exchange->lingers_until_ns)
        return true; // nobody will read it
    uint8_t *grown = realloc(exchange->body, exchange->size + size);
    if (!grown)
        return false;
    memcpy(grown + exchange->size, data, size);
    exchange->body = grown;
    exchange->size += size;
    return true;
}

static enum MHD_Result put_off(struct api_exchange *exchange, uint64_t due_ns)
{
    exchange->due_ns = due_ns;
    exchange->next = exchange->api->waiting;
    exchange->api->waiting = exchange;
    MHD_suspend_connection(exchange->connection);
    return MHD_YES;
}

// Judges a request before its body is taken, as what strangers send is not kept; if tokens from
// there have to wait, after that.
static enum MHD_Result look_at(struct api_exchange *exchange)
{
    const struct api *api = exchange->api;
    uint64_t until_ns = brake_until(&api->brake, &exchange->caller.address);
    if (caller_has_token(exchange->connection) && until_ns > api->now_ns)
        return put_off(exchange, until_ns);
    judge(exchange);
    return MHD_YES;
}

static enum MHD_Result count_framing(void *count, enum MHD_ValueKind kind, const char *name,
                                     const char *value)
{
    *(unsigned *)count += strcasecmp(name, MHD_HTTP_HEADER_CONTENT_LENGTH) == 0 ||
                          strcasecmp(name, MHD_HTTP_HEADER_TRANSFER_ENCODING) == 0;
    return MHD_YES;
}

// Of two fields that say where a body ends, a proxy before us may believe the other one (RFC 9112
// section 6.3). The library hangs up after an answer that comes before the body.
static enum MHD_Result check_framing(struct api_exchange *exchange)
{
    struct MHD_Connection *connection = exchange->connection;
    const char *length = header(connection, MHD_HTTP_HEADER_CONTENT_LENGTH);
    struct api_answer answer;
    unsigned framings = 0;
    MHD_get_connection_values(connection, MHD_HEADER_KIND, count_framing, &framings);
    if (framings > 1) {
        api_answer_problem(
            &answer, MHD_HTTP_BAD_REQUEST, "malformed-request",
            "send one Content-Length, or one Transfer-Encoding",
            "the request has more than one Content-Length or Transfer-Encoding header");
        return answer_send(exchange, &answer);
    }
    if (!length || strtoull(length, NULL, 10) <= body_limit(exchange))
        return look_at(exchange);
    if (!header(connection, MHD_HTTP_HEADER_EXPECT)) { // the body is on its way
        refuse_body(exchange);
        return MHD_YES;
    }
    answer_too_large(exchange, &answer);
    return answer_send(exchange, &answer);
}

// The first call for a request, when its headers are there.
static enum MHD_Result begin(struct api *api, struct MHD_Connection *connection, const char *method,
                             const char *path, void **state)
{
    struct api_exchange *exchange = calloc(1, sizeof(*exchange));
    *state = exchange;
    if (!exchange)
        return MHD_NO;
    exchange->api = api;
    exchange->connection = connection;
    struct newcomer *newcomer =
        MHD_get_connection_info(connection, MHD_CONNECTION_INFO_SOCKET_CONTEXT)->socket_context;
    if (newcomer && !newcomer->has_asked) {
        newcomer->has_asked = true;
        api->newcomers--;
    }
    caller_locate(api, connection, &exchange->caller);
    find_route(exchange, method, path);
    return check_framing(exchange);
}

static void resume(struct api_exchange *exchange)
{
    LINK_FIND_AND_REMOVE(exchange, &exchange->api->waiting);
    MHD_resume_connection(exchange->connection); // has exchange_serve() called in the next turn
    exchange->api->resumes = true;
}

void api_finish(struct api_exchange *exchange, const struct api_answer *answer)
{
    exchange->answer = *answer;
    exchange->finished = true;
    resume(exchange);
}

// Reads the body of a request for a method. False: it has its answer.
static bool read_arguments(struct api_exchange *exchange)
{
    const char *type = header(exchange->connection, MHD_HTTP_HEADER_CONTENT_TYPE);
    size_t length = strlen("application/json");
    json_error_t why = {.text = "an object is expected"};
    struct ipc_reply reply = {.fd = -1};
    if (type && (strncasecmp(type, "application/json", length) != 0 ||
                 (type[length] && !strchr("; \t", type[length])))) {
        api_answer_problem(refuse(exchange), MHD_HTTP_UNSUPPORTED_MEDIA_TYPE, "unsupported-type",
                           "send `Content-Type: application/json`",
                           "the request body must be JSON");
        return false;
    }
    exchange->arguments =
        exchange->size > 0
            ? json_loadb((const char *)exchange->body, exchange->size, JSON_REJECT_DUPLICATES, &why)
            : json_object();
    free(exchange->body); // whoever waits for long need not have it twice
    exchange->body = NULL;
    exchange->size = 0;
    if (!json_is_object(exchange->arguments)) {
        api_answer_problem(refuse(exchange), MHD_HTTP_BAD_REQUEST, "malformed-request",
                           "send an object, such as {\"key\": \"a\"}",
                           "invalid JSON in the request body: %s", why.text);
        return false;
    }
    if (rights_fits(exchange->method, exchange->arguments, &reply)) {
        // The history says who it was, not who he says he is.
        if (exchange->caller.named && json_object_get(exchange->arguments, "author"))
            json_object_set_new(exchange->arguments, "author", ipc_text(exchange->caller.name));
        return true;
    }
    api_answer_problem(refuse(exchange), MHD_HTTP_BAD_REQUEST, reply.code, reply.remedy, "%s",
                       reply.message);
    return false;
}

// How long a client waits for something new, by `?wait=30s`. False: it has its answer.
static bool read_wait(struct api_exchange *exchange)
{
    const char *wait =
        MHD_lookup_connection_value(exchange->connection, MHD_GET_ARGUMENT_KIND, "wait");
    size_t digits = wait ? strspn(wait, "0123456789") : 0;
    unsigned long seconds = digits > 0 && digits < 4 ? strtoul(wait, NULL, 10) : 0;
    if (!wait)
        return true;
    if (seconds > 0 && seconds <= API_WAIT_S_MAX && strcmp(wait + digits, "s") == 0) {
        exchange->ends_ns = exchange->api->now_ns + seconds * NANOSECONDS_PER_SECOND;
        return true;
    }
    api_answer_problem(refuse(exchange), MHD_HTTP_BAD_REQUEST, "invalid-wait", "example: ?wait=30s",
                       "`wait` must be between 1s and %us", API_WAIT_S_MAX);
    return false;
}

// Whether what this member knows will do, by `?stale`. False: it has its answer.
static bool read_stale(struct api_exchange *exchange)
{
    const char *value = stale_argument(exchange);
    exchange->stale = strcmp(value, "true") == 0;
    if (exchange->stale ? exchange->method->reads : strcmp(value, "false") == 0)
        return true;
    api_answer_problem(refuse(exchange), MHD_HTTP_BAD_REQUEST, "invalid-stale",
                       "example: /v1/key.get?stale",
                       "`stale` applies to read-only methods, and must be true, false or empty");
    return false;
}

// A version as the header ETag had it. Whatever else is there is none.
static uint64_t read_version(const char *tag)
{
    return tag && tag[0] == '"' ? strtoull(tag + 1, NULL, 10) : 0;
}

static void handle(struct api_exchange *exchange, struct api_answer *answer)
{
    struct MHD_Connection *connection = exchange->connection;
    *answer = (struct api_answer){.text = NULL};
    const struct api_request request = {
        .exchange = exchange,
        .parameter = exchange->parameter,
        .accept = header(connection, MHD_HTTP_HEADER_ACCEPT),
        .id = header(connection, "Idempotency-Key"),
        .body = span_of(exchange->body, exchange->size),
        .known = read_version(header(connection, MHD_HTTP_HEADER_IF_NONE_MATCH)),
        .waits = exchange->ends_ns > 0,
        .stale = exchange->stale,
        .caller = &exchange->caller.rights,
        .method = exchange->method,
        .arguments = exchange->arguments,
    };
    exchange->route->handle(exchange->api->options.context, &request, answer);
}

// libmicrohttpd does not watch a suspended connection. A client that has only ended its output
// looks the same, and still gets the response.
static bool has_closed(struct MHD_Connection *connection)
{
    int fd = MHD_get_connection_info(connection, MHD_CONNECTION_INFO_CONNECTION_FD)->connect_fd;
    return poll(&(struct pollfd){.fd = fd, .events = POLLRDHUP}, 1, 0) > 0;
}

// Whether a client goes on waiting; frees what would have been its answer.
static bool goes_on(struct api_exchange *exchange, struct api_answer *answer)
{
    uint64_t now_ns = exchange->api->now_ns;
    if (answer->is_behind && exchange->ends_ns == 0)
        exchange->ends_ns = now_ns + API_BEHIND_MS * NANOSECONDS_PER_MILLISECOND;
    if (!(answer->unchanged || answer->is_behind) || exchange->ends_ns <= now_ns ||
        has_closed(exchange->connection))
        return false;
    uint64_t look_ns = now_ns + API_LOOK_MS * NANOSECONDS_PER_MILLISECOND;
    exchange->due_ns = look_ns < exchange->ends_ns ? look_ns : exchange->ends_ns;
    answer_free(answer);
    return true;
}

static void look_again(struct api_exchange *exchange)
{
    struct api_answer answer;
    handle(exchange, &answer);
    if (answer.later)
        exchange->due_ns = UINT64_MAX;
    else if (!goes_on(exchange, &answer))
        api_finish(exchange, &answer);
}

uint64_t exchange_turn(struct api *api)
{
    uint64_t due_ns = UINT64_MAX;
    for (struct api_exchange *exchange = api->waiting, *next; exchange; exchange = next) {
        next = exchange->next;
        bool is_due = exchange->due_ns <= api->now_ns;
        if (is_due && exchange->ends_ns > 0)
            look_again(exchange);
        else if (is_due)
            resume(exchange);
        due_ns = exchange->due_ns < due_ns ? exchange->due_ns : due_ns;
    }
    return due_ns;
}

static enum MHD_Result finish(struct api_exchange *exchange, struct api_answer *answer)
{
    exchange_note(exchange, answer);
    return answer_send(exchange, answer);
}

enum MHD_Result exchange_serve(void *context, struct MHD_Connection *connection, const char *path,
                               const char *method, const char *version, const char *data,
                               size_t *size, void **state)
{
    struct api *api = context;
    struct api_exchange *exchange = *state;
    api->idle_turns = 0;
    if (!exchange)
        return begin(api, connection, method, path, state);
    if (exchange->lingers_until_ns) {
        bool lingers = *size > 0 && api->now_ns < exchange->lingers_until_ns;
        *size = 0;
        return lingers ? MHD_YES : MHD_NO;
    }
    if (!exchange->judged)
        return look_at(exchange);
    if (*size > 0) {
        if (!take_body(exchange, data, *size))
            return MHD_NO;
        *size = 0;
        return MHD_YES;
    }
    if (exchange->finished || exchange->refused || !read_wait(exchange) ||
        (exchange->method && !(read_arguments(exchange) && read_stale(exchange)))) {
        exchange->finished = exchange->refused = false;
        return finish(exchange, &exchange->answer);
    }
    struct api_answer answer;
    handle(exchange, &answer);
    if (answer.later)
        return put_off(exchange, UINT64_MAX);
    return goes_on(exchange, &answer) ? put_off(exchange, exchange->due_ns)
                                      : finish(exchange, &answer);
}

void exchange_end(void *context, struct MHD_Connection *connection, void **state,
                  enum MHD_RequestTerminationCode how)
{
    struct api_exchange *exchange = *state;
    if (!exchange)
        return;
    if (exchange->finished || exchange->refused)
        answer_free(&exchange->answer);
    caller_fini(&exchange->caller);
    json_decref(exchange->arguments);
    free(exchange->body);
    free(exchange);
}

// What a method was asked for, without what is long or secret.
static json_t *arguments_of(const struct api_exchange *exchange)
{
    json_t *told = json_object();
    for (const struct ipc_argument *argument = exchange->method->arguments; argument->name;
         argument++) {
        json_t *value = json_object_get(exchange->arguments, argument->name);
        if (value && !argument->hidden && json_dumpb(value, NULL, 0, JSON_ENCODE_ANY) <= NOTED_MAX)
            json_object_set(told, argument->name, value);
    }
    return told;
}

static bool is_denial(const struct api_answer *answer)
{
    return answer->status == MHD_HTTP_UNAUTHORIZED || answer->status == MHD_HTTP_FORBIDDEN;
}

static bool are_too_many(struct denials *denials, uint64_t now_ns)
{
    uint64_t second = now_ns / NANOSECONDS_PER_SECOND;
    if (denials->second != second)
        *denials = (struct denials){.second = second};
    return ++denials->count > DENIALS_MAX;
}

static bool is_change(const struct api_exchange *exchange)
{
    const struct api_route *route = exchange->route;
    if (exchange->method)
        return exchange->method->noted;
    return route && !route_has_methods(route) && strcmp(route->method, MHD_HTTP_METHOD_GET) != 0;
}

void exchange_note(struct api_exchange *exchange, const struct api_answer *answer)
{
    struct api *api = exchange->api;
    const struct caller *caller = &exchange->caller;
    bool denied = is_denial(answer), known = caller->rights.role > RIGHTS_NOBODY;
    struct audit *audit = known ? api->options.audit : api->options.strangers;
    if (!denied && !is_change(exchange))
        return;
    if (denied && are_too_many(known ? &api->of_known : &api->of_strangers, api->now_ns)) {
        audit_skip(audit);
        return;
    }
    audit_note(audit,
               json_pack("{s:o, s:s, s:s, s:s, s:o*, s:i, s:s*}", "who", ipc_text(caller->name),
                         "role", rights_role_name(caller->rights.role), "from", caller->from,
                         "what", exchange->method ? exchange->method->name : exchange->route->path,
                         "arguments", exchange->arguments ? arguments_of(exchange) : NULL, "status",
                         (int)answer->status, "code", answer->code[0] ? answer->code : NULL));
}
