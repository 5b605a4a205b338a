// What compression adds to the lists of dataplane/stream/features/features.h.
#pragma once

#include <stdbool.h>
#include <stdint.h>

struct compression_facts {
    bool is_wanted; // the response body is to be sent in `coding`
    uint8_t coding; // enum config_coding
};

// What compress_restore_etags() has taken out of the request's conditions.
struct client_tags_facts {
    uint8_t held;        // a bit for each coding whose suffix a tag in the request had
    bool holds_date_tag; // If-None-Match had a tag that Weir has made from Last-Modified
};
