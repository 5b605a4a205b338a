// A regular expression, a newline, and a text. If the expression matches, the text contains one of
// the literals that it is said to require. The expression also gets an example.
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "dataplane/stream/route/example.h"
#include "dataplane/stream/route/regex.h"
#include "dataplane/stream/route/required.h"
#include "tests/fuzz/fuzz.h"

static uint32_t cost_of(void *context, const char *literal)
{
    CHECK(literal[0] != '\0');
    return (uint8_t)literal[0] % 8;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    char *expression = calloc(size + 1, 1);
    CHECK(expression);
    if (size > 0)
        memcpy(expression, data, size);
    char *text = strchrnul(expression, '\n');
    if (*text != '\0')
        *text++ = '\0';
    struct required_literals required;
    required_literals_find(expression, cost_of, NULL, &required);
    uint8_t example[64];
    regex_example(expression, &(struct byte_writer){.data = example, .capacity = sizeof(example)});
    error_buffer errbuf;
    struct regex *regex = NULL;
    struct regex_scratch *scratch = regex_scratch_create();
    regex_reset_budget(scratch);
    if (regex_acquire(expression, &regex, errbuf) == ERROR_NONE &&
        regex_match(regex, scratch, span_of_string(text)) == REGEX_MATCH) {
        bool found = required.count == 0;
        for (uint32_t i = 0; i < required.count; i++)
            found |= strcasestr(text, required.texts[i]) != NULL;
        CHECK(found);
    }
    regex_scratch_destroy(scratch);
    regex_release(regex);
    free(expression);
    return 0;
}
