// Large bodies in slices, on one worker and on two.
#include "tests/test.h"

#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>

#include "dataplane/cache/slices.h"
#include "tests/stream/cache_body.h"

#define S      CACHE_SLICE_SIZE
#define SIZE   (40 * S)
#define FRESH  "Cache-Control: max-age=600\nETag: \"1\""
#define WHOLE  "\nContent-Length: 10485760"
#define RANGES "\nAccept-Ranges: bytes"
#define HIT    "Cache-Status: weir; hit*"

// NOLINTBEGIN(bugprone-suspicious-missing-comma): steps are joined from macros

static uint32_t workers;

static int open_weir(void **state)
{
    static const struct cache_trace trace = {.cache = "{memory: 16MiB}",
                                             .route = "cache: {wait-timeout: 1h}"};
    trace_open(&trace, workers);
    return 0;
}

static int close_weir(void **state)
{
    trace_close();
    return 0;
}

__attribute__((format(printf, 1, 2))) static void step(const char *format, ...)
{
    static char text[512];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(text, sizeof(text), format, arguments);
    va_end(arguments);
    trace_play(text);
}

// A client sends this request, or an origin receives it.
static void get(char name, uint64_t first, uint64_t end, const char *lines)
{
    step("%c%c GET /a\nRange: bytes=%" PRIu64 "-%" PRIu64 "%s", name, name <= '9' ? '>' : '<',
         first, end - 1, lines);
}

static void begin_range(char origin, uint64_t first, uint64_t end, const char *lines)
{
    step("%c( 206\n%s\nContent-Range: bytes %" PRIu64 "-%" PRIu64 "/%" PRIu64
         "\nContent-Length: %" PRIu64,
         origin, lines, first, end - 1, SIZE, end - first);
}

static void respond(char origin, uint64_t first, uint64_t end, const char *lines)
{
    begin_range(origin, first, end, lines);
    send_range(trace_socket(origin), first, end);
}

static void serve_slices(uint64_t first, uint64_t end)
{
    get('f', first, end, "\nIf-Range: \"1\"");
    respond('f', first, end, FRESH);
}

static void receive(char client, uint64_t first, uint64_t end, const char *lines)
{
    step("%c( 20[06]\n%s", client, lines);
    assert_int_equal(read_bytes(client, first, end), end);
}

static void store(uint64_t first, uint64_t end, const char *lines)
{
    get('1', first, end, "");
    get('a', first, end, "");
    respond('a', first, end, lines);
    receive('1', first, end, "Cache-Status: *stored*");
}

static void store_more(uint64_t first, uint64_t end)
{
    get('1', first, end, "");
    serve_slices(first, end);
    receive('1', first, end, "Cache-Status: *stored*");
}

static void hit(uint64_t first, uint64_t end)
{
    get('4', first, end, "");
    receive('4', first, end, HIT);
}

static void one_request_fetches_all_missing_slices(void **state)
{
    store(2 * S, 3 * S, FRESH);
    get('2', S + 5, (3 * S) + 7, "");
    serve_slices(S, 4 * S);
    receive('2', S + 5, (3 * S) + 7, "Cache-Status: *fwd=partial*");
    hit(S, 4 * S);
    PLAY("3> HEAD /a", "3< 200\n" HIT WHOLE, "3> GET /a\nCache-Control: only-if-cached", "3< 504");
}

// Sends a response that Weir reads only as fast as the client does.
static void relay(char client, uint64_t first, uint64_t end, uint64_t sent_first, uint64_t sent_end)
{
    struct sender sender;
    start_sending(&sender, 'a', sent_first, sent_end);
    receive(client, first, end, "");
    pthread_join(sender.thread, NULL);
}

