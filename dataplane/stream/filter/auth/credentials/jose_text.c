// The encodings of tokens, keys and their files.
#include "base/bytes/base64.h"
#include "dataplane/stream/filter/auth/credentials/jose_priv.h"

bool jose_decode(struct span text, bool is_strict, uint8_t *bytes, size_t capacity, size_t *size)
{
    while (!is_strict && text.size > 0 && text.data[text.size - 1] == '=')
        text.size--;
    uint32_t rules = BASE64_URL | (is_strict ? BASE64_CANONICAL : BASE64_STANDARD);
    return base64_decode(text, rules, bytes, capacity, size);
}

// jansson recurses, up to a depth that suits no worker's stack.
static bool is_shallow(struct span text)
{
    uint32_t depth = 0;
    bool in_string = false;
    for (size_t i = 0; i < text.size && depth <= JOSE_DEPTH_MAX; i++) {
        uint8_t byte = text.data[i];
        if (byte == '"')
            in_string = !in_string;
        else if (in_string)
            i += byte == '\\';
        else if (byte == '[' || byte == '{')
            depth++;
        else if ((byte == ']' || byte == '}') && depth > 0)
            depth--;
    }
    return depth <= JOSE_DEPTH_MAX;
}

json_t *jose_parse_object(struct span text, uint32_t *line)
{
    *line = 0;
    if (text.size == 0 || !is_shallow(text))
        return NULL;
    json_error_t error;
    json_t *value = json_loadb((const char *)text.data, text.size, JSON_REJECT_DUPLICATES, &error);
    if (json_is_object(value))
        return value;
    *line = !value && error.line > 0 ? (uint32_t)error.line : 0;
    json_decref(value);
    return NULL;
}
