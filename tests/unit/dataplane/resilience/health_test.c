#include "dataplane/resilience/health.h"

#include <stdlib.h>
#include <string.h>

#include "tests/test.h"

#define SLOTS 4

// The members are "1" to "3" of the pool "p".
static uint32_t slot_of(const void *context, const char *pool, const char *member)
{
    assert_ptr_equal(context, NULL);
    uint32_t slot = (uint32_t)(member[0] - '0');
    return strcmp(pool, "p") == 0 && slot < SLOTS ? slot : 0;
}

static struct health_report hear(struct health_table *table, bool all, const char *member,
                                 const char *why)
{
    static struct health_finding finding;
    finding = (struct health_finding){.pool = "p", .member = member, .why = why};
    struct health_report report = {.findings = &finding, .count = member != NULL, .all = all};
    health_hear(table, &report, slot_of, NULL);
    return report;
}

static uint32_t changes(const struct health_table *table)
{
    return atomic_load(&table->changes);
}

static void only_what_is_news_changes_anything(void **state)
{
    struct health_table table;
    assert_int_equal(health_table_init(&table, SLOTS), ERROR_NONE);
    assert_int_equal(hear(&table, false, "2", NULL).changed, 0);
    assert_int_equal(changes(&table), 0);
    assert_int_equal(hear(&table, false, "2", "refused").changed, 1);
    assert_true(health_is_down(&table, 2));
    uint64_t since_ms = table.members[2].since_ms;
    assert_true(since_ms > 0);
    assert_int_equal(hear(&table, false, "2", "\"ja\u00df\"\x1b[2J").changed, 0);
    assert_string_equal(table.members[2].why, "\"ja\u00df\"\\x1b[2J");
    assert_int_equal(table.members[2].since_ms, since_ms);
    assert_int_equal(changes(&table), 1);
    assert_int_equal(hear(&table, false, "2", NULL).changed, 1);
    assert_false(health_is_down(&table, 2));
    assert_int_equal(health_turns(&table, 2), 2); // who looks now sees that it was down
    assert_int_equal(changes(&table), 2);
    health_table_fini(&table);
}

static void a_long_reason_is_cut_off(void **state)
{
    struct health_table table;
    char why[1000];
    memset(why, 1, sizeof(why) - 1);
    why[sizeof(why) - 1] = '\0';
    assert_int_equal(health_table_init(&table, SLOTS), ERROR_NONE);
    hear(&table, false, "1", why);
    assert_in_range(strlen(table.members[1].why), HEALTH_WHY_SIZE / 2, HEALTH_WHY_SIZE - 1);
    health_table_fini(&table);
}

static void who_is_not_named_is_up_if_the_report_has_all(void **state)
{
    struct health_table table;
    assert_int_equal(health_table_init(&table, SLOTS), ERROR_NONE);
    hear(&table, false, "1", "refused");
    hear(&table, false, "3", "refused");
    assert_true(health_is_down(&table, 1) && health_is_down(&table, 3));
    assert_int_equal(hear(&table, true, "3", "refused").changed, 1);
    assert_true(!health_is_down(&table, 1) && health_is_down(&table, 3));
    assert_int_equal(hear(&table, true, NULL, NULL).changed, 1);
    assert_false(health_is_down(&table, 3));
    health_table_fini(&table);
}

static void a_report_may_take_several_requests(void **state)
{
    struct health_table table;
    assert_int_equal(health_table_init(&table, SLOTS), ERROR_NONE);
    hear(&table, false, "2", "refused");
    struct health_finding finding = {.pool = "p", .member = "1", .why = "refused"};
    struct health_report first = {.findings = &finding, .count = 1, .more = true};
    health_hear(&table, &first, slot_of, NULL);
    assert_true(health_is_down(&table, 2)); // it may still be named
    assert_int_equal(hear(&table, true, "3", "refused").changed, 2);
    assert_true(health_is_down(&table, 1) && !health_is_down(&table, 2));
    assert_int_equal(hear(&table, true, "3", "refused").changed, 1); // another one
    assert_false(health_is_down(&table, 1));
    health_table_fini(&table);
}

