// Responds with a file. A response holds one buffer: the next part is read once the previous one
// has been sent.
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/clock.h"
#include "base/log.h"
#include "dataplane/stream/files/reader_priv.h"
#include "dataplane/stream/http/conditional.h"
#include "dataplane/stream/http/date.h"
#include "dataplane/stream/http/media_type.h"

#define ETAG_SIZE          48U
#define CONTENT_RANGE_SIZE 72U
#define QUERY_SIZE_MAX     4096U // that a redirect keeps

// The handler's state.
struct transfer {
    struct file_reader *reader; // NULL: none was opened
    uint64_t file_size;
    struct http_range range; // what remains to be sent
    int64_t date_s, modified_s;
    uint16_t status;  // 0: the file is being opened
    bool is_fallback; // the requested file is missing
    char etag[ETAG_SIZE];
};

_Static_assert(sizeof(struct transfer) <= HANDLER_STATE_SIZE, "the exchange holds it");

static struct transfer *transfer_of(struct exchange *exchange)
{
    return (struct transfer *)exchange->handler_state;
}

static bool asks_for_index(const struct exchange *exchange)
{
    struct span path = http_path(&exchange->stream.request);
    return path.data[path.size - 1] == '/';
}

static enum refusal refusal_of(int error)
{
    switch (error) {
    case ENOENT:
    case ENOTDIR:
    case ENAMETOOLONG:
        return REFUSAL_FILE_MISSING;
    case EACCES:
    case EPERM:
    case EXDEV: // a symbolic link leads out of the root
    case ELOOP:
    case ENXIO: // a socket, or a device without a driver
    case ENODEV:
        return REFUSAL_FILE_DENIED;
    case EMFILE:
    case ENFILE:
        return REFUSAL_NO_DESCRIPTORS;
    case ENOMEM:
        return REFUSAL_NO_MEMORY;
    default:
        return REFUSAL_FILE_FAILED;
    }
}

static void fail(struct exchange *exchange, enum refusal reason, const char *why)
{
    static struct log_limit limit = LOG_LIMIT(1, 10 * NANOSECONDS_PER_SECOND);
    const struct file_reader *reader = transfer_of(exchange)->reader;
    if (reason != REFUSAL_FILE_MISSING)
        log_limited(&limit, LOG_WARNING, "static file not served",
                    LOG_STRING("route", exchange->stream.route->name),
                    LOG_STRING("root", reader->root), LOG_STRING("file", reader->path),
                    LOG_STRING("why", why));
    exchange_refuse(exchange, reason);
}

// Sends the headers of a response that has no body, or the rest of the range as its body.
static bool send_headers(struct exchange *exchange, struct header_edits *edits)
{
    const struct transfer *transfer = transfer_of(exchange);
    struct http_message response;
    http_message_init(&response, NULL, 0);
    response.status = transfer->status;
    if (transfer->status != 304) {
        response.body =
            exchange->stream.request.method == HTTP_HEAD ? HTTP_BODY_OMITTED : HTTP_BODY_LENGTH;
        response.body_size = transfer->range.end - transfer->range.first;
    }
    char date[HTTP_DATE_SIZE];
    http_date_format(transfer->date_s, date);
    header_edits_add(edits, HTTP_SET, "Date", span_of(date, sizeof(date)));
    exchange->stream.local = true;
    return exchange_send_headers(exchange, &response, edits) == ERROR_NONE;
}

static bool send_file_headers(struct exchange *exchange)
{
    const struct transfer *transfer = transfer_of(exchange);
    struct header_edits edits;
    header_edits_init(&edits);
    char modified[HTTP_DATE_SIZE];
    http_date_format(transfer->modified_s, modified);
    header_edits_add(&edits, HTTP_SET, "ETag", span_of_string(transfer->etag));
    header_edits_add(&edits, HTTP_SET, "Last-Modified", span_of(modified, sizeof(modified)));
    if (transfer->status != 304) {
        header_edits_add(&edits, HTTP_SET, "Content-Type",
                         span_of_string(http_media_type(transfer->reader->path)));
        header_edits_add(&edits, HTTP_SET, "Accept-Ranges", span_of_string("bytes"));
    }
    return send_headers(exchange, &edits);
}

// Ends a response without a body.
static void finish_empty(struct exchange *exchange, bool headers_sent)
{
    const struct body_slice slice = {.end = true};
    if (headers_sent && exchange_send_body(exchange, &slice))
        exchange_finish(exchange, true);
    else
        exchange_refuse(exchange, REFUSAL_NO_MEMORY);
}

