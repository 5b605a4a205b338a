// Continues a reply that has begun with bytes that come directly from a server. The response is
// either the client's own, which the store could not take, or that to a new request after stored
// bytes were lost. A new one must have the same strong validator, or else the same checksum over
// the bytes that the client has.
//
// A running download needs a new request if:
//  - the server breaks off, or sends a shorter range than was requested;
//  - a slice on the disk is overwritten or corrupt, or `purge all` empties the disk;
//  - a slice beyond the first 4 GiB of the reply is evicted (cache/slice_hold.c);
//  - the client falls far behind another, on a body that has no length or is not kept.
#include "base/hash/crc32c.h"
#include "dataplane/stream/cache/cache_priv.h"
#include "dataplane/stream/http/conditional.h"

// A 206 need not repeat the date that If-Range has (RFC 9110 section 15.3.7).
bool resume_has_same_validator(const struct fetch *fetch, const struct http_message *response)
{
    struct span wanted = cache_strong_validator(stored_of(fetch->old));
    bool is_etag = http_etag_is_strong(wanted);
    struct span value = cache_field_value(response, is_etag ? HTTP_ETAG : HTTP_LAST_MODIFIED);
    return span_equal(value, wanted) ||
           (fetch->fills_gap && response->status == 206 && !is_etag && value.size == 0);
}

// A weak ETag cannot show that the bytes are the same, but it can show that they are not.
static bool has_other_etag(const struct fetch *fetch, const struct http_message *response)
{
    struct cache_stored stored = stored_of(fetch->old);
    struct span etag = cache_field_value(response, HTTP_ETAG);
    size_t at = stored.meta->etag_at;
    return at > 0 && (etag.size >= stored.head.size - at ||
                      !span_equal(etag, span_of(stored.head.data + at, etag.size)));
}

// A checksum covers only the bytes that the client has, so the rest must fit the headers it has
// got. `size` is that of the response's whole body.
static bool fits_headers(const struct fetch *fetch, const struct http_message *response,
                         uint64_t size)
{
    if (!cache_has_same_coding(response, cache_object_head(fetch->old)))
        return false;
    return fetch->client->reply.end == CACHE_SIZE_UNKNOWN ||
           size == cache_object_size(fetch->old) || size == CACHE_SIZE_UNKNOWN;
}

static void end_with(struct fetch *fetch, enum fetch_report report, enum refusal reason)
{
    fetch->mode = FETCH_DISCARDING;
    fetch->due = (uint8_t)report;
    fetch->client->refusal = (uint8_t)reason;
}

void resume_begin(struct fetch *fetch)
{
    const struct cache_reply *reply = &fetch->client->reply;
    uint64_t end = MIN(reply->end, fetch->end);
    fetch->skip = reply->first - fetch->first;
    fetch->left = end == CACHE_SIZE_UNKNOWN ? end : end - reply->first;
    fetch->expected = CACHE_SIZE_UNKNOWN;
    fetch->mode = FETCH_PASSING;
}

// Each further request needs progress, so their number is bounded.
enum fetch_report resume_report_early_end(const struct fetch *fetch)
{
    return fetch->has_advanced && cache_has_strong_validator(stored_of(fetch->client->object))
               ? FETCH_REPORT_CONTINUE
               : FETCH_REPORT_BROKEN;
}