static void others_members_are_left_to_them(void **state)
{
    struct health_table table;
    assert_int_equal(health_table_init(&table, SLOTS), ERROR_NONE);
    struct health_finding findings[] = {
        {.pool = "q", .member = "1", .why = "refused"},
        {.pool = "p", .member = "1", .why = "refused"},
        {.pool = "p", .member = "7", .why = "refused"},
    };
    struct health_report report = {.findings = findings, .count = 3, .changed = 5};
    health_hear(&table, &report, slot_of, NULL);
    assert_int_equal(report.changed, 6);
    assert_true(!findings[0].known && findings[1].known && !findings[2].known);
    health_table_fini(&table);
}

static void a_slot_begins_anew(void **state)
{
    struct health_table table;
    assert_int_equal(health_table_init(&table, SLOTS), ERROR_NONE);
    hear(&table, false, "1", "refused");
    health_forget(&table, 1);
    assert_int_equal(health_turns(&table, 1), 0);
    assert_int_equal(changes(&table), 2);
    health_forget(&table, 1);
    assert_int_equal(changes(&table), 2);
    health_table_fini(&table);
}

// ---- New servers, addresses and restarts.

struct group {
    struct health_table table;
    struct health_context context;
    uint32_t count;   // servers, in slots from 1 on
    uint32_t drained; // slot
};

static void open_group(struct group *group, bool checker_present)
{
    *group = (struct group){.context = {.checker_present = checker_present}};
    assert_int_equal(health_table_init(&group->table, SLOTS), ERROR_NONE);
    group->table.context = &group->context;
}

static uint32_t slot_at(const void *context, uint32_t index, bool *enabled)
{
    *enabled = index + 1 != ((const struct group *)context)->drained;
    return index + 1;
}

static void review(struct group *group)
{
    health_review(&group->table, group->count, slot_at, group);
}

static struct ip_address address_of(char digit)
{
    return ip_from_v4((const uint8_t[]){10, 0, 0, (uint8_t)digit});
}

// Each character of `ports` is the port of a server. If `addresses` is set, the first server has a
// host name with one address per character.
static void configure(struct group *group, const char *ports, const char *addresses)
{
    struct ip_address resolved[HEALTH_ADDRESSES_MAX];
    for (uint32_t i = 0; addresses && addresses[i]; i++)
        resolved[i] = address_of(addresses[i]);
    for (group->count = 0; ports[group->count]; group->count++) {
        bool named = addresses && group->count == 0;
        const char name[] = {(char)('1' + group->count), '\0'};
        const struct health_server server = {
            .pool = "p",
            .member = name,
            .endpoint = {.host = named ? "app" : NULL, .port = (uint16_t)ports[group->count]},
            .checked = true,
            .addresses = resolved,
            .address_count = named ? (uint32_t)strlen(addresses) : 0};
        health_track(&group->table, group->count + 1, &server);
    }
    health_end_round(&group->table);
    review(group);
}

static void judge(struct group *group, const char *member, char address, const char *why)
{
    struct health_finding finding = {.pool = "p",
                                     .member = member,
                                     .why = why,
                                     .address = address_of(address),
                                     .has_address = address != 0};
    health_hear(&group->table, &(struct health_report){.findings = &finding, .count = 1}, slot_of,
                NULL);
    review(group);
}

static char letter_of(const struct health *health)
{
    return health->held ? 'h' : health_turns_down(health->turns) ? 'd' : 'u';
}

// Returns one letter per server: held, down or usable.
static const char *states(const struct group *group)
{
    static char text[SLOTS];
    for (uint32_t i = 0; i < group->count; i++)
        text[i] = letter_of(&group->table.members[i + 1]);
    text[group->count] = '\0';
    return text;
}

static char address_state(const struct group *group, char digit)
{
    const struct ip_address address = address_of(digit);
    return letter_of(health_of_address(&group->table, 1, &address));
}

static void a_new_server_waits_for_its_first_check(void **state)
{
    struct group group;
    open_group(&group, true);
    configure(&group, "ab", NULL);
    judge(&group, "1", 0, NULL);
    assert_string_equal(states(&group), "uu"); // the first to pass does not get all the load
    configure(&group, "abc", NULL);
    assert_string_equal(states(&group), "uuh");
    judge(&group, "3", 0, "refused");
    assert_string_equal(states(&group), "uud");
    configure(&group, "abx", NULL); // the same name at another address
    assert_string_equal(states(&group), "uuh");
    judge(&group, "3", 0, NULL);
    assert_string_equal(states(&group), "uuu");
    configure(&group, "ab", NULL);
    configure(&group, "abx", NULL); // removed and added again
    assert_string_equal(states(&group), "uuh");
    configure(&group, "klm", NULL); // all replaced at once
    assert_string_equal(states(&group), "uuu");
    health_table_fini(&group.table);
}

