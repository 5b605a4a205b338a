// The state of HTTP/3 for one configuration, which the downstream codec reads.
#pragma once

#include "dataplane/stream/filter/service.h"
#include "dataplane/stream/http3/node.h"
#include "dataplane/stream/http3/tls.h"

// It exists only if a listener has HTTP/3.
struct http3_shared {
    const struct config *config;
    const struct http3_node *node; // borrowed from the process; NULL until the service has prepared
    struct http3_tls *tls[];       // owned; by listener, NULL where it has no HTTP/3
};

extern const struct filter_service http3_service;
enum error http3_create_shared(const struct config *config, void **shared, char *errbuf);
enum error http3_add_tls(void *shared, struct tls_context *const *contexts, char *errbuf);
void http3_destroy_shared(void *shared);
