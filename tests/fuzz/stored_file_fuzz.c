// Each input is read as a peer's message about a file, as base64, and as a configuration.
#include "tests/fuzz/fuzz.h"

#include <stdlib.h>

#include "base/bytes/base64.h"
#include "base/check.h"
#include "controlplane/store/message.h"

static void check_message(struct span input)
{
    char id[MANIFEST_ID_SIZE];
    struct file_message message;
    if (!file_message_decode(input, id, &message))
        return;
    CHECK(message.type == FILE_MESSAGE_DIGESTS || !strchr(id, '/'));
    size_t size = 0;
    uint8_t *again = file_message_encode(&message, &size);
    CHECK(span_equal(span_of(again, size), input));
    free(again);
}

static void check_base64(struct span input)
{
    size_t size = 0;
    char *text = base64_to_text(input);
    uint8_t *again = base64_to_bytes(text, &size);
    CHECK(again && span_equal(span_of(again, size), input));
    again[size] = '\0';
    free(base64_to_bytes((const char *)again, &size));
    free(again);
    free(text);
}

static const char *locate(void *context, const char *key, const char *name)
{
    CHECK(!strchr(name, '/'));
    return "/path";
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    size_t replaced_size = 0;
    check_message(span_of(data, size));
    check_base64(span_of(data, size));
    free(config_stored_replace(span_of(data, size), locate, NULL, &replaced_size));
    return 0;
}
