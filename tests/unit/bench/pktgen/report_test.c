#include "bench/pktgen/report.h"

#include <stdlib.h>
#include <string.h>

#include "tests/addresses.h"
#include "tests/capture.h"
#include "tests/test.h"

// Two packets of three came, after 1 us and 2 us at a counter of 1 GHz.
static struct result two_of_three(void)
{
    struct result result = {.seconds = 0.5, .receiver = receiver_start(1)};
    result.receiver.sent = 3;
    result.receiver.received = 2;
    latency_add(&result.receiver.latency, 1000);
    latency_add(&result.receiver.latency, 2000);
    latency_add(&result.turns, 500);
    return result;
}

static void people_are_told_all_of_it(void **state)
{
    const struct result result = two_of_three();
    const struct search search = {.passed = 14000, .resolution = 100, .loss_tolerated = 7};
    struct report report = {
        .result = &result, .search = &search, .size = 64, .wire_bits = 672, .hz = 1000000000};
    char *text = CAPTURE(out, report_write(out, &report));
    assert_string_equal(
        text,
        "0.500 s: sent 3 (6/s), received 2 (4/s), lost 1, reordered 0, duplicates 0, foreign 0\n"
        "latency in us: min 1.00, mean 1.50, p50 1.01, p90 2.00, p99 2.00, p99.9 2.00, p99.99 "
        "2.00, max 2.00\n"
        "latency includes up to two iterations of the generator's loop: p99 0.50, max 0.50 each\n"
        "throughput: 14000 packets per second, 0.009 Gbit/s on the link, resolution 100, loss "
        "tolerance 7 per million\n");
    free(text);
    report.interrupted = true;
    report.search = NULL;
    text = CAPTURE(out, report_write(out, &report));
    assert_ptr_equal(strstr(text, "interrupted after 0.500 s"), text);
    assert_null(strstr(text, "throughput"));
    free(text);
}

static void assert_says(const struct result *result, const struct search *search, const char *part,
                        bool says)
{
    const struct report report = {.result = result, .search = search, .hz = 1000000000};
    char *text = CAPTURE(out, report_write(out, &report));
    if ((strstr(text, part) != NULL) != says)
        fail_msg("%s: %s", part, text);
    free(text);
}

// Nobody takes the generator was the bottleneck for the device's.
static void what_the_generator_could_not_do_is_said(void **state)
{
    struct result result = two_of_three();
    assert_says(&result, NULL, "the generator itself dropped", false);
    assert_says(&result, NULL, "sent only", false);
    result.missed = 1;
    result.wanted = 4;
    assert_says(&result, NULL, "the generator itself dropped 1 of", true);
    assert_says(&result, NULL, "sent only 75.0 % of --rate", true);
    struct search search = {.passed = 14000, .limit = SEARCH_BY_DEVICE};
    assert_says(&result, &search, "the generator was the bottleneck", false);
    search.limit = SEARCH_BY_GENERATOR;
    assert_says(&result, &search, "the generator was the bottleneck", true);
    result = (struct result){.receiver = {.sent = 1}};
    assert_says(&result, NULL, "no packets received", true);
    assert_says(&result, NULL, "latency", false);
}

static void icmp_errors_are_named(void **state)
{
    static const struct {
        const char *sender;
        uint8_t type, code;
        const char *text;
    } cases[] = {
        {"10.0.0.1", 3, 3,
         "ICMP errors: 7, the first: port unreachable (type 3, code 3) from 10.0.0.1\n"},
        {"10.0.0.1", 3, 4, "packet too big"},
        {"10.0.0.1", 3, 1, "destination unreachable"},
        {"10.0.0.1", 11, 0, "time exceeded"},
        {"fd00::1", 1, 4, "port unreachable"},
        {"fd00::1", 2, 0, "packet too big"},
        {"fd00::1", 3, 0, "time exceeded"},
        {"fd00::1", 4, 0, "parameter problem"},
    };
    struct result result = two_of_three();
    assert_says(&result, NULL, "ICMP", false);
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        result.receiver.icmp =
            (struct icmp_errors){7, address_of(cases[i].sender), cases[i].type, cases[i].code};
        assert_says(&result, NULL, cases[i].text, true);
    }
}

