// The input of a body filter that reads the content. It holds the bytes until they are read, and
// decodes gzip.
#pragma once

#include "dataplane/stream/http/slice.h"

// It starts zeroed. An empty piece has no buffer.
struct body_source {
    struct piece received; // as the handler sent it; the handler pauses while it is not empty
    struct piece decoded;  // what the filter reads
    struct gunzip *gunzip; // owned; NULL until it is needed
    bool is_gzip;
    bool ended; // the handler has sent its last slice
};

enum body_fill {
    BODY_FILL_PROGRESS,
    BODY_FILL_WAIT, // for the handler
    BODY_FILL_END,  // nothing follows `decoded`
    BODY_FILL_FAILED,
};

// Consumes a slice. Returns false if out of memory.
bool body_source_add(struct body_source *source, struct buffers *buffers,
                     const struct body_slice *slice);
// Continues `decoded` from `received`.
enum body_fill body_source_fill(struct body_source *source, struct buffers *buffers);
// Prepares the bytes for waiting, as piece_keep() does.
void body_source_keep(struct body_source *source, struct buffers *buffers);
// Frees what the source holds, and zeroes it.
void body_source_reset(struct body_source *source, struct buffers *buffers);
