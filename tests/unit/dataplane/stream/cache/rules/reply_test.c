// Updates of stored responses, the replies that are made from them, and Cache-Status.
#include "tests/test.h"

#include "tests/unit/dataplane/stream/cache/rules/scene.h"

#define LATER "|Date: " AT("12:10:00") "|"

static struct cache_entry updated;

// Ten minutes after `stored`, whose body has 20 bytes, the server sends `response`.
static enum cache_reason update(const char *stored, const char *request, const char *response)
{
    assert_int_equal(store(NULL, "", stored), CACHE_REASON_NONE);
    struct cache_request second = request_on(route_with(NULL), request, 0);
    const struct cache_exchange exchange = {.request = &second,
                                            .response =
                                                response_of(response, second.message->method),
                                            .request_ms = NOON_MS + 600000,
                                            .response_ms = NOON_MS + 600000};
    return cache_entry_update(&updated, &exchange, scene.stored, 20);
}

// RFC 9111 section 3.2.
static void a_304_replaces_the_fields_that_it_has(void **state)
{
    static const char *const rows[][3] = {
        {FRESH ETAG "|A: 1|A: 2|B: 3", "304|a: 4|C: 5|" CC "max-age=90",
         ETAG "|B: 3|a: 4|C: 5|" CC "max-age=90" LATER "|"},
        {FRESH ETAG "|A: 1", "304|Content-Length: 99|Connection: a|A: 2|Age: 5",
         "|" FRESH ETAG "|A: 1" LATER "|"},
        {FRESH "|ETag: W/\"v\"|Content-Encoding: gzip",
         "304" ETAG "|Content-Encoding: br|Content-MD5: a",
         "|" FRESH "|ETag: W/\"v\"|Content-Encoding: gzip" LATER "|"},
    };
    for (size_t i = 0; i < COUNT(rows); i++) {
        assert_int_equal(update(rows[i][0], "", rows[i][1]), CACHE_REASON_NONE);
        assert_string_equal(lines_of(updated.content.head) + strlen("HTTP/1.1 200 OK"), rows[i][2]);
    }
    update(FRESH ETAG "|Age: 50|Cache-Tag: a", "", "304|Age: 5");
    assert_int_equal(updated.meta.expires_ms, NOON_MS + 655000);
    assert_string_equal(lines_of(updated.content.tags), "a");
}

// RFC 9111 sections 3.4, 4.3.4 and 4.3.5.
static void updates_must_be_about_the_stored_response(void **state)
{
#define PART  "206|Content-Range: bytes 10-19/20"
#define OTHER "|Last-Modified: " AT("11:30:00")
    static const char *const rows[][4] = {
        {FRESH ETAG, "", "304" ETAG OTHER, ""},
        {FRESH ETAG, "", "304|ETag: \"w\"", "validator-mismatch"},
        {FRESH MODIFIED, "", "304" MODIFIED, ""},
        {FRESH MODIFIED, "", "304" OTHER, "validator-mismatch"},
        {FRESH, "", "304", "validator-mismatch"},
        {FRESH ETAG, "HEAD /", "Content-Length: 20" ETAG, ""},
        {FRESH ETAG, "HEAD /", "Content-Length: 21" ETAG, "validator-mismatch"},
        {FRESH ETAG, "HEAD /", "Content-Length: 20|ETag: \"w\"", "validator-mismatch"},
        {FRESH MODIFIED, "HEAD /", "Content-Length: 20" OTHER, "validator-mismatch"},
        {"404|" FRESH, "HEAD /", "Content-Length: 20", "validator-mismatch"},
        {FRESH ETAG, "", PART "|ETag: \"w\"", "validator-mismatch"},
        {FRESH ETAG MODIFIED, "", PART MODIFIED, "validator-mismatch"},
        {FRESH ETAG, "", "206|Content-Range: bytes 10-19/21" ETAG, "validator-mismatch"},
        {FRESH ETAG, "", PART ETAG "|Content-Encoding: gzip", "validator-mismatch"},
        {FRESH "|ETag: W/\"v\"", "", PART "|ETag: W/\"v\"", "validator-mismatch"},
        {FRESH, "", PART, "validator-mismatch"},
        {FRESH "|Last-Modified: " AT("12:00:00"), "", PART "|Last-Modified: " AT("12:00:00"),
         "validator-mismatch"},
        {FRESH MODIFIED, "", PART MODIFIED, ""},
        {FRESH ETAG HTML, "", PART ETAG, ""},
    };
    for (size_t i = 0; i < COUNT(rows); i++) {
        const char *word = cache_reason_word(update(rows[i][0], rows[i][1], rows[i][2]));
        if (strcmp(word, rows[i][3]) != 0)
            fail_msg("%s, then %s: \"%s\"", rows[i][0], rows[i][2], word);
    }
    assert_true(updated.fill.partial && updated.fill.first == 10 && updated.fill.size == 10);
    assert_string_equal(lines_of(updated.content.head),
                        "HTTP/1.1 200 OK|" FRESH ETAG HTML LATER "|");
}

