// Any bytes as the packet plane's saved state: as they are, and with a valid header.
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "dataplane/packet/worker/handover/state.h"
#include "tests/fuzz/fuzz.h"

static bool parse(const uint8_t *bytes, size_t size)
{
    struct plane_state state;
    const char *why = NULL;
    if (plane_state_parse(span_of(bytes, size), &state, &why)) {
        CHECK(why);
        return false;
    }
    CHECK(PLANE_STATE_HEADER_BYTES + state.neighbours.size + state.flows.size == size);
    struct cursor cursor = cursor_of(state.neighbours);
    for (struct plane_state_neighbour each; plane_state_next_neighbour(&cursor, &each);)
        CHECK(strlen(each.port) < sizeof(each.port));
    cursor = cursor_of(state.flows);
    for (struct plane_state_bond each; plane_state_next_bond(&cursor, &each);)
        CHECK(cursor_ok(&cursor));
    return true;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    parse(data, size);
    if (size < PLANE_STATE_HEADER_BYTES)
        return 0;
    uint8_t *sealed = malloc(size);
    CHECK(sealed);
    memcpy(sealed, data, size);
    const struct plane_keys keys = {.rss = {0}};
    plane_state_seal(sealed, size, (uint32_t)(size - PLANE_STATE_HEADER_BYTES), &keys, 0);
    CHECK(parse(sealed, size) && !parse(sealed, size - 1));
    plane_state_seal(sealed, size, 0, &keys, 0);
    CHECK(parse(sealed, size));
    free(sealed);
    return 0;
}
