// The assembly of an ESI page.
//
// A page is a list of parts in output order. Each part reads one body, and the last part reads the
// page's own. An include inserts a part before the one that has found it, and gives the new part
// the text so far. Nested includes thus need no recursion, and a part outlives those it includes.
//
// Handlers only store bytes and schedule the page's task. That task alone parses, starts fragments
// and sends, so no handler is entered from within another one.
// docs/design/proxy.md#esi
//
// Varnish stores parsed templates and joins gzip blocks. That is cheaper for large pages, but ties
// ESI to the store and to one encoding.
#pragma once

#include "base/transport/task.h"
#include "dataplane/stream/body/esi/parser/parser.h"
#include "dataplane/stream/body/esi/parser/request.h"
#include "dataplane/stream/body/filters.h"
#include "dataplane/stream/body/source.h"

enum esi_part_state {
    ESI_PART_QUEUED,   // its request has not started
    ESI_PART_AWAITING, // it has no response headers yet
    ESI_PART_READING,
    ESI_PART_DONE, // `text` is all that is left
};

struct esi_part {
    struct esi_part *next;
    struct esi_page *page;
    struct exchange *exchange; // that produces the body, or NULL
    struct piece text;         // output that waits for earlier parts, or for the client
    struct body_source source;
    struct esi_parser parser;
    struct esi_url url, alt;
    const char *failure; // static: why the body is unusable, or NULL
    uint32_t size;       // of the allocation
    uint16_t status;     // of the response; 0: none
    uint8_t state;       // enum esi_part_state
    uint8_t depth;       // 0 for the page's own body
    bool is_template;
    bool continues;  // onerror="continue"
    bool is_counted; // `fragment_bytes` has its whole body already
};

struct esi_page {
    struct transport_task task; // first
    struct body_link link;
    struct buffers *buffers;
    const struct config_esi *config;
    struct esi_part *first;
    const struct esi_part *current; // being read by the task, or NULL
    uint64_t fragment_bytes;        // against `max-size`
    uint64_t held_bytes;            // of the parts and their text
    uint32_t includes;              // against `max-includes`
    uint32_t running;               // fragments that have an exchange
    uint32_t window;                // the size of the next slice of output
    int64_t budget_bytes;           // that this run of the task may still read
    bool blocked;                   // the task waits for the client
    struct esi_part root;
};

// Tells the task that a part has changed.
static inline void esi_part_notify(struct esi_part *part)
{
    struct esi_page *page = part->page;
    if (page->current != part)
        transport_later(page->link.exchange->stream.env->transport, &page->task);
}

// fragment.c

// Requests `part->url`. A cached fragment has arrived when this returns.
void esi_fragment_start(struct esi_part *part);
// Cancels the request of a part, if it has one.
void esi_fragment_stop(struct esi_part *part);

// part.c

enum esi_step {
    ESI_STEP_AGAIN, // there was progress
    ESI_STEP_WAIT,
};

// Does one step of the part at `*link`, which is not done. It may insert another part there. It
// adds at most about `text_max` bytes of text.
enum esi_step esi_part_step(struct esi_part **link, size_t text_max);
// Releases what a part holds, and frees it unless it is the root.
void esi_part_destroy(struct esi_part *part);
