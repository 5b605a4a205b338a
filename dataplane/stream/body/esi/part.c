// Reads the body of one part: turns it into text and further parts, and handles its failure.
#include <stdio.h>

#include "base/bytes/span_text.h"
#include "base/log.h"
#include "dataplane/stream/body/esi/esi_priv.h"
#include "dataplane/stream/body/esi/headers.h"

#define PARALLEL_MAX 16U // fragments of a page, besides the one that the client is waiting for

// The query is left out, because it may hold a signature or a token.
static void report(const struct esi_part *part, const char *message, const char *cause)
{
    static struct log_limit limit = LOG_LIMIT(10, 10 * NANOSECONDS_PER_SECOND);
    const struct http_stream *stream = &part->page->link.exchange->stream;
    struct span target = part->url.target;
    struct span path = target.size > 0 ? span_cut(&target, '?') : span_of_string("-");
    char text[256];
    snprintf(text, sizeof(text), "%.*s", (int)path.size, (const char *)path.data);
    stats_add(&esi_counts_of(stream)->errors, 1);
    log_limited(&limit, LOG_WARNING, message, LOG_STRING("route", stream->route->name),
                LOG_STRING("path", text), LOG_UINT("status", part->status),
                LOG_STRING("cause", cause));
}

static void end_body(struct esi_part *part)
{
    esi_fragment_stop(part);
    body_source_reset(&part->source, part->page->buffers);
    part->state = ESI_PART_DONE;
}

void esi_part_destroy(struct esi_part *part)
{
    struct esi_page *page = part->page;
    if (part->state != ESI_PART_DONE)
        end_body(part);
    piece_drop(page->buffers, &part->text);
    page->held_bytes -= part->size;
    if (part != &page->root)
        buffers_free(page->buffers, part, part->size);
}

// The client may have some of a body that breaks off, so the page must not look complete.
static void handle_failure(struct esi_part *part)
{
    bool has_begun = part->state == ESI_PART_READING;
    bool aborts = has_begun && !part->continues;
    report(part, aborts ? "ESI page aborted" : "ESI fragment failed", part->failure);
    end_body(part);
    if (aborts)
        body_chain_break(part->page->link.exchange, REFUSAL_ESI);
    if (has_begun || part->alt.target.size == 0)
        return;
    part->url = part->alt;
    part->alt.target.size = 0;
    part->failure = NULL;
    part->status = 0;
    part->state = ESI_PART_QUEUED;
}

// Returns false if out of memory.
static bool insert_include(struct esi_part **link, const struct esi_token *token)
{
    struct esi_part *parent = *link;
    struct esi_page *page = parent->page;
    stats_add(&esi_counts_of(&page->link.exchange->stream)->includes, 1);
    bool is_too_deep = parent->depth == page->config->max_depth;
    if (is_too_deep || page->includes == page->config->max_includes) {
        report(parent, "ESI include left out",
               is_too_deep ? "esi.max-depth is exceeded" : "esi.max-includes is exceeded");
        return true;
    }
    size_t src_size = esi_url_capacity(parent->url, token->src);
    size_t size = sizeof(*parent) + src_size + esi_url_capacity(parent->url, token->alt);
    struct esi_part *part = buffers_allocate(page->buffers, size);
    if (!part)
        return false;
    uint8_t *urls = (uint8_t *)(part + 1);
    *part = (struct esi_part){
        .next = parent,
        .page = page,
        .text = parent->text,
        .url = esi_url_resolve(parent->url, token->src, urls),
        .alt = esi_url_resolve(parent->url, token->alt, urls + src_size),
        .size = (uint32_t)size,
        .depth = (uint8_t)(parent->depth + 1),
        .continues = token->continues,
    };
    parent->text = (struct piece){.buffer = NULL};
    page->includes++;
    page->held_bytes += size;
    *link = part;
    return true;
}

// The text of the first part becomes a slice of the output, so it starts with space for one.
static bool add_text(struct esi_part *part, struct span text)
{
    struct esi_page *page = part->page;
    if (!part->text.buffer && part == page->first)
        part->text = (struct piece){
            .buffer = buffer_take(page->buffers,
                                  page->window > BUFFER_SMALL_SIZE ? BUFFER_LARGE : BUFFER_SMALL)};
    page->held_bytes += text.size;
    return body_piece_append(page->buffers, &part->text, text);
}

// Returns false if the source has no whole token.
static bool read_token(struct esi_part **link, bool last, size_t text_max)
{
    struct esi_part *part = *link;
    struct esi_page *page = part->page;
    if (!part->source.decoded.buffer)
        return false;
    struct span input = piece_span(&part->source.decoded);
    const struct esi_token token =
        part->is_template
            ? esi_parse(&part->parser, input, last, text_max)
            : (struct esi_token){.kind = ESI_TOKEN_TEXT,
                                 .size = input.size < text_max ? input.size : text_max};
    page->budget_bytes -= (int64_t)token.size;
    page->fragment_bytes += part->is_counted ? 0 : token.size;
    if (!part->is_counted && page->fragment_bytes > page->config->max_bytes)
        part->failure = "esi.max-size is exceeded";
    else if (token.kind == ESI_TOKEN_INVALID)
        report(part, "ESI tag left out", "it is malformed, or is not include, remove or comment");
    else if ((token.kind == ESI_TOKEN_TEXT && !add_text(part, span_of(input.data, token.size))) ||
             (token.kind == ESI_TOKEN_INCLUDE && !insert_include(link, &token)))
        body_chain_break(page->link.exchange, REFUSAL_NO_MEMORY);
    body_piece_consume(page->buffers, &part->source.decoded, token.size);
    return token.kind != ESI_TOKEN_MORE || part->failure;
}

static enum esi_step read_body(struct esi_part **link, size_t text_max)
{
    struct esi_part *part = *link;
    struct body_source *source = &part->source;
    if (read_token(link, false, text_max))
        return ESI_STEP_AGAIN;
    switch (body_source_fill(source, part->page->buffers)) {
    case BODY_FILL_PROGRESS:
        break;
    case BODY_FILL_WAIT:
        exchange_flow(part->exchange); // the cache sends more at once
        return source->received.buffer || source->ended || part->failure ? ESI_STEP_AGAIN
                                                                         : ESI_STEP_WAIT;
    case BODY_FILL_END:
        if (!read_token(link, true, text_max))
            end_body(part);
        break;
    case BODY_FILL_FAILED:
        part->failure =
            source->is_gzip ? "its gzip data is corrupt" : refusal_help(REFUSAL_NO_MEMORY);
        break;
    }
    return ESI_STEP_AGAIN;
}

enum esi_step esi_part_step(struct esi_part **link, size_t text_max)
{
    struct esi_part *part = *link;
    const struct esi_page *page = part->page;
    CHECK(part->state != ESI_PART_DONE && page->current == part);
    if (part->failure)
        handle_failure(part);
    else if (part->state == ESI_PART_READING)
        return read_body(link, text_max);
    else if (part->state == ESI_PART_QUEUED &&
             (part == page->first || page->running < PARALLEL_MAX))
        esi_fragment_start(part);
    else
        return ESI_STEP_WAIT;
    return ESI_STEP_AGAIN;
}