static void a_personal_304_is_for_its_client_only(void **state)
{
    assert_int_equal(update(FRESH ETAG, "", "304|" CC "private"), CACHE_REASON_PRIVATE);
    assert_int_equal(update(FRESH ETAG, "Authorization: a", "304"), CACHE_REASON_AUTHORIZATION);
    assert_int_equal(update(FRESH ETAG, "", "304|Set-Cookie: a=b"), CACHE_REASON_SET_COOKIE);
    assert_string_equal(lines_of(updated.personal), "Set-Cookie: a=b|");
    assert_string_equal(lines_of(updated.content.head), "HTTP/1.1 200 OK|" FRESH ETAG LATER "|");
}

// RFC 9111 section 4.3.2, RFC 9110 sections 13.1 and 13.2.
static void conditions_are_answered_from_the_cache(void **state)
{
    static const struct {
        const char *stored, *request;
        struct cache_reply reply;
    } rows[] = {
        {FRESH ETAG, "", {200, 0, 10}},
        {FRESH ETAG, "If-None-Match: \"a\", W/\"v\"", {304}},
        {FRESH, "HEAD /|If-None-Match: *", {304}},
        {FRESH ETAG MODIFIED,
         "If-None-Match: \"a\"|If-Modified-Since: " AT("11:00:00"),
         {200, 0, 10}},
        {FRESH MODIFIED, "If-Modified-Since: " AT("11:00:00"), {304}},
        {FRESH MODIFIED, "If-Modified-Since: " AT("10:59:59"), {200, 0, 10}},
        {FRESH MODIFIED, "If-Modified-Since: yesterday", {200, 0, 10}},
        {FRESH, "If-Modified-Since: " AT("12:00:00"), {304}},
        {FRESH, "If-Modified-Since: " AT("11:59:59"), {200, 0, 10}},
        {"404|" FRESH ETAG, "If-None-Match: \"v\"|Range: bytes=0-1", {404, 0, 10}},
        {FRESH ETAG, "If-None-Match: \"v\"|Range: bytes=0-1", {304}},
        {FRESH, "Range: bytes=2-4", {206, 2, 5}},
        {FRESH, "Range: bytes=10-", {416}},
        {FRESH, "HEAD /|Range: bytes=2-4", {200, 0, 10}},
        {FRESH ETAG, "Range: bytes=-3|If-Range: \"v\"", {206, 7, 10}},
        {FRESH ETAG, "Range: bytes=-3|If-Range: \"w\"", {200, 0, 10}},
        {FRESH "|ETag: W/\"v\"", "Range: bytes=-3|If-Range: W/\"v\"", {200, 0, 10}},
        {FRESH MODIFIED, "Range: bytes=-3|If-Range: " AT("11:00:00"), {206, 7, 10}},
        {FRESH MODIFIED, "Range: bytes=-3|If-Range: " AT("11:00:01"), {200, 0, 10}},
        {FRESH, "Range: bytes=-3|If-Range: " AT("12:00:00"), {200, 0, 10}},
    };
    struct cache_reply reply;
    for (size_t i = 0; i < COUNT(rows); i++) {
        assert_int_equal(store(NULL, "", rows[i].stored), CACHE_REASON_NONE);
        cache_reply_plan(request_of(rows[i].request), scene.stored, 10, &reply);
        expect_number(rows[i].request, reply.status, rows[i].reply.status);
        expect_number(rows[i].request, reply.first, rows[i].reply.first);
        expect_number(rows[i].request, reply.end, rows[i].reply.end);
    }
    cache_reply_plan(request_of("Range: bytes=0-1"), scene.stored, CACHE_SIZE_UNKNOWN, &reply);
    assert_int_equal(reply.status, 200);
}

