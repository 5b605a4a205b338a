#include "controlplane/cli/client/client.h"

#include <curl/curl.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <time.h>
#include <unistd.h>

#include "base/ipc/json_get.h"
#include "base/os/clock.h"
#include "base/os/file.h"
#include "controlplane/api/outcome.h"
#include "controlplane/cli/client/context.h"
#include "controlplane/cli/client/local_node.h"
#include "controlplane/cli/client/request.h"
#include "controlplane/cli/client/show.h"
#include "controlplane/cli/view/screen.h"
#include "controlplane/cli/view/table.h"

#define ANSWER_BYTES_MAX (512u << 20) // a backup is the largest
#define TRY_MS           12000u       // the control plane gives up after 10 s without progress
#define PEEK_MS          3000L
#define PATIENCE_NS      (10 * NANOSECONDS_PER_SECOND)
#define BUSY_NS          (300 * NANOSECONDS_PER_SECOND)
#define PAUSE_NS         100000000
#define OUTAGE_PAUSE_NS  250000000

// RFC 6750 section 2.1
#define TOKEN_SIGNS "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-._~+/="

struct client {
    CURL *curl;
    struct context context;
    const char *place; // of the context: a path or a URL
    char *token;       // a whole header; NULL: none is shown
    bool stale;        // what the member knows will do,
    bool is_told;      // and the user has heard how much that is
    uint32_t extra_ms; // added to the timeout of each request
    bool retries_busy;
    char why[CURL_ERROR_SIZE];
};

static bool outlasts_outages;

struct body {
    FILE *stream;
    char *text;
    size_t size;
    size_t taken;
};

static size_t take_body(char *data, size_t one, size_t size, void *context)
{
    struct body *body = context;
    body->taken += size;
    return body->taken <= ANSWER_BYTES_MAX ? fwrite(data, one, size, body->stream) : 0;
}

// A program that weirctl starts has no business with its connection.
static int close_on_exec(void *context, curl_socket_t fd, curlsocktype purpose)
{
    return fcntl(fd, F_SETFD, FD_CLOEXEC) == 0 ? CURL_SOCKOPT_OK : CURL_SOCKOPT_ERROR;
}

static bool is_url(const char *place)
{
    return strstr(place, "://") != NULL;
}

// From a file: everybody on a machine sees command lines.
static bool read_token(struct client *client)
{
    const char *path = client->context.token_file;
    if (!path)
        return true;
    size_t size;
    char *text = file_read(path, &size);
    int error = errno;
    size_t length = text ? strcspn(text, "\r\n") : 0;
    bool good = length > 0 && strspn(text, TOKEN_SIGNS) == length &&
                asprintf(&client->token, "Authorization: Bearer %.*s", (int)length, text) > 0;
    free(text);
    if (!good)
        fprintf(stderr, "weirctl: cannot read a token from %s: %s\n", path,
                text ? "the first line must consist of letters, digits and -._~+/="
                     : strerror(error));
    return good;
}

static void use_tls(const struct client *client)
{
    const struct context *context = &client->context;
    if (context->authority) {
        curl_easy_setopt(client->curl, CURLOPT_CAINFO, context->authority);
        curl_easy_setopt(client->curl, CURLOPT_CAPATH, NULL); // nobody else's word counts
    }
    if (context->certificate) {
        curl_easy_setopt(client->curl, CURLOPT_SSLCERT, context->certificate);
        curl_easy_setopt(client->curl, CURLOPT_SSLKEY, context->key);
        if (!isatty(STDIN_FILENO)) // OpenSSL would wait there for the key's passphrase
            curl_easy_setopt(client->curl, CURLOPT_KEYPASSWD, "");
    }
}

