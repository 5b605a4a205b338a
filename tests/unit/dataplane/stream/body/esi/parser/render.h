// Runs the ESI parser over a template that arrives in steps. Shared with the fuzz target.
#pragma once

#include <stdlib.h>

#include "base/check.h"
#include "dataplane/stream/body/esi/parser/parser.h"

static inline char *render_token(char *out, const struct esi_token *token, const uint8_t *input)
{
    if (token->kind == ESI_TOKEN_TEXT)
        return mempcpy(out, input, token->size);
    if (token->kind != ESI_TOKEN_INCLUDE)
        return stpcpy(out, token->kind == ESI_TOKEN_INVALID ? "?" : "");
    out = mempcpy(stpcpy(out, "{"), token->src.data, token->src.size);
    if (token->alt.size > 0)
        out = mempcpy(stpcpy(out, "|"), token->alt.data, token->alt.size);
    return stpcpy(out, token->continues ? "!}" : "}");
}

// Returns the output in `body.size + 1` zero-padded bytes, for free(). An include becomes
// "{src|alt!}", with "!" for onerror="continue". An invalid tag becomes "?".
static inline char *render(struct span body, size_t step, size_t text_max)
{
    char *text = calloc(body.size + 1, 1), *end = text;
    struct esi_parser parser = {0};
    struct esi_token token = {.kind = ESI_TOKEN_MORE};
    CHECK(text);
    for (size_t at = 0, arrived = 0; at < body.size; at += token.size) {
        if (token.kind == ESI_TOKEN_MORE || at == arrived) {
            CHECK(arrived < body.size && arrived - at < ESI_TAG_SIZE_MAX);
            arrived += step < body.size - arrived ? step : body.size - arrived;
        }
        struct span input = span_of(body.data + at, arrived - at);
        token = esi_parse(&parser, input, arrived == body.size, text_max);
        CHECK(token.size <= input.size && (token.size == 0) == (token.kind == ESI_TOKEN_MORE));
        end = render_token(end, &token, input.data);
    }
    return text;
}
