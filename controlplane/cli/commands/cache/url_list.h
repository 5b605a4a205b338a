// Reads the URLs in a file: a plain list, a spreadsheet's CSV or TSV export, or an XML sitemap.
#pragma once

#include "base/bytes/span.h"

struct url_list {
    // Owned. Each URL is terminated, and the next follows it. Spaces, control characters and
    // non-ASCII bytes are percent-encoded. An entry may be a path or an invalid URL.
    char *urls;
    size_t size, count;
    size_t skipped, first_skipped; // the lines of text without a URL, and the number of the first
};

// Returns NULL, or why the file is not a list. The caller frees `list->urls` in either case.
const char *url_list_parse(struct span file, struct url_list *list);

bool url_has_scheme(const char *url);
