// Presents the response of a FastCGI or uWSGI server to http1_response.c as one in HTTP/1.1.
#include "base/log.h"
#include "dataplane/stream/upstream/upstream_priv.h"

#define STDERR_LINE_SIZE 2048U

static void log_stderr(void *context, struct span text)
{
    static struct log_limit limit = LOG_LIMIT(100, NANOSECONDS_PER_SECOND);
    const struct upstream *upstream = context;
    while (text.size > 0 && (text.data[text.size - 1] == '\n' || text.data[text.size - 1] == '\r'))
        text.size--;
    for (size_t at = 0; at < text.size;) {
        char line[STDERR_LINE_SIZE + 1];
        size_t size = 0;
        for (; at < text.size && size < STDERR_LINE_SIZE; at++)
            line[size++] = (char)(text.data[at] ? text.data[at] : ' ');
        line[size] = '\0';
        log_limited(&limit, LOG_WARNING, "FastCGI server wrote to stderr",
                    LOG_STRING("backend", upstream->dispatch.backend->config->name),
                    LOG_STRING("server", upstream->dispatch.attempt.server->config->name),
                    LOG_STRING("text", line));
    }
}

// The first `head_size` bytes of `response_head` are a complete CGI header.
static void translate_head(struct upstream *upstream, size_t head_size)
{
    struct span received = piece_span(&upstream->response_head);
    struct span head = span_of(received.data, head_size);
    struct span reason;
    uint16_t status = cgi_head_status(head, &reason);
    if (status < 200 && !(status == 101 && upstream->codec->detach)) {
        upstream_fail_invalid(upstream, "cgi-status", "the status is malformed or below 200");
        return;
    }
    size_t body_size = received.size - head_size;
    struct piece http;
    uint8_t *out = piece_create(upstream_buffers(upstream),
                                (uint32_t)(CGI_HTTP_HEAD_SIZE(head_size) + body_size), &http);
    if (!out) {
        upstream->ops->done(upstream, REFUSAL_NO_MEMORY);
        return;
    }
    size_t size = cgi_head_to_http(head, status, reason, out);
    memcpy(out + size, received.data + head_size, body_size);
    http.size = (uint32_t)(size + body_size);
    piece_drop(upstream_buffers(upstream), &upstream->response_head);
    response_received(upstream, http);
}

void cgi_received(struct upstream *upstream, struct piece piece)
{
    struct buffers *buffers = upstream_buffers(upstream);
    struct piece *head = &upstream->response_head;
    if (upstream->responding) {
        response_received(upstream, piece);
        return;
    }
    size_t searched = head->buffer ? head->size : 0;
    if (!head->buffer) {
        *head = piece;
    } else if (!piece_join(buffers, head, piece)) {
        buffer_release(buffers, piece.buffer);
        upstream->ops->done(upstream, REFUSAL_NO_MEMORY);
        return;
    }
    size_t head_size = cgi_head_size(piece_span(head), searched);
    if (head_size > 0)
        translate_head(upstream, head_size);
    else if (head->size > HTTP_HEAD_SIZE_MAX)
        upstream_fail_invalid(upstream, "head-large", http_fault_help(HTTP_FAULT_HEAD_LARGE));
    else if (upstream->connection->records.ended)
        upstream_fail_invalid(upstream, "cgi-header", "the output ends before its header does");
    else
        piece_keep(buffers, head);
}

void fastcgi_received(struct upstream *upstream, struct piece piece)
{
    struct fastcgi_decoder *records = &upstream->connection->records;
    uint8_t *data = piece.buffer->data;
    struct span output = fastcgi_decode(records, data + piece.at, piece.size, log_stderr, upstream);
    piece.at = (uint32_t)(output.data - data);
    piece.size = (uint32_t)output.size;
    if (!records->fault && (piece.size > 0 || records->ended)) {
        cgi_received(upstream, piece);
        return;
    }
    buffer_release(upstream_buffers(upstream), piece.buffer);
    if (records->fault)
        upstream_fail_invalid(upstream, "fastcgi", records->fault);
}