enum cli_exit client_open(const struct options *options, struct client **client)
{
    struct client *made = calloc(1, sizeof(*made));
    CURL *curl = made ? curl_easy_init() : NULL;
    if (!curl) {
        free(made);
        return request_no_memory();
    }
    *made = (struct client){.curl = curl, .stale = options_given(options, &option_stale)};
    enum cli_exit outcome = context_find(options, &made->context);
    if (outcome == CLI_OK && !read_token(made))
        outcome = CLI_LOCAL;
    if (outcome != CLI_OK) {
        client_close(made);
        return outcome;
    }
    made->place = made->context.place;
    use_tls(made);
    curl_easy_setopt(curl, CURLOPT_ERRORBUFFER, made->why);
    curl_easy_setopt(curl, CURLOPT_NOSIGNAL, 1L);
    curl_easy_setopt(curl, CURLOPT_NOPROXY, "*");
    curl_easy_setopt(curl, CURLOPT_PROTOCOLS_STR, "http,https");
    curl_easy_setopt(curl, CURLOPT_WRITEFUNCTION, take_body);
    curl_easy_setopt(curl, CURLOPT_SOCKOPTFUNCTION, close_on_exec);
    if (!is_url(made->place))
        curl_easy_setopt(curl, CURLOPT_UNIX_SOCKET_PATH, made->place);
    *client = made;
    return CLI_OK;
}

void client_close(struct client *client)
{
    curl_easy_cleanup(client->curl);
    context_fini(&client->context);
    free(client->token);
    free(client);
}

// With TLS 1.3 a control plane refuses a certificate, or that there is none, when the connection
// stands already (RFC 8446 section 4.4.2.4): it seems to break, and only its words tell why.
static bool is_alert(const struct client *client)
{
    return strstr(client->why, " alert ");
}

static enum error error_of(const struct client *client, CURLcode code)
{
    switch (is_alert(client) ? CURLE_SSL_CONNECT_ERROR : code) {
    case CURLE_OK:
        return ERROR_NONE;
    case CURLE_COULDNT_CONNECT:
    case CURLE_COULDNT_RESOLVE_HOST:
        return ERROR_NOT_FOUND;
    case CURLE_GOT_NOTHING:
    case CURLE_PARTIAL_FILE:
    case CURLE_RECV_ERROR:
    case CURLE_SEND_ERROR:
        return ERROR_CLOSED;
    case CURLE_OPERATION_TIMEDOUT:
    case CURLE_ABORTED_BY_CALLBACK: // watch_progress()
        return ERROR_TIMEOUT;
    case CURLE_OUT_OF_MEMORY:
        return ERROR_NO_MEMORY;
    case CURLE_WRITE_ERROR: // ours: it is too long
        return ERROR_INVALID;
    default:
        return ERROR_SYSTEM;
    }
}

static enum error read_answer(long status, const struct body *body, json_t **answer)
{
    json_t *read = json_loadb(body->text, body->size, JSON_REJECT_DUPLICATES, NULL);
    bool refused = json_is_string(json_object_get(read, "detail"));
    if (json_is_object(read) && (status == 200 || (status >= 400 && refused))) {
        *answer = read;
        return status == 200 ? ERROR_NONE : ERROR_REFUSED;
    }
    json_decref(read);
    return ERROR_INVALID;
}

static struct curl_slist *headers_of(const struct client *client,
                                     const struct client_request *request)
{
    char id[sizeof("Idempotency-Key: ") + CLIENT_ID_SIZE];
    struct curl_slist *headers = curl_slist_append(NULL, "Content-Type: application/json");
    snprintf(id, sizeof(id), "Idempotency-Key: %s", request->id ? request->id : "");
    if (request->id)
        headers = curl_slist_append(headers, id);
    return client->token ? curl_slist_append(headers, client->token) : headers;
}

// The request's address, the caller's to free.
static char *url_of(const struct client *client, const char *method)
{
    const char *base = is_url(client->place) ? client->place : "http://controlplane";
    size_t length = strlen(base);
    while (length > 0 && base[length - 1] == '/')
        length--;
    const char *query = client->stale ? "?stale" : client->retries_busy ? "?wait=1s" : "";
    char *url;
    return asprintf(&url, "%.*s/v1/%s%s", (int)length, base, method, query) < 0 ? NULL : url;
}

