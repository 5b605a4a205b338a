// A simulated disk that stores nothing and takes real time. It writes 7 GB/s. A sync takes 1 ms,
// and those that arrive meanwhile share the next one, as in Linux.
#pragma once

#include "storage/device/device.h"

// Returns the only such device. device_wait() polls it, and may return without a completion.
struct device *timed_device(uint64_t size);
