// Which differences between a topic and its copy in a forwarder's target lose records.
#include <stdio.h>
#include <stdlib.h>

#include "storage/transfer/target_priv.h"
#include "tests/test.h"

#define TABLE "cleanup.policy=compact;"

// Applies "name=value;..." to Kafka's defaults.
static struct target_settings settings_of(const char *text, int64_t partitions)
{
    struct target_settings settings = target_settings_lossless();
    char copy[512], *rest = copy;
    (void)snprintf(copy, sizeof(copy),
                   "cleanup.policy=delete;retention.ms=604800000;retention.bytes=-1;"
                   "delete.retention.ms=86400000;min.compaction.lag.ms=0;"
                   "max.message.bytes=1048588;%s",
                   text);
    for (char *entry; (entry = strsep(&rest, ";")) && *entry;) {
        const char *name = strsep(&entry, "=");
        target_settings_parse(&settings, name, entry);
    }
    settings.values[TARGET_PARTITIONS] = partitions;
    return settings;
}

static void only_differences_that_lose_records_count(void **state)
{
    static const struct {
        const char *source, *target;
        int64_t partitions; // of the target; the source has two
        const char *expected;
    } rows[] = {
        {"", "", 1, ""},
        {"retention.ms=3600000;retention.bytes=5", "", 2, ""},
        {"retention.ms=-1", "", 2, "retention.ms "},
        {"", "retention.ms=-1;retention.bytes=5", 2, "retention.bytes "},
        {"retention.bytes=5", "retention.bytes=5", 1, "partitions "},
        {"", "retention.ms=5 days", 2, ""},
        {TABLE, "", 2, "cleanup.policy "},
        {TABLE, "cleanup.policy=delete,compact", 2, "cleanup.policy "},
        {TABLE, "retention.ms=-1", 1, ""},
        {"", TABLE, 2, "cleanup.policy "},
        {"cleanup.policy=compact,delete", TABLE "retention.ms=1", 3, ""},
        {TABLE, TABLE, 1, "partitions "},
        {TABLE "min.compaction.lag.ms=1", TABLE "delete.retention.ms=0", 2,
         "delete.retention.ms min.compaction.lag.ms "},
        {"min.compaction.lag.ms=1", "delete.retention.ms=0", 2, ""},
        {"max.message.bytes=2000000", "", 2, "max.message.bytes "},
        {"", "message.timestamp.after.max.ms=3600000", 2, "message.timestamp.after.max.ms "},
    };
    for (size_t i = 0; i < COUNT_OF(rows); i++) {
        const struct target_settings source = settings_of(rows[i].source, 2);
        const struct target_settings target = settings_of(rows[i].target, rows[i].partitions);
        char names[256] = "";
        for (size_t k = 0, at = 0; k < TARGET_SETTINGS; k++)
            if (target_settings_compare(&source, &target) & TARGET_BIT(k))
                at += (size_t)snprintf(names + at, sizeof(names) - at, "%s ",
                                       target_setting_names[k]);
        if (strcmp(names, rows[i].expected) != 0)
            fail_msg("row %zu: '%s'", i, names);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(only_differences_that_lose_records_count)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
