// What somebody pastes as the token to join by: it is one, or is refused with the remedy.
#include "tests/fuzz/fuzz.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "controlplane/cluster/identity.h"

#define NOWHERE "/dev/null/token.pem" // a good one gets as far as being written

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    char why[ERRBUF_SIZE], *token = calloc(1, size + 1);
    CHECK(token);
    memcpy(token, data, size);
    uint8_t secret[IDENTITY_SECRET_SIZE];
    enum error error = identity_read_token(token, NOWHERE, secret, why);
    CHECK(error && strstr(why, error == ERROR_INVALID ? "weirctl cluster token" : NOWHERE));
    free(token);
    return 0;
}
