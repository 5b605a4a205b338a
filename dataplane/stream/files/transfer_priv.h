// The state of a request for a file. lookup.c opens one name, files.c decides which names to try,
// and response.c sends the file, with body.c unless it is in memory.
#pragma once

#include "dataplane/stream/exchange/route/guards.h"
#include "dataplane/stream/files/reader_priv.h"
#include "dataplane/stream/http/conditional.h"

// Gets the result of a lookup. `path` is the name below the root, and is valid during the call.
typedef void lookup_done(struct exchange *exchange, const char *path, bool exists);

// A body that comes from a reader.
struct file_body {
    struct timer timer;            // first; runs while the end waits for acknowledgements
    struct connection *spliced_to; // borrowed; NULL: the kernel has none of the file's pages
    uint64_t spliced_end;          // the stream's `sent_bytes` after the last splice
    uint64_t splice_from;          // no splice starts before this offset
    uint64_t waits_since_ns;
    bool has_drained;       // the end has waited for the socket to transmit everything
    bool is_distant;        // the round-trip time to the client matters
    uint32_t tail_crc;      // of the end of the file, as it was when the response began
    struct piece last_part; // waits while the file is checked; `buffer` is NULL otherwise
};

struct transfer {
    // The result of the last lookup. A file that is ready to be sent has a reader or a copy.
    struct file_reader *reader;
    struct file_copy *copy; // one reference
    uint16_t mode;
    lookup_done *done;
    bool keeps_reader; // after the lookup that is in progress

    struct listing *listing; // on a helper thread, or NULL
    bool is_listing;         // the reader has the page that it wrote

    uint8_t try_at, index_at; // the entries of `try` and `index` that are being looked up
    uint8_t coding;           // enum config_coding
    uint8_t missing_codings;  // a bit for each
    const char *type;

    uint16_t status;
    uint64_t file_size;
    struct http_range range; // what remains to be sent
    struct file_validators validators;
    struct file_body body;
};

_Static_assert(sizeof(struct transfer) <= HANDLER_STATE_SIZE, "the exchange holds it");

static inline struct transfer *transfer_of(struct exchange *exchange)
{
    return (struct transfer *)exchange->handler_state;
}

// Returns the part of the request's path that `strip-prefix` leaves out.
static inline struct span files_stripped_prefix(const struct exchange *exchange)
{
    bool strips = exchange->stream.route->files.strip_prefix == CONFIG_ON;
    return span_of(http_path(&exchange->stream.request).data, strips ? exchange->prefix_size : 0);
}

// By enum config_coding. That of CONFIG_CODINGS is empty.
extern const char *const file_coding_suffixes[CONFIG_CODINGS + 1];

// targets.c. `name` is below the root.

// Returns true if the request may have the file. Otherwise as hops_may_proceed().
bool file_passes_guards(struct exchange *exchange, enum target_kind kind, const char *name);
// Returns true if a precompressed file has guards that the request has not passed.
bool file_is_guarded(struct exchange *exchange, const char *name);

// lookup.c

// Looks a name up, and calls `done` now or later. With `reads`, a regular file is then ready to be
// sent. Any error but a missing file ends the exchange instead.
void lookup_start(struct exchange *exchange, const struct file_name *name, bool reads,
                  lookup_done *done);
// The same, but the result always has a reader, whose descriptor is opened with O_PATH.
void lookup_open(struct exchange *exchange, const struct file_name *name, lookup_done *done);
// Releases the result. Implements handler.stop.
void lookup_release(struct exchange *exchange);
// Logs why a file is not served, and ends the exchange.
void lookup_fail(struct exchange *exchange, const char *path, enum refusal reason,
                 const char *cause);

// listing.c

// Responds with the names in the directory that lookup_open() has found.
void listing_start(struct exchange *exchange);
void listing_cancel(struct listing *listing);

// body.c

// Takes the next step with the reader, which is not busy. Returns false if the exchange has ended.
bool file_body_continue(struct exchange *exchange);

// response.c

// Returns false if out of memory.
bool file_response_send_headers(struct exchange *exchange);
// Returns body_chain_rewrites() for a file of `transfer->type`.
uint64_t file_response_rewrites(struct exchange *exchange);
void file_response_start(struct exchange *exchange);
// Redirects to `path` with a slash, so that relative links in its index file work.
void file_response_redirect(struct exchange *exchange, struct span path);
// These two are as in struct handler.
bool file_response_flow(struct exchange *exchange);
void file_response_add_headers(struct exchange *exchange, const struct http_message *response,
                               struct header_edits *edits);