// Redirects to the path with a slash, so that relative links in the index file work. The Location
// is relative to the request's path, and its "./" keeps it from naming another host or scheme.
static void redirect_to_directory(struct exchange *exchange)
{
    const struct http_message *request = &exchange->stream.request;
    struct span path = http_path(request), query = http_part(request, request->query);
    char location[3 * FILE_PATH_SIZE + QUERY_SIZE_MAX + 8] = "./";
    size_t size = 2;
    const uint8_t *at = (const uint8_t *)memrchr(path.data, '/', path.size) + 1;
    // With `strip-prefix`, the segment is the route's and was not measured as a file name.
    for (; at < path.data + path.size && size < 3 * (size_t)FILE_PATH_SIZE; at++) {
        if (*at == '\\')
            size += (size_t)snprintf(location + size, sizeof("%5C"), "%%5C");
        else
            location[size++] = (char)*at;
    }
    location[size++] = '/';
    if (request->query.at > 0 && query.size <= QUERY_SIZE_MAX) {
        location[size++] = '?';
        memcpy(location + size, query.data, query.size);
        size += query.size;
    }
    struct header_edits edits;
    header_edits_init(&edits);
    header_edits_add(&edits, HTTP_SET, "Location", span_of(location, size));
    transfer_of(exchange)->status = 301;
    finish_empty(exchange, send_headers(exchange, &edits));
}

// RFC 9110 section 13.2.2, steps 1 and 2.
static bool precondition_fails(const struct http_stream *stream, const struct transfer *transfer)
{
    if (http_has(&stream->request, HTTP_IF_MATCH))
        return !http_etag_listed(&stream->request, HTTP_IF_MATCH, span_of_string(transfer->etag));
    int64_t since_s;
    return http_date_parse(http_stream_header(stream, HTTP_IF_UNMODIFIED_SINCE), transfer->date_s,
                           &since_s) &&
           transfer->modified_s > since_s;
}

// Sets the validators and the range, and returns the status.
static uint16_t evaluate(const struct http_stream *stream, struct transfer *transfer)
{
    const struct statx *status = &transfer->reader->status;
    int64_t modified_s = status->stx_mtime.tv_sec, now_s = transfer->date_s;
    transfer->file_size = status->stx_size;
    transfer->modified_s = modified_s < now_s ? modified_s : now_s; // RFC 9110 section 8.8.2.1
    snprintf(transfer->etag, sizeof(transfer->etag), "\"%" PRIx64 ".%x-%" PRIx64 "\"",
             (uint64_t)modified_s, status->stx_mtime.tv_nsec, transfer->file_size);
    const struct http_validators validators = {.etag = span_of_string(transfer->etag),
                                               .modified_s = transfer->modified_s,
                                               .strong_modified = modified_s < now_s};
    if (precondition_fails(stream, transfer))
        return 412;
    if (http_not_modified(&stream->request, &validators, now_s))
        return 304;
    enum http_range_verdict verdict =
        http_range_of(&stream->request, &validators, transfer->file_size, now_s, &transfer->range);
    return verdict == HTTP_RANGE_WHOLE ? 200 : verdict == HTTP_RANGE_PART ? 206 : 416;
}

// Reads no more than the client takes, so a slow client holds no buffer.
static bool read_next(struct exchange *exchange)
{
    struct transfer *transfer = transfer_of(exchange);
    uint64_t left = transfer->range.end - transfer->range.first;
    uint32_t window =
        transport_limit_window(exchange->stream.env->transport, exchange_window(exchange));
    return file_reader_read(transfer->reader, transfer->range.first, left < window ? left : window);
}

static void respond(struct exchange *exchange)
{
    struct transfer *transfer = transfer_of(exchange);
    uint16_t mode = transfer->reader->status.stx_mode;
    transfer->date_s = (int64_t)(clock_realtime_ns() / NANOSECONDS_PER_SECOND);
    if (S_ISDIR(mode) && !asks_for_index(exchange) && !transfer->is_fallback) {
        redirect_to_directory(exchange);
        return;
    }
    if (!S_ISREG(mode)) {
        fail(exchange, REFUSAL_FILE_DENIED, "not a regular file");
        return;
    }
    transfer->status = evaluate(&exchange->stream, transfer);
    if (transfer->status >= 400)
        exchange_respond(exchange, &(struct config_answer){.status = transfer->status});
    else if (transfer->status == 304 || exchange->stream.request.method == HTTP_HEAD ||
             transfer->file_size == 0)
        finish_empty(exchange, send_file_headers(exchange));
    else if (!read_next(exchange))
        exchange_refuse(exchange, REFUSAL_NO_MEMORY);
}