// Asks on a second connection whether the control plane waits for large data to reach other nodes.
static bool is_replicating(const struct client *client)
{
    struct body body = {.text = NULL};
    char *url = url_of(client, "cluster");
    CURL *curl = curl_easy_duphandle(client->curl);
    body.stream = open_memstream(&body.text, &body.size);
    if (url && curl && body.stream) {
        url[strcspn(url, "?")] = '\0';
        curl_easy_setopt(curl, CURLOPT_URL, url);
        curl_easy_setopt(curl, CURLOPT_HTTPGET, 1L);
        curl_easy_setopt(curl, CURLOPT_NOPROGRESS, 1L);
        curl_easy_setopt(curl, CURLOPT_TIMEOUT_MS, PEEK_MS);
        curl_easy_setopt(curl, CURLOPT_ERRORBUFFER, NULL);
        curl_easy_setopt(curl, CURLOPT_WRITEDATA, &body);
        curl_easy_perform(curl);
    }
    if (body.stream)
        fclose(body.stream);
    json_auto_t *cluster = body.text ? json_loadb(body.text, body.size, 0, NULL) : NULL;
    curl_easy_cleanup(curl);
    free(body.text);
    free(url);
    return get_flag(cluster, "replicating");
}

struct progress {
    const struct client *client;
    uint64_t timeout_ns, last_ns;
    curl_off_t bytes;
};

// libcurl calls this at least once a second. A result of 1 ends the request.
static int watch_progress(void *context, curl_off_t to_receive, curl_off_t received,
                          curl_off_t to_send, curl_off_t sent)
{
    struct progress *progress = context;
    bool is_late = clock_monotonic_ns() >= progress->last_ns + progress->timeout_ns;
    if (received + sent == progress->bytes && !(is_late && is_replicating(progress->client)))
        return is_late;
    progress->bytes = received + sent;
    progress->last_ns = clock_monotonic_ns();
    return 0;
}

enum error client_try(struct client *client, const struct client_request *request, json_t **answer)
{
    *answer = NULL;
    struct body body = {.text = NULL};
    char *url = url_of(client, request->method);
    char *asked = request->arguments ? json_dumps(request->arguments, JSON_COMPACT) : NULL;
    struct curl_slist *headers = headers_of(client, request);
    body.stream = open_memstream(&body.text, &body.size);
    struct progress progress = {.client = client,
                                .timeout_ns = request->timeout_ms * NANOSECONDS_PER_MILLISECOND,
                                .last_ns = clock_monotonic_ns()};
    enum error error = ERROR_NO_MEMORY;
    if (url && headers && body.stream && !asked == !request->arguments) {
        curl_easy_setopt(client->curl, CURLOPT_URL, url);
        curl_easy_setopt(client->curl, CURLOPT_HTTPHEADER, headers);
        curl_easy_setopt(client->curl, CURLOPT_TIMEOUT_MS,
                         request->follows_progress ? 0L : (long)request->timeout_ms);
        curl_easy_setopt(client->curl, CURLOPT_NOPROGRESS, (long)!request->follows_progress);
        curl_easy_setopt(client->curl, CURLOPT_XFERINFOFUNCTION, watch_progress);
        curl_easy_setopt(client->curl, CURLOPT_XFERINFODATA, &progress);
        curl_easy_setopt(client->curl, CURLOPT_WRITEDATA, &body);
        if (asked)
            curl_easy_setopt(client->curl, CURLOPT_POSTFIELDS, asked);
        else
            curl_easy_setopt(client->curl, CURLOPT_HTTPGET, 1L);
        client->why[0] = '\0';
        error = error_of(client, curl_easy_perform(client->curl));
    }
    if (body.stream)
        fclose(body.stream);
    if (!error) {
        long status = 0;
        curl_easy_getinfo(client->curl, CURLINFO_RESPONSE_CODE, &status);
        error = read_answer(status, &body, answer);
    }
    curl_slist_free_all(headers);
    free(body.text);
    free(asked);
    free(url);
    return error;
}

