// What the data plane, the control plane and weirctl agree on about bans.
#pragma once

#include <stdint.h>

#define BAN_MANUAL_MAX          10000U
#define BAN_AUTOMATIC_MAX       20000U
#define BAN_REASON_SIZE         128U // with the terminator
#define BAN_DURATION_DEFAULT_MS 600000
#define BAN_DURATION_MAX_MS     (UINT64_C(3650) * 86400 * 1000)
#define BAN_BATCH_MAX           500U // bans in one message between the daemons
