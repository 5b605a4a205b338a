// Frames that the parser must accept.
#pragma once

#include "dataplane/packet/wire/parse.h"
#include "tests/packet/frame.h"
#include "tests/test.h"

static inline struct wire_packet parsed(const struct frame *frame)
{
    struct wire_packet packet;
    struct span bytes = span_of(frame->bytes, frame->size);
    assert_int_equal(wire_parse(bytes, (uint32_t)bytes.size, WIRE_KNOWN_NOTHING, &packet),
                     DROP_NONE);
    return packet;
}
