#include "dataplane/stream/filter/waf/observer.h"

#include "dataplane/stream/filter/waf/body.h"
#include "dataplane/stream/http/slice.h"

// What is left of a request that has ended before its inspection.
struct late_verdict {
    struct firewall_verdict verdict;
    struct inspection_job *job; // owned
    struct buffers *buffers;
    const struct stream_counters *counters;
    size_t size;
    struct firewall_event event;
    bool has_record;
    struct access_facts facts;
    struct span texts[ACCESS_TEXTS];
    uint8_t bytes[]; // of the texts
};

static struct buffers *buffers_of(const struct observer *observer)
{
    return transport_buffers(observer->stream->env->transport);
}

static void add_result(struct observer *observer, enum inspection_status status,
                       const struct firewall_report *report)
{
    struct http_stream *stream = observer->stream;
    if (status != INSPECTION_DEFERRED &&
        verdict_add(observer->verdict, buffers_of(observer),
                    status == INSPECTION_REPORTED ? report : NULL, CONFIG_WAF_DETECT))
        verdict_remember(observer->verdict, verdict_event_of(stream));
}

static void take_result(void *context)
{
    struct observer *observer = context;
    struct firewall_report report;
    add_result(observer, inspection_poll(observer->job, &report), &report);
    inspection_end(&observer->job);
}

static void inspect(struct observer *observer)
{
    struct http_stream *stream = observer->stream;
    struct inspection *inspection = &observer->inspection;
    struct firewall_report report;
    if (observer->awaits_body) {
        const struct filter_body body = {
            .size = observer->copy.size,
            .bytes = observer->copy.buffer ? piece_span(&observer->copy) : span_of("", 0),
            .fd = -1,
            .complete = stream->body_ended && observer->copy.size == observer->body_bytes,
            .failure = inspection->body.failure};
        inspection_set_body(inspection, body, observer->body_bytes);
    }
    observer->awaits_body = false;
    add_result(observer, inspection_start(stream, inspection, &report, &observer->job), &report);
    if (observer->job)
        inspection_notify(observer->job, take_result, observer);
    piece_drop(buffers_of(observer), &observer->copy);
    observer->copy.size = 0;
}

void observer_start(struct observer *observer, struct http_stream *stream,
                    struct firewall_verdict *verdict, const struct inspection *inspection)
{
    if (observer->job || observer->copy.buffer)
        return;
    observer->stream = stream;
    observer->verdict = verdict;
    observer->inspection = *inspection;
    // A body that an earlier route has forwarded does not pass again.
    observer->awaits_body =
        inspection_plan_body(&observer->inspection, stream) && observer->body_bytes == 0;
    if (!observer->awaits_body)
        inspect(observer);
}

static bool append(struct observer *observer, struct span bytes)
{
    struct buffers *buffers = buffers_of(observer);
    if (memory_is_short(buffers_usage(buffers)))
        return false;
    if (observer->copy.buffer)
        return piece_append(buffers, &observer->copy, bytes);
    uint8_t *memory = piece_create(buffers, (uint32_t)bytes.size, &observer->copy);
    if (memory)
        memcpy(memory, bytes.data, bytes.size);
    return memory != NULL;
}

void observer_add_body(struct observer *observer, struct span slice)
{
    observer->body_bytes += slice.size;
    if (!observer->awaits_body)
        return;
    uint64_t space = observer->inspection.context.settings.body_bytes - observer->copy.size;
    slice.size = MIN(slice.size, space);
    if (slice.size > 0 && !append(observer, slice))
        observer->inspection.body.failure = REFUSAL_NO_MEMORY;
    if (observer->stream->body_ended || observer->body_bytes > observer->copy.size)
        inspect(observer);
}

static void take_late_result(void *context)
{
    struct late_verdict *late = context;
    struct firewall_report report;
    enum inspection_status status = inspection_poll(late->job, &report);
    if (status != INSPECTION_DEFERRED &&
        verdict_add(&late->verdict, late->buffers, status == INSPECTION_REPORTED ? &report : NULL,
                    CONFIG_WAF_DETECT))
        verdict_remember(&late->verdict, late->event);
    if (late->has_record) {
        verdict_describe(&late->verdict, late->texts);
        access_log_put(late->counters, &late->facts, late->texts);
    }
    verdict_fini(&late->verdict, late->buffers, late->counters);
    inspection_end(&late->job);
    buffers_free(late->buffers, late, late->size);
}

// Returns false if out of memory.
static bool detach(struct observer *observer, const struct access_facts *facts,
                   const struct span *texts)
{
    struct http_stream *stream = observer->stream;
    size_t size = sizeof(struct late_verdict);
    for (uint32_t i = 0; texts && i < ACCESS_TEXTS; i++)
        size += texts[i].size;
    struct late_verdict *late = buffers_allocate(buffers_of(observer), size);
    if (!late)
        return false;
    *late = (struct late_verdict){.verdict = *observer->verdict,
                                  .job = observer->job,
                                  .buffers = buffers_of(observer),
                                  .counters = stream->env->counters,
                                  .size = size,
                                  .event = verdict_event_of(stream),
                                  .has_record = texts != NULL};
    if (texts) {
        uint8_t *end = late->bytes;
        for (uint32_t i = 0; i < ACCESS_TEXTS; i++)
            late->texts[i] = inspection_copy_text(&end, texts[i]);
        late->texts[ACCESS_ID] = span_of_string(late->event.id);
        late->facts = *facts;
    }
    inspection_notify(late->job, take_late_result, late);
    *observer->verdict = (struct firewall_verdict){.is_decided = false};
    observer->job = NULL;
    return true;
}

bool observer_finish(struct observer *observer, const struct access_facts *facts,
                     const struct span *texts)
{
    if (observer->awaits_body)
        inspect(observer);
    if (observer->job && detach(observer, facts, texts))
        return false;
    inspection_end(&observer->job);
    return true;
}