static void a_wait_never_leaves_a_group_without_servers(void **state)
{
    for (int cause = 0; cause < 3; cause++) {
        struct group group;
        open_group(&group, true);
        configure(&group, "a", NULL);
        configure(&group, "ab", NULL);
        assert_string_equal(states(&group), "uh");
        uint32_t before = changes(&group.table);
        group.context.checker_present = cause != 0;
        group.drained = cause == 1;
        judge(&group, "1", 0, cause == 2 ? "refused" : NULL);
        assert_int_equal(states(&group)[1], 'u');
        assert_int_not_equal(changes(&group.table), before);
        health_table_fini(&group.table);
    }
    struct group group;
    open_group(&group, true);
    configure(&group, "a", ""); // a host name without an address cannot take the traffic
    configure(&group, "ab", "");
    assert_string_equal(states(&group), "uu");
    health_table_fini(&group.table);
}

static void each_address_has_its_own_verdict(void **state)
{
    struct group group;
    open_group(&group, true);
    configure(&group, "a", "12");
    judge(&group, "1", '1', "refused");
    assert_true(address_state(&group, '1') == 'd' && address_state(&group, '2') == 'u');
    assert_string_equal(states(&group), "u");
    configure(&group, "a", "312");
    assert_true(address_state(&group, '1') == 'd' && address_state(&group, '3') == 'h');
    judge(&group, "1", '9', NULL); // no longer an address of the host
    assert_int_equal(address_state(&group, '3'), 'h');
    configure(&group, "a", "1");
    assert_string_equal(states(&group), "d");
    assert_string_equal(group.table.members[1].why, "refused");
    judge(&group, "1", 0, NULL);
    assert_int_equal(address_state(&group, '1'), 'u');
    health_table_fini(&group.table);
}

static void verdicts_are_restored_for_unchanged_servers_only(void **state)
{
    struct group before, after;
    struct health_record records[4];
    open_group(&before, true);
    configure(&before, "abc", "12");
    assert_int_equal(health_export(&before.table, NULL), 4);
    judge(&before, "1", '2', "refused");
    judge(&before, "1", '1', NULL);
    judge(&before, "2", 0, "refused");
    judge(&before, "3", 0, "refused");
    assert_int_equal(health_export(&before.table, records), 4);
    qsort(records, 4, sizeof(records[0]), health_compare_records);
    open_group(&after, true);
    after.context.saved = records;
    after.context.saved_count = 4;
    configure(&after, "abx", "12");
    assert_string_equal(states(&after), "udh");
    assert_int_equal(address_state(&after, '2'), 'd');
    assert_int_equal(after.table.members[2].since_ms, before.table.members[2].since_ms);
    health_table_fini(&before.table);
    health_table_fini(&after.table);
}

// A backend that fails over keeps its active server, so that one must not begin to wait.
static void an_unchecked_server_keeps_its_state_over_a_restart(void **state)
{
    struct group before, after;
    struct health_record records[3];
    open_group(&before, true);
    configure(&before, "ab", NULL);
    judge(&before, "1", 0, NULL);
    configure(&before, "abc", NULL);
    assert_string_equal(states(&before), "uuh");
    assert_int_equal(health_export(&before.table, records), 3);
    qsort(records, 3, sizeof(records[0]), health_compare_records);
    open_group(&after, true);
    after.context.saved = records;
    after.context.saved_count = 3;
    configure(&after, "abc", NULL);
    assert_string_equal(states(&after), "uuh");
    health_table_fini(&before.table);
    health_table_fini(&after.table);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_what_is_news_changes_anything),
        cmocka_unit_test(a_long_reason_is_cut_off),
        cmocka_unit_test(who_is_not_named_is_up_if_the_report_has_all),
        cmocka_unit_test(a_report_may_take_several_requests),
        cmocka_unit_test(others_members_are_left_to_them),
        cmocka_unit_test(a_slot_begins_anew),
        cmocka_unit_test(a_new_server_waits_for_its_first_check),
        cmocka_unit_test(a_wait_never_leaves_a_group_without_servers),
        cmocka_unit_test(each_address_has_its_own_verdict),
        cmocka_unit_test(verdicts_are_restored_for_unchanged_servers_only),
        cmocka_unit_test(an_unchecked_server_keeps_its_state_over_a_restart),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
