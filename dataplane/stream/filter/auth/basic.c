// Basic authentication (RFC 7617) against an htpasswd file. A helper thread computes the hash, and
// the worker remembers each success. An unknown user takes the same path as a wrong password.
#include <errno.h>
#include <stdlib.h>

#include "base/containers/intern.h"
#include "base/hash/random.h"
#include "base/os/clock.h"
#include "base/os/file.h"
#include "base/os/helper_pool.h"
#include "dataplane/stream/filter/auth/credentials/htpasswd.h"
#include "dataplane/stream/filter/auth/method.h"

#define CHECKS_PER_CLIENT_MAX 64U // that wait for a helper thread
#define WAIT_NS               (30ULL * NANOSECONDS_PER_SECOND)

// A reload shares the file with the previous configuration if its text is the same.
struct user_file {
    struct intern_entry entry;
    char *text; // owned
    struct htpasswd users;
};

struct waiter;

// One computation of a hash, for all requests on a worker that have the same credentials.
struct hash_job {
    struct helper_job job;
    struct login_key key;
    struct login_cache *logins;
    LIST_HEAD(, waiter) waiters;
    bool is_finishing;
    bool is_known; // false: `hash` is another user's
    bool matches;  // writer: the helper thread
    struct basic_credentials credentials;
    char hash[PASSWORD_HASH_MAX + 1];
};

// A check's `pending`.
struct waiter {
    struct auth_check *check;
    struct hash_job *job; // NULL: the wait is over
    LIST_ENTRY(waiter) link;
    enum auth_result result;
};

static struct intern_table files = {.lock = PTHREAD_MUTEX_INITIALIZER};
static struct siphash_key secret; // one for the process, so that logins survive a changed file

static void init_secret(void)
{
    random_os_bytes(&secret, sizeof(secret));
}

// Returns `users` as the text of an htpasswd file, which the caller frees. NULL: out of memory.
static char *format_users(const struct config_auth_basic *basic, size_t *size)
{
    char *text = NULL;
    FILE *out = open_memstream(&text, size);
    if (!out)
        return NULL;
    for (uint32_t i = 0; i < basic->user_count; i++)
        fprintf(out, "%s:%s\n", basic->users[i].name, basic->users[i].password_hash);
    fclose(out);
    return text;
}

static enum error create(const struct config_authentication *config, void **shared, char *errbuf)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, init_secret);
    const char *path = config->basic.file ? config->basic.file : "basic.users";
    size_t size;
    char *text = config->basic.file ? file_read(path, &size) : format_users(&config->basic, &size);
    if (!text)
        return error_explain(errbuf, ERRBUF_SIZE, ERROR_INVALID, "cannot read %s: %s", path,
                             strerror(errno));
    *shared = intern_find(&files, span_of(text, size));
    if (*shared) {
        free(text);
        return ERROR_NONE;
    }
    struct user_file *file = malloc(sizeof(*file));
    struct htpasswd_fault fault = {.line = 0};
    enum error error =
        file ? htpasswd_parse(span_of(text, size), secret, &file->users, &fault) : ERROR_NO_MEMORY;
    if (error == ERROR_INVALID)
        snprintf(errbuf, ERRBUF_SIZE, "%s:%u: %s", path, fault.line, fault.cause);
    if (error) {
        free(file);
        free(text);
        return error;
    }
    file->text = text;
    intern_add(&files, &file->entry, span_of(text, size));
    *shared = file;
    return ERROR_NONE;
}

static void destroy(void *shared)
{
    struct user_file *file = shared;
    if (!intern_release(&file->entry))
        return;
    htpasswd_fini(&file->users);
    free(file->text);
    free(file);
}

static void run_job(struct helper_job *base)
{
    struct hash_job *job = (struct hash_job *)base;
    job->matches =
        password_hash_matches(job->hash, job->credentials.text + job->credentials.name_size + 1);
}

static void free_job(struct hash_job *job)
{
    explicit_bzero(&job->credentials, sizeof(job->credentials));
    free(job);
}

// Returns one reference, or NULL if out of memory.
static struct identity *remember(const struct hash_job *job)
{
    struct identity_builder builder;
    CHECK(identity_begin(&builder, span_of(job->credentials.text, job->credentials.name_size)));
    struct identity *identity = identity_finish(&builder);
    if (identity)
        login_cache_add(job->logins, job->key, identity, UINT64_MAX);
    return identity;
}

// A cancelled job has waiters only when its worker stops, which cuts their requests off.
static void finish_job(struct helper_job *base)
{
    struct hash_job *job = (struct hash_job *)base;
    bool is_right = !base->cancelled && job->matches && job->is_known;
    struct identity *identity = is_right ? remember(job) : NULL;
    job->is_finishing = true;
    // Waking one request can end others, which then leave the list.
    while (!LIST_EMPTY(&job->waiters)) {
        struct waiter *waiter = LIST_FIRST(&job->waiters);
        LIST_REMOVE(waiter, link);
        waiter->job = NULL;
        if (base->cancelled) {
            waiter->check->pending = NULL;
            free(waiter);
            continue;
        }
        if (identity) {
            waiter->result = AUTH_ACCEPTED;
            waiter->check->identity = identity_acquire(identity);
        } else if (!is_right) {
            waiter->result = AUTH_INVALID;
            waiter->check->reason = job->is_known ? "wrong-password" : "unknown-user";
            waiter->check->fault = job->is_known ? AUTH_FAULT_PASSWORD : AUTH_FAULT_CLIENT;
        }
        filter_wake(waiter->check->stream);
    }
    identity_release(identity);
    free_job(job);
}

