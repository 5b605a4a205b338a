// Any bytes as /etc/hosts: an address is found only in a text that has the name.
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/resolver/resolver_priv.h"
#include "tests/fuzz/fuzz.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    char *text = calloc(size + 1, 1);
    if (text && size > 0)
        memcpy(text, data, size);
    struct ip_address address;
    for (const char *at = text; at && resolver_hosts_next(&at, "app", &address);)
        CHECK(strcasestr(text, "app"));
    free(text);
    return 0;
}