// The headers wait for the first part, so a file that cannot be read still gets an error status.
static void send_part(struct exchange *exchange, uint32_t size)
{
    struct transfer *transfer = transfer_of(exchange);
    if (exchange->stream.status == 0 && !send_file_headers(exchange)) {
        exchange_refuse(exchange, REFUSAL_NO_MEMORY);
        return;
    }
    transfer->range.first += size;
    const struct body_slice slice = {.data = {.buffer = transfer->reader->buffer, .size = size},
                                     .end = transfer->range.first == transfer->range.end};
    transfer->reader->buffer = NULL;
    if (!exchange_send_body(exchange, &slice))
        exchange_refuse(exchange, REFUSAL_NO_MEMORY);
    else if (slice.end)
        exchange_finish(exchange, true);
    else
        exchange_flow(exchange);
}

static void reader_done(void *owner, int32_t result);

static void open_file(struct exchange *exchange, const char *name)
{
    struct transfer *transfer = transfer_of(exchange);
    if (transfer->reader)
        file_reader_close(transfer->reader);
    transfer->reader = file_reader_open(exchange->env->files, exchange->stream.route->files.root,
                                        name, reader_done, exchange);
    if (transfer->reader)
        exchange->downstream->flow(exchange);
    else
        exchange_refuse(exchange, REFUSAL_NO_MEMORY);
}

static void reader_done(void *owner, int32_t result)
{
    struct exchange *exchange = owner;
    struct transfer *transfer = transfer_of(exchange);
    const char *fallback = exchange->stream.route->files.fallback;
    bool opening = transfer->status == 0;
    if (opening && refusal_of(-result) == REFUSAL_FILE_MISSING && fallback &&
        !transfer->is_fallback) {
        transfer->is_fallback = true;
        open_file(exchange, fallback + strspn(fallback, "/"));
        return;
    }
    if (result == -EXDEV)
        fail(exchange, REFUSAL_FILE_DENIED, "a symbolic link is absolute, or leaves the root");
    else if (result == -FILE_STALLED)
        fail(exchange, REFUSAL_FILE_LATE, "the file system does not respond");
    else if (result < 0)
        fail(exchange, opening ? refusal_of(-result) : REFUSAL_FILE_FAILED, strerror(-result));
    else if (opening)
        respond(exchange);
    else if (result == 0)
        fail(exchange, REFUSAL_FILE_FAILED, "the file was truncated while it was being sent");
    else
        send_part(exchange, (uint32_t)result);
}

static void start(struct exchange *exchange)
{
    const struct http_message *request = &exchange->stream.request;
    const struct config_files *config = &exchange->stream.route->files;
    struct transfer *transfer = transfer_of(exchange);
    *transfer = (struct transfer){.reader = NULL};
    if (request->method != HTTP_GET && request->method != HTTP_HEAD) {
        exchange_refuse(exchange, REFUSAL_FILE_METHOD);
        return;
    }
    struct span path = http_path(request);
    if (config->strip_prefix == CONFIG_ON)
        path = span_of(path.data + exchange->prefix_size, path.size - exchange->prefix_size);
    char name[FILE_PATH_SIZE];
    const char *index = config->index_count > 0 ? config->indexes[0] : "index.html";
    if (!file_path_from_request(path, asks_for_index(exchange) ? index : NULL, name)) {
        exchange_refuse(exchange, REFUSAL_FILE_MISSING);
        return;
    }
    open_file(exchange, name);
}

static bool flow(struct exchange *exchange)
{
    if (transfer_of(exchange)->reader->busy || !exchange_can_send(exchange) || read_next(exchange))
        return true;
    exchange_refuse(exchange, REFUSAL_NO_MEMORY);
    return false;
}

static void stop(struct exchange *exchange)
{
    struct transfer *transfer = transfer_of(exchange);
    if (transfer->reader)
        file_reader_close(transfer->reader);
    transfer->reader = NULL;
}

static const char *state(const struct exchange *exchange)
{
    return exchange->stream.status ? "answering" : "waiting";
}

// 206 and 416 come only from evaluate(), so the handler's state is valid for them.
static void add_status_headers(struct exchange *exchange, const struct http_message *response,
                               struct header_edits *edits)
{
    const struct transfer *transfer = transfer_of(exchange);
    if (response->status == 405)
        header_edits_add(edits, HTTP_SET, "Allow", span_of_string("GET, HEAD"));
    if (response->status != 206 && response->status != 416)
        return;
    char *text = header_edits_reserve(edits, CONTENT_RANGE_SIZE);
    if (response->status == 416)
        snprintf(text, CONTENT_RANGE_SIZE, "bytes */%" PRIu64, transfer->file_size);
    else
        snprintf(text, CONTENT_RANGE_SIZE, "bytes %" PRIu64 "-%" PRIu64 "/%" PRIu64,
                 transfer->range.first, transfer->range.end - 1, transfer->file_size);
    header_edits_add(edits, HTTP_SET, "Content-Range", span_of_string(text));
}

const struct handler handler_files = {
    .start = start,
    .flow = flow,
    .stop = stop,
    .state = state,
    .response_headers = add_status_headers,
};
