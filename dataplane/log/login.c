#include "dataplane/log/login.h"

#include <stdlib.h>

#include "base/hash/random.h"
#include "base/log.h"
#include "base/os/clock.h"
#include "base/stats/stats.h"
#include "base/transport/tls/tls.h"
#include "dataplane/log/sasl.h"

#define LOGIN_NS              (10ull * NANOSECONDS_PER_SECOND)
#define VERSIONS_REQUESTS_MAX 4u
#define CHECKS_PER_HOST_MAX   512U // PLAIN passwords that wait for a helper thread
#define SUBJECT_SIZE          (CONFIG_LOG_SUBJECT_MAX + 2) // a subject that is cut matches none

_Static_assert((int)LOGIN_SCRAM_SHA_512 == SCRAM_SHA_512 && (int)LOGIN_PLAIN == SCRAM_HASHES,
               "a mechanism selects its verifier: see account_verifier()");

// Deriving a key from a password takes milliseconds, for which the log's thread must not stop.
struct password_check {
    struct helper_job job;
    struct login *login; // gone if the job is cancelled
    struct scram_verifier verifier;
    bool matches;
    size_t size;
    uint8_t password[];
};

struct sasl_exchange {
    enum login_method mechanism;
    bool is_raw; // after SaslHandshake 0, messages come without Kafka's header
    bool is_known;
    char user[SASL_USER_SIZE];
    struct password_check *check;     // in progress, for
    struct broker_exchange *exchange; // this request
    struct sasl_scram scram;
};

const char *login_method_name(enum login_method method)
{
    static const char *const names[] = {"PLAIN", "certificate", CONFIG_LOG_ANONYMOUS};
    return method < LOGIN_PLAIN ? scram_name((enum scram_hash)method) : names[method - LOGIN_PLAIN];
}

static void wake(void *transport)
{
    transport_wake(transport);
}

void logins_init(struct logins *logins, struct transport *transport, uint64_t *successes,
                 uint64_t *refusals)
{
    *logins = (struct logins){
        .transport = transport, .accounts.refusals = refusals, .successes = successes};
    random_os_bytes(logins->secret, sizeof(logins->secret));
    helper_inbox_init(&logins->helpers, wake, transport);
}

void logins_fini(struct logins *logins)
{
    helper_inbox_fini(&logins->helpers);
    accounts_configure(&logins->accounts, NULL, 0);
}

// Identities

static void set_identity(struct login *login, enum login_method method, struct account *account)
{
    account_acquire(account);
    account_release(login->account);
    login->account = account;
    login->method = method;
    if (method < LOGIN_COUNTED)
        stats_add(&login->logins->successes[method], 1);
    if (method == LOGIN_NONE)
        login->deadline_ns = transport_now_ns(login->logins->transport) + LOGIN_NS;
}

static bool is_encrypted(const struct login *login)
{
    return tls_version(login->connection) != NULL;
}

static bool get_subject(const struct login *login, char subject[static SUBJECT_SIZE])
{
    return !tls_client_fault(login->connection) &&
           tls_client_subject(login->connection, subject, SUBJECT_SIZE);
}

// Finds the user that a connection is without SASL.
static enum login_method find_implicit(const struct login *login, struct account **account)
{
    const struct accounts *accounts = &login->logins->accounts;
    char subject[SUBJECT_SIZE];
    *account = get_subject(login, subject) ? accounts_find_subject(accounts, subject) : NULL;
    if (*account)
        return LOGIN_CERTIFICATE;
    *account = accounts_find(accounts, CONFIG_LOG_ANONYMOUS);
    return *account ? LOGIN_ANONYMOUS : LOGIN_NONE;
}

void login_identify(struct login *login)
{
    struct account *account;
    if (!login_is_pending(login))
        return;
    enum login_method method = find_implicit(login, &account);
    set_identity(login, method, account);
}

void login_init(struct login *login, struct logins *logins, const struct connection *connection,
                const char *host, bool is_local)
{
    *login = (struct login){.logins = logins, .connection = connection, .host = host};
    if (is_local)
        set_identity(login, LOGIN_LOCAL, NULL);
    else
        set_identity(login, logins->accounts.count == 0 ? LOGIN_OPEN : LOGIN_NONE, NULL);
    if (!is_encrypted(login))
        login_identify(login);
}

static void end_exchange(struct login *login)
{
    if (login->sasl && login->sasl->check)
        helper_job_cancel(&login->sasl->check->job);
    free(login->sasl);
    login->sasl = NULL;
}

void login_fini(struct login *login)
{
    end_exchange(login);
    account_release(login->account);
    login->account = NULL;
}

