// Any bytes as a waiting room's cookie, and as its page. A cookie that is accepted is the one that
// the room would write, and a page without braces is copied unchanged.
#include <strings.h>

#include "base/check.h"
#include "dataplane/stream/filter/waiting_room/page.h"
#include "dataplane/stream/filter/waiting_room/ticket.h"
#include "tests/fuzz/fuzz.h"

static void read_cookie(const struct ticket_signer *signer, struct span text)
{
    struct ticket ticket;
    if (!ticket_read(signer, text, &ticket))
        return;
    uint8_t bytes[TICKET_SIZE_MAX];
    struct byte_writer out = {.data = bytes, .capacity = sizeof(bytes)};
    ticket_write(signer, &ticket, &out);
    CHECK(!out.failed && out.size == text.size);
    CHECK(strncasecmp((const char *)bytes, (const char *)text.data, text.size) == 0);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct span text = span_of(size > 0 ? (const void *)data : "", size);
    struct ticket_signer signer = {.room = span_of_string("sale"),
                                   .secret = span_of_string("0123456789abcdef")};
    read_cookie(&signer, text);

    error_buffer message;
    struct key_file *keys;
    enum error error = key_file_parse(KEY_FORMAT_SIGNING, "keys",
                                      span_of_string("a:0123456789abcdef\n"), &keys, message);
    CHECK(!error);
    signer.keys = keys;
    read_cookie(&signer, text);
    key_file_release(keys);

    uint8_t page[1024];
    struct byte_writer out = {.data = page, .capacity = sizeof(page)};
    waiting_page_render(text, size, size, &out);
    CHECK(out.failed || span_has_text(text, "{{") || span_equal(text, span_of(page, out.size)));
    return 0;
}
