// Lists as editors, spreadsheets and web pages leave them.
#include "base/bytes/list_reader.h"

#include "tests/test.h"

#define TEXT(literal) {(const uint8_t *)(literal), sizeof(literal) - 1}

// Expects "LINE=ENTRY " for each entry, and then the start of "LINE!FAULT" if there is a fault.
static void expect_entries(struct list_reader reader, const char *expected)
{
    char found[256] = "";
    FILE *out = fmemopen(found, sizeof(found), "w");
    for (struct span entry; list_reader_next(&reader, &entry);)
        fprintf(out, "%u=%.*s ", reader.line, (int)entry.size, (const char *)entry.data);
    if (reader.fault)
        fprintf(out, "%u!%.8s", reader.line, reader.fault);
    fclose(out);
    assert_string_equal(found, expected);
}

static void a_text_and_a_stream_give_the_same_entries(void **state)
{
    static const struct {
        struct span text;
        const char *expected;
    } rows[] = {
        {TEXT("a\nb\r\nc\rd"), "1=a 2=b 3=c 4=d "},
        {TEXT("# a\r\r\u00a0# b\rc # d\r"), "4=c # d "},
        {TEXT("\ufeffa\n\ufeffb\ufeff# c\ufeffd\ne\ufeff"), "1=a 2=b 2=d 3=e "},
        {TEXT("\t\u00a0\u200ba b\u3000\u202f \n\x1a"), "1=a b "},
        {TEXT("\u00e0\n\xe9\xa0"), "1=\u00e0 2=\xe9\xa0 "},
        {TEXT("\xff\xfe#\0\n\0"), "1!the text"},
        {TEXT("a\n\xfe\xff\0b"), "1=a 2!the text"},
        {TEXT("a\n#\0\n\0b\0"), "1=a 2!NUL byte"},
    };
    for (size_t i = 0; i < COUNT_OF(rows); i++) {
        char buffer[LIST_STREAM_LINE_MAX + 1];
        FILE *stream = fmemopen((void *)(uintptr_t)rows[i].text.data, rows[i].text.size, "r");
        expect_entries((struct list_reader){.rest = rows[i].text}, rows[i].expected);
        expect_entries((struct list_reader){.stream = stream, .buffer = buffer}, rows[i].expected);
        fclose(stream);
    }
    expect_entries((struct list_reader){.rest = TEXT(" a \u00a0\n \n #"), .keeps_spaces = true},
                   "1= a  ");
}

static void a_read_error_is_not_the_end_of_the_list(void **state)
{
    char buffer[LIST_STREAM_LINE_MAX + 1];
    FILE *stream = fopen("/", "re");
    expect_entries((struct list_reader){.stream = stream, .buffer = buffer}, "1!Is a dir");
    fclose(stream);
}

static void a_field_is_cleaned_or_refused(void **state)
{
    // The clean field, or a part of the message.
    static const char *const rows[][2] = {
        {"\u00a0\" a\" ", "a"},   {"\u201ea\u201c", "a"},     {"\u2018a\u2019", "a"},
        {"'t Hart", "'t Hart"},   {"a\u3000b", "a\u3000b"},   {"\"", "stray quote"},
        {"\"a'", "stray quote"},  {"a\u201d", "stray quote"}, {"a\x1b", "control character"},
        {"a\u00a0b", "no-break"}, {"a\u200bb", "invisible"},
    };
    for (size_t i = 0; i < COUNT_OF(rows); i++) {
        struct span field = span_of_string(rows[i][0]);
        const char *fault = list_clean_field(&field);
        if (fault ? strlen(rows[i][1]) == 1 || !strstr(fault, rows[i][1])
                  : !span_equal(field, span_of_string(rows[i][1])))
            fail_msg("%s", rows[i][0]);
    }
    assert_null(list_secret_fault(span_of_string("\"a'")));
    assert_non_null(list_secret_fault(span_of_string("'a'")));
    assert_non_null(list_secret_fault(span_of_string("a\u00a0b")));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_text_and_a_stream_give_the_same_entries),
        cmocka_unit_test(a_read_error_is_not_the_end_of_the_list),
        cmocka_unit_test(a_field_is_cleaned_or_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
