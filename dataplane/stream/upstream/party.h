// The party of a response with a 5xx status.
#pragma once

#include "dataplane/stream/upstream/backend.h"

// Without an error reason, the status is a server's, or else one that the configuration gives.
static inline enum party error_party(const struct attempt *attempt, enum refusal refusal)
{
    if (refusal == REFUSAL_NONE || refusal_status(refusal) < 500) // such a reason came afterwards
        return attempt->last ? PARTY_SERVER : PARTY_WEIR;
    return attempt_explains(attempt, refusal) ? ending_party(&attempt->ending)
                                              : refusal_party(refusal);
}