static struct hash_job *find_job(const struct helper_inbox *inbox, struct login_key key)
{
    for (struct helper_job *base = LIST_FIRST(&inbox->jobs); base;
         base = LIST_NEXT(base, in_inbox)) {
        struct hash_job *job = (struct hash_job *)base;
        if (base->run == run_job && !base->cancelled &&
            ((job->key.words[0] ^ key.words[0]) | (job->key.words[1] ^ key.words[1])) == 0)
            return job;
    }
    return NULL;
}

// Returns a copy of `request` that is queued, or NULL.
static struct hash_job *submit_job(const struct http_stream *stream, const struct hash_job *request)
{
    struct hash_job *job = malloc(sizeof(*job));
    if (!job)
        return NULL;
    *job = *request;
    // An IPv6 client has a whole /64 to choose from.
    const struct ip_address *client = &stream->client_address;
    struct span source = span_of(client->bytes, ip_is_v4(client) ? 16 : 8);
    // One login over many connections needs a check on each worker.
    bool is_first = LIST_EMPTY(&stream->env->helpers->jobs);
    uint32_t share = CHECKS_PER_CLIENT_MAX + (is_first ? CONFIG_STREAM_CORES_MAX : 0);
    if (helper_job_submit(stream->env->helpers, &job->job, source, share))
        return job;
    free_job(job);
    return NULL;
}

static enum auth_result wait_for_hash(struct auth_check *check, const struct hash_job *request)
{
    struct waiter *waiter = malloc(sizeof(*waiter));
    if (!waiter)
        return AUTH_UNAVAILABLE;
    struct hash_job *job = find_job(check->stream->env->helpers, request->key);
    job = job ? job : submit_job(check->stream, request);
    if (!job) {
        free(waiter);
        check->reason = "busy";
        return AUTH_UNAVAILABLE;
    }
    *waiter = (struct waiter){.check = check, .job = job, .result = AUTH_UNAVAILABLE};
    LIST_INSERT_HEAD(&job->waiters, waiter, link);
    check->pending = waiter;
    check->until_ns = http_stream_now_ns(check->stream) + WAIT_NS;
    return AUTH_WAIT;
}

static void stop_waiting(struct waiter *waiter)
{
    struct hash_job *job = waiter->job;
    if (!job)
        return;
    LIST_REMOVE(waiter, link);
    waiter->job = NULL;
    if (LIST_EMPTY(&job->waiters) && !job->is_finishing)
        helper_job_cancel(&job->job);
}

static enum auth_result resume(struct auth_check *check)
{
    struct waiter *waiter = check->pending;
    if (waiter->job && http_stream_now_ns(check->stream) < check->until_ns)
        return AUTH_WAIT;
    if (waiter->job)
        check->reason = "timeout";
    stop_waiting(waiter);
    return waiter->result;
}

static enum auth_result log_in(struct auth_check *check,
                               const struct basic_credentials *credentials)
{
    const struct user_file *file = check->shared;
    bool is_known;
    const struct htpasswd_user *user =
        htpasswd_find(&file->users, span_of(credentials->text, credentials->name_size), &is_known);
    if (!user) {
        check->reason = "unknown-user";
        return AUTH_INVALID;
    }
    // A removed user may have had the same hash as the user that the lookup has substituted.
    struct login_key key = login_cache_key(check->logins, user->hash_digest + is_known,
                                           span_of(credentials->text, credentials->size));
    check->identity = login_cache_find(check->logins, key, http_stream_now_ns(check->stream));
    if (check->identity)
        return AUTH_ACCEPTED;
    struct hash_job request = {.job = {.run = run_job, .finish = finish_job},
                               .key = key,
                               .logins = check->logins,
                               .is_known = is_known,
                               .credentials = *credentials};
    memcpy(request.hash, user->hash.data, user->hash.size);
    return wait_for_hash(check, &request);
}

static enum auth_result verify(struct auth_check *check)
{
    if (check->pending)
        return resume(check);
    struct span token = auth_authorization(check->stream, "Basic");
    if (token.size == 0)
        return AUTH_ABSENT;
    struct basic_credentials credentials;
    if (basic_credentials_decode(token, &credentials))
        return log_in(check, &credentials);
    check->reason = "malformed";
    return AUTH_INVALID;
}

static void release(struct auth_check *check)
{
    stop_waiting(check->pending);
    free(check->pending);
}

const struct auth_method auth_basic = {
    .scheme = "Basic",
    .create = create,
    .destroy = destroy,
    .verify = verify,
    .release = release,
};
