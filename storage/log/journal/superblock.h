// The two superblocks at the start of the device, and the decision whether a device may be
// formatted. These functions are only used while the log is opened.
#pragma once

#include "storage/log/journal/journal.h"

struct superblocks {
    bool unformatted;         // the device holds no log and may be formatted
    struct superblock layout; // converted to the current format
    bool valid[2];
    bool current[2]; // the copy is identical to `layout`
};

// Reads the superblocks and changes nothing. ERROR_INVALID: the device holds foreign data, or a log
// that is damaged, truncated or of an unknown format. `why` has ERRBUF_SIZE bytes.
enum error superblocks_read(struct device *device, enum store_format format,
                            struct superblocks *found, char *why);

// Marks the device as being formatted, so that formatting starts again after a crash.
enum error superblocks_begin_format(struct device *device);

// Rewrites each copy that differs from `layout`. One copy is valid at all times.
enum error superblocks_write(struct device *device, const struct superblocks *found,
                             const struct superblock *layout);
