// The TLS settings of an HTTP/3 listener. They are reference-counted, and shared by all workers.
#pragma once

#include "base/transport/tls/tls.h"

struct http3_tls;

// Returns false if QUIC cannot work with `tls.groups`, or else `tls.ciphersuites`. If it cannot use
// an element, `errbuf` (ERRBUF_SIZE bytes) names that in either case.
bool http3_tls_check_list(const char *list, bool has_groups, char *errbuf);

// Takes a reference to `context`, which is the listener's for TCP. ERROR_INVALID: `errbuf`
// (ERRBUF_SIZE bytes) names the setting that QUIC cannot honour.
enum error http3_tls_create(const struct config *config, const struct config_listener *listener,
                            struct tls_context *context, struct http3_tls **tls, char *errbuf);
void http3_tls_release(struct http3_tls *tls); // NULL is allowed
