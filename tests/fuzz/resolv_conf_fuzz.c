// Any bytes as /etc/resolv.conf: each name of the search starts with the wanted one.
#include <stdlib.h>

#include "base/check.h"
#include "base/resolver/resolver_priv.h"
#include "tests/fuzz/fuzz.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    char *text = calloc(size + 1, 1);
    if (text && size > 0)
        memcpy(text, data, size);
    char name[DNS_NAME_SIZE];
    for (uint32_t i = 0; text && resolver_search_name(text, "app", i, name); i++)
        CHECK(strncmp(name, "app", 3) == 0 && i <= size);
    free(text);
    return 0;
}
