// Any bytes as the headers of a delayed record, as its envelope, as a stored position, and as the
// batches that an internal consumer reads.
#include <stdlib.h>

#include "base/check.h"
#include "storage/transfer/delay_record_priv.h"
#include "storage/transfer/positions_priv.h"
#include "storage/transfer/unpack_priv.h"
#include "tests/fuzz/fuzz.h"

static void check_envelope(struct span bytes)
{
    struct envelope envelope;
    if (!envelope_read(bytes, &envelope))
        return;
    CHECK(envelope_size(&envelope) == bytes.size);
    uint8_t *again = malloc(bytes.size);
    envelope_write(&envelope, again);
    CHECK(span_equal(span_of(again, bytes.size), bytes));
    free(again);
}

static void check_batches(struct span bytes)
{
    struct unpacker unpacker = {.offset = 0};
    struct record record;
    unpack_begin(&unpacker, &bytes, 1, 0);
    for (uint64_t before = 0; unpack_next(&unpacker, &record) != ERROR_EMPTY;) {
        CHECK(unpacker.offset != before);
        before = unpacker.offset;
    }
    unpack_fini(&unpacker);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const struct span bytes = span_of(data, size);
    struct position_key key;
    uint64_t number;
    if (delay_read_header(&(struct record){.headers = bytes}, &number)) {
        uint32_t level = delay_level_for(number);
        CHECK(level < DELAY_LEVELS && (level == 0 || delay_level_ms(level) <= number));
    }
    if (size >= 8 && position_decode(span_of(data + 8, size - 8), span_of(data, 8), &key, &number))
        CHECK(key.owner[POSITION_OWNER_SIZE - 1] == '\0');
    check_envelope(bytes);
    check_batches(bytes);
    return 0;
}
