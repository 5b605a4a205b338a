// The replacer agrees with a naive model. The input is a byte of options, and then lines: strings
// and their replacements in turn. The text follows an empty string.
#include "tests/fuzz/fuzz.h"
#include "tests/unit/dataplane/stream/body/replace/matcher/model.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size == 0 || size > CONFIG_REPLACE_FIND_MAX)
        return 0;
    char copy[CONFIG_REPLACE_FIND_MAX] = "", *rest = copy;
    memcpy(copy, data + 1, size - 1);
    struct config_replace_string strings[CONFIG_REPLACE_STRINGS_MAX];
    struct config_replace config = {.strings = strings,
                                    .once = data[0] & 1 ? CONFIG_ON : CONFIG_OFF,
                                    .ignore_case = data[0] & 2 ? CONFIG_ON : CONFIG_OFF};
    while (rest && config.string_count < COUNT_OF(strings)) {
        char *find = strsep(&rest, "\n");
        if (!*find || !rest)
            break;
        strings[config.string_count++] = (struct config_replace_string){find, strsep(&rest, "\n")};
    }
    size_t at = rest ? 1 + (size_t)(rest - copy) : size;
    struct random random = random_from_seed(data[0]);
    CHECK(agrees_with_model(&config, span_of(data + at, size - at), &random));
    return 0;
}
