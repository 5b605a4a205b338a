// Where a batch's fields lie.
#pragma once

#include "base/bytes/byteorder.h"

#define BATCH_AT_BASE_OFFSET       0u
#define BATCH_AT_LENGTH            8u
#define BATCH_AT_LEADER_EPOCH      12u
#define BATCH_AT_MAGIC             16u
#define BATCH_AT_CRC               17u
#define BATCH_AT_ATTRIBUTES        21u
#define BATCH_AT_LAST_OFFSET_DELTA 23u
#define BATCH_AT_BASE_TIMESTAMP    27u
#define BATCH_AT_MAX_TIMESTAMP     35u
#define BATCH_AT_PRODUCER_ID       43u
#define BATCH_AT_PRODUCER_EPOCH    51u
#define BATCH_AT_BASE_SEQUENCE     53u
#define BATCH_AT_RECORD_COUNT      57u

#define BATCH_MAGIC 2u

static inline void batch_store_be64(uint8_t *to, int64_t value)
{
    store_be64(to, (uint64_t)value);
}
