#include "base/keys/signature.h"

#include <ctype.h>

#include "base/bytes/span_text.h"

#define EXPIRES_DIGITS_MAX 18U

// Returns the value if a parameter is "NAME=VALUE" after optional spaces. Otherwise `data` is NULL.
static struct span value_of(struct span parameter, const char *name)
{
    size_t at = 0, size = strlen(name);
    while (at < parameter.size && parameter.data[at] == ' ')
        at++;
    if (parameter.size - at <= size || memcmp(parameter.data + at, name, size) != 0 ||
        parameter.data[at + size] != '=')
        return span_of(NULL, 0);
    at += size + 1;
    return span_of(parameter.data + at, parameter.size - at);
}

// Removes and returns the last parameter of a list that is not empty.
static struct span take_last(struct span *list, uint8_t separator)
{
    const uint8_t *end = list->data + list->size;
    const uint8_t *before = memrchr(list->data, separator, list->size);
    const uint8_t *start = before ? before + 1 : list->data;
    list->size = before ? (size_t)(before - list->data) : 0;
    return span_of(start, (size_t)(end - start));
}

static struct span find_last(struct span list, uint8_t separator, const char *name)
{
    struct span value = span_of(NULL, 0);
    while (!value.data && list.size > 0)
        value = value_of(take_last(&list, separator), name);
    return value;
}

bool signature_parse(enum signature_kind kind, struct span text, struct signature *signature)
{
    uint8_t separator = kind == SIGNATURE_URL ? '&' : ',';
    if (text.size == 0 ||
        !digest_parse(value_of(take_last(&text, separator), "signature"), &signature->mac))
        return false;
    signature->covered = text;
    signature->key_id = find_last(text, separator, "key-id");
    if (signature->key_id.size == 0 ||
        !span_parse_decimal(find_last(text, separator, "expires"), EXPIRES_DIGITS_MAX,
                            &signature->expires_s))
        return false;
    return kind == SIGNATURE_URL ||
           (find_last(text, separator, "nonce").size > 0 &&
            digest_parse(find_last(text, separator, "body-sha256"), &signature->body_hash));
}

// A URL has three lines and a request has four, so one's signature is never valid for the other.
bool signature_compute(const struct signature_input *input, struct span secret, struct digest *mac)
{
    uint8_t host[SIGNATURE_HOST_MAX];
    if (input->host.size > sizeof(host))
        return false;
    for (size_t i = 0; i < input->host.size; i++)
        host[i] = (uint8_t)tolower(input->host.data[i]);
    struct span lines[] = {input->method, span_of(host, input->host.size), input->target,
                           input->parameters};
    bool is_url = input->parameters.size == 0;
    if (is_url && span_equal(input->method, span_of_string("HEAD")))
        lines[0] = span_of_string("GET");
    *mac = digest_hmac_lines(secret, lines, is_url ? 3 : 4);
    return true;
}
