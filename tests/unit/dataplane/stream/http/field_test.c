#include "dataplane/stream/http/field.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/hash/random.h"
#include "dataplane/stream/http/field_priv.h"
#include "tests/test.h"

static enum http_field_id id_of(const char *name)
{
    return http_field_id(span_of(name, strlen(name)));
}

static uint64_t key_of(enum http_field_id id)
{
    const char *name = http_field_name(id);
    return field_key((const uint8_t *)name, strlen(name));
}

static bool parts_all(uint64_t multiplier)
{
    bool taken[FIELD_SLOTS] = {false};
    for (uint8_t id = HTTP_OTHER + 1; id < HTTP_FIELD_IDS; id++) {
        uint32_t slot = field_slot_of(key_of(id), multiplier);
        if (taken[slot])
            return false;
        taken[slot] = true;
    }
    return true;
}

// What field.h and field_priv.h must say after a change of names.
static void print_slots(void)
{
    struct random random = random_from_seed(1);
    uint64_t multiplier = FIELD_MULTIPLIER;
    while (!parts_all(multiplier))
        multiplier = random_next(&random) | 1;
    print_message("#define FIELD_MULTIPLIER 0x%" PRIx64 "ull\n", multiplier);
    for (uint8_t id = HTTP_OTHER + 1; id < HTTP_FIELD_IDS; id++)
        print_message("\"%s\", %u\n", http_field_name(id), field_slot_of(key_of(id), multiplier));
}

static void every_known_name_has_its_slot(void **state)
{
    static const uint32_t slots[] = {
#define SLOT(id, text, slot) [id] = slot,
        HTTP_FIELD_LIST(SLOT)};
    for (uint8_t id = HTTP_OTHER + 1; id < HTTP_FIELD_IDS; id++) {
        assert_true(strlen(http_field_name(id)) <= FIELD_KNOWN_MAX);
        assert_true(strlen(http_field_name(id)) >= FIELD_HYPHENATED_MIN ||
                    !strchr(http_field_name(id), '-'));
        if (field_slot_of(key_of(id), FIELD_MULTIPLIER) != slots[id]) {
            print_slots();
            fail_msg("%s is in another's slot: they are as above", http_field_name(id));
        }
    }
}

static void known_names_are_found_in_letters_of_any_size(void **state)
{
    for (uint8_t id = HTTP_OTHER + 1; id < HTTP_FIELD_IDS; id++) {
        const char *name = http_field_name(id);
        char capitals[FIELD_KNOWN_MAX + 1] = "";
        for (size_t i = 0; name[i]; i++)
            capitals[i] = (char)toupper(name[i]);
        assert_int_equal(id_of(name), id);
        assert_int_equal(id_of(capitals), id);
    }
    assert_int_equal(id_of("Content-Length"), HTTP_CONTENT_LENGTH);
    assert_int_equal(id_of("X-Forwarded-Host"), HTTP_X_FORWARDED_HOST);
}

// A name that differs in any one byte is another.
static void nearly_known_names_are_others(void **state)
{
    assert_int_equal(id_of(""), HTTP_OTHER);
    for (uint8_t id = HTTP_OTHER + 1; id < HTTP_FIELD_IDS; id++) {
        const char *name = http_field_name(id);
        size_t size = strlen(name);
        char other[FIELD_KNOWN_MAX + 2];
        for (size_t i = 0; i < size; i++) {
            for (int byte = '!'; byte < 0x7f; byte++) {
                strcpy(other, name);
                other[i] = (char)byte;
                enum http_field_id found = id_of(other);
                if (tolower(byte) == name[i] ? found != id : found == id)
                    fail_msg("%s is taken for %s", other, http_field_name(found));
            }
        }
        snprintf(other, sizeof(other), "%sx", name);
        assert_int_equal(id_of(other), HTTP_OTHER);
        assert_int_not_equal(http_field_id(span_of(name, size - 1)), id);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_known_name_has_its_slot),
        cmocka_unit_test(known_names_are_found_in_letters_of_any_size),
        cmocka_unit_test(nearly_known_names_are_others),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
