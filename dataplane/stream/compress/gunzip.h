// Decodes a gzip body in steps. A decoder takes about 86 KiB of its worker's counted memory.
#pragma once

#include "base/transport/memory/buffer.h"

struct gunzip;

// Returns NULL if out of memory.
struct gunzip *gunzip_create(struct buffers *buffers);
void gunzip_destroy(struct gunzip *gunzip); // NULL is allowed

// Decodes from `input`, which may be empty, and advances it. `*size` is the capacity of `out`, and
// becomes the size of the output. Returns false if the data is corrupt.
bool gunzip_run(struct gunzip *gunzip, struct span *input, uint8_t *out, size_t *size);
// Returns true if the input so far is a sequence of whole members, and all of it has been output.
bool gunzip_is_complete(const struct gunzip *gunzip);
