// The methods `signed-url` and `signed-request`. base/keys/signature.h has their formats.
#include <stdlib.h>

#include "base/keys/key_file.h"
#include "base/keys/replay.h"
#include "base/keys/signature.h"
#include "base/os/clock.h"
#include "base/os/mapped_file.h"
#include "dataplane/stream/filter/auth/method.h"
#include "dataplane/stream/filter/variables.h"

#define CLOCK_SKEW_S 60U // by which a signer's clock may be ahead

// The body that is still to be checked.
struct signed_body {
    struct digest expected;
    struct digest_stream *hash; // owned
};

// A stored format: a change of this layout or of the table's needs a new magic.
struct used_signatures {
    uint64_t magic;
    _Alignas(64) struct replay_table table;
};

static const struct mapped_file signatures_file = {
    .suffix = "signatures",
    .size = sizeof(struct used_signatures),
    .magic = UINT64_C(0x3167697372696577),
    .damaged = "used signatures are forgotten: their file is damaged or not private",
    .unavailable = "used signatures are kept in memory only, so a crash forgets them",
};

static const struct config_auth_signed *settings_of(const struct config_authentication *config)
{
    return config->method == CONFIG_AUTH_SIGNED_URL ? &config->signed_url : &config->signed_request;
}

enum error auth_signatures_prepare(struct used_signatures **used, const struct config *config,
                                   const char *socket_path)
{
    bool is_needed = false;
    for (uint32_t i = 0; i < config->authentication_count; i++) {
        const struct config_authentication *entry = &config->authentications[i];
        if (entry->method == CONFIG_AUTH_SIGNED_URL || entry->method == CONFIG_AUTH_SIGNED_REQUEST)
            is_needed |= settings_of(entry)->single_use == CONFIG_ON;
    }
    if (*used || !is_needed)
        return ERROR_NONE;
    *used = mapped_file_open(&signatures_file, socket_path);
    return *used ? ERROR_NONE : ERROR_NO_MEMORY;
}

void auth_signatures_close(struct used_signatures *used)
{
    mapped_file_close(&signatures_file, used);
}

static enum error create(const struct config_authentication *config, void **shared, char *errbuf)
{
    struct key_file *file = NULL;
    enum error error = key_file_load(KEY_FORMAT_SIGNING, settings_of(config)->file, &file, errbuf);
    *shared = file;
    return error;
}

static void destroy(void *shared)
{
    key_file_release(shared);
}

static enum auth_result fail(struct auth_check *check, enum auth_result result, const char *reason)
{
    check->reason = reason;
    if (strcmp(reason, "expired") == 0)
        check->fault = AUTH_FAULT_NONE;
    return result;
}

// Writes the target as the client sent it, with `query` as its query. The signature thus covers
// what the server gets with `preserve-target` too. The result lasts until the hook returns.
static bool original_target(const struct http_stream *stream, struct span query,
                            struct span *target)
{
    struct span path = http_stream_sent_path(stream);
    const struct http_message *request = http_stream_original(stream);
    uint8_t *text = stream->env->expansions;
    if (path.size + 1 + query.size > EXPANSIONS_SIZE)
        return false;
    memcpy(text, path.data, path.size);
    text[path.size] = '?';
    memcpy(text + path.size + 1, query.data, query.size);
    *target = span_of(text, path.size + (request->query.at > 0 ? 1 + query.size : 0));
    return true;
}

// Returns why the signature is not valid, or NULL.
static const char *check_signature(const struct auth_check *check,
                                   const struct signature *signature, uint64_t now_s)
{
    const struct key_entry *key = key_file_find(check->shared, signature->key_id);
    if (!key)
        return "unknown-key";
    const struct http_message *request = http_stream_original(check->stream);
    struct signature_input input = {.method = http_part(request, request->method_text),
                                    .host = http_part(request, request->authority)};
    struct span query = signature->covered;
    if (check->config->method == CONFIG_AUTH_SIGNED_REQUEST) {
        query = http_part(request, request->query);
        input.parameters = signature->covered;
    }
    struct digest mac;
    if (!original_target(check->stream, query, &input.target) ||
        !signature_compute(&input, key->secret, &mac) || !digest_equal(&mac, &signature->mac))
        return "bad-signature";
    if (signature->expires_s <= now_s)
        return "expired";
    uint64_t lifetime_s = settings_of(check->config)->max_lifetime_ns / NANOSECONDS_PER_SECOND;
    return signature->expires_s - now_s > lifetime_s + CLOCK_SKEW_S ? "lifetime-too-long" : NULL;
}

