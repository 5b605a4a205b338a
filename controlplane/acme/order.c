// Takes an order from its creation to the certificate (RFC 8555 sections 7.4 and 7.5). Each step
// follows the status that the CA reports, so any node can continue an interrupted order.

#include "base/backoff.h"
#include "base/bytes/base64.h"
#include "base/ipc/json_get.h"
#include "base/os/clock.h"
#include "controlplane/acme/job_priv.h"

#define POLL_FIRST_MS  250U
#define POLL_MAX_MS    4000U
#define POLL_TOTAL_MS  120000U // after this, the next attempt continues the order
#define CLOCK_SKEW_MS  60000U
#define TOKEN_SIZE_MAX 255

struct order {
    const char *url;
    const char *key;
    const json_t *object; // as the CA last showed it
};

static const json_t *keep_response(struct acme_job *job)
{
    return acme_keep(job, job->response.json ? json_incref(job->response.json) : json_object());
}

// Some CAs leave an authorization pending after a failed validation (section 8.2).
static const json_t *find_failed_challenge(const json_t *authorization)
{
    JSON_FOR_EACH (challenge, json_object_get(authorization, "challenges")) {
        if (json_object_size(json_object_get(challenge, "error")) > 0)
            return challenge;
    }
    return NULL;
}

// Returns the resource once it has another status than `status`, or if the time ends with a failed
// challenge.
static const json_t *poll_while(struct acme_job *job, const char *url, const char *status,
                                const char *action)
{
    uint64_t waited_ms = 0;
    for (uint64_t step_ms = POLL_FIRST_MS; acme_post(job, url, NULL);) {
        if (!field_is(job->response.json, "status", status))
            return keep_response(job);
        uint64_t delay_ms = MAX(step_ms, job->response.retry_after_ms);
        waited_ms += delay_ms;
        if (waited_ms > POLL_TOTAL_MS && find_failed_challenge(job->response.json))
            return keep_response(job);
        if (waited_ms > POLL_TOTAL_MS || !acme_sleep(job, delay_ms))
            break;
        step_ms = backoff_next(POLL_FIRST_MS, POLL_MAX_MS, step_ms);
    }
    acme_fail_request(job, action);
    return NULL;
}

static bool post_order(struct acme_job *job, const char *replaces)
{
    json_t *identifiers = json_array();
    JSON_FOR_EACH (domain, json_object_get(job->wish, "domains"))
        json_array_append_new(identifiers, json_pack("{s:s, s:O}", "type", "dns", "value", domain));
    return acme_post(job, get_text(job->directory, "newOrder"),
                     json_pack("{s:o, s:s*}", "identifiers", identifiers, "replaces", replaces));
}

// RFC 9773 section 5: a CA refuses `replaces` if another order has named that certificate. A CA
// that cannot find the certificate may respond with 500, at every attempt.
static bool may_be_caused_by_replaces(const struct acme_job *job)
{
    return acme_is_refused(job) || job->response.status == 500;
}

static bool create_order(struct acme_job *job, struct order *order)
{
    const char *replaces = get_text(job->directory, "renewalInfo")
                               ? get_text(json_object_get(job->entry, "issued"), "renewal_id")
                               : NULL;
    if (!post_order(job, replaces) &&
        !(replaces && may_be_caused_by_replaces(job) && post_order(job, NULL)))
        return acme_fail_request(job, "create the order");
    order->object = keep_response(job);
    order->url = acme_location(job);
    order->key = json_string_value(
        acme_keep(job, acme_key_generate(field_is(job->wish, "key_type", "rsa"))));
    if (!order->url || !order->key)
        return acme_fail(job, "cannot generate a key");
    json_object_update_new(job->saved,
                           json_pack("{s:s, s:s}", "url", order->url, "key", order->key));
    return acme_save(job);
}

static bool open_order(struct acme_job *job, struct order *order)
{
    const json_t *unfinished = json_object_get(job->entry, "order");
    *order = (struct order){.url = get_text(unfinished, "url"), .key = get_text(unfinished, "key")};
    if (!order->url)
        return create_order(job, order);
    if (!acme_post(job, order->url, NULL))
        return acme_is_refused(job) ? create_order(job, order)
                                    : acme_fail_request(job, "continue the order");
    order->object = keep_response(job);
    return !field_is(order->object, "status", "invalid") || create_order(job, order);
}