static void a_first_range_is_passed_on_and_its_whole_slices_are_stored(void **state)
{
    get('1', 5, (3 * S) + 7, "");
    get('a', 5, (3 * S) + 7, "");
    begin_range('a', 5, (3 * S) + 7, FRESH);
    relay('1', 5, (3 * S) + 7, 5, (3 * S) + 7);
    hit(S, 3 * S);
    get('2', 0, 2, "");
    serve_slices(0, S);
    receive('2', 0, 2, "Content-Range: bytes 0-1/10485760");
    hit(0, 3 * S);
}

static void a_rounded_range_is_used(void **state)
{
    store(0, S, FRESH);
    store_more(3 * S, 4 * S);
    get('2', 0, 4 * S, "");
    get('a', S, 3 * S, "");
    begin_range('a', S - 100, (3 * S) + 100, FRESH);
    relay('2', 0, 4 * S, S - 100, (3 * S) + 100);
    hit(0, 4 * S);
}

static void shortened_ranges_are_continued(void **state)
{
    store(0, S, FRESH);
    get('2', S, S + 300, "");
    get('a', S, 2 * S, "");
    respond('a', S, S + 100, FRESH);
    for (uint64_t at = S + 100; at < S + 300; at += 100) {
        get('a', at, S + 300, "\nIf-Range: \"1\"");
        respond('a', at, at + 100, FRESH);
    }
    receive('2', S, S + 300, "");
}

static void missing_slices_are_requested_without_compression(void **state)
{
    store(0, S, FRESH);
    get('2', 0, 2 * S, "\nAccept-Encoding: gzip");
    get('a', S, 2 * S, "\nAccept-Encoding: identity");
    respond('a', S, 2 * S, FRESH);
    receive('2', 0, 2 * S, "");
}

static void the_request_for_missing_slices_validates_a_stale_body(void **state)
{
    store(0, S, "Cache-Control: no-cache\nETag: \"1\"");
    get('2', 0, 2 * S, "");
    serve_slices(S, 2 * S);
    receive('2', 0, 2 * S, "");
}

static void clients_at_different_offsets_share_the_head_and_the_slices(void **state)
{
    get('1', 0, S, "");
    get('a', 0, S, "");
    get('2', (9 * S) + 1, 10 * S, "");
    get('3', (9 * S) + 2, 10 * S, "");
    PLAY("waiting 2");
    respond('a', 0, S, FRESH);
    serve_slices(9 * S, 10 * S);
    receive('1', 0, S, "");
    receive('2', (9 * S) + 1, 10 * S, "");
    receive('3', (9 * S) + 2, 10 * S, "");
}

static void begin_fetch(char origin, uint64_t first, uint64_t end)
{
    get(origin, first, end, "");
    begin_range(origin, first, end, FRESH);
}

static void a_fetch_leaves_out_what_running_ones_bring(void **state)
{
    store(0, S, FRESH);
    get('1', 4 * S, 6 * S, "");
    get('b', 4 * S, 6 * S, "");
    get('2', 2 * S, 6 * S, ""); // it waits to see what the first one gets
    PLAY("waiting 1");
    begin_range('b', 4 * S, 6 * S, FRESH);
    begin_fetch('c', 2 * S, 4 * S);
    PLAY("1( 206", "2( 206");
    get('3', 3 * S, 8 * S, "");
    begin_fetch('d', 6 * S, 8 * S);
    PLAY("3( 206");
    get('4', 0, 7 * S, "");
    serve_slices(S, 2 * S);
    send_range(trace_socket('d'), 6 * S, 8 * S);
    send_range(trace_socket('b'), 4 * S, 6 * S);
    send_range(trace_socket('c'), 2 * S, 4 * S);
    assert_int_equal(read_bytes('3', 3 * S, 8 * S), 8 * S);
    assert_int_equal(read_bytes('2', 2 * S, 6 * S), 6 * S);
    assert_int_equal(read_bytes('1', 4 * S, 6 * S), 6 * S);
    receive('4', 0, 7 * S, "");
}

