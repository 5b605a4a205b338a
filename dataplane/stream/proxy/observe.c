// The accounting of connections that carry no request.
#include "dataplane/stream/observe/recent.h"
#include "dataplane/stream/proxy/protocol.h"

// Requests count themselves. A client that a rule denies has not been failed.
static void count_outcome(const struct proxy_listener *listener,
                          const struct connection_record *record)
{
    const struct stream_counters *counters = listener->generation->counters;
    const uint32_t slot = (uint32_t)(listener->counts - counters->listeners);
    const bool is_routed = record->attempt != NULL;
    if (record->upgraded || record->refusal == REFUSAL_DENIED)
        return;
    if (is_routed || record->refusal == REFUSAL_TLS || record->received_bytes > 0)
        count_listener_outcome(counters, slot,
                               is_routed &&
                                   (record->refusal != REFUSAL_TLS || record->received_bytes > 0));
}

static void count(const struct proxy_listener *listener, const struct connection_record *record,
                  const struct attempt *attempt, uint64_t now_ns)
{
    const struct stream_counters *counters = listener->generation->counters;
    const uint32_t sampled = record->upgraded ? 0 : recent_sample_request(counters->recent, now_ns);
    if (sampled > 0)
        recent_add_request(counters->recent, &record->client, span_of("", 0), span_of("", 0),
                           sampled, now_ns);
    count_outcome(listener, record);
    dispatch_count_refusal(counters, record->backend, record->refusal);
    stats_add(&listener->counts->refused_certificates, record->failure.refused_certificate);
    if (record->refusal == REFUSAL_NONE || attempt_explains(attempt, record->refusal))
        return;
    const struct failure failure = {
        .ending.detail = record->failure.detail,
        .ending.phase = record->refusal == REFUSAL_TLS ? PHASE_HANDSHAKE
                        : attempt->answered            ? PHASE_BODY
                                                       : PHASE_REQUEST,
        .refusal = record->refusal,
        .listener = listener->config->name,
        .route = record->route,
        .backend = record->backend ? record->backend->config->name : NULL,
    };
    recent_add_failure(counters->recent, &failure, now_ns);
}

void observe_connection(const struct proxy_listener *listener,
                        const struct connection_record *record)
{
    static const struct attempt no_attempt;
    const struct attempt *attempt = record->attempt ? record->attempt : &no_attempt;
    const struct stream_counters *counters = listener->generation->counters;
    const uint64_t now_ns = transport_now_ns(listener->proxy->transport);
    count(listener, record, attempt, now_ns);
    if (!listener->generation->config->stream.access_log.format)
        return;
    const struct config_listener *config = listener->config;
    const struct tcp_protocol *protocol = tcp_protocol_of(record->terms.protocol);
    struct access_facts facts = {
        .ended_ns = now_ns,
        .waiting_ns = elapsed_ns(record->began_ns, record->asked_ns),
        .connect_ns = elapsed_ns(record->asked_ns, record->connected_ns),
        .whole_ns = elapsed_ns(record->began_ns, now_ns),
        .received_bytes = record->received_bytes,
        .sent_bytes = record->sent_bytes,
        .client = record->client,
        .port = record->port,
        .refusal = (uint8_t)record->refusal,
        .protocol = (uint8_t)(record->upgraded ? ACCESS_UPGRADED : record->terms.protocol),
        .tries = (uint8_t)attempt->tries,
        .encrypted = record->terms.has_tls || record->terms.protocol == CONFIG_STREAM_TLS,
    };
    if (protocol->negotiates_tls)
        facts.encrypted = record->encrypted;
    struct span texts[ACCESS_TEXTS] = {
        [ACCESS_HOST] = span_of_string(record->name),
        [ACCESS_LISTENER] = span_of_string(config->name),
        [ACCESS_ROUTE] = span_of_string(record->route),
        [ACCESS_BACKEND] = span_of_string(record->backend ? record->backend->config->name : NULL),
        [ACCESS_SERVER] = span_of_string(attempt->last ? attempt->last->config->name : NULL),
        [ACCESS_DETAIL] = span_of_string(record->failure.detail),
        [ACCESS_RATE_LIMIT] = span_of_string(record->rate_limit),
        [ACCESS_USER] = identity_user(record->identity),
        [ACCESS_AUTHENTICATION] = span_of_string(record->authentication),
    };
    attempt_describe(attempt, record->refusal, record->attempts, texts);
    for (uint32_t i = 0; i < LOGIN_NAMES_MAX; i++) {
        if (record->login.items[i].text)
            texts[record->login.items[i].field] = span_of_string(record->login.items[i].text);
    }
    char values[ACCESS_VALUES_SIZE];
    texts[ACCESS_VALUES] = observe_values(listener, record, texts, values);
    access_log_put(counters, &facts, texts);
}
