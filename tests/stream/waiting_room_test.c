// The waiting room on the wire. Its rate is one visitor a day, so that time decides nothing.
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/os/clock.h"
#include "dataplane/stream/filter/waiting_room/ticket.h"
#include "tests/stream/call.h"

#define CONFIG(room, routes)                                                 \
    RIG_HEAD "cache: {memory: 16MiB}\n"                                      \
             "backends: [{name: app, servers: [{name: a, address: %/a}]}]\n" \
             "waiting-rooms: [{name: sale, " room "}]\n"                     \
             "listeners: [{name: web, address: %/web}]\nroutes: [" routes "]\n"

#define SLOW       "rate: 1/d, max-wait: 7d"
#define SHOP(more) "{name: shop, waiting-room: sale, respond: {status: 200}" more "}"
#define OPEN       "{name: open, respond: {status: 200}}"
#define OLD_KEY    "old:0123456789abcdef\n"
#define NEW_KEY    "new:fedcba9876543210\n"
#define BROWSER    "Accept: text/html,*/*\r\n"
#define NO_STORE   "\r\nCache-Control: no-store\r\n"
#define PUBLIC     ", response-headers: [{name: Cache-Control, value: public}]"

struct response {
    char text[4096];
    char cookie[300]; // the request header that returns its cookie, or empty
};

#define assert_has(response, part)                                    \
    do {                                                              \
        if (!strstr((response).text, part))                           \
            fail_msg("expected `%s` in:\n%s", part, (response).text); \
    } while (0)

static int send_request(const struct stream_rig *rig, const char *path, const char *fields)
{
    return rig_requestf(rig, REQUEST("GET", "%s", "Connection: close\r\n%s"), path, fields);
}

static struct response read_response(int client)
{
    struct response response = {.text = ""};
    size_t size = 0;
    for (ssize_t count = 1; count > 0; size += (size_t)count) {
        assert_true(rig_is_readable(client, RIG_PATIENCE_MS));
        count = recv(client, response.text + size, sizeof(response.text) - 1 - size, 0);
        assert_true(count >= 0);
    }
    close(client);
    const char *cookie = strstr(response.text, "Set-Cookie: ");
    if (cookie)
        snprintf(response.cookie, sizeof(response.cookie), "%.*s\r\n",
                 (int)strcspn(cookie + 4, ";"), cookie + 4);
    return response;
}

static struct response expect_at(const struct stream_rig *rig, const char *path, const char *fields,
                                 const char *part)
{
    struct response response = read_response(send_request(rig, path, fields));
    assert_has(response, part);
    return response;
}

static struct response expect(const struct stream_rig *rig, const char *fields, const char *part)
{
    return expect_at(rig, "/", fields, part);
}

// Returns the Cookie header that another node with OLD_KEY would have issued.
static const char *issue(const char *room, uint64_t queue_id, int64_t turn_in_s)
{
    static char header[300];
    struct ticket ticket = {
        queue_id, {1, clock_realtime_ns() + ((uint64_t)turn_in_s * NANOSECONDS_PER_SECOND)}};
    const struct ticket_signer signer = {.room = span_of_string(room),
                                         .secret = span_of_string("0123456789abcdef")};
    uint8_t value[TICKET_SIZE_MAX];
    struct byte_writer out = {.data = value, .capacity = sizeof(value)};
    ticket_write(&signer, &ticket, &out);
    snprintf(header, sizeof(header), "Cookie: a=b; weir-room-sale=%.*sold\r\n", (int)out.size,
             value);
    return header;
}

static void visitors_wait_in_order(void **state)
{
    struct stream_rig rig;
    rig_open_as(&rig, CONFIG(SLOW, SHOP("")));
    struct response first = expect(&rig, "", " 200 ");
    assert_has(first, "; Max-Age=600; Path=/; HttpOnly; SameSite=Lax\r\n");
    assert_has(first, NO_STORE);
    struct response second = expect(&rig, "", "{\"position\": 1, \"wait_seconds\": 86");
    assert_has(second, " 429 ");
    assert_has(second, "\r\nRetry-After: 20\r\n");
    assert_has(second, "\r\nContent-Type: application/json\r\n");
    assert_has(second, NO_STORE);
    struct response third = expect(&rig, BROWSER, "\"position\">2<");
    assert_has(third, "\r\nRefresh: 20\r\n");
    assert_has(third, "\r\nContent-Type: text/html");
    assert_has(expect(&rig, third.cookie, "\"position\": 2,"), NO_STORE);
    expect(&rig, second.cookie, "\"position\": 1,");
    struct response again = expect(&rig, first.cookie, " 200 ");
    assert_string_equal(again.cookie, ""); // the admission is not extended
    assert_null(strstr(again.text, NO_STORE));
    rig_close(&rig);
}

static void a_reload_keeps_places_and_changes_the_rate(void **state)
{
    struct stream_rig rig;
    rig_open_as(&rig, CONFIG(SLOW, SHOP("")));
    expect(&rig, "", " 200 ");
    struct response waiting = expect(&rig, "", " 429 ");
    rig_refuse_change(&rig, CONFIG("rate: 1M/s, page: %/missing", SHOP("")));
    rig_write_file(&rig, "page", "<p>number {{position}} in {{wait}}");
    rig_change_to(&rig, CONFIG("rate: 1/10h, max-wait: 7d, page: %/page", SHOP("")));
    assert_string_not_equal(expect(&rig, waiting.cookie, "\"position\": 1,").cookie, "");
    expect(&rig, BROWSER, "\r\n\r\n<p>number 2 in 20 hours");
    rig_change_to(&rig, CONFIG("rate: 1M/s", SHOP("")));
    rig_outlast_ms(&rig, 1);
    struct response admitted = expect(&rig, waiting.cookie, " 200 ");
    rig_change_to(&rig, CONFIG(SLOW, SHOP("")));
    expect(&rig, "", " 200 ");
    expect(&rig, "", " 429 ");
    expect(&rig, admitted.cookie, " 200 ");
    rig_close(&rig);
}