// Both responses are long, so they advance only with their readers.
static void a_fetch_for_the_end_of_a_reply_outlives_its_own_client(void **state)
{
    struct sender start, end;
    store(0, S, FRESH);
    get('1', 20 * S, 38 * S, "");
    begin_fetch('b', 20 * S, 38 * S);
    PLAY("1( 206");
    get('2', 16 * S, 38 * S, "");
    begin_fetch('c', 16 * S, 20 * S);
    PLAY("2( 206", "1.");
    start_sending(&end, 'b', 20 * S, 38 * S);
    start_sending(&start, 'c', 16 * S, 20 * S);
    assert_int_equal(read_bytes('2', 16 * S, 38 * S), 38 * S);
    pthread_join(start.thread, NULL);
    pthread_join(end.thread, NULL);
}

static void a_reply_is_continued_if_the_fetch_of_its_end_breaks(void **state)
{
    store(0, S, FRESH);
    get('1', 2 * S, 3 * S, "");
    begin_fetch('b', 2 * S, 3 * S);
    PLAY("1( 206");
    get('2', S, 3 * S, "");
    begin_fetch('c', S, 2 * S);
    PLAY("2( 206", "b.");
    get('d', 2 * S, 3 * S, ""); // for the first client
    send_range(trace_socket('c'), S, 2 * S);
    const uint64_t at = read_bytes('2', S, 2 * S); // the next fetch can overtake the last bytes
    begin_fetch('e', 2 * S, 3 * S);
    struct sender sender;
    start_sending(&sender, 'e', 2 * S, 3 * S);
    assert_int_equal(read_bytes('2', at, 3 * S), 3 * S);
    pthread_join(sender.thread, NULL);
}

static void a_seek_does_not_wait_and_a_long_response_ends_with_its_client(void **state)
{
    PLAY("1> GET /a", "a< GET /a\n!Range*", "a( 200\n" FRESH WHOLE RANGES, "1( 200");
    get('2', SIZE - 9, SIZE, "");
    serve_slices(SIZE - S, SIZE);
    receive('2', SIZE - 9, SIZE, "");
    PLAY("1.");
    send_range(trace_socket('a'), 0, SIZE);
    PLAY("a!");
    hit(SIZE - S, SIZE);
    PLAY("3> GET /a\nCache-Control: only-if-cached", "3< 504");
}

static void one_revalidation_refreshes_all_slices(void **state)
{
    store(0, 3 * S, "Cache-Control: max-age=60\nAge: 70\nETag: \"1\"");
    get('2', 0, 9, "");
    PLAY("a< GET /a\nIf-None-Match: \"1\"", "a> 304\n" FRESH);
    receive('2', 0, 9, "Cache-Status: *fwd-status=304*");
    hit(0, 3 * S);
}

static void a_change_is_noticed_before_the_reply_begins(void **state)
{
    store(0, S, FRESH);
    PLAY("2> GET /a", "a< GET /a\nRange: bytes=262144-*",
         "a> 200\nCache-Control: max-age=600\nETag: \"2\"\n\nnew", "2< 200\n\nnew",
         "hit /a\n\nnew");
}

static void a_range_of_another_version_is_used_if_it_is_enough(void **state)
{
    static const char two[] = "Cache-Control: max-age=600\nETag: \"2\"\nContent-Type: a/b";
    store(0, S, FRESH);
    get('2', S, S + 9, "");
    get('a', S, 2 * S, "");
    respond('a', S, 2 * S, two);
    receive('2', S, S + 9, "ETag: \"2\"");
    hit(S, 2 * S);
    get('3', S, 3 * S, "");
    get('a', 2 * S, 3 * S, "");
    begin_range('a', 2 * S, 3 * S, FRESH "\nContent-Type: a/b");
    serve_slices(S, 2 * S);
    send_range(trace_socket('a'), 2 * S, 3 * S);
    receive('3', S, 3 * S, "ETag: \"1\"");
}