static bool has_verifier(const struct account *account, const struct scram_verifier *verifier)
{
    struct scram_verifier current;
    return account_verifier(account, verifier->hash, &current) &&
           memcmp(&current, verifier, sizeof(current)) == 0;
}

bool login_is_current(const struct login *login)
{
    struct account *account;
    switch (login->method) {
    case LOGIN_LOCAL:
        return true;
    case LOGIN_OPEN:
    case LOGIN_NONE:
        return (login->logins->accounts.count == 0) == (login->method == LOGIN_OPEN);
    case LOGIN_CERTIFICATE:
    case LOGIN_ANONYMOUS:
        return find_implicit(login, &account) == login->method && account == login->account;
    default:
        return has_verifier(login->account, &login->verifier);
    }
}

void login_refuse(struct login *login, enum auth_refusal refusal)
{
    static struct log_limit limit = LOG_LIMIT(5, NANOSECONDS_PER_SECOND);
    char subject[SUBJECT_SIZE];
    const char *user = "";
    if (login->sasl)
        user = login->sasl->user;
    else if (login->account && login->account->principal.user)
        user = login->account->principal.user->name;
    else if (get_subject(login, subject))
        user = subject;
    login->failed = true;
    stats_add(&login->logins->accounts.refusals[refusal], 1);
    log_limited(&limit, LOG_WARNING, "Kafka connection closed: not authenticated",
                LOG_STRING("client", login->host), LOG_STRING("user", user),
                LOG_STRING("reason", auth_refusal_label(refusal)));
}

// Responses

static void open_output(struct broker_exchange *exchange)
{
    struct iovec *piece = (struct iovec *)exchange->arena.next;
    exchange->output = (struct kafka_output){.pieces = piece,
                                             .piece_room = 1,
                                             .bytes = (uint8_t *)(piece + 1),
                                             .room = exchange->arena.left - sizeof(*piece)};
}

// The connection may be closed, and `login` freed, when this returns.
static void send_output(struct login *login, struct broker_exchange *exchange)
{
    if (!login_is_pending(login))
        end_exchange(login);
    if (!login->failed)
        exchange->user->taken(exchange);
    exchange->user->answered(exchange);
}

static void write_token(const struct login *login, struct broker_exchange *exchange,
                        struct span token)
{
    struct kafka_output *output = &exchange->output;
    const struct kafka_sasl_authenticate_response response = {.auth_bytes = token};
    open_output(exchange);
    if (!login->sasl->is_raw)
        return kafka_response_write(output, &exchange->request.header, &response);
    CHECK(sizeof(uint32_t) + token.size <= output->room);
    store_be32(output->bytes, (uint32_t)token.size);
    memcpy(output->bytes + sizeof(uint32_t), token.data, token.size);
    output->pieces[output->piece_count++] =
        (struct iovec){output->bytes, sizeof(uint32_t) + token.size};
}

// A wrong password and an unknown user read the same.
static const char *message_of(enum auth_refusal refusal)
{
    switch (refusal) {
    case AUTH_TOO_LARGE:
        return "Authentication failed: the SASL message is too large.";
    case AUTH_MALFORMED:
        return "Authentication failed: the SASL message is malformed, or names two users.";
    case AUTH_ILLEGAL_STATE:
        return "SaslAuthenticate must follow SaslHandshake, once on each connection.";
    default:
        return "Authentication failed: invalid user name or password.";
    }
}

// The raw form of the exchange has no way to report an error, and only closes the connection.
static void refuse_token(struct login *login, struct broker_exchange *exchange,
                         enum auth_refusal refusal)
{
    struct kafka_sasl_authenticate_response response = {
        .error_code = KAFKA_ERROR_SASL_AUTHENTICATION_FAILED,
        .error_message = span_of_string(message_of(refusal))};
    if (refusal == AUTH_ILLEGAL_STATE)
        response.error_code = KAFKA_ERROR_ILLEGAL_SASL_STATE;
    login_refuse(login, refusal);
    if (login->sasl && login->sasl->is_raw)
        return;
    open_output(exchange);
    kafka_response_write(&exchange->output, &exchange->request.header, &response);
}

// SASL

static enum login_method find_mechanism(struct span name)
{
    for (enum login_method method = 0; method <= LOGIN_PLAIN; method++)
        if (span_equal(name, span_of_string(login_method_name(method))))
            return method;
    return LOGIN_NONE;
}

