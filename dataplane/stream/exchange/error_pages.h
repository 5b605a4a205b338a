// The error pages of one configuration. Their files are read once, at prepare time. All workers
// send them from the same memory, without a copy.
#pragma once

#include "dataplane/stream/upstream/pool.h"

#define ERROR_PAGE_SIZE_MAX (4u << 20)

// Immutable, and shared by all workers.
struct error_pages;

// Reads the files. `config` is borrowed as long as the pages live. ERROR_NO_MEMORY; ERROR_INVALID:
// `why` names the file and the cause.
enum error error_pages_create(const struct config *config, struct error_pages **pages, char *why);
void error_pages_destroy(struct error_pages *pages); // NULL is allowed

// Returns why a file cannot be an error page, or NULL if it can.
const char *error_page_fault(const char *path);

// Lends the pages to the connections of one worker. It holds a reference to `set` while a
// connection sends a page.
struct error_page_lender;

// Both arguments are borrowed. Returns NULL if out of memory.
struct error_page_lender *error_page_lender_create(const struct error_pages *pages,
                                                   struct backend_set *set);
void error_page_lender_destroy(struct error_page_lender *lender); // NULL is allowed

// Sets `body` to a page of the configuration. Returns false if too many connections send it.
bool error_page_lend(struct error_page_lender *lender, const struct config_error_page *page,
                     struct piece *body, const char **content_type);