static void several_sizes_make_a_table(void **state)
{
    const struct result result = two_of_three();
    const struct search search = {.passed = 14880000, .limit = SEARCH_BY_GENERATOR};
    struct result short_of = two_of_three();
    short_of.wanted = 4;
    const struct report reports[] = {
        {.result = &result, .search = &search, .size = 64, .wire_bits = 672, .hz = 1000000000},
        {.result = &result, .size = FRAMES_IMIX, .wire_bits = 1e9, .hz = 1000000000},
        {.result = &short_of, .size = 9018, .hz = 1000000000, .interrupted = true},
    };
    char *text = CAPTURE(out, report_write_table(out, reports, 3));
    assert_string_equal(
        text,
        " SIZE   PACKETS/S   GBIT/S       LOST   MISSED       P50       P99     P99.9       MAX  "
        "LIMIT\n"
        "   64    14880000    9.999          1        0      1.01      2.00      2.00      2.00  "
        "generator\n"
        " imix           4    4.000          1        0      1.01      2.00      2.00      2.00  "
        "-\n"
        " 9018           4    0.000          1        0      1.01      2.00      2.00      2.00  "
        "generator, interrupted\n"
        "GBIT/S includes preamble and inter-frame gap. Latencies are upper bounds in us.\n");
    free(text);
}

static void programs_are_told_the_histogram_too(void **state)
{
    const struct result result = two_of_three();
    const struct search search = {.passed = 14000, .resolution = 100, .loss_tolerated = 7};
    const struct report report = {
        .result = &result, .search = &search, .wire_bits = 1e6, .hz = 1000000000};
    char *text = CAPTURE(out, report_write_json(out, &report));
    assert_string_equal(
        text, "{\"size\": \"imix\", \"seconds\": 0.500, \"interrupted\": false, \"wanted\": 0, "
              "\"sent\": 3, \"sent_per_second\": 6, "
              "\"received\": 2, \"received_per_second\": 4, \"lost\": 1, \"reordered\": 0, "
              "\"missed\": 0, \"duplicates\": 0, \"foreign\": 0, \"gigabits_per_second\": 14.000, "
              "\"latency_us\": {\"min\": 1.000, \"mean\": 1.500, "
              "\"p50\": 1.007, \"p90\": 2.000, \"p99\": 2.000, \"p999\": 2.000, \"p9999\": 2.000, "
              "\"max\": 2.000}, \"turn_us\": {\"p99\": 0.500, \"max\": 0.500}, "
              "\"icmp_errors\": 0, \"first_icmp_error\": \"\", "
              "\"latency_histogram_us\": [[1.007, 1], [2.015, 1]], "
              "\"throughput_per_second\": 14000, \"resolution_per_second\": 100, "
              "\"lost_per_million_tolerated\": 7, \"limit\": \"rate\"}\n");
    free(text);
}

// Nothing was sent, in no time: no figure is of a division by nothing.
static void nothing_is_reported_as_nothing(void **state)
{
    const struct result result = {.receiver = receiver_start(1)};
    const struct report report = {.result = &result, .hz = 1000000000, .interrupted = true};
    char *text = CAPTURE(out, report_write_json(out, &report));
    assert_non_null(
        strstr(text, "\"interrupted\": true, \"wanted\": 0, \"sent\": 0, \"sent_per_second\": 0"));
    assert_non_null(strstr(text, "\"latency_us\": {\"min\": 0.000, \"mean\": 0.000"));
    assert_non_null(strstr(text, "\"latency_histogram_us\": []}\n"));
    free(text);
}

static void what_comes_twice_is_no_negative_loss(void **state)
{
    struct result result = two_of_three();
    assert_int_equal(result_lost(&result), 1);
    result.receiver.received = 5;
    assert_int_equal(result_lost(&result), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(people_are_told_all_of_it),
        cmocka_unit_test(what_the_generator_could_not_do_is_said),
        cmocka_unit_test(icmp_errors_are_named),
        cmocka_unit_test(several_sizes_make_a_table),
        cmocka_unit_test(programs_are_told_the_histogram_too),
        cmocka_unit_test(nothing_is_reported_as_nothing),
        cmocka_unit_test(what_comes_twice_is_no_negative_loss),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
