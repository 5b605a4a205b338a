// Requests to the CA (RFC 8555 section 6), its directory, and the account (section 7.3).
#include <errno.h>
#include <stdlib.h>

#include "base/bytes/base64.h"
#include "base/ipc/ipc.h"
#include "base/ipc/json_get.h"
#include "base/log.h"
#include "base/os/file.h"
#include "base/os/monitor_client.h"
#include "controlplane/acme/job_priv.h"
#include "controlplane/acme/limit.h"

#define PROBLEM_PREFIX    "urn:ietf:params:acme:error:"
#define REQUEST_TIMEOUT_S 30L
#define RETRY_AFTER_MAX_S (7L * 86400)
#define NONCE_ATTEMPTS    20
#define SUBPROBLEMS_MAX   5
#define MAC_KEY_BYTES_MAX 512U

static size_t receive(const char *bytes, size_t one, size_t size, void *context)
{
    struct acme_response *response = context;
    if (size > sizeof(response->body) - response->size)
        return 0;
    memcpy(response->body + response->size, bytes, size);
    response->size += size;
    return size;
}

static int is_cancelled(void *context, curl_off_t to_receive, curl_off_t received,
                        curl_off_t to_send, curl_off_t sent)
{
    return ((struct acme_job *)context)->cancelled_ns != 0;
}

static const char *header_value(const struct acme_job *job, const char *name)
{
    struct curl_header *header;
    return curl_easy_header(job->curl, name, 0, CURLH_HEADER, -1, &header) ? NULL : header->value;
}

static void read_response(struct acme_job *job)
{
    struct acme_response *response = &job->response;
    curl_off_t seconds = 0;
    curl_easy_getinfo(job->curl, CURLINFO_RESPONSE_CODE, &response->status);
    curl_easy_getinfo(job->curl, CURLINFO_RETRY_AFTER, &seconds);
    if (seconds > 0)
        response->retry_after_ms = (uint64_t)MIN(seconds, RETRY_AFTER_MAX_S) * 1000;
    response->json = json_loadb(response->body, response->size, 0, NULL);
    const char *nonce = header_value(job, "Replay-Nonce");
    if (nonce)
        snprintf(job->nonce, sizeof(job->nonce), "%s", nonce);
}

// Sends a POST request, or GET if `body` is NULL.
static bool perform(struct acme_job *job, const char *url, const char *body)
{
    struct acme_response *response = &job->response;
    json_decref(response->json);
    memset(response, 0, offsetof(struct acme_response, body));
    struct curl_slist *headers =
        body ? curl_slist_append(NULL, "Content-Type: application/jose+json") : NULL;
    curl_easy_setopt(job->curl, CURLOPT_URL, url);
    curl_easy_setopt(job->curl, CURLOPT_HTTPHEADER, headers);
    if (body)
        curl_easy_setopt(job->curl, CURLOPT_POSTFIELDS, body);
    else
        curl_easy_setopt(job->curl, CURLOPT_HTTPGET, 1L);
    CURLcode code = curl_easy_perform(job->curl);
    curl_slist_free_all(headers);
    if (code == CURLE_OK)
        read_response(job);
    else if (code == CURLE_WRITE_ERROR)
        snprintf(job->curl_error, sizeof(job->curl_error), "the response exceeds 256 KiB");
    else if (!job->curl_error[0])
        snprintf(job->curl_error, sizeof(job->curl_error), "%s", curl_easy_strerror(code));
    return response->status / 100 == 2;
}

bool acme_get(struct acme_job *job, const char *url)
{
    return perform(job, url, NULL);
}

static bool has_problem(const struct acme_job *job, const char *type)
{
    return strcmp(get_text_or(job->response.json, "type", ""), type) == 0;
}

static bool post_once(struct acme_job *job, const char *url, const json_t *payload)
{
    if (!job->nonce[0] && !acme_get(job, get_text(job->directory, "newNonce")))
        return false;
    json_t *header =
        json_pack("{s:s, s:o, s:s?, s:s*, s:O*}", "alg", "ES256", "nonce", ipc_text(job->nonce),
                  "url", url, "kid", job->account_url, "jwk", job->account_url ? NULL : job->jwk);
    job->nonce[0] = '\0';
    json_t *jws = acme_jws_sign(job->account_key, header, payload);
    char *body = json_dumps(jws, JSON_COMPACT);
    bool is_accepted = body ? perform(job, url, body) : acme_fail(job, "cannot sign a request");
    free(body);
    json_decref(jws);
    json_decref(header);
    return is_accepted;
}

bool acme_post(struct acme_job *job, const char *url, json_t *payload)
{
    acme_keep(job, payload);
    for (int i = 0; i < NONCE_ATTEMPTS; i++) {
        if (post_once(job, url, payload))
            return true;
        if (!has_problem(job, PROBLEM_PREFIX "badNonce")) // section 6.5
            break;
    }
    return false;
}

