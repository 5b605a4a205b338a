// Applies `request-headers` and `response-headers`: first the listener's, then the route's. An edit
// that sets or removes a header overrides earlier edits of that name, also those of other filters.
#include "dataplane/stream/filter/variables.h"

static bool wants_listener(const struct config *config, const struct config_listener *listener)
{
    return listener->request_edit_count > 0 || listener->response_edit_count > 0;
}

static bool wants_route(const struct config *config, const struct config_http_route *route)
{
    return route->request_edit_count > 0 || route->response_edit_count > 0;
}

uint32_t header_edits_drop(struct header_edits *edits, uint32_t count, const char *name)
{
    uint32_t kept = 0;
    for (uint32_t i = 0; i < edits->count; i++) {
        if (i >= count || !http_same(edits->items[i].name, span_of_string(name)))
            edits->items[kept++] = edits->items[i];
    }
    count -= edits->count - kept;
    edits->count = kept;
    return count;
}

// An empty value sends no header. Setting one still removes what the peer sent under that name.
static void add_edit(struct header_edits *edits, const struct edit_template *edit,
                     struct span value)
{
    if (value.size > 0 || edit->kind != HTTP_ADD)
        header_edits_add(edits, value.size > 0 ? edit->kind : HTTP_REMOVE, edit->name, value);
}

// A condition that cannot be decided fails the message, because the edit may be a protection. So
// does one that gives another result for `sent_path`, unless that is empty.
static bool applies(struct http_stream *stream, const struct edit_template *edit,
                    struct span sent_path, struct header_edits *edits)
{
    if (edit->when.count == 0)
        return true;
    struct matcher *matcher = stream->env->matcher;
    struct template_input input = http_stream_variables(stream);
    matcher_reset(matcher);
    bool holds = matcher_test(matcher, &edit->when, &input);
    input.subject_path = sent_path;
    bool is_ambiguous = sent_path.size > 0 && matcher_test(matcher, &edit->when, &input) != holds;
    if ((is_ambiguous || matcher_failed(matcher)) && stream->refusal == REFUSAL_NONE)
        header_edits_fail(edits);
    return holds;
}

static bool has_status(const struct config_edit *edit, uint16_t status)
{
    return edit->status_count == 0 || config_has_status(edit->statuses, edit->status_count, status);
}

// Drops the edits that match among the first `count`. Returns how many of those remain.
static uint32_t drop_matching(struct header_edits *edits, uint32_t count, const char *pattern)
{
    uint32_t kept = 0;
    for (uint32_t i = 0; i < edits->count; i++) {
        struct span name = edits->items[i].name; // empty if the message has failed
        if (name.size == 0 || !http_name_matches(pattern, name))
            edits->items[kept++] = edits->items[i];
        else if (kept < count)
            count--;
    }
    edits->count = kept;
    return count;
}

// Expect stays, because the client may wait for the response to it.
static void remove_matching(const struct http_message *message, const char *pattern,
                            struct header_edits *edits)
{
    for (uint32_t i = 0; i < message->field_count; i++) {
        struct span name = http_name(message, &message->fields[i]);
        if (!http_name_matches(pattern, name) || !http_is_editable(name) ||
            message->fields[i].id == HTTP_EXPECT)
            continue;
        if (edits->count == HEADER_EDITS_MAX)
            header_edits_fail(edits);
        else
            edits->items[edits->count++] = (struct http_edit){.kind = HTTP_REMOVE, .name = name};
    }
}

void header_edits_apply(struct http_stream *stream, const struct edit_templates *list,
                        struct header_edits *edits)
{
    bool is_preserved = stream->route && stream->route->preserve_target == CONFIG_ON;
    for (uint32_t i = 0; i < list->count; i++) {
        const struct edit_template *edit = &list->items[i];
        if (!applies(stream, edit, is_preserved ? stream->original_path : span_of(NULL, 0), edits))
            continue;
        if (edit->is_upgrade) { // the codec writes this header
            stream->request.upgrade = false;
            continue;
        }
        if (edit->is_pattern) {
            if (strcmp(edit->name, "*") != 0) // alone, it spares the headers that Weir adds
                drop_matching(edits, edits->count, edit->name);
            remove_matching(&stream->request, edit->name, edits);
            continue;
        }
        struct span value = span_of(NULL, 0);
        if (edit->kind != HTTP_ADD)
            header_edits_drop(edits, edits->count, edit->name);
        if (edit->value && !http_stream_expand(stream, edit->value, edits, &value))
            header_edits_fail(edits);
        else
            add_edit(edits, edit, value);
    }
}

// One list may set a header several times, as for Set-Cookie, and each line is sent. A value that
// cannot be expanded counts as empty, because the response is better than none.
static void edit_response(struct http_stream *stream, const struct edit_templates *list,
                          const struct http_message *response, bool is_own_error,
                          struct header_edits *edits)
{
    uint32_t earlier = edits->count;
    for (uint32_t i = 0; i < list->count; i++) {
        const struct edit_template *edit = &list->items[i];
        if ((edit->describes_content && is_own_error) ||
            !has_status(edit->config, response->status) ||
            !applies(stream, edit, span_of(NULL, 0), edits))
            continue;
        if (edit->is_pattern) {
            earlier = drop_matching(edits, earlier, edit->name);
            remove_matching(response, edit->name, edits);
            continue;
        }
        struct span value;
        if (!edit->value || !http_stream_expand(stream, edit->value, edits, &value))
            value = span_of(NULL, 0);
        if (edit->kind != HTTP_ADD)
            earlier = header_edits_drop(edits, earlier, edit->name);
        if (edit->kind != HTTP_ADD && edit->overrides)
            header_edits_drop(edits, edits->count, edit->name);
        add_edit(edits, edit, value);
    }
}

static const struct template_set *listener_templates(const struct http_stream *stream)
{
    return &stream->env->templates->listeners[stream->listener - stream->env->config->listeners];
}

static void upstream_headers(struct http_stream *stream, void *state, struct header_edits *edits)
{
    header_edits_apply(stream, &listener_templates(stream)->request, edits);
    if (stream->route)
        header_edits_apply(
            stream, &templates_of_route(stream->env->templates, stream->route)->request, edits);
}

static void response_headers(struct http_stream *stream, void *state,
                             const struct http_message *response, struct header_edits *edits)
{
    // The route's own `respond` is its content, whatever the status.
    bool responds = stream->route && stream->route->answer.status != 0;
    bool is_own_error =
        stream->refusal != REFUSAL_NONE || (stream->local && response->status >= 400 && !responds);
    stream->response = response;
    stream->response_edits = edits;
    edit_response(stream, &listener_templates(stream)->response, response, is_own_error, edits);
    if (stream->route)
        edit_response(stream, &templates_of_route(stream->env->templates, stream->route)->response,
                      response, is_own_error, edits);
    stream->response = NULL;
}

const struct filter filter_header_edits = {
    .wants_listener = wants_listener,
    .wants_route = wants_route,
    .upstream_headers = upstream_headers,
    .response_headers = response_headers,
};
