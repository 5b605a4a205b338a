// Counts the field lines on a request stream, without decoding them. nghttp3 discards a field with
// an invalid name or value and has no callback for that, so only this count shows the loss.
#pragma once

#include "base/bytes/span.h"

// Starts zeroed.
struct field_counter {
    uint32_t lines[2]; // of the headers and of the trailers
    // The rest is private.
    uint64_t number;            // that is being read
    uint64_t frame_left, skip;  // bytes of the payload; of those, the next that do not matter
    uint8_t number_left, shift; // `number_left` is 0 between numbers
    uint8_t next;               // enum part
    uint8_t sections;           // that have begun
    bool has_type, is_section, is_length;
};

// Reads the stream's next bytes. The counts are right for all sections that nghttp3 accepts.
void field_counter_read(struct field_counter *counter, struct span bytes);