// The server ignores If-Range.
static void a_change_after_a_broken_fetch_cuts_the_reply_off(void **state)
{
    get('2', 0, 2 * S, "");
    get('a', 0, 2 * S, "");
    begin_range('a', 0, 2 * S, FRESH);
    send_range(trace_socket('a'), 0, S);
    receive('2', 0, S, "");
    PLAY("a.");
    get('b', S, 2 * S, "");
    respond('b', S, 2 * S, "Cache-Control: max-age=600\nETag: \"2\"");
    assert_int_equal(read_bytes('2', S, 2 * S), S);
}

static void a_broken_fetch_is_continued(void **state)
{
    get('1', 0, 2 * S, "");
    get('a', 0, 2 * S, "");
    begin_range('a', 0, 2 * S, FRESH);
    send_range(trace_socket('a'), 0, S + 100);
    receive('1', 0, S + 100, "");
    PLAY("a.");
    get('f', S + 100, 2 * S, "\nIf-Range: \"1\"");
    begin_range('f', S + 100, 2 * S, FRESH);
    struct sender sender; // Weir reads this response only as fast as the client does
    start_sending(&sender, 'f', S + 100, 2 * S);
    assert_int_equal(read_bytes('1', S + 100, 2 * S), 2 * S);
    pthread_join(sender.thread, NULL);
}

static void slices_for_one_user_are_not_stored(void **state)
{
    store(0, S, FRESH);
    get('2', S, S + 9, "\nCookie: id=1");
    serve_slices(S, 2 * S);
    receive('2', S, S + 9, "Cache-Status: *detail=cookie");
    get('3', S, S + 9, "\nCache-Control: only-if-cached");
    PLAY("3< 504");
    hit(0, S);
}

static void a_server_without_ranges_gets_one_fetch(void **state)
{
    struct sender sender;
    get('1', 5, 9, "");
    PLAY("a< GET /a", "a( 200\n" FRESH WHOLE, "1( 206");
    get('2', 30 * S, 31 * S, "");
    start_sending(&sender, 'a', 0, SIZE);
    receive('2', 30 * S, 31 * S, "");
    assert_int_equal(read_bytes('1', 5, 9), 9);
    pthread_join(sender.thread, NULL); // the fetch finishes without a reader
    hit(0, SIZE);
}

static void a_whole_response_to_a_range_of_slices_is_used(void **state)
{
    struct sender sender;
    store(S, 2 * S, FRESH);
    get('2', 20 * S, 21 * S, "");
    PLAY("a< GET /a", "a( 200\n" FRESH WHOLE);
    start_sending(&sender, 'a', 0, SIZE);
    receive('2', 20 * S, 21 * S, "");
    pthread_join(sender.thread, NULL);
    hit(0, SIZE);
}

static void download(const char *response, uint64_t size)
{
    struct sender sender;
    PLAY("1+ GET /a HTTP/1.0\r\nHost: h\r\n\r\n", "a< GET /a\n!Range*", response);
    start_sending(&sender, 'a', 0, size);
    receive('1', 0, size, "");
    pthread_join(sender.thread, NULL);
    PLAY("1!");
}

static void purge_all(void)
{
    cache_purge(streams_cache(rig.streams), &(struct cache_purge){.kind = CACHE_PURGE_ALL});
}

static void await_empty_store(void)
{
    struct cache_store_stats stats = {.objects = 1};
    for (int i = 0; stats.objects + stats.pinned_bytes > 0; i++, usleep(1000)) {
        assert_true(i < 20000);
        cache_store_sweep(streams_cache(rig.streams));
        cache_store_stats(streams_cache(rig.streams), &stats);
    }
}

static void an_idle_worker_frees_a_purged_hot_object(void **unused)
{
    PLAY("1> GET /a", "a< GET /a", "a> 200\nCache-Control: max-age=600\n\nhot", "1< 200");
    for (int i = 0; i < 40; i++)
        PLAY("1> GET /a", "1< 200\n\nhot");
    purge_all();
    await_empty_store();
}

