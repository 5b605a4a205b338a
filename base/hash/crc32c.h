// CRC-32C (Castagnoli): the checksum of iSCSI (RFC 3720 section 12.1) and of Kafka's record
// batches. ISA-L takes whatever instructions the processor has.
#pragma once

#include "base/bytes/span.h"

// Goes on from the CRC of what stands before `bytes`: 0 at the start.
uint32_t crc32c(uint32_t crc, struct span bytes);

// The CRC of a message after some of its bytes were replaced by as many others; the rest is not
// read. `crc` was that of the message, `before` and `after` are those of the replaced bytes alone,
// and `behind` is how many bytes follow them.
uint32_t crc32c_replace(uint32_t crc, uint32_t before, uint32_t after, uint32_t behind);