static void only_a_valid_cookie_counts(void **state)
{
    struct stream_rig rig;
    rig_open_as(&rig, CONFIG(SLOW, SHOP("")));
    rig_write_file(&rig, "keys", "# none\n");
    rig_refuse_change(&rig, CONFIG(SLOW ", key-file: %/keys", SHOP("")));
    rig_write_file(&rig, "keys", OLD_KEY NEW_KEY);
    rig_change_to(&rig, CONFIG(SLOW ", key-file: %/keys", SHOP("")));
    struct response first = expect(&rig, "", "new; Max-Age=");
    expect(&rig, issue("sale", TICKET_ADMITTED, -60), " 200 ");
    expect(&rig, issue("sale", 3, -60), " 200 ");
    assert_string_equal(expect(&rig, issue("sale", 3, 3600), " 429 ").cookie, "");
    expect(&rig, issue("sale", TICKET_ADMITTED, -601), "\"position\": 1,");
    expect(&rig, issue("sale", 3, -601), "\"position\": 2,");
    expect(&rig, issue("other", TICKET_ADMITTED, 0), "\"position\": 3,");
    expect(&rig, "Cookie: weir-room-sale=1\r\n", "\"position\": 4,");
    rig_write_file(&rig, "keys", NEW_KEY);
    rig_change_to(&rig, CONFIG(SLOW ", key-file: %/keys", SHOP("")));
    expect(&rig, issue("sale", TICKET_ADMITTED, 0), "\"position\": 5,");
    expect(&rig, first.cookie, " 200 ");
    rig_close(&rig);
}

static void a_full_room_gives_no_place(void **state)
{
    struct stream_rig rig;
    rig_open_as(&rig, CONFIG("rate: 1/d, burst: 2", SHOP("")));
    expect(&rig, "", " 200 ");
    expect(&rig, "", " 200 ");
    struct response refused = expect(&rig, "", " 503 ");
    assert_has(refused, "\r\nRetry-After: 20\r\n");
    assert_has(refused, NO_STORE);
    assert_string_equal(refused.cookie, "");
    rig_close(&rig);
}

static void an_error_page_is_no_way_into_a_full_room(void **state)
{
    struct stream_rig rig;
    rig_open_as(&rig,
                CONFIG("rate: 1/d",
                       "{name: shop, waiting-room: sale, respond: {status: 200, body: inside},"
                       " error-pages: [{status: 503, reroute: /page}]}"));
    expect(&rig, "", "inside");
    assert_null(strstr(expect(&rig, "", " 503 ").text, "inside"));
    rig_close(&rig);
}

static void the_cache_neither_bypasses_the_room_nor_keeps_its_cookie(void **state)
{
    struct stream_rig rig;
    rig_open_as(&rig, CONFIG(SLOW ", burst: 2",
                             "{name: shop, waiting-room: sale, backend: app, cache: on}"));
    int client = send_request(&rig, "/", ""), server = rig_accept(&rig, NULL);
    call_receive(server);
    rig_say(server, RESPONSE("200 OK", "Cache-Control: public, max-age=3600\r\n"
                                       "CDN-Cache-Control: max-age=3600\r\n"));
    struct response first = read_response(client), second = expect(&rig, "", " 200 ");
    assert_has(first, NO_STORE);
    assert_has(second, NO_STORE);
    assert_null(strstr(second.text, "max-age"));
    assert_string_not_equal(first.cookie, second.cookie);
    assert_string_equal(expect(&rig, first.cookie, "public, max-age=3600").cookie, "");
    expect(&rig, "", " 429 ");
    assert_true(rig_is_silent(server));
    close(server);
    rig_close(&rig);
}

static void a_rerouted_request_takes_one_place_and_stays_private(void **state)
{
    struct stream_rig rig;
    rig_open_as(&rig, CONFIG(SLOW, "{name: a, paths: /a, waiting-room: sale, reroute: {path: /b}},"
                                   "{name: b, paths: /b, waiting-room: sale, reroute: {path: /c}},"
                                   "{name: c, paths: /c, respond: {status: 200}" PUBLIC
                                   "}," SHOP(PUBLIC)));
    struct response first = expect_at(&rig, "/a", "", " 200 ");
    assert_has(first, NO_STORE);
    assert_null(strstr(first.text, "public"));
    expect_at(&rig, "/a", first.cookie, "Cache-Control: public");
    assert_null(strstr(expect(&rig, "", "\"position\": 1,").text, "public"));
    rig_close(&rig);
}

static void another_spelling_of_the_path_waits_too(void **state)
{
    struct stream_rig rig;
    rig_open_as(&rig, CONFIG(SLOW, SHOP(", paths: /shop") "," OPEN));
    assert_string_equal(expect(&rig, "", " 200 ").cookie, "");
    expect_at(&rig, "/shop", "", " 200 ");
    expect_at(&rig, "/SHOP", "", " 429 ");
    rig_close(&rig);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(visitors_wait_in_order),
        cmocka_unit_test(a_reload_keeps_places_and_changes_the_rate),
        cmocka_unit_test(only_a_valid_cookie_counts),
        cmocka_unit_test(a_full_room_gives_no_place),
        cmocka_unit_test(an_error_page_is_no_way_into_a_full_room),
        cmocka_unit_test(the_cache_neither_bypasses_the_room_nor_keeps_its_cookie),
        cmocka_unit_test(a_rerouted_request_takes_one_place_and_stays_private),
        cmocka_unit_test(another_spelling_of_the_path_waits_too),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
