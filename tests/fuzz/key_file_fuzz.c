// Any bytes as a file of API keys, and as one of signing keys. An accepted key is within the
// limits.
#include "base/check.h"
#include "base/keys/key_file.h"
#include "tests/fuzz/fuzz.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    for (enum key_format format = 0; format < KEY_FORMATS; format++) {
        struct key_file *file;
        error_buffer errbuf = "";
        if (key_file_parse(format, "keys", span_of(data, size), &file, errbuf)) {
            CHECK(strncmp(errbuf, "keys:", 5) == 0);
            continue;
        }
        const struct key_entry *key = key_file_last(file);
        CHECK(!key || (key_name_is_valid(key->name) && key->scopes.size <= KEY_SCOPES_MAX));
        if (key && format == KEY_FORMAT_SIGNING)
            CHECK(key->secret.size >= KEY_SECRET_MIN && key_file_find(file, key->name) == key);
        key_file_release(file);
    }
    return 0;
}