bool client_has_code(const json_t *problem, const char *code)
{
    return field_is(problem, "code", code);
}

static enum cli_exit refused(const json_t *problem)
{
    const char *remedy = get_text(problem, "remedy");
    fputs("weirctl: ", stderr);
    table_clean(get_text(problem, "detail"), stderr);
    fputc('\n', stderr);
    if (remedy && *remedy) {
        fputs("  ", stderr);
        table_clean(remedy, stderr);
        fputc('\n', stderr);
    }
    return api_outcome_is_unknown(get_text(problem, "code")) ? CLI_UNREACHABLE : CLI_REFUSED;
}

static void tell_nobody(const struct client *client)
{
    long number = 0;
    curl_easy_getinfo(client->curl, CURLINFO_OS_ERRNO, &number);
    const char *cause = number ? strerror((int)number) : client->why;
    if (number == EACCES || number == EPERM)
        fprintf(stderr,
                "weirctl: cannot connect to %s: %s\n  run weirctl as root, or use a context with a "
                "token\n",
                client->place, cause);
    else if (is_url(client->place))
        fprintf(stderr,
                "weirctl: cannot connect to the control plane at %s (%s)\n  check the URL, and the "
                "--listen address of weir-controlplane there\n",
                client->place, cause);
    else if (strchr(client->place, ':') && !strchr(client->place, '/'))
        fprintf(stderr,
                "weirctl: there is no socket file `%s`\n  write it as a URL: http://%s, or https\n",
                client->place, client->place);
    else
        fprintf(stderr,
                "weirctl: no control plane listens at %s (%s)\n"
                "  this command needs weir-controlplane: start it, or give its address with "
                "--controlplane\n",
                client->place, cause);
    local_node_print_choices();
}

static enum cli_exit failed(const struct client *client, const struct client_request *request,
                            enum error error, const json_t *answer)
{
    const char *method = request->method;
    switch (error) {
    case ERROR_REFUSED:
        return refused(answer);
    case ERROR_NO_MEMORY:
        return request_no_memory();
    case ERROR_NOT_FOUND:
        tell_nobody(client);
        break;
    case ERROR_INVALID:
        return request_not_understood(method);
    case ERROR_TIMEOUT:
    case ERROR_CLOSED:
        fprintf(stderr, "weirctl: the control plane at %s did not respond to `%s`%s\n",
                client->place, method,
                request->arguments
                    ? "; the outcome is unknown\n  check whether the change was applied, and see "
                      "the control plane's log"
                    : "\n  check that this is its --listen or --socket address, and see its log");
        break;
    default:
        fprintf(stderr, "weirctl: request to %s failed: %s\n", client->place, client->why);
        if (strstr(client->why, "wrong version number"))
            fputs("  that port does not use TLS: write http://, or start weir-controlplane with "
                  "--certificate\n",
                  stderr);
        else if (client->context.name)
            fputs("  check the context's CA and credentials: weirctl context list --json\n",
                  stderr);
    }
    return CLI_UNREACHABLE;
}

enum cli_exit client_wait(struct client *client, const char *method, json_t *arguments,
                          uint32_t timeout_ms, json_t **result)
{
    const struct client_request request = {
        .method = method, .arguments = arguments, .timeout_ms = timeout_ms};
    enum error error = client_try(client, &request, result);
    enum cli_exit outcome = error ? failed(client, &request, error, *result) : CLI_OK;
    if (error)
        json_decref(*result);
    json_decref(arguments);
    return outcome;
}

// Whether the same request may be answered when it comes again. Where nothing listens at first,
// nobody needs to wait for that.
static bool may_pass(enum error error, const json_t *answer, bool first)
{
    return error == ERROR_CLOSED || (error == ERROR_NOT_FOUND && !first) ||
           (error == ERROR_REFUSED && client_has_code(answer, "undecided"));
}

static void tell_applied(struct client *client, const json_t *answer)
{
    const json_t *applied = json_object_get(answer, "applied");
    if (!client->stale || client->is_told || !applied)
        return;
    fprintf(stderr, "stale read: this node has applied the Raft log up to index %lld\n",
            json_integer_value(applied));
    client->is_told = true;
}

