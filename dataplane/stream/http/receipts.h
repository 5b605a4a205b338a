// What has already counted a request or a connection that is routed again under a newer
// configuration. A receipt is a number that names one limit or one waiting room in every
// configuration.
#pragma once

#include <stdbool.h>
#include <stdint.h>

#define RECEIPTS_MAX 64U

// Starts zeroed.
struct receipts {
    uint32_t count;
    bool has_overflowed; // a receipt is missing
    uint64_t items[RECEIPTS_MAX];
};

// `receipts` may be NULL.
static inline bool receipts_have(const struct receipts *receipts, uint64_t receipt)
{
    for (uint32_t i = 0; receipts && i < receipts->count; i++) {
        if (receipts->items[i] == receipt)
            return true;
    }
    return false;
}

static inline void receipts_add(struct receipts *receipts, uint64_t receipt)
{
    if (receipts_have(receipts, receipt))
        return;
    if (receipts->count < RECEIPTS_MAX)
        receipts->items[receipts->count++] = receipt;
    else
        receipts->has_overflowed = true;
}