// This is the last step, so that a request that is refused does not use up its signature.
static enum auth_result accept_once(struct auth_check *check, const struct signature *signature,
                                    uint64_t now_s)
{
    struct signatures_facts *facts = &check->stream->signatures;
    bool *is_spent = check->config->method == CONFIG_AUTH_SIGNED_URL
                         ? &facts->spent_url_signature
                         : &facts->spent_request_signature;
    if (settings_of(check->config)->single_use == CONFIG_ON && !*is_spent) {
        CHECK(check->signatures);
        enum error error =
            replay_record(&check->signatures->table, &signature->mac, signature->expires_s, now_s);
        if (error == ERROR_EXISTS)
            return fail(check, AUTH_INVALID, "replayed");
        if (error)
            return fail(check, AUTH_UNAVAILABLE, "replay-table-full");
        *is_spent = true;
    }
    struct identity_builder builder;
    bool fits = identity_begin(&builder, signature->key_id);
    CHECK(fits);
    check->identity = identity_finish(&builder);
    return check->identity ? AUTH_ACCEPTED : AUTH_UNAVAILABLE;
}

static enum auth_result verify_url(struct auth_check *check)
{
    static char place[] = "query:signature";
    if (auth_find_token(check->stream, (char *const[]){place}, 1).size == 0)
        return AUTH_ABSENT;
    const struct http_message *request = http_stream_original(check->stream);
    struct signature signature;
    if (!signature_parse(SIGNATURE_URL, http_part(request, request->query), &signature))
        return fail(check, AUTH_INVALID, "malformed");
    uint64_t now_s = clock_realtime_ns() / NANOSECONDS_PER_SECOND;
    const char *fault = check_signature(check, &signature, now_s);
    return fault ? fail(check, AUTH_INVALID, fault) : accept_once(check, &signature, now_s);
}

static bool expect_body(struct auth_check *check, const struct digest *expected)
{
    struct signed_body *body = malloc(sizeof(*body));
    if (!body)
        return false;
    *body = (struct signed_body){.expected = *expected, .hash = digest_stream_create()};
    check->pending = body;
    return body->hash != NULL;
}

static enum auth_result verify_request(struct auth_check *check)
{
    static const struct filter_reply length_required = {
        .message = {.bytes = (const uint8_t *)"", .status = 411, .version = HTTP_1_1}};
    struct span parameters = auth_authorization(check->stream, SIGNATURE_SCHEME);
    if (parameters.size == 0)
        return AUTH_ABSENT;
    struct signature signature;
    if (!signature_parse(SIGNATURE_REQUEST, parameters, &signature))
        return fail(check, AUTH_INVALID, "malformed");
    uint64_t now_s = clock_realtime_ns() / NANOSECONDS_PER_SECOND;
    const char *fault = check_signature(check, &signature, now_s);
    if (fault)
        return fail(check, AUTH_INVALID, fault);
    const struct http_message *request = &check->stream->request;
    if (!http_has_body(request)) {
        struct digest empty = digest_of(span_of("", 0));
        if (!digest_equal(&empty, &signature.body_hash))
            return fail(check, AUTH_INVALID, "body-mismatch");
    } else if (request->body != HTTP_BODY_LENGTH) {
        // Without a length, the last byte is known only after it has been forwarded.
        check->reply = &length_required;
        return fail(check, AUTH_FORBIDDEN, "length-required");
    } else if (!expect_body(check, &signature.body_hash)) {
        return AUTH_UNAVAILABLE;
    }
    return accept_once(check, &signature, now_s);
}

// The slice that completes the body is forwarded only if the whole body matches.
static enum filter_verdict request_body(struct auth_check *check, struct span slice)
{
    struct http_stream *stream = check->stream;
    struct signed_body *body = check->pending;
    if (!body || slice.size == 0 || stream->body_bytes >= stream->request.body_size)
        return FILTER_CONTINUE;
    digest_stream_add(body->hash, slice);
    if (stream->body_bytes + slice.size < stream->request.body_size)
        return FILTER_CONTINUE;
    struct digest actual = digest_stream_finish(body->hash);
    if (digest_equal(&actual, &body->expected))
        return FILTER_CONTINUE;
    stream->authentication.result = "body-mismatch";
    return filter_respond(stream, REFUSAL_UNAUTHENTICATED);
}

static void release(struct auth_check *check)
{
    struct signed_body *body = check->pending;
    free(body->hash);
    free(body);
}

const struct auth_method auth_signed_url = {
    .create = create,
    .destroy = destroy,
    .verify = verify_url,
};

const struct auth_method auth_signed_request = {
    .scheme = SIGNATURE_SCHEME,
    .create = create,
    .destroy = destroy,
    .verify = verify_request,
    .release = release,
    .request_body = request_body,
};
