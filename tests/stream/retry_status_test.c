// `retry.statuses` through a worker.
#include <stdio.h>
#include <unistd.h>

#include "tests/stream/content.h"
#include "tests/test.h"

static void the_client_gets_the_last_response(void **state)
{
    static const struct {
        const char *method;
        int attempts;
        int statuses[RIG_SERVERS]; // 0: the second server gets no request
    } rows[] = {
        {"PUT", 3, {503, 200}}, {"PUT", 3, {404, 200}}, {"PUT", 3, {503, 502}},
        {"PUT", 3, {404, 404}}, {"PUT", 3, {500}},      {"POST", 3, {503}},
        {"PUT", 1, {503}},
    };
    for (size_t i = 0; i < COUNT_OF(rows); i++) {
        char text[256];
        snprintf(text, sizeof(text), "retry: {statuses: [404, 502-504], attempts: %d},",
                 rows[i].attempts);
        rig_change(&rig, NULL, text);
        int client = rig_request(&rig, rows[i].method);
        rig_say(client, " / HTTP/1.1\r\nHost: h\r\nContent-Length: 2\r\n\r\nup");
        uint32_t servers[RIG_SERVERS] = {0, RIG_SERVERS};
        int last = 0;
        for (int j = 0; j < RIG_SERVERS && rows[i].statuses[j]; j++) {
            int server = rig_accept(&rig, &servers[j]);
            content_read(server);
            assert_string_equal(received.body, "up");
            last = rows[i].statuses[j];
            snprintf(text, sizeof(text),
                     "HTTP/1.1 %d X\r\nConnection: close\r\nContent-Length: 3\r\n\r\nown", last);
            rig_say(server, text);
            close(server);
        }
        assert_int_not_equal(servers[0], servers[1]);
        assert_int_equal(content_read(client), last);
        assert_string_equal(received.body, "own");
        close(client);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {CONTENT_TEST(the_client_gets_the_last_response)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
