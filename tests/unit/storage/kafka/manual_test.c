// The manual lists every API with its versions, and every topic setting.
#include <stdio.h>
#include <stdlib.h>

#include "storage/kafka/protocol/codec.h"
#include "storage/kafka/topics/topic_config.h"
#include "tests/files.h"
#include "tests/test.h"

static char *manual;

static int read_manual(void **state)
{
    manual = read_source_file("docs/reference/kafka.md");
    return 0;
}

static void assert_listed(const char *text)
{
    if (!strstr(manual, text))
        fail_msg("docs/reference/kafka.md lacks %s", text);
}

static void test_apis(void **state)
{
#define ROW(key, enumerator, prefix, name, from, to, flexible) "| " name " | " #from "-" #to " |",
    static const char *const rows[] = {KAFKA_API_LIST(ROW)};
#undef ROW
    for (size_t i = 0; i < COUNT_OF(rows); i++)
        assert_listed(rows[i]);
}

static void test_topic_settings(void **state)
{
    for (enum topic_key key = 0; key < TOPIC_KEYS; key++) {
        char quoted[128];
        snprintf(quoted, sizeof(quoted), "`%s`", topic_configs[key].name);
        assert_listed(quoted);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_apis),
        cmocka_unit_test(test_topic_settings),
    };
    return cmocka_run_group_tests(tests, read_manual, NULL);
}
