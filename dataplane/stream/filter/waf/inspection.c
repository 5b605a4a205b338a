#include "dataplane/stream/filter/waf/inspection.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

#include "base/os/clock.h"
#include "dataplane/stream/http1/codec.h"

// The queued jobs of one IPv4 address or IPv6 /64 that have a temporary file. It may have half as
// many without one.
#define JOBS_PER_CLIENT (HELPER_QUEUE_MAX / 2)

// After a worker has spent this time on inspections in one turn, it leaves further ones to the
// helper threads.
#define TURN_BUDGET_NS (10 * NANOSECONDS_PER_MILLISECOND)

// A request as the engine takes it, with the texts that its header block does not have.
struct request_view {
    struct waf_request request;
    struct waf_header headers[HTTP1_FIELDS_MAX + 1];
    char client[IP_TEXT_SIZE], server[IP_TEXT_SIZE], length[24];
    uint8_t target[HTTP_HEAD_SIZE_MAX + 2];
};

// It has its own copy of the request, because the client may leave while a helper thread runs it.
struct inspection_job {
    struct helper_job helper;      // first
    void (*notify)(void *context); // NULL: its owner has left
    void *context;
    struct buffers *buffers;
    size_t size;
    struct firewall *firewall;    // one reference
    struct inspection inspection; // owns `body.fd`
    struct waf_request request;
    bool finished;                 // writer: the worker
    enum inspection_status status; // writer: the helper thread, as for `report`
    struct firewall_report report;
    struct waf_header headers[]; // the texts follow them
};

void inspector_fini(struct inspector *inspector)
{
    waf_scratch_destroy(inspector->scratch);
    free(inspector->view);
}

// The rules see the client's path in the spelling that the server gets.
static struct span view_target(struct request_view *view, const struct http_stream *stream,
                               bool preserves)
{
    const struct http_message *request = http_stream_original(stream);
    if (preserves && stream->original_target.size > 0)
        return stream->original_target;
    struct span path =
        preserves && stream->original_path.size > 0 ? stream->original_path : http_path(request);
    CHECK(path.size + request->query.size < sizeof(view->target));
    uint8_t *end = mempcpy(view->target, path.data, path.size);
    if (request->query.at > 0)
        end = mempcpy(end, request->bytes + request->query.at - 1, request->query.size + 1U);
    return span_of(view->target, (size_t)(end - view->target));
}

static uint32_t view_headers(struct request_view *view, const struct http_message *request,
                             const struct inspection *inspection)
{
    uint32_t count = 0;
    CHECK(request->field_count <= HTTP1_FIELDS_MAX);
    for (uint32_t i = 0; i < request->field_count; i++) {
        const struct http_field *field = &request->fields[i];
        // RFC 9112 section 3.2.2: the authority of an absolute target replaces Host.
        struct span value = field->id == HTTP_HOST ? http_part(request, request->authority)
                                                   : http_value(request, field);
        if (!(inspection->hidden_fields & HTTP_FIELD_BIT(field->id)))
            view->headers[count++] = (struct waf_header){http_name(request, field), value};
    }
    if (request->version < HTTP_2 || !http_has_body(request) ||
        http_has(request, HTTP_CONTENT_LENGTH))
        return count;
    // Rules know only from these two headers that there is a body.
    bool complete = inspection->body.complete;
    snprintf(view->length, sizeof(view->length), "%" PRIu64, inspection->body.size);
    view->headers[count] =
        (struct waf_header){span_of_string(complete ? "content-length" : "transfer-encoding"),
                            span_of_string(complete ? view->length : "chunked")};
    return count + 1;
}

static void view_request(struct request_view *view, const struct http_stream *stream,
                         const struct inspection *inspection)
{
    const struct http_message *request = &stream->request;
    const struct config_endpoint *server = &stream->listener->address;
    // Version 3.3 of the Core Rule Set does not know HTTP/3, and would block every such request.
    enum http_version version = request->version == HTTP_3 ? HTTP_2 : request->version;
    view->request = (struct waf_request){
        .method = http_part(request, request->method_text),
        .target = view_target(view, stream, inspection->sees_raw_target),
        .protocol = span_of_string(http_version_text(version)),
        .headers = view->headers,
        .header_count = view_headers(view, request, inspection),
        .client_address = span_of_string(ip_format(&stream->client_address, view->client)),
        .server_address = span_of_string(ip_format(&server->address, view->server)),
        .client_port = stream->peer.port,
        .server_port = server->port,
        .random = random_next(stream->env->random),
        .body_state = inspection->body.complete ? WAF_BODY_COMPLETE : WAF_BODY_PARTIAL,
        .body = inspection->body.bytes.size > 0
                    ? span_of(inspection->body.bytes.data, inspection->body.size)
                    : span_of("", 0),
        .raw_bytes_max = inspection->context.settings.body_bytes,
        .earlier_count = inspection->earlier_count,
    };
    memcpy(view->request.earlier, inspection->earlier, sizeof(inspection->earlier));
}