// Sets `*is_repeated` if an attempt before the last one had an unknown outcome.
static enum error try_until_decided(struct client *client, const struct client_request *request,
                                    bool *is_repeated, json_t **result)
{
    uint64_t end_ns = clock_monotonic_ns() + PATIENCE_NS;
    json_t *answer;
    enum error error = client_try(client, request, &answer);
    for (bool first = true; may_pass(error, answer, first) && clock_monotonic_ns() < end_ns;
         first = false) {
        *is_repeated = true;
        json_decref(answer);
        nanosleep(&(struct timespec){.tv_nsec = PAUSE_NS}, NULL);
        error = client_try(client, request, &answer);
    }
    *result = answer;
    return error;
}

void client_outlast_outages(void)
{
    outlasts_outages = true;
}

// A restart can also break a TLS handshake, or make a proxy respond with an error page.
static bool is_outage(const struct client *client, enum error error, const json_t *answer)
{
    if (error == ERROR_REFUSED)
        return get_integer(answer, "status") == 503 ||
               api_outcome_is_unknown(get_text(answer, "code"));
    return error && error != ERROR_NO_MEMORY && !is_alert(client);
}

static enum error try_through_outage(struct client *client, const struct client_request *request,
                                     json_t **answer)
{
    enum error error = client_try(client, request, answer);
    if (!is_outage(client, error, *answer))
        return error;
    const char *cause = error == ERROR_SYSTEM ? client->why : "it does not respond";
    fprintf(stderr, "weirctl: waiting for the control plane at %s: ", client->place);
    table_clean(get_text_or(*answer, "detail", cause), stderr);
    fputc('\n', stderr);
    while (is_outage(client, error, *answer)) {
        json_decref(*answer);
        nanosleep(&(struct timespec){.tv_nsec = OUTAGE_PAUSE_NS}, NULL);
        error = client_try(client, request, answer);
    }
    fputs("weirctl: the control plane responds again\n", stderr);
    return error;
}

static void make_id(char id[static CLIENT_ID_SIZE])
{
    uint64_t random[2] = {0};
    if (getrandom(random, sizeof(random), 0) != (ssize_t)sizeof(random))
        random[0] = clock_monotonic_ns(); // it is told apart from others', that is all
    snprintf(id, CLIENT_ID_SIZE, "%016llx%016llx", (unsigned long long)random[0],
             (unsigned long long)random[1]);
}

void client_extend_timeout(struct client *client, uint32_t extra_ms)
{
    client->extra_ms = extra_ms;
}

void client_retry_when_busy(struct client *client)
{
    client->retries_busy = true;
}

static enum cli_exit ask(struct client *client, const char *method, json_t *arguments,
                         bool is_change, const struct client_preparation *preparation,
                         json_t **result)
{
    char id[CLIENT_ID_SIZE];
    const struct client_request request = {.method = method,
                                           .arguments = arguments,
                                           .id = is_change ? id : NULL,
                                           .timeout_ms = TRY_MS + client->extra_ms,
                                           .follows_progress = true};
    json_t *answer;
    enum error error;
    bool is_repeated = false;
    for (uint64_t end_ns = clock_monotonic_ns() + BUSY_NS;;) {
        enum cli_exit prepared =
            preparation ? preparation->prepare(client, arguments, preparation->context) : CLI_OK;
        if (prepared != CLI_OK)
            return is_repeated ? CLI_UNREACHABLE : prepared;
        make_id(id); // the cluster would repeat its refusal for the same id
        error = outlasts_outages && !is_change
                    ? try_through_outage(client, &request, &answer)
                    : try_until_decided(client, &request, &is_repeated, &answer);
        if (!client->retries_busy ||
            !(client_has_code(answer, "busy") || client_has_code(answer, "stale-base")) ||
            (clock_monotonic_ns() >= end_ns && !is_replicating(client)))
            break;
        json_decref(answer);
        nanosleep(&(struct timespec){.tv_nsec = PAUSE_NS}, NULL);
    }
    tell_applied(client, error ? json_object_get(answer, "details") : answer);
    if (!error) {
        *result = answer;
        return CLI_OK;
    }
    enum cli_exit told = failed(client, &request, error, answer);
    json_decref(answer);
    if (!is_change || !is_repeated || told != CLI_REFUSED)
        return told;
    // The first attempt may be the very cause of the refusal, as when a token revokes itself.
    fputs("  the outcome is unknown: an earlier attempt may have been applied\n", stderr);
    return CLI_UNREACHABLE;
}

