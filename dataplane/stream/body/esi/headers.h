// The part of the ESI filter that the body filter calls. The first marks a response as a template,
// and the second assembles the page.
#pragma once

#include "dataplane/stream/body/transform.h"

struct esi_counts {
    uint64_t pages, includes, errors;
};

static inline struct esi_counts *esi_counts_of(const struct http_stream *stream)
{
    return stream->env->counters->sets[FILTER_INDEX_esi][0];
}

// `edits` may be NULL.
bool esi_is_template(const struct config_esi *config, const struct http_message *response,
                     const struct header_edits *edits);
