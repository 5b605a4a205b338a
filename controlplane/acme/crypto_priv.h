// What jws.c provides for certificate.c.
#pragma once

#include <openssl/pem.h>

#include "controlplane/acme/crypto.h"

json_t *acme_base64url(struct span bytes);
EVP_PKEY *acme_key_parse(const char *key);
json_t *acme_bio_text(BIO *bio); // the contents of a memory BIO
