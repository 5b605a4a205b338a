#include "dataplane/stream/http3/field_count.h"

#define FRAME_HEADERS 1U

enum part {
    PART_INSERT_COUNT,
    PART_BASE,
    PART_LINE,
    PART_VALUE
};

// RFC 9114 section 7.1: a type and a length, each a variable-length integer.
static void read_frame_header(struct field_counter *self, uint8_t byte)
{
    self->number = self->number_left ? self->number << 8 | byte : byte & 0x3fU;
    self->number_left = (uint8_t)((self->number_left ? self->number_left : 1 << (byte >> 6)) - 1);
    if (self->number_left > 0)
        return;
    self->has_type = !self->has_type;
    if (self->has_type) {
        self->is_section = self->number == FRAME_HEADERS && self->sections < 2;
        self->sections += self->is_section;
        self->next = PART_INSERT_COUNT;
    } else {
        self->frame_left = self->number;
        self->skip = self->is_section ? 0 : self->number;
    }
}

// RFC 9204 section 4.5: each part starts with an integer. Returns the mask of its prefix.
static uint8_t begin_part(struct field_counter *self, uint8_t byte)
{
    enum part part = self->next;
    if (part != PART_LINE) {
        self->is_length = part == PART_VALUE;
        self->next = part == PART_INSERT_COUNT ? PART_BASE : PART_LINE;
        return part == PART_INSERT_COUNT ? 0xff : 0x7f;
    }
    self->lines[self->sections - 1]++;
    self->is_length = byte >> 5 == 1;  // of a literal name
    if (byte & 0x80 || byte >> 4 == 1) // the index of a whole field
        return byte & 0x80 ? 0x3f : 0x0f;
    self->next = PART_VALUE;
    return byte & 0x40 ? 0x0f : 0x07;
}

// RFC 7541 section 5.1
static void read_section(struct field_counter *self, uint8_t byte)
{
    if (self->number_left == 0) {
        uint8_t mask = begin_part(self, byte);
        self->number = byte & mask;
        self->number_left = self->number == mask;
        self->shift = 0;
    } else {
        self->number += (uint64_t)(byte & 0x7f) << self->shift;
        self->number_left = byte >> 7;
        if (self->shift < 56)
            self->shift += 7;
    }
    self->frame_left--;
    if (self->number_left == 0 && self->is_length)
        self->skip = MIN(self->number, self->frame_left);
}

void field_counter_read(struct field_counter *counter, struct span bytes)
{
    for (size_t at = 0; at < bytes.size;) {
        if (counter->skip > 0) {
            size_t size = MIN(counter->skip, bytes.size - at);
            counter->skip -= size;
            counter->frame_left -= size;
            at += size;
        } else if (counter->frame_left > 0) {
            read_section(counter, bytes.data[at++]);
        } else {
            read_frame_header(counter, bytes.data[at++]);
        }
    }
}
