// Sends the parts of a page in order. The first part is read as fast as the client takes it. Later
// parts are read only while the first one waits for a server, and only with spare memory.
#include "base/containers/container.h"
#include "dataplane/stream/body/esi/esi_priv.h"
#include "dataplane/stream/body/esi/headers.h"
#include "dataplane/stream/http/conditional.h"

#define READ_AHEAD_MAX (1U << 20) // bytes of one page
// One run of the task reads this many bytes. Each step counts as STEP_COST more.
#define RUN_BUDGET (512 << 10)
#define STEP_COST  64
// A slice is sent a little before its buffer is full, because a run of text may exceed its limit.
#define SLICE_SLACK 16U

static bool is_memory_short(const struct esi_page *page)
{
    return memory_is_short(buffers_usage(page->buffers));
}

static enum esi_step step(struct esi_page *page, struct esi_part **link, size_t text_max)
{
    page->current = *link;
    enum esi_step result = esi_part_step(link, text_max);
    page->current = NULL;
    page->budget_bytes -= result == ESI_STEP_AGAIN ? STEP_COST : 0;
    return result;
}

static bool may_continue(const struct esi_page *page)
{
    return !page->link.exchange->body.broken && page->budget_bytes > 0;
}

static bool is_complete(const struct esi_page *page)
{
    return page->first == &page->root && page->root.state == ESI_PART_DONE;
}

// Hands the text of the first part, which is done, to the second.
static void remove_first(struct esi_page *page)
{
    struct esi_part *part = page->first;
    page->first = part->next;
    if (!body_piece_move(page->buffers, &part->text, &page->first->text))
        body_chain_break(page->link.exchange, REFUSAL_NO_MEMORY);
    page->first->text = part->text;
    part->text.buffer = NULL;
    esi_part_destroy(part);
}

// Collects a slice in the text of the first part.
static enum esi_step collect_slice(struct esi_page *page)
{
    page->window = transform_window(&page->link);
    uint32_t size = page->window - SLICE_SLACK;
    while (may_continue(page) && !is_complete(page) && page->first->text.size < size) {
        if (page->first->state == ESI_PART_DONE)
            remove_first(page);
        else if (step(page, &page->first, size - page->first->text.size) == ESI_STEP_WAIT)
            return ESI_STEP_WAIT;
    }
    return ESI_STEP_AGAIN;
}

static void send_slice(struct esi_page *page)
{
    const struct body_slice slice = {.data = page->first->text, .end = is_complete(page)};
    if (page->link.exchange->body.broken ||
        (page->link.started && !slice.data.buffer && !slice.end))
        return;
    CHECK(page->held_bytes >= slice.data.size);
    page->held_bytes -= slice.data.size;
    page->first->text = (struct piece){.buffer = NULL};
    if (!body_pass(&page->link, &slice))
        body_chain_break(page->link.exchange, REFUSAL_NO_MEMORY);
}

// Finds and starts later includes. It also frees the servers of later parts, which the first part
// may be queued for.
static void read_ahead(struct esi_page *page)
{
    struct esi_part **link = &page->first->next;
    while (*link && may_continue(page) && page->held_bytes < READ_AHEAD_MAX &&
           !is_memory_short(page)) {
        if ((*link)->state == ESI_PART_DONE || step(page, link, BUFFER_LARGE_SIZE) == ESI_STEP_WAIT)
            link = &(*link)->next;
    }
}

static void assemble(struct esi_page *page)
{
    page->budget_bytes = RUN_BUDGET;
    while (may_continue(page) && !is_complete(page)) {
        page->blocked = !body_can_pass(&page->link);
        if (page->blocked)
            return;
        enum esi_step result = collect_slice(page);
        send_slice(page);
        if (result == ESI_STEP_WAIT) {
            read_ahead(page);
            return;
        }
    }
}

static void keep_input(struct esi_page *page)
{
    for (struct esi_part *part = page->first; part; part = part->next)
        body_source_keep(&part->source, page->buffers);
}

