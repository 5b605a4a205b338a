#include "tests/unit/controlplane/cli/view_case.h"

static void shows_stream_workers_behind_the_others(void **state)
{
    static const struct view_case expected = {
        .json = "{\"workers\":[],\"stream_workers\":[{\"worker\":0,\"core\":3,\"connections\":2,"
                "\"connections_max\":9,\"accepted\":4,\"connected\":3,\"failed\":0,\"refused\":0,"
                "\"starved\":0,\"received_bytes\":2048,\"sent_bytes\":0,\"small_buffers\":1,"
                "\"large_buffers\":0,\"memory_bytes\":4096,\"memory_limit_bytes\":8192}]}",
        .out =
            "\nSTREAM-WORKER  CORE  CONNECTIONS  OF  ACCEPTED  CONNECTED  FAILED  REFUSED  "
            "STARVED  RECEIVED  SENT  SMALL-BUFFERS  LARGE-BUFFERS   MEMORY    LIMIT\n"
            "            0     3            2   9         4          3       0        0        0  "
            " 2.0 KiB   0 B              1              0  4.0 KiB  8.0 KiB\n",
        .notes = "no packet workers\n",
    };
    assert_view(view_of("show workers"), &expected);
}

static void shows_connections_and_remarks_that_there_are_more(void **state)
{
    static const struct view_case expected = {
        .json = "{\"connections\":[{\"client\":\"192.0.2.1\",\"client_port\":4711,\"listener\":"
                "\"web\",\"tls\":\"1.3\",\"state\":\"asking\",\"route\":null,\"backend\":\"app\","
                "\"server\":\"s1\",\"request_age_ms\":1500,\"age_s\":61,\"requests\":3,"
                "\"received_bytes\":512,\"sent_bytes\":2048,\"worker\":0,\"http\":\"2\","
                "\"streams\":4},{\"client\":null,\"client_port\":0,\"listener\":\"unix\","
                "\"tls\":null,\"state\":\"idle\",\"route\":null,\"backend\":null,\"server\":null,"
                "\"request_age_ms\":null,\"age_s\":2,\"requests\":0,\"received_bytes\":0,"
                "\"sent_bytes\":0,\"worker\":1}],\"more\":true}",
        .out = "CLIENT          LISTENER  TLS  STATE              ROUTE  BACKEND  SERVER  "
               "REQUEST-AGE  AGE    REQUESTS  RECEIVED     SENT  WORKER  HTTP  STREAMS  ID  PATH\n"
               "192.0.2.1:4711  web       1.3  awaiting-response  -      app      s1             "
               "1.5s  1m 1s         3     512 B  2.0 KiB       0  2           4  -   -\n"
               "-               unix      -    idle               -      -        -                "
               " -  2s            0       0 B      0 B       1  -           -  -   -\n",
        .notes = "there are more connections: raise --limit, or filter with --listener, --backend "
                 "or --client\n",
    };
    assert_view(view_of("show connections"), &expected);
}

static void shows_how_servers_stand_and_why(void **state)
{
    static const struct view_case expected = {
        .json = "{\"servers\":[{\"backend\":\"app\",\"name\":\"a\",\"address\":\"10.0.0.1\","
                "\"port\":80,\"state\":\"breaker-open\",\"why\":\"errors in a row\","
                "\"since_s\":61,\"active\":1,\"requests\":9,\"errors\":5,\"refused\":1,"
                "\"timeouts\":2,\"resets\":0,\"ejections\":0,"
                "\"breaker_openings\":1,\"first_byte_p99_us\":20.5,\"p50_us\":10,\"p99_us\":21},"
                "{\"backend\":\"app\",\"name\":\"b\",\"address\":\"/run/b\",\"port\":0,"
                "\"state\":\"active\",\"why\":null,\"since_s\":null,\"active\":0,\"requests\":0,"
                "\"errors\":0,\"ejections\":0,\"breaker_openings\":0,\"first_byte_p99_us\":null,"
                "\"p50_us\":null,\"p99_us\":null}],\"window_s\":70}",
        .out = "BACKEND  SERVER  ADDRESS      STATE         FOR    REASON           ACTIVE  "
               "REQUESTS  ERRORS  REFUSED  TIMEOUTS  RESETS  EJECTIONS  OPENINGS  "
               "FIRST-BYTE-P99-US  P50-US  P99-US  SLOWEST-US  LAST-FAILURE\n"
               "app      a       10.0.0.1:80  breaker-open  1m 1s  errors in a row       1         "
               "9       5        1         2       0          0         1               20.5    "
               "10.0    21.0           -  -\n"
               "app      b       /run/b       active        -      -                     0         "
               "0       0        -         -       -          0         0                  -       "
               "-       -           -  -\n",
        .notes = "latencies cover the last 70 s\n",
    };
    assert_view(view_of("show servers"), &expected);
}

static void shows_listeners_and_why_requests_were_refused(void **state)
{
#define LISTENERS                                                                                 \
    "{\"listeners\":[],\"refusals\":[{\"reason\":\"host\",\"help\":\"No Host.\",\"requests\":0}," \
    "{\"reason\":\"no-server\",\"help\":\"None.\",\"requests\":3}]}"
    static const struct view_case cases[] = {
        {
            .json = LISTENERS,
            .out = "\n"
                   "ERROR-REASON  REQUESTS  MEANING\n"
                   "no-server            3  None.\n",
            .notes = "no listeners\n",
        },
        {
            .json = LISTENERS,
            .all = true,
            .out = "\n"
                   "ERROR-REASON  REQUESTS  MEANING\n"
                   "host                 0  No Host.\n"
                   "no-server            3  None.\n",
            .notes = "no listeners\n",
        },
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++)
        assert_view(view_of("show listeners"), &cases[i]);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(shows_stream_workers_behind_the_others),
        cmocka_unit_test(shows_connections_and_remarks_that_there_are_more),
        cmocka_unit_test(shows_how_servers_stand_and_why),
        cmocka_unit_test(shows_listeners_and_why_requests_were_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
