// Where the journal lost a frame, the batches of which it told may have got to their segment, or
// not: then who had the segment before may have left others there, which look as good. Each entry
// of a batch has the chain of those before it, so what comes next in the journal, or the snapshot,
// tells them apart. What nobody vouches for is made unreadable: it is lost.
#pragma once

#include "storage/log/partitions/partitions.h"

// Looks at what of a segment may not have lasted. `known` are its batches of which the journal
// tells, in the order in which they lie there. ERROR_NO_MEMORY, or the disk's.
enum error disown_strangers(struct partitions *partitions, uint32_t segment,
                            const struct entry_batch *const *known, uint32_t count);