// Half the memory is the limit for a whole body. The head takes the first 2 MiB.
static void a_body_of_unknown_size_continues_in_slices(void **state)
{
    static const uint64_t sizes[] = {2 * MIB, (2 * MIB) + 1, SIZE};
    for (size_t i = 0; i < COUNT_OF(sizes); i++) {
        download("a( 200\nCache-Control: max-age=600", sizes[i]);
        hit(1, sizes[i]);
        purge_all();
        await_empty_store();
    }
}

static void a_purge_lets_a_download_finish_and_then_frees_its_slices(void **state)
{
    download("a( 200\n" FRESH WHOLE RANGES, SIZE);
    PLAY("2> GET /a", "2( 200\n" HIT);
    purge_all();
    while (cache_store_sweep(streams_cache(rig.streams)))
        ;
    PLAY("3> GET /a\nCache-Control: only-if-cached", "3< 504");
    assert_int_equal(read_bytes('2', 0, SIZE), SIZE);
    await_empty_store();
}

static void a_body_without_a_validator_is_a_miss_once_a_slice_is_evicted(void **state)
{
    download("a( 200\nCache-Control: max-age=600\nContent-Length: 20971520", 2 * SIZE);
    PLAY("2> GET /a", "a< GET /a\n!Range*", "a> 200\n\nnew", "2< 200\n\nnew");
}

static void fill_cache(void)
{
    for (int i = 0; i < 32; i++) {
        step("2> GET /%d", i);
        PLAY("a< GET /*", "a( 200\n" FRESH "\nContent-Length: 524288");
        send_range(trace_socket('a'), 0, 2 * S);
        receive('2', 0, 2 * S, "");
        step("2> HEAD /%d", i);
        PLAY("2< 200\n" HIT);
    }
}

static void a_body_that_cannot_be_fetched_again_is_not_evicted_under_its_reader(void **state)
{
    download("a( 200\nCache-Control: max-age=600\nContent-Length: 7340032", 7 * MIB);
    PLAY("3> GET /a", "3( 200\n" HIT);
    fill_cache();
    assert_int_equal(read_bytes('3', 0, 7 * MIB), 7 * MIB);
}

static void a_body_without_a_validator_enters_a_full_cache_on_its_second_fetch(void **state)
{
    static const char response[] = "a( 200\nCache-Control: max-age=600";
    fill_cache();
    download(response, 5 * MIB);
    download(response, 5 * MIB);
    hit(0, 5 * MIB);
}

static void stored_slices_are_not_evicted_under_their_reader(void **state)
{
    get('1', 0, 28 * S, "");
    get('a', 0, 28 * S, "");
    begin_range('a', 0, 28 * S, FRESH);
    relay('1', 0, 28 * S, 0, 28 * S);
    get('3', 0, 28 * S, "");
    PLAY("3( 206\n" HIT);
    fill_cache();
    assert_int_equal(read_bytes('3', 0, 28 * S), 28 * S);
}

static void a_shared_response_serves_a_slow_client_and_outlives_its_own(void **state)
{
    struct sender sender;
    get('1', 0, 28 * S, "");
    get('a', 0, 28 * S, "");
    begin_range('a', 0, 28 * S, FRESH);
    get('3', 0, 28 * S, "");
    get('4', 0, 28 * S, "");
    PLAY("1( 206", "3( 206", "4( 206", "1.");
    start_sending(&sender, 'a', 0, 28 * S);
    assert_int_equal(read_bytes('4', 0, 28 * S), 28 * S);
    pthread_join(sender.thread, NULL);
    fill_cache();
    purge_all();
    assert_int_equal(read_bytes('3', 0, 28 * S), 28 * S);
}

