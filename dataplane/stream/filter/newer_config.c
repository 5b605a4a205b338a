// Takes the filters of a request to a newer configuration: a request that starts again leaves
// receipts, and a response that has begun keeps its states.
#include "dataplane/stream/filter/chain.h"

// Declares `it` and `link` for its body. Every filter with a state has `done`.
#define FOR_EACH_STATE(run)                            \
    for (__auto_type it = (run); it; it = it->earlier) \
        for (const struct filter_link *link = it->chain->done; link->filter; link++)

bool filter_needs_no_config(struct http_stream *stream, void *state)
{
    return true;
}

void filter_run_issue_receipts(const struct filter_run *run, const struct http_stream *stream,
                               struct receipts *receipts)
{
    FOR_EACH_STATE(run)
    {
        if (link->filter->issue_receipts)
            link->filter->issue_receipts(stream, it->state + link->state_at, receipts);
    }
}

void filter_run_abandon(struct filter_run *run, struct http_stream *stream)
{
    struct buffers *buffers = transport_buffers(stream->env->transport);
    FOR_EACH_STATE(run)
    {
        if (link->guard)
            link->filter->done(stream, it->state + link->state_at);
    }
    filter_earlier_free(run, stream);
    if (run->chain->state_size > 0)
        buffers_free(buffers, run->state, run->chain->state_size);
}

bool filter_run_migrate(struct filter_run *run, const struct filter_chains *chains,
                        struct http_stream *stream)
{
    for (const struct filter_run *it = run; it; it = it->earlier) {
        if (!filter_chains_find(chains, it->chain->set))
            return false;
    }
    FOR_EACH_STATE(run)
    {
        const struct filter *filter = link->filter;
        if (filter->state_size > 0 &&
            !(filter->release_config && filter->release_config(stream, it->state + link->state_at)))
            return false;
    }
    for (struct filter_run *it = run; it; it = it->earlier) {
        it->chain = filter_chains_find(chains, it->chain->set);
        it->next = NULL;
    }
    return true;
}