bool acme_is_refused(const struct acme_job *job)
{
    return job->response.status / 100 == 4 && job->response.status != 429 &&
           !has_problem(job, PROBLEM_PREFIX "rateLimited") &&
           !has_problem(job, PROBLEM_PREFIX "badNonce");
}

const char *acme_problem_text(struct acme_job *job, const json_t *problem)
{
    const char *type = get_text_or(problem, "type", "unknown");
    if (strncmp(type, PROBLEM_PREFIX, strlen(PROBLEM_PREFIX)) == 0)
        type += strlen(PROBLEM_PREFIX);
    json_t *text = json_sprintf("%s (%s)", get_text_or(problem, "detail", "no details"), type);
    const json_t *parts = json_object_get(problem, "subproblems");
    for (size_t i = 0; i < json_array_size(parts) && i < SUBPROBLEMS_MAX; i++) {
        const json_t *part = json_array_get(parts, i);
        text = json_sprintf("%s; %s: %s", json_string_value(acme_keep(job, text)),
                            get_text_or(json_object_get(part, "identifier"), "value", "also"),
                            get_text_or(part, "detail", "no details"));
    }
    return json_string_value(acme_keep(job, text));
}

// The requests up to the account's are the same for all certificates, and so is their limit.
static void note_retry_after(struct acme_job *job)
{
    const struct acme_response *response = &job->response;
    json_object_set_new(job->result, "retry_after_ms",
                        json_integer((json_int_t)response->retry_after_ms));
    json_t *scope = job->account_url ? acme_limit_scope(response->status, response->json,
                                                        json_object_get(job->wish, "domains"))
                                     : json_object();
    json_object_set(scope, "directory", json_object_get(job->wish, "directory"));
    json_object_set_new(job->saved, "limit", scope);
}

bool acme_fail_request(struct acme_job *job, const char *action)
{
    const struct acme_response *response = &job->response;
    if (response->retry_after_ms > 0)
        note_retry_after(job);
    if (response->status == 0)
        return acme_fail(job, "cannot %s: %s", action, job->curl_error);
    if (response->status / 100 == 2)
        return acme_fail(job, "cannot %s: the CA is still working on it", action);
    if (!get_text(response->json, "type"))
        return acme_fail(job, "cannot %s: HTTP status %ld", action, response->status);
    return acme_fail(job, "cannot %s: %s", action, acme_problem_text(job, response->json));
}

const char *acme_location(struct acme_job *job)
{
    const char *url = json_string_value(acme_keep(job, json_string(header_value(job, "Location"))));
    if (!url)
        acme_fail(job, "the CA's response has no Location");
    return url;
}

bool acme_read_directory(struct acme_job *job)
{
    CURL *curl = job->curl;
    curl_easy_setopt(curl, CURLOPT_PROTOCOLS_STR, "https");
    curl_easy_setopt(curl, CURLOPT_USERAGENT, "weir/" WEIR_VERSION);
    curl_easy_setopt(curl, CURLOPT_NOSIGNAL, 1L);
    curl_easy_setopt(curl, CURLOPT_TIMEOUT, REQUEST_TIMEOUT_S);
    curl_easy_setopt(curl, CURLOPT_ERRORBUFFER, job->curl_error);
    curl_easy_setopt(curl, CURLOPT_WRITEFUNCTION, receive);
    curl_easy_setopt(curl, CURLOPT_WRITEDATA, &job->response);
    curl_easy_setopt(curl, CURLOPT_XFERINFOFUNCTION, is_cancelled);
    curl_easy_setopt(curl, CURLOPT_XFERINFODATA, job);
    curl_easy_setopt(curl, CURLOPT_NOPROGRESS, 0L);
    const char *ca_file = get_text(job->settings, "ca_file");
    if (ca_file) {
        curl_easy_setopt(curl, CURLOPT_CAINFO, privileged_path(ca_file));
        curl_easy_setopt(curl, CURLOPT_CAPATH, NULL);
    }
    const char *url = get_text_or(job->settings, "directory", "");
    if (!acme_get(job, url))
        return acme_fail_request(job, "read the CA's directory");
    job->directory = acme_keep(job, json_incref(job->response.json));
    return (get_text(job->directory, "newNonce") && get_text(job->directory, "newAccount") &&
            get_text(job->directory, "newOrder")) ||
           acme_fail(job, "%s is not an ACME directory", url);
}

// Signs with the key from here on, or with a new one if `key` is NULL.
static bool use_key(struct acme_job *job, const char *key)
{
    job->account_key = key ? key : json_string_value(acme_keep(job, acme_key_generate(false)));
    job->jwk = acme_keep(job, acme_jwk(job->account_key));
    job->thumbprint = json_string_value(acme_keep(job, acme_thumbprint(job->jwk)));
    return job->thumbprint || acme_fail(job, "cannot use the account key");
}

