// A list is refused with a printable message, or gives disjoint ranges that lookups find.
#include "base/bytes/byteorder.h"
#include "base/check.h"
#include "dataplane/ban/block_list.h"
#include "tests/fuzz/fuzz.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    FILE *input = size > 0 ? fmemopen((void *)(uintptr_t)data, size, "r") : NULL;
    if (!input)
        return 0;
    char errbuf[ERRBUF_SIZE] = "";
    struct prefix_set set = {.v4_index = NULL};
    uint32_t entries;
    enum error error = block_list_parse(input, "list", &set, &entries, errbuf);
    fclose(input);
    CHECK(entries == set.v4.count + set.v6.count && (error != ERROR_NONE) == (errbuf[0] != '\0'));
    for (const char *c = errbuf; *c; c++)
        CHECK(*c >= ' ' && *c <= '~');
    CHECK(prefix_set_seal(&set));
    const struct prefix_range_v4 *ranges = set.v4.items;
    for (uint32_t i = 0; i < set.v4.count; i++) {
        uint8_t bytes[4];
        store_be32(bytes, ranges[i].last);
        const struct ip_address last = ip_from_v4(bytes);
        CHECK(prefix_set_contains(&set, &last) && (i == 0 || ranges[i - 1].last < ranges[i].first));
    }
    prefix_set_fini(&set);
    return 0;
}
