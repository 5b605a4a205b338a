#include "dataplane/stream/filter/waiting_room/page.h"

// It loads nothing, not even an icon, and the Refresh header reloads it.
const char waiting_page_html[] =
    "<!doctype html>\n<html lang=\"en\">\n<meta charset=\"utf-8\">\n"
    "<meta name=\"viewport\" content=\"width=device-width, initial-scale=1\">\n"
    "<meta name=\"color-scheme\" content=\"light dark\">\n"
    "<link rel=\"icon\" href=\"data:,\">\n<title>Waiting room</title>\n"
    "<style>body { font: 1.1rem/1.5 system-ui, sans-serif; max-width: 32rem; "
    "margin: 15vh auto; padding: 0 1rem }</style>\n"
    "<h1>You are in the queue</h1>\n"
    "<p>Your position: <strong id=\"position\">{{position}}</strong></p>\n"
    "<p>Estimated wait: <strong id=\"wait\">{{wait}}</strong></p>\n"
    "<p>Keep this page open. It continues by itself when it is your turn. "
    "Your place is kept in a cookie, so cookies must be enabled.</p>\n</html>\n";

const char waiting_page_json[] =
    "{\"position\": {{position}}, \"wait_seconds\": {{wait-seconds}}}\n";

static void put_duration(struct byte_writer *out, uint64_t seconds)
{
    uint64_t unit_s = seconds < 120 ? 1 : seconds < 7200 ? 60 : 3600;
    bytes_put_decimal(out, (seconds + (unit_s / 2)) / unit_s);
    bytes_put(out, span_of_string(unit_s == 1 ? " second" : unit_s == 60 ? " minute" : " hour"));
    if (seconds != 1)
        bytes_put_u8(out, 's');
}

void waiting_page_render(struct span page, uint64_t position, uint64_t wait_s,
                         struct byte_writer *out)
{
    const uint8_t *brace;
    while ((brace = memchr(page.data, '{', page.size))) {
        size_t before = (size_t)(brace - page.data);
        bytes_put(out, span_of(page.data, before));
        page = span_of(brace, page.size - before);
        if (span_take_prefix(&page, "{{position}}"))
            bytes_put_decimal(out, position);
        else if (span_take_prefix(&page, "{{wait-seconds}}"))
            bytes_put_decimal(out, wait_s);
        else if (span_take_prefix(&page, "{{wait}}"))
            put_duration(out, wait_s);
        else if (span_take_prefix(&page, "{"))
            bytes_put_u8(out, '{');
    }
    bytes_put(out, page);
}
