// Reads the lists that people write and paste, with one entry on each line: users, keys, addresses
// and revocations. What an editor or a web page adds unseen is removed, or reported.
#pragma once

#include <stdio.h>

#include "base/bytes/span.h"

#define LIST_STREAM_LINE_MAX 4096U // bytes

// Set `rest` to the whole text, or set `stream` and `buffer`. The other fields start as zeros.
struct list_reader {
    struct span rest;  // borrowed; the text that has not been read
    FILE *stream;      // borrowed; for a list that is too large to hold in memory
    char *buffer;      // borrowed; LIST_STREAM_LINE_MAX + 1 bytes
    bool keeps_spaces; // ASCII white space around an entry is part of it
    bool is_mid_line;  // the last entry ended at a byte order mark
    uint32_t line;     // the line of the last entry or of the fault, from 1
    const char *fault; // why reading has stopped early, with a remedy; quotes nothing from the list
};

// Returns the next entry without the white space around it, and skips lines that are blank or start
// with `#`. An entry ends at LF, CRLF, CR, or the byte order mark of a file that was appended.
// Returns false at the end of the list. The caller must then check `fault`, and may set it to
// stop reading.
bool list_reader_next(struct list_reader *reader, struct span *entry);

// Makes a string of the last entry, or of a part of it. `text` is the reader's `buffer`, or the
// whole text with one spare byte after it.
static inline char *list_terminate(char *text, struct span entry)
{
    char *start = text + ((const char *)entry.data - text);
    start[entry.size] = '\0';
    return start;
}

// Removes white space and invisible characters, those of Unicode too, from both ends.
struct span list_trim(struct span text);

// Trims one field of an entry, and removes a pair of quotes around it. Returns a message if the
// rest has a stray quote, or a character that the writer cannot have seen. Otherwise returns NULL.
const char *list_clean_field(struct span *field);

// The same check for a secret, which may contain quotes, so that removing them would be a guess.
const char *list_secret_fault(struct span secret);