// Makes the next attempt start with a new order. Returns false.
static bool abandon_order(struct acme_job *job)
{
    json_object_del(job->saved, "url");
    json_object_del(job->saved, "key");
    acme_save(job);
    return false;
}

// The name reaches the hook and the data planes, so the CA must not be able to choose it.
static bool is_ordered(const struct acme_job *job, const char *name)
{
    JSON_FOR_EACH (value, json_object_get(job->wish, "domains")) {
        const char *domain = json_string_value(value);
        if (strcmp(domain + strspn(domain, "*."), name) == 0)
            return true;
    }
    return false;
}

static const json_t *choose_challenge(const struct acme_job *job, const json_t *authorization)
{
    const json_t *types = json_object_get(job->wish, "challenges");
    size_t count = json_array_size(types);
    for (size_t i = 0; i < count; i++) {
        json_t *type = json_array_get(types, (get_unsigned(job->entry, "rotation") + i) % count);
        JSON_FOR_EACH (offer, json_object_get(authorization, "challenges")) {
            if (json_equal(json_object_get(offer, "type"), type))
                return offer;
        }
    }
    return NULL;
}

static bool fail_validation(struct acme_job *job, const json_t *authorization)
{
    const char *domain = get_text_or(json_object_get(authorization, "identifier"), "value", "");
    const json_t *failed = find_failed_challenge(authorization);
    if (failed)
        acme_fail(job, "%s for %s failed: %s", get_text_or(failed, "type", "the challenge"), domain,
                  acme_problem_text(job, json_object_get(failed, "error")));
    else
        acme_fail(job, "the authorization for %s is %s", domain,
                  get_text_or(authorization, "status", "malformed"));
    json_object_set_new(job->result, "validation_failed", json_true());
    return abandon_order(job);
}

// Appends {type, domain, authorization, status_url, start_url} unless the domain is authorized.
static bool plan_challenge(struct acme_job *job, const char *url, json_t *plan)
{
    if (!acme_post(job, url, NULL))
        return acme_fail_request(job, "read an authorization");
    const json_t *authorization = job->response.json;
    if (!field_is(authorization, "status", "pending"))
        return field_is(authorization, "status", "valid") || fail_validation(job, authorization);
    const char *domain = get_text_or(json_object_get(authorization, "identifier"), "value", "");
    const json_t *offer = choose_challenge(job, authorization);
    if (!offer)
        return acme_fail(job, "the CA offers no challenge for %s that is configured", domain);
    const char *token = get_text_or(offer, "token", "");
    if (!is_ordered(job, domain) || strlen(token) > TOKEN_SIZE_MAX ||
        !base64_has_only_digits(span_of_string(token), BASE64_URL))
        return acme_fail(job, "the CA has sent a malformed challenge for %s", domain);
    const char *start_url = field_is(offer, "status", "pending") ? get_text(offer, "url") : NULL;
    json_array_append_new(plan,
                          json_pack("{s:s, s:s, s:s++, s:s, s:s*}", "type", get_text(offer, "type"),
                                    "domain", domain, "authorization", token, ".", job->thumbprint,
                                    "status_url", url, "start_url", start_url));
    return true;
}

// Sets up the responses. `records` gets the challenges for which the hook has run.
static bool publish(struct acme_job *job, const json_t *plan, json_t *records)
{
    json_t *served = acme_keep(job, json_array());
    JSON_FOR_EACH (challenge, plan) {
        bool is_dns = field_is(challenge, "type", "dns-01");
        json_t *response = json_copy(challenge);
        json_object_del(response, "status_url");
        json_object_del(response, "start_url");
        json_array_append_new(is_dns ? records : served, response);
        if (is_dns && !acme_run_hook(job, "present", challenge)) {
            json_object_set_new(job->result, "validation_failed", json_true());
            return false;
        }
    }
    if (json_array_size(served) > 0 && !acme_commit(job, json_pack("{s:O}", "challenges", served)))
        return false;
    return json_array_size(records) == 0 ||
           acme_sleep(job, get_unsigned(job->settings, "dns_delay_ms"));
}

