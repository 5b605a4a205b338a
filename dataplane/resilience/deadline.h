// A request has one deadline, a point in time, however often it is tried. Each try gets what is
// left of it, at most the time of one try; and the member is told how long that is, so that it does
// not work for nobody (gRPC's grpc-timeout; Beyer et al., "Site Reliability Engineering", chapter
// 22, "Latency and deadlines").
#pragma once

#include "base/number.h"

#define DEADLINE_NONE UINT64_MAX

// 0: it has passed.
static inline uint64_t deadline_left(uint64_t deadline_ns, uint64_t now_ns)
{
    if (deadline_ns == DEADLINE_NONE)
        return DEADLINE_NONE;
    return deadline_ns > now_ns ? deadline_ns - now_ns : 0;
}
