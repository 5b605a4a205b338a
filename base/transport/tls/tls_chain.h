// Finds the flaws for which clients would refuse a certificate chain. A flaw is reported, and the
// chain is still served: only a client knows which CAs it trusts.
#pragma once

#include <stdbool.h>

#define TLS_CHAIN_REMEDY \
    "list the certificate and then its CA's current intermediates, as in `fullchain.pem`"

struct tls_certificate;

// Returns what is wrong with a loaded chain, or NULL. The certificate owns the text, and may be
// NULL.
const char *tls_chain_flaw(const struct tls_certificate *certificate);

// The same for a PEM file that another library loads. The caller frees the text. Returns NULL also
// for a file that cannot be read, which its loader reports.
char *tls_chain_file_flaw(const char *path);

// Logs a flaw as a warning, unless it is NULL. `name` is that of the certificate or of its file.
void tls_chain_log(const char *name, const char *flaw);
// Logs the flaw of a PEM file, if it has one.
void tls_chain_log_file(const char *name, const char *path);

// Returns true if `next` needs an intermediate that only `previous` has. A chain that ends too
// early has no flaw of its own, because its last issuer could be a root. Either may be NULL.
bool tls_chain_loses_issuer(const struct tls_certificate *previous,
                            const struct tls_certificate *next);
