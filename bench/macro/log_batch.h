// What the loads of bench/macro/log append.
#pragma once

#include "base/bytes/span.h"

// A batch of `size` bytes or a few less: at least 200, and 20 a record. The caller frees it.
struct span log_batch_make(uint32_t size, uint32_t records);
