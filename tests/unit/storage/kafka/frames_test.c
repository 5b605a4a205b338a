// What real clients sent (kcat 1.7.1, kafkajs 2.2.4, python3-kafka 2.0.2,
// @platformatic/kafka 1.35.0), read as what they were asked to say. frames.txt has a line a
// request: its file in the fuzz corpus, then API, version, correlation id, client and body.
#include <stdio.h>
#include <stdlib.h>

#include "tests/test.h"
#include "tests/unit/storage/kafka/sample.h"

#define FRAMES "tests/unit/storage/kafka"
#define CORPUS "tests/fuzz/corpus/kafka_request"

static FILE *open_source(const char *folder, const char *name)
{
    char path[8192];
    snprintf(path, sizeof(path), "%s/%s/%s", getenv("WEIR_SOURCE_ROOT"), folder, name);
    FILE *file = fopen(path, "rb");
    if (!file)
        fail_msg("cannot open %s", path);
    return file;
}

static struct span read_frame(const char *name)
{
    static uint8_t bytes[4096];
    FILE *file = open_source(CORPUS, name);
    size_t size = fread(bytes, 1, sizeof(bytes), file);
    fclose(file);
    return span_of(bytes, size);
}

static void check_frame(const char *name, const char *expected)
{
    static uint8_t memory[4096] __attribute__((aligned(8)));
    static char text[4096];
    struct kafka_arena arena = {memory, sizeof(memory)};
    struct span source = read_frame(name);
    struct kafka_request request;
    assert_int_equal(kafka_request_read(source, &arena, &request), KAFKA_FAULT_NONE);
    sample_request_text(&request, text, sizeof(text));
    assert_string_equal(text, expected);
}

static void test_frames(void **state)
{
    char line[4096];
    size_t count = 0;
    FILE *frames = open_source(FRAMES, "frames.txt");
    for (; fgets(line, sizeof(line), frames); count++) {
        line[strcspn(line, "\n")] = '\0';
        char *text = strstr(line, ": ");
        assert_non_null(text);
        *text = '\0';
        print_message("%s\n", line);
        check_frame(line, text + 2);
    }
    fclose(frames);
    assert_true(count > 60);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_frames),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
