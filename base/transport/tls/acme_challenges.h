// The ACME challenges that this process answers: HTTP-01 (RFC 8555 section 8.3) and TLS-ALPN-01
// (RFC 8737). Like the ticket keys they belong to the process, so a reload does not affect them.
// Any thread may call these functions. Only a validation request takes their lock.
#pragma once

#include <stdatomic.h>
#include <stdbool.h>

#include "base/bytes/span.h"

#define ACME_AUTHORIZATION_SIZE 320U // a token, a dot, a thumbprint and the terminator

struct acme_challenge {
    bool is_tls;
    const char *domain;
    const char *authorization; // the key authorization
};

// Replaces the challenges, and the thumbprint of the account key, which may be empty. Copies both.
// Returns false if a certificate for a challenge cannot be created.
bool acme_challenges_set(const struct acme_challenge *challenges, size_t count,
                         const char *thumbprint);

extern atomic_bool acme_challenges_active;

// Returns false if there is nothing to answer with.
static inline bool acme_challenges_are_active(void)
{
    return atomic_load_explicit(&acme_challenges_active, memory_order_relaxed);
}

// Writes the key authorization of the pending HTTP-01 challenge with this token. With
// `is_own_domain`, the token need not be known. Returns false if there is no response.
bool acme_challenges_answer(struct span token, bool is_own_domain,
                            char authorization[static ACME_AUTHORIZATION_SIZE]);