static void each_client_has_its_own_response_for_a_body_beyond_the_memory(void **state)
{
    struct sender slow, fast;
    PLAY("1> GET /a", "a< GET /a", "a( 200\n" FRESH RANGES "\nContent-Length: 20971520", "1( 200");
    PLAY("2> GET /a", "b< GET /a",
         "b( 206\n" FRESH "\nContent-Range: bytes 0-20971519/20971520\nContent-Length: 20971520",
         "2( 200");
    start_sending(&slow, 'a', 0, 2 * SIZE);
    start_sending(&fast, 'b', 0, 2 * SIZE);
    assert_int_equal(read_bytes('2', 0, 2 * SIZE), 2 * SIZE);
    assert_int_equal(read_bytes('1', 0, 2 * SIZE), 2 * SIZE);
    pthread_join(slow.thread, NULL);
    pthread_join(fast.thread, NULL);
}

static void a_route_without_slices_sends_the_clients_ranges(void **state)
{
    store(0, S, FRESH);
    PLAY("reload cache: {slices: off}");
    store(5, 9, FRESH);
    hit(5, 9);
    store(S + 5, S + 9, FRESH);
    get('1', 5, SIZE, "");
    get('a', 5, SIZE, "\n!If-Range*"); // the whole of it is too large to be stored
    begin_range('a', 5, SIZE, FRESH);
    relay('1', 5, SIZE, 5, SIZE);
    PLAY("1.");
    purge_all();
    download("a( 200\n" FRESH RANGES "\nContent-Length: 3145728", 3 * MIB);
    hit(0, 3 * MIB);
}

// NOLINTEND(bugprone-suspicious-missing-comma)

#define TEST(name) cmocka_unit_test_setup_teardown(name, open_weir, close_weir)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(one_request_fetches_all_missing_slices),
        TEST(an_idle_worker_frees_a_purged_hot_object),
        TEST(a_first_range_is_passed_on_and_its_whole_slices_are_stored),
        TEST(a_rounded_range_is_used),
        TEST(shortened_ranges_are_continued),
        TEST(missing_slices_are_requested_without_compression),
        TEST(the_request_for_missing_slices_validates_a_stale_body),
        TEST(clients_at_different_offsets_share_the_head_and_the_slices),
        TEST(a_fetch_leaves_out_what_running_ones_bring),
        TEST(a_fetch_for_the_end_of_a_reply_outlives_its_own_client),
        TEST(a_reply_is_continued_if_the_fetch_of_its_end_breaks),
        TEST(a_seek_does_not_wait_and_a_long_response_ends_with_its_client),
        TEST(one_revalidation_refreshes_all_slices),
        TEST(a_change_is_noticed_before_the_reply_begins),
        TEST(a_change_after_a_broken_fetch_cuts_the_reply_off),
        TEST(a_range_of_another_version_is_used_if_it_is_enough),
        TEST(a_broken_fetch_is_continued),
        TEST(slices_for_one_user_are_not_stored),
        TEST(a_server_without_ranges_gets_one_fetch),
        TEST(a_whole_response_to_a_range_of_slices_is_used),
        TEST(a_body_of_unknown_size_continues_in_slices),
        TEST(a_purge_lets_a_download_finish_and_then_frees_its_slices),
        TEST(a_body_without_a_validator_is_a_miss_once_a_slice_is_evicted),
        TEST(a_body_that_cannot_be_fetched_again_is_not_evicted_under_its_reader),
        TEST(a_body_without_a_validator_enters_a_full_cache_on_its_second_fetch),
        TEST(stored_slices_are_not_evicted_under_their_reader),
        TEST(a_shared_response_serves_a_slow_client_and_outlives_its_own),
        TEST(each_client_has_its_own_response_for_a_body_beyond_the_memory),
        TEST(a_route_without_slices_sends_the_clients_ranges),
    };
    int failed = 0;
    for (workers = 1; workers <= 2; workers++)
        failed += cmocka_run_group_tests(tests, NULL, NULL);
    return failed;
}
