// The bodies that a waiting visitor gets. Pure.
#pragma once

#include "dataplane/stream/route/output.h"

extern const char waiting_page_html[];
extern const char waiting_page_json[];

// Copies `page`, with values in place of its placeholders. Other text in braces stays as it is.
void waiting_page_render(struct span page, uint64_t position, uint64_t wait_s,
                         struct byte_writer *out);
