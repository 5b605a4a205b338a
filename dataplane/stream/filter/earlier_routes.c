// The filters of the routes that a rerouted request has left, and the guards of its derived
// targets. Its trace, its login and its rate limits last until it ends.
#include "dataplane/stream/filter/chain.h"

// Declares `link` for its body.
#define FOR_EACH_EARLIER(run, phase)                                                     \
    while (((run) = (run)->earlier) != NULL)                                             \
        for (const struct filter_link *link = (run)->chain->phase; link->filter; link++) \
            if (link->filter->outlasts_route)

bool filter_run_reroute(struct filter_run *run, const struct filter_chains *chains,
                        const struct http_stream *stream)
{
    struct filter_run *earlier = run->earlier;
    if (run->chain->state_size > 0) {
        earlier = buffers_allocate(transport_buffers(stream->env->transport), sizeof(*earlier));
        if (!earlier)
            return false;
        *earlier = *run;
    }
    bool started = filter_run_init(run, chains, stream);
    run->earlier = earlier;
    return started;
}

enum filter_verdict filter_earlier_request_body(struct filter_run *run, struct http_stream *stream,
                                                struct span slice)
{
    FOR_EACH_EARLIER(run, request_body)
    {
        if (link->filter->request_body(stream, run->state + link->state_at, slice) !=
            FILTER_CONTINUE)
            return FILTER_RESPOND;
    }
    return FILTER_CONTINUE;
}

void filter_earlier_upstream_headers(struct filter_run *run, struct http_stream *stream,
                                     struct header_edits *edits)
{
    FOR_EACH_EARLIER(run, upstream_headers)
    {
        link->filter->upstream_headers(stream, run->state + link->state_at, edits);
    }
}

void filter_earlier_response_headers(struct filter_run *run, struct http_stream *stream,
                                     const struct http_message *response,
                                     struct header_edits *edits)
{
    FOR_EACH_EARLIER(run, response_headers)
    {
        link->filter->response_headers(stream, run->state + link->state_at, response, edits);
    }
}

void filter_earlier_done(struct filter_run *run, struct http_stream *stream)
{
    struct filter_run *earlier = run;
    FOR_EACH_EARLIER(earlier, done)
    {
        link->filter->done(stream, earlier->state + link->state_at);
    }
    filter_earlier_free(run, stream);
}

void filter_earlier_free(struct filter_run *run, struct http_stream *stream)
{
    struct buffers *buffers = transport_buffers(stream->env->transport);
    for (struct filter_run *earlier; (earlier = run->earlier) != NULL;) {
        run->earlier = earlier->earlier;
        if (earlier->chain->state_size > 0)
            buffers_free(buffers, earlier->state, earlier->chain->state_size);
        buffers_free(buffers, earlier, sizeof(*earlier));
    }
    identity_release(stream->identity);
    stream->identity = NULL;
}