void resume_receive_headers(struct fetch *fetch, const struct http_message *response)
{
    struct cache_reply *reply = &fetch->client->reply;
    struct http_range range = {0, CACHE_SIZE_UNKNOWN};
    uint64_t size = CACHE_SIZE_UNKNOWN;
    bool usable = response->status == stored_of(fetch->old).meta->status;
    bool has_validator = cache_has_strong_validator(stored_of(fetch->old));
    if (response->status == 206)
        usable = has_validator &&
                 http_content_range_parse(cache_field_value(response, HTTP_CONTENT_RANGE), &range,
                                          &size) &&
                 range.first <= reply->first && range.end > reply->first &&
                 (reply->end != CACHE_SIZE_UNKNOWN || size != CACHE_SIZE_UNKNOWN);
    bool has_length = response->status != 206 && response->body == HTTP_BODY_LENGTH;
    if (!usable || !fits_headers(fetch, response, has_length ? response->body_size : size) ||
        (has_validator ? !resume_has_same_validator(fetch, response)
                       : has_other_etag(fetch, response))) {
        end_with(fetch, FETCH_REPORT_BROKEN, REFUSAL_BAD_ANSWER);
        return;
    }
    if (reply->end == CACHE_SIZE_UNKNOWN)
        reply->end = size;
    fetch->first = range.first;
    fetch->end = range.end;
    fetch->checks_sum = !has_validator;
    resume_begin(fetch);
    if (fetch->checks_sum && !has_length && reply->end != CACHE_SIZE_UNKNOWN)
        fetch->expected = cache_object_size(fetch->old);
}

// Drops the bytes that the client has. Returns false if they are not those that it got.
static bool skip_known(struct fetch *fetch, struct piece *data)
{
    uint32_t size = fetch->skip < data->size ? (uint32_t)fetch->skip : data->size;
    uint64_t sent = fetch->client->reply.first - fetch->client->checksum_from;
    uint64_t unsent = fetch->skip > sent ? fetch->skip - sent : 0; // before the client's range
    if (size > unsent && fetch->checks_sum)
        fetch->checksum =
            crc32c(fetch->checksum, span_of(piece_span(data).data + unsent, size - unsent));
    fetch->skip -= size;
    data->at += size;
    data->size -= size;
    return fetch->skip > 0 || !fetch->checks_sum || fetch->checksum == fetch->client->checksum;
}

// Only its end shows that a chunked body has the length that the client was told. Until then, the
// client's last bytes stay in the backlog. Returns true if the slice now has them.
static bool release_last_bytes(struct fetch *fetch, struct body_slice *slice)
{
    if (slice->data.buffer) {
        CHECK(!fetch->backlog.buffer);
        fetch->backlog = slice->data;
        slice->data = (struct piece){0};
        piece_keep(transport_buffers(fetch->worker->transport), &fetch->backlog);
    }
    if (!slice->end || fetch->expected > 0)
        return false;
    slice->data = fetch->backlog;
    fetch->backlog = (struct piece){0};
    return true;
}

void resume_trim_slice(struct fetch *fetch, struct body_slice *slice)
{
    struct piece *data = &slice->data;
    data->size = data->buffer ? data->size : 0;
    bool fits = data->size <= fetch->expected;
    if (fits && fetch->expected != CACHE_SIZE_UNKNOWN)
        fetch->expected -= data->size;
    bool same = fits && skip_known(fetch, data);
    if (!same || data->size > fetch->left)
        data->size = same ? (uint32_t)fetch->left : 0;
    if (data->size == 0)
        piece_drop(transport_buffers(fetch->worker->transport), data);
    if (fetch->left != CACHE_SIZE_UNKNOWN)
        fetch->left -= data->size;
    struct cache_reply *reply = &fetch->client->reply;
    reply->first += data->size;
    fetch->has_advanced |= data->size > 0;
    bool whole = same && fetch->skip == 0 &&
                 (reply->first == reply->end || (slice->end && fetch->left == CACHE_SIZE_UNKNOWN));
    bool is_used_up = slice->end || (fetch->left == 0 && !whole);
    if (whole && fetch->expected != CACHE_SIZE_UNKNOWN)
        whole = release_last_bytes(fetch, slice);
    if (whole)
        end_with(fetch, FETCH_REPORT_COMPLETE, REFUSAL_NONE);
    else if (!same)
        end_with(fetch, FETCH_REPORT_BROKEN, REFUSAL_BAD_ANSWER);
    else if (is_used_up)
        end_with(fetch, resume_report_early_end(fetch), REFUSAL_SERVER_GONE);
    slice->end = whole;
    slice->trailers = whole ? slice->trailers : NULL;
}