// A SASL login replaces the identity that the connection had without one.
static int16_t start_exchange(struct login *login, enum login_method mechanism, bool is_raw)
{
    if (login->sasl || login->method <= LOGIN_PLAIN) {
        login_refuse(login, AUTH_ILLEGAL_STATE);
        return KAFKA_ERROR_ILLEGAL_SASL_STATE;
    }
    if (mechanism == LOGIN_NONE || login->method == LOGIN_OPEN || login->method == LOGIN_LOCAL) {
        login_refuse(login, AUTH_MECHANISM);
        return KAFKA_ERROR_UNSUPPORTED_SASL_MECHANISM;
    }
    if (mechanism == LOGIN_PLAIN && !is_encrypted(login)) {
        login_refuse(login, AUTH_PLAIN_WITHOUT_TLS);
        return KAFKA_ERROR_UNSUPPORTED_SASL_MECHANISM;
    }
    login->sasl = calloc(1, sizeof(*login->sasl));
    if (!login->sasl) {
        login_refuse(login, AUTH_BUSY);
        return KAFKA_ERROR_UNKNOWN_SERVER_ERROR;
    }
    login->sasl->mechanism = mechanism;
    login->sasl->is_raw = is_raw;
    if (!login_is_pending(login))
        set_identity(login, LOGIN_NONE, NULL);
    return KAFKA_ERROR_NONE;
}

static void handshake(struct login *login, struct broker_exchange *exchange)
{
    const struct kafka_request *request = &exchange->request;
    struct span offered[LOGIN_PLAIN + 1];
    struct kafka_sasl_handshake_response response = {.mechanisms.items = offered};
    for (enum login_method method = 0; method <= LOGIN_PLAIN; method++)
        if (login->logins->accounts.count > 0 && (method != LOGIN_PLAIN || is_encrypted(login)))
            offered[response.mechanisms.count++] = span_of_string(login_method_name(method));
    response.error_code = start_exchange(login, find_mechanism(request->sasl_handshake->mechanism),
                                         request->header.version == 0);
    if (response.error_code == KAFKA_ERROR_UNKNOWN_SERVER_ERROR)
        return; // out of memory: clients reconnect only if there is no response
    open_output(exchange);
    kafka_response_write(&exchange->output, &request->header, &response);
}

// An unknown user gets a decoy, and fails at the same step and after the same work as a known one.
static void find_verifier(struct login *login)
{
    const struct logins *logins = login->logins;
    struct sasl_exchange *sasl = login->sasl;
    enum scram_hash hash = (enum scram_hash)sasl->mechanism;
    struct scram_verifier decoy;
    scram_decoy(hash == SCRAM_HASHES ? SCRAM_SHA_256 : hash,
                span_of(logins->secret, sizeof(logins->secret)), span_of_string(sasl->user),
                &decoy);
    sasl->is_known =
        account_verifier(accounts_find(&logins->accounts, sasl->user), hash, &login->verifier);
    if (!sasl->is_known)
        login->verifier = decoy;
}

// A reload may have changed the password since the verifier was looked up.
static void conclude(struct login *login, struct broker_exchange *exchange, bool matches)
{
    struct sasl_exchange *sasl = login->sasl;
    struct account *account = accounts_find(&login->logins->accounts, sasl->user);
    if (!matches || !has_verifier(account, &login->verifier))
        return refuse_token(login, exchange,
                            sasl->is_known ? AUTH_WRONG_PASSWORD : AUTH_UNKNOWN_USER);
    write_token(login, exchange, span_of_string(sasl->scram.server_final)); // PLAIN's is empty
    set_identity(login, sasl->mechanism, account);
}

static void step_scram(struct login *login, struct broker_exchange *exchange, struct span token)
{
    struct sasl_exchange *sasl = login->sasl;
    uint8_t nonce[SASL_NONCE_BYTES];
    if (sasl->scram.nonce.size > 0) {
        enum sasl_verdict verdict = sasl_scram_finish(&sasl->scram, &login->verifier, token);
        if (verdict == SASL_MALFORMED)
            return refuse_token(login, exchange, AUTH_MALFORMED);
        return conclude(login, exchange, verdict == SASL_ACCEPTED);
    }
    if (!sasl_scram_begin(&sasl->scram, token, sasl->user)) {
        sasl->user[0] = '\0';
        return refuse_token(login, exchange, AUTH_MALFORMED);
    }
    find_verifier(login);
    random_os_bytes(nonce, sizeof(nonce));
    write_token(login, exchange, sasl_scram_challenge(&sasl->scram, &login->verifier, nonce));
}

static void run_check(struct helper_job *job)
{
    struct password_check *check = (struct password_check *)job;
    check->matches = scram_check_password(&check->verifier, span_of(check->password, check->size));
}

static void free_check(struct password_check *check)
{
    explicit_bzero(check->password, check->size);
    free(check);
}

