// Reads one entry of a block list, in the notations in which lists are published. Pure.
#pragma once

#include "base/wire/ip.h"

enum list_entry {
    LIST_ENTRY_RANGE,
    LIST_ENTRY_HEADER, // a line without an address
    LIST_ENTRY_MALFORMED,
    LIST_ENTRY_ZERO_PADDED, // some programs read 010 as 10, and others as 8
};

// `line` has no comment, and no spaces at its ends. With LIST_ENTRY_RANGE, `first` and `last` are
// in order.
enum list_entry list_entry_parse(const char *line, struct ip_address *first,
                                 struct ip_address *last);
