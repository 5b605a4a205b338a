#include "dataplane/stream/filter/waf/verdict.h"

static void drop_report(struct firewall_verdict *verdict, struct buffers *buffers)
{
    if (verdict->report)
        buffers_free(buffers, verdict->report, sizeof(*verdict->report));
    verdict->report = NULL;
}

bool verdict_add(struct firewall_verdict *verdict, struct buffers *buffers,
                 const struct firewall_report *report, enum config_waf_mode mode)
{
    verdict->is_decided = true;
    if (!report)
        return false;
    enum firewall_outcome outcome = mode == CONFIG_WAF_ON ? FIREWALL_BLOCKED : FIREWALL_DETECTED;
    if (report->refusal == REFUSAL_NONE)
        outcome = FIREWALL_MATCHED;
    if (outcome <= verdict->outcome)
        return false;
    drop_report(verdict, buffers);
    verdict->outcome = outcome;
    verdict->report = buffers_allocate(buffers, sizeof(*report));
    if (verdict->report)
        *verdict->report = *report;
    return outcome != FIREWALL_MATCHED;
}

void verdict_fini(struct firewall_verdict *verdict, struct buffers *buffers,
                  const struct stream_counters *counters)
{
    if (verdict->is_decided)
        stats_add((uint64_t *)counters->sets[FILTER_INDEX_waf][0] + verdict->outcome, 1);
    drop_report(verdict, buffers);
}

void verdict_describe(const struct firewall_verdict *verdict, struct span *texts)
{
    if (verdict->is_decided)
        texts[ACCESS_WAF] = span_of_string(firewall_outcome_names[verdict->outcome]);
    if (!verdict->report)
        return;
    texts[ACCESS_WAF_RULES] = span_of_string(verdict->report->rules);
    texts[ACCESS_WAF_DETAILS] = span_of_string(verdict->report->details);
}

static void copy_terminated(char *out, size_t capacity, struct span text)
{
    *(char *)mempcpy(out, text.data, text.size < capacity ? text.size : capacity - 1) = '\0';
}

struct firewall_event verdict_event_of(struct http_stream *stream)
{
    const struct http_message *request = http_stream_original(stream);
    struct firewall_event event = {.realtime_ns = clock_realtime_ns(),
                                   .client = stream->client_address};
    copy_terminated(event.id, sizeof(event.id), http_stream_request_id(stream));
    copy_terminated(event.method, sizeof(event.method), http_part(request, request->method_text));
    copy_terminated(event.host, sizeof(event.host), http_part(request, request->authority));
    copy_terminated(event.path, sizeof(event.path), http_path(request));
    return event;
}

void verdict_remember(const struct firewall_verdict *verdict, struct firewall_event event)
{
    event.outcome = verdict->outcome;
    copy_terminated(event.details, sizeof(event.details),
                    span_of_string(verdict->report ? verdict->report->details : "{}"));
    firewall_recent_add(&event);
}