static bool validate(struct acme_job *job, const json_t *plan)
{
    JSON_FOR_EACH_AT (index, challenge, plan) {
        // A failed challenge invalidates the order, and a CA then refuses to start the others. The
        // authorization of the failed one has the cause.
        const char *url = get_text(challenge, "start_url");
        if (url && !acme_post(job, url, json_object()) && (index == 0 || !acme_is_refused(job)))
            return acme_fail_request(job, "start a challenge");
    }
    JSON_FOR_EACH (challenge, plan) {
        const json_t *authorization =
            poll_while(job, get_text(challenge, "status_url"), "pending", "complete a challenge");
        if (!authorization)
            return false;
        if (!field_is(authorization, "status", "valid"))
            return fail_validation(job, authorization);
    }
    return true;
}

static bool authorize(struct acme_job *job, struct order *order)
{
    const json_t *urls = json_object_get(order->object, "authorizations");
    if (json_array_size(urls) > json_array_size(json_object_get(job->wish, "domains")))
        return acme_fail(job, "the order has more authorizations than domains");
    json_t *plan = acme_keep(job, json_array());
    for (size_t i = 0; i < json_array_size(urls); i++) {
        if (!plan_challenge(job, json_string_value(json_array_get(urls, i)), plan))
            return false;
    }
    json_t *records = acme_keep(job, json_array());
    bool is_valid = publish(job, plan, records) && validate(job, plan);
    for (size_t i = 0; i < json_array_size(records); i++)
        acme_run_hook(job, "cleanup", json_array_get(records, i));
    if (!is_valid)
        return false;
    order->object = poll_while(job, order->url, "pending", "complete the order");
    return order->object != NULL;
}

static bool finalize(struct acme_job *job, const struct order *order)
{
    json_t *csr = acme_csr(order->key, json_object_get(job->wish, "domains"));
    if (!csr)
        return acme_fail(job, "cannot create the signing request");
    if (!acme_post(job, get_text(order->object, "finalize"), json_pack("{s:o}", "csr", csr)))
        return acme_fail_request(job, "finalize the order");
    return true;
}

static bool download(struct acme_job *job, const struct order *order)
{
    if (!acme_post(job, get_text(order->object, "certificate"), NULL))
        return acme_fail_request(job, "download the certificate");
    const char *fault;
    json_t *issued =
        acme_keep(job, acme_chain_read(span_of(job->response.body, job->response.size), order->key,
                                       json_object_get(job->wish, "domains"), &fault));
    uint64_t now_ms = clock_realtime_ms();
    if (!fault && get_unsigned(issued, "not_after_ms") <= now_ms)
        fault = "it has expired; check this node's clock";
    if (fault) {
        acme_fail(job, "cannot use the CA's certificate: %s", fault);
        return abandon_order(job);
    }
    if (get_unsigned(issued, "not_before_ms") > now_ms + CLOCK_SKEW_MS)
        return acme_fail(job, "the CA's certificate is not valid yet; check this node's clock");
    json_object_set(job->result, "issued", issued);
    return true;
}

static bool complete_order(struct acme_job *job, struct order *order)
{
    if (field_is(order->object, "status", "pending") && !authorize(job, order))
        return false;
    if (field_is(order->object, "status", "ready") && !finalize(job, order))
        return false;
    order->object = poll_while(job, order->url, "processing", "complete the order");
    if (!order->object)
        return false;
    if (field_is(order->object, "status", "valid"))
        return download(job, order);
    acme_fail(job, "the order is %s: %s", get_text_or(order->object, "status", "malformed"),
              acme_problem_text(job, json_object_get(order->object, "error")));
    return abandon_order(job);
}

void acme_order(struct acme_job *job)
{
    struct order order;
    if (open_order(job, &order) && !complete_order(job, &order) && acme_is_refused(job))
        abandon_order(job);
}