static void run_page(struct transport_task *task)
{
    struct esi_page *page = (struct esi_page *)task;
    struct exchange *exchange = page->link.exchange;
    exchange->body.busy = true;
    assemble(page);
    exchange->body.busy = false;
    keep_input(page);
    if (page->budget_bytes <= 0 && !page->link.ended)
        transport_later(body_transport(&page->link), task);
    exchange_flow(exchange);
}

static bool create_page(struct exchange *exchange, enum body_coding template, uint16_t status)
{
    const struct http_stream *stream = &exchange->stream;
    const struct http_message *request = http_stream_original(stream);
    struct buffers *buffers = exchange_memory(exchange);
    struct esi_page *page = buffers_allocate(buffers, sizeof(*page));
    if (!page)
        return false;
    *page = (struct esi_page){
        .task.run = run_page,
        .buffers = buffers,
        .config = &stream->route->esi,
        .first = &page->root,
        .root = {.page = page,
                 .exchange = exchange,
                 .source.is_gzip = template == BODY_CODING_GZIP,
                 .status = status,
                 .url = {http_part(request, request->authority), http_path(request)},
                 .state = ESI_PART_READING,
                 .is_template = true,
                 .is_counted = true},
    };
    body_chain_append(exchange, &page->link, &body_filter_esi);
    stats_add(&esi_counts_of(stream)->pages, 1);
    return true;
}

// The page that includes a fragment reads its template.
static enum error start(struct exchange *exchange, struct http_message *response,
                        struct header_edits *edits)
{
    struct http_stream *stream = &exchange->stream;
    if (stream->is_fragment)
        return ERROR_NONE;
    enum body_coding template = stream->esi.template;
    stream->esi.template = BODY_CODING_NONE; // another response may follow
    if (transform_must_repeat(exchange, template, HTTP_CONDITIONS, response, edits))
        return intercept_repeat(exchange);
    if (template == BODY_CODING_NONE)
        return ERROR_NONE;
    if (http_has_body(response) && !create_page(exchange, template, response->status))
        return ERROR_NO_MEMORY;
    transform_drop_length(response);
    return ERROR_NONE;
}

static struct esi_page *page_of(const struct body_link *link)
{
    return CONTAINER_OF((uintptr_t)link, struct esi_page, link);
}

static void destroy(struct body_link *link)
{
    struct esi_page *page = page_of(link);
    while (page->first) {
        struct esi_part *part = page->first;
        page->first = part->next;
        esi_part_destroy(part);
    }
    CHECK(page->running == 0);
    transport_forget(&page->task);
    buffers_free(page->buffers, page, sizeof(*page));
}

static bool receive_slice(struct body_link *link, const struct body_slice *slice)
{
    struct esi_page *page = page_of(link);
    esi_part_notify(&page->root);
    return body_source_add(&page->root.source, page->buffers, slice);
}

static bool can_send(const struct body_link *link)
{
    return !page_of(link)->root.source.received.buffer && !page_of(link)->blocked;
}

static enum refusal flow(struct body_link *link)
{
    struct esi_page *page = page_of(link);
    if (page->blocked && body_can_pass(link))
        transport_later(body_transport(&page->link), &page->task);
    return REFUSAL_NONE;
}

static uint64_t rewrites(const struct exchange *exchange, const struct http_message *response,
                         const struct header_edits *edits)
{
    return esi_is_template(&exchange->stream.route->esi, response, edits) ? HTTP_CONDITIONS : 0;
}

enum body_need esi_need(const struct config *config, const struct config_listener *listener,
                        const struct config_http_route *route)
{
    return route && route->esi.enabled == CONFIG_ON ? BODY_REQUIRED : BODY_UNUSED;
}

const struct body_filter body_filter_esi = {
    .need = esi_need,
    .rewrites = rewrites,
    .start = start,
    .send = receive_slice,
    .can_send = can_send,
    .flow = flow,
    .destroy = destroy,
};
