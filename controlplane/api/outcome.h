// Separates a refusal, which has changed nothing, from a failure whose outcome is unknown. The API
// and weirctl share this list.
#pragma once

#include <stdbool.h>
#include <string.h>

#include "base/bytes/text.h"
#include "base/number.h"

// Returns true if a change that fails with this code may have been applied, or may be applied
// later. `code` may be NULL.
static inline bool api_outcome_is_unknown(const char *code)
{
    static const char *const codes[] = {"undecided", "no-space", "stopped", "no-reply",
                                        "not-transferred"};
    return code && string_is_listed(code, codes, COUNT_OF(codes), strcmp);
}