enum cli_exit client_look(struct client *client, const char *method, json_t *arguments,
                          json_t **result)
{
    enum cli_exit outcome = ask(client, method, arguments, false, NULL, result);
    json_decref(arguments);
    return outcome;
}

enum cli_exit client_change_prepared(struct client *client, const char *method, json_t *arguments,
                                     const struct client_preparation *preparation, json_t **result)
{
    enum cli_exit outcome = ask(client, method, arguments, true, preparation, result);
    json_decref(arguments);
    return outcome;
}

enum cli_exit client_change(struct client *client, const char *method, json_t *arguments,
                            json_t **result)
{
    return client_change_prepared(client, method, arguments, NULL, result);
}

json_t *client_peek(struct client *client, const char *method, json_t *arguments)
{
    const struct client_request request = {
        .method = method, .arguments = arguments, .timeout_ms = TRY_MS};
    json_t *result;
    enum error error = client_try(client, &request, &result);
    json_decref(arguments);
    if (!error)
        return result;
    json_decref(result);
    return NULL;
}

enum cli_exit client_print(const struct options *options, const char *method, const json_t *answer,
                           view_function *view)
{
    enum error error = ERROR_NONE;
    if (show_clears(options))
        fputs(SCREEN_CLEAR, stdout);
    if (options_given(options, &option_json))
        request_print_json(answer, stdout);
    else
        error = view(answer, false, stdout, stderr);
    if (error)
        return error == ERROR_NO_MEMORY ? request_no_memory() : request_not_understood(method);
    return CLI_OK;
}

// `asks` is client_look() or client_change().
static enum cli_exit show(const struct options *options, typeof(client_look) *asks,
                          const char *method, json_t *arguments, view_function *view)
{
    struct client *client;
    enum cli_exit outcome = client_open(options, &client);
    if (outcome != CLI_OK) {
        json_decref(arguments);
        return outcome;
    }
    json_t *answer;
    outcome = asks(client, method, arguments, &answer);
    if (outcome == CLI_OK) {
        outcome = client_print(options, method, answer, view);
        json_decref(answer);
    }
    client_close(client);
    return outcome;
}

enum cli_exit client_show(const struct options *options, const char *method, json_t *arguments,
                          view_function *view)
{
    return show(options, client_look, method, arguments, view);
}

enum cli_exit client_show_change(const struct options *options, const char *method,
                                 json_t *arguments, view_function *view)
{
    return show(options, client_change, method, arguments, view);
}

enum cli_exit client_change_once(const struct options *options, const char *method,
                                 json_t *arguments, json_t **answer)
{
    struct client *client;
    enum cli_exit outcome = client_open(options, &client);
    if (outcome != CLI_OK) {
        json_decref(arguments);
        return outcome;
    }
    outcome = client_change(client, method, arguments, answer);
    client_close(client);
    return outcome;
}

enum cli_exit client_do(const struct options *options, const char *method, json_t *arguments,
                        const char *kind, const char *name, const char *done)
{
    if (!arguments)
        return request_not_utf8();
    json_t *answer;
    enum cli_exit outcome = client_change_once(options, method, arguments, &answer);
    if (outcome != CLI_OK)
        return outcome;
    if (options_given(options, &option_json))
        request_print_json(answer, stdout);
    else
        printf("%s %s was %s\n", kind, name, done);
    json_decref(answer);
    return CLI_OK;
}
