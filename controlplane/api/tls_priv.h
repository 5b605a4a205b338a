// Certificates at the API's address. They are read anew when their files change, for connections
// that come from then on, so a renewed one needs no restart; what cannot be read is not taken.
#pragma once

#include <gnutls/gnutls.h>
#include <stdbool.h>
#include <stddef.h>

#include "base/error.h"

struct tls_files {
    const char *certificate; // with those between it and its authority, in PEM; NULL: no TLS
    const char *key;         //
    const char *clients;     // who signs clients' certificates; NULL: they need none
};

struct tls;
struct tls_pair; // certificates as they were at a time

// `files` are borrowed. `why` (ERRBUF_SIZE bytes) gets a sentence that names file and remedy.
enum error tls_create(const struct tls_files *files, struct tls **tls, char *why);
void tls_destroy(struct tls *tls); // NULL is allowed; after all connections have ended

// The files' texts as they are now, with which the library starts: it wants some.
const char *tls_certificate(const struct tls *tls);
const char *tls_key(const struct tls *tls);

// Gives a connection that begins the newest certificates; what comes back goes to tls_end() with
// its end.
struct tls_pair *tls_begin(struct tls *tls, gnutls_session_t session);
void tls_end(struct tls_pair *pair);

// Whom a client's certificate names, by its common name, and as what, by an organizational unit:
// `weir-admin`, say. False: it showed none (`*wrong` NULL), or one that is not to be believed.
#define TLS_NAME_SIZE 64
bool tls_client(gnutls_session_t session, char name[TLS_NAME_SIZE], char unit[TLS_NAME_SIZE],
                const char **wrong);
