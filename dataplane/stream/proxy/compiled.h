// The parts of a configuration that are expensive to build and never change: the route table with
// its regular expressions, the filter chains and the TLS contexts. They are built once and shared
// by all workers. What another live instance has with the same contents is reused rather than built
// again.
//
// Any thread may call these functions.
#pragma once

#include "base/containers/intern.h"
#include "base/transport/tls/tls.h"
#include "dataplane/stream/body/filters.h"
#include "dataplane/stream/exchange/error_pages.h"
#include "dataplane/stream/filter/chain.h"
#include "dataplane/stream/route/route.h"

// Something that expires. The texts are borrowed from the configuration, or static.
struct compiled_date {
    const char *name;            // in `certificates`, or else the path of a file
    const char *key;             // that names the file first; NULL for an entry of `certificates`
    enum config_file_dates kind; // CONFIG_DATES_NONE likewise
    struct tls_validity validity;
};

struct compiled {
    struct intern_entry references;
    const struct config *config; // one reference
    struct http_routes *routes;
    struct filter_chains *chains;
    struct error_pages *error_pages;
    struct file_types *file_types;
    const struct handler **handlers;   // as in struct exchange_env
    struct body_plan *body_filters;    // as in struct exchange_env
    struct tls_context **listener_tls; // one for each listener; NULL where it is not encrypted
    struct tls_context **backend_tls;  // one for each backend, likewise
    struct tls_context *log_tls;       // of the log's listener, or NULL
    // One for each of `certificates`, borrowed from the contexts; NULL where nothing uses it.
    const struct tls_certificate **certificates;
    struct compiled_date *dates; // the certificates in use, and then each other file once
    uint32_t date_count;
};

// Reads the certificates, error pages and credentials. ERROR_NO_MEMORY, ERROR_INVALID: `why` names
// the regular expression or the file.
enum error compiled_create(const struct config *config, struct compiled **compiled, char *why);

static inline struct compiled *compiled_acquire(struct compiled *compiled)
{
    intern_acquire(&compiled->references);
    return compiled;
}

void compiled_release(struct compiled *compiled); // NULL is allowed

// Returns the array for `exchange_env.handlers`, for free(), or NULL if out of memory.
const struct handler **compiled_choose_handlers(const struct config *config,
                                                const struct handler *backend_handler);
