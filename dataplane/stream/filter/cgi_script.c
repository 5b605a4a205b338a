// Refuses a request whose script does not exist. PHP would otherwise run the first file that it
// finds in the path, which may be an upload.
#include "dataplane/stream/filter/cgi_script.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>

#include "base/clock.h"
#include "base/config/model/cgi.h"
#include "dataplane/stream/filter/variables.h"

#define LOOKUP_NS (10 * NANOSECONDS_PER_SECOND)

// The ring owns a lookup until it completes, which may be after the end of its request.
struct lookup {
    struct ring_operation operation; // first
    struct transport *transport;
    struct script_check *check; // NULL: the request has ended
    struct open_how how;
    char file[];
};

struct script_check {
    struct http_stream *stream; // NULL: the lookup has not started
    struct lookup *lookup;      // NULL unless it is in flight
    int error;                  // errno of the lookup
};

bool cgi_script_find(struct http_stream *stream, struct header_edits *edits,
                     const struct http_changes *changes, struct cgi_target *target)
{
    static const struct config_cgi no_cgi;
    const struct config_http_route *route = stream->route;
    target->path = http_path(&stream->request);
    target->query = http_part(&stream->request, stream->request.query);
    if (route && route->rewrite.path && changes->target.size > 0) {
        struct span text = changes->target;
        const uint8_t *mark = memchr(text.data, '?', text.size);
        target->path = span_of(text.data, mark ? (size_t)(mark - text.data) : text.size);
        target->query =
            mark ? span_of(mark + 1, text.size - target->path.size - 1) : span_of("", 0);
    }
    const struct text_template *template =
        route ? templates_of_route(stream->env->templates, route)->cgi_script : NULL;
    struct span script = span_of("", 0);
    return (!template || http_stream_expand(stream, template, edits, &script)) &&
           cgi_path_split(route ? &route->cgi : &no_cgi, target->path, script,
                          template && !template->variables, &target->parts);
}

static void finish_lookup(struct ring_operation *operation, int32_t result, uint32_t flags)
{
    struct lookup *lookup = (struct lookup *)operation;
    struct script_check *check = lookup->check;
    if (result >= 0)
        ring_close(transport_ring(lookup->transport), result, NULL);
    buffers_free(transport_buffers(lookup->transport), lookup,
                 sizeof(*lookup) + strlen(lookup->file) + 1);
    if (!check)
        return;
    check->lookup = NULL;
    check->error = result < 0 ? -result : 0;
    filter_wake(check->stream);
}

// `file` includes its terminator.
static enum filter_verdict start_lookup(struct http_stream *stream, struct script_check *check,
                                        struct span file)
{
    struct transport *transport = stream->env->transport;
    struct lookup *lookup =
        buffers_allocate(transport_buffers(transport), sizeof(*lookup) + file.size);
    if (!lookup)
        return filter_respond(stream, REFUSAL_NO_MEMORY);
    *lookup = (struct lookup){.operation.done = finish_lookup,
                              .transport = transport,
                              .check = check,
                              .how.flags = O_PATH | O_CLOEXEC};
    memcpy(lookup->file, file.data, file.size);
    *check = (struct script_check){.stream = stream, .lookup = lookup, .error = ETIMEDOUT};
    ring_open(transport_ring(transport), AT_FDCWD, lookup->file, &lookup->how, &lookup->operation);
    return filter_wait(stream, http_stream_now_ns(stream) + LOOKUP_NS);
}

static void cancel_lookup(struct http_stream *stream, void *state)
{
    struct script_check *check = state;
    if (!check->lookup)
        return;
    check->lookup->check = NULL;
    ring_cancel(transport_ring(stream->env->transport), &check->lookup->operation);
    check->lookup = NULL;
}

static enum refusal refusal_of(int error)
{
    switch (error) {
    case ENOENT:
    case ENOTDIR:
    case ENAMETOOLONG:
        return REFUSAL_NO_SCRIPT;
    case EACCES:
        return REFUSAL_FILE_DENIED;
    case EMFILE:
    case ENFILE:
        return REFUSAL_NO_DESCRIPTORS;
    case ETIMEDOUT:
        return REFUSAL_FILE_LATE;
    default:
        return REFUSAL_FILE_FAILED;
    }
}

static enum filter_verdict request_headers(struct http_stream *stream, void *state)
{
    struct script_check *check = state;
    if (check->stream) {
        cancel_lookup(stream, check);
        return check->error ? filter_respond(stream, refusal_of(check->error)) : FILTER_CONTINUE;
    }
    struct header_edits edits;
    header_edits_init(&edits);
    struct http_changes changes = {.edits = NULL};
    struct cgi_target target;
    if (!http_stream_rewrite(stream, &edits, &changes))
        return filter_respond(stream, REFUSAL_UNWRITABLE);
    if (!cgi_script_find(stream, &edits, &changes, &target))
        return filter_respond(stream, REFUSAL_NO_SCRIPT);
    uint8_t file[PATH_MAX];
    struct text_output out = {.data = file, .capacity = sizeof(file)};
    cgi_path_put_file(&out, &stream->route->cgi, &target.parts);
    text_output_byte(&out, '\0');
    if (out.failed)
        return filter_respond(stream, REFUSAL_NO_SCRIPT);
    return stream->route->cgi.check_script == CONFIG_ON
               ? start_lookup(stream, check, span_of(file, out.size))
               : FILTER_CONTINUE;
}

static bool wants_route(const struct config *config, const struct config_http_route *route)
{
    return config_cgi_script_varies(&route->cgi);
}

const struct filter filter_cgi_script = {
    .state_size = sizeof(struct script_check),
    .wants_route = wants_route,
    .request_headers = request_headers,
    .done = cancel_lookup,
};
