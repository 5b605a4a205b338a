// Any bytes as a token, and as the header and the claims of a token with a correct signature.
#include <string.h>

#include "base/check.h"
#include "tests/fuzz/fuzz.h"
#include "tests/unit/dataplane/stream/filter/auth/credentials/jwt_signer.h"

static void verify(struct span token)
{
    static struct jwk_set *keys;
    struct jwk_fault fault;
    if (!keys)
        keys = jwk_set_parse(span_of_string(SIGNER_SECRET), JWK_FORMAT_SECRETS, NULL, &fault);
    const struct config_auth_jwt config = {.user_claim = (char[]){"a.sub"}};
    const struct jwt_policy policy = {.config = &config, .keys = keys};
    struct jwt_login login;
    bool is_valid = jwt_verify(token, &policy, 1000, &login) == JWT_VALID;
    CHECK(is_valid == (login.identity != NULL));
    CHECK(!is_valid || (login.remaining_s > 0 && identity_user(login.identity).size > 0));
    for (size_t at = 0, texts = 0; is_valid && at < login.identity->size; texts++) {
        at += texts % 2 * sizeof(uint16_t); // a number precedes each claim's name
        CHECK(!strpbrk(login.identity->text + at, "\r\n"));
        at += strlen(login.identity->text + at) + 1;
    }
    identity_release(login.identity);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    verify(span_of(data, size));
    const uint8_t *end = size > 0 && size <= SIGNER_TEXT_MAX ? memchr(data, '\n', size) : NULL;
    if (!end)
        return 0;
    static char token[SIGNER_TOKEN_SIZE];
    size_t header_size = (size_t)(end - data);
    verify(signer_sign(span_of(data, header_size), span_of(end, size - header_size), token));
    return 0;
}
