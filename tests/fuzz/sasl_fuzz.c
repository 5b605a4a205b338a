// Any bytes as a PLAIN message, as a verifier, and as the two messages of a SCRAM client with a
// line feed between them. No input logs in: the verifier matches no password.
#include <stdio.h>

#include "base/check.h"
#include "dataplane/log/sasl.h"
#include "tests/fuzz/fuzz.h"

static void try_scram(enum scram_hash hash, struct span first, struct span final)
{
    static const uint8_t random[SASL_NONCE_BYTES];
    const struct scram_verifier verifier = {
        .hash = hash, .iterations = SCRAM_ITERATIONS_MAX, .salt_size = SCRAM_SALT_MAX};
    struct sasl_scram scram = {0};
    char user[SASL_USER_SIZE];
    if (!sasl_scram_begin(&scram, first, user))
        return;
    CHECK(user[0] && strlen(user) < first.size);
    CHECK(sasl_scram_challenge(&scram, &verifier, random).size > scram.nonce.size);
    CHECK(sasl_scram_finish(&scram, &verifier, final) != SASL_ACCEPTED);
}

static void try_verifier(struct span bytes)
{
    char text[SCRAM_TEXT_SIZE], again[SCRAM_TEXT_SIZE];
    struct scram_verifier verifier;
    snprintf(text, sizeof(text), "%.*s", (int)bytes.size, (const char *)bytes.data);
    if (!scram_parse(text, &verifier))
        return;
    scram_format(&verifier, again);
    CHECK(strcmp(text, again) == 0);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    char user[SASL_USER_SIZE];
    struct span password;
    if (sasl_plain_parse(span_of(data, size), user, &password))
        CHECK(user[0] && password.data + password.size == data + size);
    if (size == 0)
        return 0;
    try_verifier(span_of(data, size));
    const uint8_t *end = memchr(data, '\n', size);
    size_t first = end ? (size_t)(end - data) : size, skipped = first + (end != NULL);
    for (enum scram_hash hash = 0; hash < SCRAM_HASHES; hash++)
        try_scram(hash, span_of(data, first), span_of(data + skipped, size - skipped));
    return 0;
}