// A new key is committed before it is registered, because a CA may accept a binding only once.
// `slot` is its key in the state's `accounts`.
static bool commit_key(struct acme_job *job, const char *slot)
{
    return acme_commit(job, json_pack("{s:{s:{s:s, s:s}}}", "accounts", slot, "key",
                                      job->account_key, "thumbprint", job->thumbprint));
}

enum account {
    ACCOUNT_FOUND, // it is the last response
    ACCOUNT_MISSING,
    ACCOUNT_DEAD,    // deactivated or revoked, which is final (section 7.3.6)
    ACCOUNT_UNKNOWN, // the error is recorded
};

static enum account find_account(struct acme_job *job, const char *url)
{
    if (acme_post(job, url, json_pack("{s:b}", "onlyReturnExisting", true))) {
        const char *status = get_text_or(job->response.json, "status", "");
        return strcmp(status, "deactivated") == 0 || strcmp(status, "revoked") == 0 ? ACCOUNT_DEAD
                                                                                    : ACCOUNT_FOUND;
    }
    if (acme_is_refused(job))
        return has_problem(job, PROBLEM_PREFIX "unauthorized") ? ACCOUNT_DEAD : ACCOUNT_MISSING;
    acme_fail_request(job, "find the account");
    return ACCOUNT_UNKNOWN;
}

// A CA that calls a new key unauthorized too has another reason. The old key then stays.
static enum account replace_key(struct acme_job *job, const char *url)
{
    const char *old_key = job->account_key, *old_thumbprint = job->thumbprint;
    enum account account = use_key(job, NULL) ? find_account(job, url) : ACCOUNT_UNKNOWN;
    if (account == ACCOUNT_DEAD)
        return use_key(job, old_key) ? ACCOUNT_MISSING : ACCOUNT_UNKNOWN;
    if (account == ACCOUNT_UNKNOWN || !commit_key(job, old_thumbprint))
        return ACCOUNT_UNKNOWN;
    log_warning("ACME account is deactivated or revoked; opening a new one",
                LOG_STRING("directory", get_text(job->settings, "directory")));
    return account;
}

// Section 7.3.4.
static bool add_binding(struct acme_job *job, const char *url, json_t *request)
{
    const char *path = get_text(job->settings, "key_file");
    if (!path)
        return !get_flag(json_object_get(job->directory, "meta"), "externalAccountRequired") ||
               acme_fail(job, "the CA requires `acme.external-account`");
    size_t size;
    uint8_t secret[MAC_KEY_BYTES_MAX];
    char *text = file_read_input(path, 2 * sizeof(secret), &size);
    if (!text)
        return acme_fail(job, "cannot read %s: %s", path, strerror(errno));
    bool is_valid = base64_decode(span_of(text, strcspn(text, "= \r\n")),
                                  BASE64_URL | BASE64_STANDARD, secret, sizeof(secret), &size);
    free(text);
    if (!is_valid || size == 0)
        return acme_fail(job, "%s does not contain a key in base64url", path);
    json_t *header = json_pack("{s:s, s:s?, s:s}", "alg", "HS256", "kid",
                               get_text(job->settings, "key_id"), "url", url);
    json_object_set_new(request, "externalAccountBinding",
                        acme_jws_mac(span_of(secret, size), acme_keep(job, header), job->jwk));
    return true;
}

static bool create_account(struct acme_job *job, const char *url, json_t *contact)
{
    json_t *request =
        acme_keep(job, json_pack("{s:b, s:O}", "termsOfServiceAgreed", true, "contact", contact));
    return add_binding(job, url, request) && (acme_post(job, url, json_incref(request)) ||
                                              acme_fail_request(job, "create the account"));
}

bool acme_open_account(struct acme_job *job)
{
    const char *stored = get_text(json_object_get(job->input, "account"), "key");
    if (!use_key(job, stored) ||
        (!stored && !commit_key(job, get_text(job->settings, "directory"))))
        return false;
    const char *url = get_text(job->directory, "newAccount");
    json_t *contact =
        acme_keep(job, json_pack("[s+]", "mailto:", get_text_or(job->settings, "email", "")));
    enum account account = find_account(job, url);
    if (account == ACCOUNT_DEAD)
        account = replace_key(job, url);
    if (account == ACCOUNT_UNKNOWN ||
        (account == ACCOUNT_MISSING && !create_account(job, url, contact)))
        return false;
    job->account_url = acme_location(job);
    if (!job->account_url)
        return false;
    // Some CAs store no contact. One that refuses the new address can still issue certificates.
    const json_t *known = json_object_get(job->response.json, "contact");
    if (json_array_size(known) > 0 && !json_equal(known, contact) &&
        !acme_post(job, job->account_url, json_pack("{s:O}", "contact", contact)))
        log_warning("ACME account keeps its previous email address",
                    LOG_STRING("why", acme_problem_text(job, job->response.json)));
    return true;
}