static enum inspection_status fail(const struct inspection *inspection, enum refusal refusal,
                                   struct firewall_report *report)
{
    struct firewall_context context = inspection->context;
    context.problem = (struct firewall_problem){.refusal = refusal, .text = refusal_help(refusal)};
    CHECK(firewall_report_write(&context, &(struct waf_result){.verdict = WAF_PASS}, report));
    return INSPECTION_REPORTED;
}

static enum inspection_status run_rules(const struct inspection *inspection,
                                        struct waf_scratch *scratch,
                                        const struct waf_request *request, enum waf_effort effort,
                                        struct firewall_report *report)
{
    if (!scratch)
        return fail(inspection, REFUSAL_NO_MEMORY, report);
    struct waf_result result;
    waf_inspect(inspection->policy->engine, scratch, request, effort, &result);
    if (result.verdict == WAF_DEFERRED)
        return INSPECTION_DEFERRED;
    return firewall_report_write(&inspection->context, &result, report) ? INSPECTION_REPORTED
                                                                        : INSPECTION_CLEAN;
}

// Returns NULL on failure. Populating the pages reports an I/O error that would raise SIGBUS.
static void *map_body(const struct filter_body *body)
{
    void *bytes = mmap(NULL, body->size, PROT_READ, MAP_SHARED, body->fd, 0);
    if (bytes == MAP_FAILED)
        return NULL;
    if (madvise(bytes, body->size, MADV_POPULATE_READ) == 0 || errno != EFAULT)
        return bytes;
    munmap(bytes, body->size);
    return NULL;
}

static bool is_compiled(const struct helper_job *helper)
{
    return !waf_rules_are_compiling(((const struct inspection_job *)helper)->firewall->rules);
}

static void run_job(struct helper_job *helper)
{
    static _Thread_local struct waf_scratch *scratch; // a helper thread never ends
    struct inspection_job *job = (struct inspection_job *)helper;
    struct filter_body *body = &job->inspection.body;
    void *mapped = body->fd >= 0 ? map_body(body) : NULL;
    if (mapped)
        job->request.body = span_of(mapped, body->size);
    if (!scratch)
        scratch = waf_scratch_create();
    job->status = body->fd >= 0 && !mapped
                      ? fail(&job->inspection, REFUSAL_TEMP_FILE, &job->report)
                      : run_rules(&job->inspection, scratch, &job->request, WAF_FULL, &job->report);
    if (mapped)
        munmap(mapped, body->size);
    if (job->status == INSPECTION_DEFERRED) { // it is too costly until the rules are compiled
        helper->is_ready = is_compiled;
        return;
    }
    if (body->fd >= 0)
        close(body->fd);
    body->fd = -1;
}

static void destroy_job(struct inspection_job *job)
{
    if (job->inspection.body.fd >= 0)
        close(job->inspection.body.fd);
    firewall_release(job->firewall);
    buffers_free(job->buffers, job, job->size);
}

static void finish_job(struct helper_job *helper)
{
    struct inspection_job *job = (struct inspection_job *)helper;
    job->finished = true;
    if (job->notify)
        job->notify(job->context);
    else
        destroy_job(job);
}

struct span inspection_copy_text(uint8_t **end, struct span text)
{
    if (text.size > 0)
        *end = mempcpy(*end, text.data, text.size);
    return span_of(*end - text.size, text.size);
}

// Returns NULL if out of memory.
static struct inspection_job *create_job(struct http_stream *stream, struct inspection inspection,
                                         struct waf_request request)
{
    struct span *const texts[] = {&request.method,
                                  &request.target,
                                  &request.client_address,
                                  &request.server_address,
                                  &request.body,
                                  &inspection.context.content_type,
                                  NULL};
    size_t size = sizeof(struct inspection_job);
    for (struct span *const *text = texts; *text; text++)
        size += (*text)->size;
    for (uint32_t i = 0; i < request.header_count; i++)
        size += sizeof(struct waf_header) + request.headers[i].name.size +
                request.headers[i].value.size;
    struct buffers *buffers = transport_buffers(stream->env->transport);
    struct inspection_job *job = buffers_allocate(buffers, size);
    if (!job)
        return NULL;
    *job = (struct inspection_job){
        .helper = {.run = run_job, .finish = finish_job, .priority = HELPER_NORMAL},
        .buffers = buffers,
        .size = size,
        .firewall = stream->env->shared[FILTER_INDEX_waf]};
    intern_acquire(&job->firewall->references);
    uint8_t *end = (uint8_t *)&job->headers[request.header_count];
    for (struct span *const *text = texts; *text; text++)
        **text = inspection_copy_text(&end, **text);
    for (uint32_t i = 0; i < request.header_count; i++) {
        job->headers[i].name = inspection_copy_text(&end, request.headers[i].name);
        job->headers[i].value = inspection_copy_text(&end, request.headers[i].value);
    }
    request.headers = job->headers;
    job->request = request;
    job->inspection = inspection;
    return job;
}

