// Any bytes as a QPACK field section, in parts of any size. If nghttp3 decodes the section, it
// finds as many fields as the counter does.
#include <nghttp3/nghttp3.h>

#include "base/check.h"
#include "dataplane/stream/http3/field_count.h"
#include "tests/fuzz/fuzz.h"

static void compare(const uint8_t *data, size_t size, uint32_t lines)
{
    nghttp3_qpack_decoder *decoder;
    nghttp3_qpack_stream_context *context;
    CHECK(nghttp3_qpack_decoder_new(&decoder, 4096, 0, nghttp3_mem_default()) == 0);
    CHECK(nghttp3_qpack_stream_context_new(&context, 0, nghttp3_mem_default()) == 0);
    static const uint8_t table[] = {0x3f, 0x7f, 0x41, 'a', 1, 'b'}; // a capacity and one entry
    CHECK(nghttp3_qpack_decoder_read_encoder(decoder, table, sizeof(table)) > 0);
    for (size_t at = 0;; lines--) {
        nghttp3_qpack_nv field;
        uint8_t flags;
        nghttp3_ssize used = nghttp3_qpack_decoder_read_request(decoder, context, &field, &flags,
                                                                data + at, size - at, 1);
        CHECK(used < 0 || !(flags & NGHTTP3_QPACK_DECODE_FLAG_FINAL) || lines == 0);
        if (used < 0 || !(flags & NGHTTP3_QPACK_DECODE_FLAG_EMIT))
            break;
        nghttp3_rcbuf_decref(field.name);
        nghttp3_rcbuf_decref(field.value);
        at += (size_t)used;
    }
    nghttp3_qpack_stream_context_del(context);
    nghttp3_qpack_decoder_del(decoder);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    field_counter_read(&(struct field_counter){0}, span_of(data, size));
    if (size == 0 || size >= 1U << 14)
        return 0;
    // A reserved frame, and the start of HEADERS.
    const uint8_t frames[] = {0x40, 0x21, 1, 1, 1, (uint8_t)(0x40 | size >> 8), (uint8_t)size};
    struct field_counter counter = {0};
    for (size_t section = 0; section < 2; section++) {
        field_counter_read(&counter, span_of(frames, sizeof(frames)));
        for (size_t at = 0, step = section ? size : 1; at < size; at += step)
            field_counter_read(&counter, span_of(data + at, step));
        compare(data, size, counter.lines[section]);
    }
    return 0;
}