static void finish_check(struct helper_job *job)
{
    struct password_check *check = (struct password_check *)job;
    if (!job->cancelled) {
        struct login *login = check->login;
        struct broker_exchange *exchange = login->sasl->exchange;
        login->sasl->check = NULL;
        conclude(login, exchange, check->matches);
        send_output(login, exchange);
    }
    free_check(check);
}

// Returns NULL if too many checks are waiting.
static struct password_check *start_check(struct login *login, struct span password)
{
    struct password_check *check = malloc(sizeof(*check) + password.size);
    if (!check)
        return NULL;
    *check = (struct password_check){.job = {.run = run_check, .finish = finish_check},
                                     .login = login,
                                     .verifier = login->verifier,
                                     .size = password.size};
    memcpy(check->password, password.data, password.size);
    if (helper_job_submit(&login->logins->helpers, &check->job, span_of_string(login->host),
                          CHECKS_PER_HOST_MAX))
        return check;
    free_check(check);
    return NULL;
}

static void step_plain(struct login *login, struct broker_exchange *exchange, struct span token)
{
    struct sasl_exchange *sasl = login->sasl;
    struct span password;
    if (!sasl_plain_parse(token, sasl->user, &password))
        return refuse_token(login, exchange, AUTH_MALFORMED);
    find_verifier(login);
    sasl->exchange = exchange;
    sasl->check = start_check(login, password);
    // No response: clients reconnect after a closed connection, but give up after an error.
    if (!sasl->check)
        login_refuse(login, AUTH_BUSY);
}

static void step(struct login *login, struct broker_exchange *exchange, struct span token,
                 bool is_cut)
{
    if (is_cut || token.size > SASL_MESSAGE_MAX)
        refuse_token(login, exchange, AUTH_TOO_LARGE);
    else if (!login->sasl)
        refuse_token(login, exchange, AUTH_ILLEGAL_STATE);
    else if (login->sasl->mechanism == LOGIN_PLAIN)
        step_plain(login, exchange, token);
    else
        step_scram(login, exchange, token);
}

void logins_poll(struct logins *logins)
{
    helper_inbox_poll(&logins->helpers);
}

// Requests

static int api_of(struct span request)
{
    return request.size >= sizeof(uint16_t) ? load_be16(request.data) : -1;
}

static bool is_sasl(int api)
{
    return api == KAFKA_SASL_HANDSHAKE || api == KAFKA_SASL_AUTHENTICATE;
}

bool login_claims(struct login *login, struct span request, bool is_cut)
{
    if (!login_is_pending(login))
        return is_sasl(api_of(request));
    return login->sasl || is_cut || api_of(request) != KAFKA_API_VERSIONS ||
           ++login->versions_requests > VERSIONS_REQUESTS_MAX;
}

static void handle_request(struct login *login, struct broker_exchange *exchange, struct span bytes,
                           bool is_cut)
{
    const struct kafka_request *request = &exchange->request;
    // A cut header gets a null client id and no tagged fields, so that its version is checked.
    uint8_t header[LOGIN_HEADER_BYTES + 3] = {[LOGIN_HEADER_BYTES] = 0xff, 0xff, 0};
    struct span source = bytes;
    if (is_cut)
        source = span_of(memcpy(header, bytes.data, LOGIN_HEADER_BYTES), sizeof(header));
    char subject[SUBJECT_SIZE];
    if (!is_sasl(api_of(bytes))) // as in Kafka, such a request gets no response
        return login_refuse(login, !login->sasl && get_subject(login, subject)
                                       ? AUTH_UNKNOWN_CERTIFICATE
                                       : AUTH_UNAUTHENTICATED);
    enum kafka_fault fault = kafka_request_read(source, &exchange->arena, &exchange->request);
    bool authenticates = request->header.api == KAFKA_SASL_AUTHENTICATE;
    if (is_cut && authenticates && fault != KAFKA_FAULT_VERSION)
        step(login, exchange, span_of(NULL, 0), true);
    else if (fault)
        login_refuse(login, is_cut ? AUTH_TOO_LARGE : AUTH_MALFORMED);
    else if (authenticates)
        step(login, exchange, request->sasl_authenticate->auth_bytes, false);
    else
        handshake(login, exchange);
}

void login_handle(struct login *login, struct broker_exchange *exchange, struct span request,
                  bool is_cut)
{
    exchange->request.header.api = KAFKA_SASL_AUTHENTICATE; // unless the request has a header
    if (login->sasl && login->sasl->is_raw)
        step(login, exchange, request, is_cut);
    else
        handle_request(login, exchange, request, is_cut);
    if (!login->sasl || !login->sasl->check)
        send_output(login, exchange);
}