// An IPv6 client is its /64. A client's small requests take turns with its large ones. Jobs that
// the worker could run itself share one source, so they leave the queue to those that need it.
static enum refusal submit(struct inspection_job *job, const struct http_stream *stream,
                           bool is_optional)
{
    const struct ip_address *client = &stream->client_address;
    struct filter_body *body = &job->inspection.body;
    if (body->fd >= 0) {
        body->fd = fcntl(body->fd, F_DUPFD_CLOEXEC, 0);
        if (body->fd < 0)
            return REFUSAL_WAF_BUSY;
    }
    uint8_t source[1 + sizeof(client->bytes)] = {body->fd >= 0};
    memcpy(source + 1, client->bytes, ip_is_v4(client) ? 16 : 8);
    return helper_job_submit(stream->env->helpers, &job->helper,
                             span_of(source, is_optional ? 1 : sizeof(source)),
                             body->fd >= 0 ? JOBS_PER_CLIENT : JOBS_PER_CLIENT / 2)
               ? REFUSAL_NONE
               : REFUSAL_WAF_BUSY;
}

// Returns REFUSAL_NONE if a helper thread will run the job.
static enum refusal defer(struct http_stream *stream, const struct inspection *inspection,
                          const struct waf_request *request, bool is_optional,
                          struct inspection_job **job)
{
    *job = create_job(stream, *inspection, *request);
    enum refusal refusal = *job ? submit(*job, stream, is_optional) : REFUSAL_NO_MEMORY;
    if (*job && refusal != REFUSAL_NONE) {
        destroy_job(*job);
        *job = NULL;
    }
    return refusal;
}

enum inspection_status inspection_start(struct http_stream *stream, struct inspection *inspection,
                                        struct firewall_report *report, struct inspection_job **job)
{
    inspection->context.content_type = http_stream_header(stream, HTTP_CONTENT_TYPE);
    struct inspector *inspector = stream->env->locals[FILTER_INDEX_waf];
    if (!inspector->scratch)
        inspector->scratch = waf_scratch_create();
    if (inspector->scratch && !inspector->view)
        inspector->view = malloc(sizeof(*inspector->view));
    if (!inspector->view)
        return fail(inspection, REFUSAL_NO_MEMORY, report);
    view_request(inspector->view, stream, inspection);
    const struct waf_request *request = &inspector->view->request;
    if (inspector->turn_ns != http_stream_now_ns(stream))
        inspector->spent_ns = 0;
    inspector->turn_ns = http_stream_now_ns(stream);
    if (inspection->body.fd < 0) {
        // The helper threads' limits never refuse a request that the worker can inspect.
        if (inspector->spent_ns > TURN_BUDGET_NS &&
            defer(stream, inspection, request, true, job) == REFUSAL_NONE)
            return INSPECTION_DEFERRED;
        uint64_t began_ns = clock_monotonic_ns();
        enum inspection_status status =
            run_rules(inspection, inspector->scratch, request, WAF_QUICK, report);
        inspector->spent_ns += clock_monotonic_ns() - began_ns;
        if (status != INSPECTION_DEFERRED)
            return status;
    }
    enum refusal refusal = defer(stream, inspection, request, false, job);
    return refusal == REFUSAL_NONE ? INSPECTION_DEFERRED : fail(inspection, refusal, report);
}

void inspection_notify(struct inspection_job *job, void (*finished)(void *context), void *context)
{
    job->notify = finished;
    job->context = context;
}

enum inspection_status inspection_poll(const struct inspection_job *job,
                                       struct firewall_report *report)
{
    if (!job->finished || job->helper.cancelled)
        return INSPECTION_DEFERRED;
    *report = job->report;
    return job->status;
}

void inspection_end(struct inspection_job **job)
{
    struct inspection_job *ended = *job;
    if (!ended)
        return;
    *job = NULL;
    ended->notify = NULL;
    if (ended->finished)
        destroy_job(ended);
    else
        helper_job_cancel(&ended->helper);
}