// RFC 9110 sections 15.3.7, 15.4.5 and 15.5.17.
static void heads_of_replies(void **state)
{
    static const struct {
        struct cache_reply reply;
        const char *head;
    } rows[] = {
        {{304}, "HTTP/1.1 304 Not Modified|" FRESH ETAG "|Content-Location: /a" DATED "|"},
        {{206, 2, 5},
         "HTTP/1.1 206 Partial Content|" FRESH ETAG HTML "|Content-Location: /a" DATED
         "Content-Range: bytes 2-4/10||"},
        {{416}, "HTTP/1.1 416 Range Not Satisfiable" ETAG DATED "Content-Range: bytes */10||"},
    };
    uint8_t head[512];
    store(NULL, "", FRESH ETAG HTML "|Content-Location: /a|Content-MD5: a|Content-Range: a");
    for (size_t i = 0; i < COUNT(rows); i++) {
        size_t size =
            cache_reply_write_head(&rows[i].reply, scene.stored.head, 10, head, sizeof(head));
        assert_string_equal(lines_of(span_of(head, size)), rows[i].head);
        assert_int_equal(
            cache_reply_write_head(&rows[i].reply, scene.stored.head, 10, head, size - 1), 0);
    }
}

// RFC 9211 section 2.
static void cache_status(void **state)
{
    static const struct {
        struct cache_status status;
        const char *text;
    } rows[] = {
        {{.has_ttl = true, .ttl_s = 57}, "weir; hit; ttl=57"},
        {{.has_ttl = true, .ttl_s = -3}, "weir; hit; ttl=-3"},
        {{CACHE_FWD_URI_MISS, .stored = true, .collapsed = true},
         "weir; fwd=uri-miss; stored; collapsed"},
        {{CACHE_FWD_STALE, .fwd_status = 304}, "weir; fwd=stale; fwd-status=304"},
        {{CACHE_FWD_MISS, CACHE_REASON_PRIVATE}, "weir; fwd=miss; detail=private"},
    };
    char text[CACHE_STATUS_SIZE_MAX];
    for (size_t i = 0; i < COUNT(rows); i++)
        assert_string_equal(lines_of(span_of(text, cache_status_write(&rows[i].status, text))),
                            rows[i].text);
    for (enum cache_reason reason = 1; reason < CACHE_REASONS; reason++) {
        const struct cache_status longest = {
            CACHE_FWD_VARY_MISS, reason, 599, true, true, true, INT64_MIN};
        const char *word = cache_reason_word(reason);
        assert_int_equal(strspn(word, "abcdefghijklmnopqrstuvwxyz-"), strlen(word));
        assert_non_null(strstr(lines_of(span_of(text, cache_status_write(&longest, text))), word));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_304_replaces_the_fields_that_it_has),
        cmocka_unit_test(updates_must_be_about_the_stored_response),
        cmocka_unit_test(a_personal_304_is_for_its_client_only),
        cmocka_unit_test(conditions_are_answered_from_the_cache),
        cmocka_unit_test(heads_of_replies),
        cmocka_unit_test(cache_status),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
