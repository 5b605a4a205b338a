#include <ctype.h>
#include <strings.h>

#include "base/config/features/authentication/authentication.h"
#include "dataplane/stream/filter/waf/secrets_priv.h"

#define SEARCHED_BYTES_MAX 256U // more than a report shows of any text

static bool has_word(struct span text, const char *word)
{
    size_t size = strlen(word);
    for (size_t at = 0; at + size <= text.size && at < SEARCHED_BYTES_MAX; at++) {
        if ((text.data[at] | 0x20) == word[0] &&
            strncasecmp((const char *)text.data + at, word, size) == 0)
            return true;
    }
    return false;
}

static bool suggests_secret(struct span text)
{
    static const char *const words[] = {"auth", "card",   "cookie", "credential", "csrf",
                                        "cvv",  "jwt",    "key",    "otp",        "pass",
                                        "pw",   "secret", "sess",   "signature",  "token"};
    for (size_t i = 0; i < COUNT_OF(words); i++) {
        if (has_word(text, words[i]))
            return true;
    }
    return false;
}

// A text can be a document with secrets of its own, such as JSON that was sent as a form.
static bool embeds_secret(struct span text)
{
    return suggests_secret(text) && (span_has_text(text, "=") || span_has_text(text, ":"));
}

static bool names_header(char *const *places, uint32_t count, struct span name)
{
    for (uint32_t i = 0; i < count; i++) {
        if (strncmp(places[i], "header:", 7) == 0 && strlen(places[i] + 7) == name.size &&
            strncasecmp(places[i] + 7, (const char *)name.data, name.size) == 0)
            return true;
    }
    return false;
}

static bool is_configured_secret(const struct config *config, struct span name)
{
    for (uint32_t i = 0; i < config->authentication_count; i++) {
        const struct config_authentication *entry = &config->authentications[i];
        if (names_header(entry->jwt.from, entry->jwt.from_count, name) ||
            names_header(entry->api_key.from, entry->api_key.from_count, name))
            return true;
    }
    const uint8_t *dot = memrchr(name.data, '.', name.size); // in the path of a JSON member
    return config_is_secret_parameter(config, name) ||
           (dot && config_is_secret_parameter(
                       config, span_of(dot + 1, name.size - (size_t)(dot + 1 - name.data))));
}

static bool is_name_byte(uint8_t byte, bool in_path)
{
    return isalnum(byte) || byte == '_' || byte == '-' || byte >= 0x80 || (!in_path && byte == '.');
}

// Returns true if a word of the text names a configured secret. A name is a path, such as
// `json.user.code` or `code[]`. In a value, such as a URL or JSON, the word must be given a value.
static bool mentions_secret(const struct config *config, struct span text, bool is_name)
{
    if (config->authentication_count + config->stream.access_log.masked_param_count == 0)
        return false;
    for (size_t start = 0, end; start < text.size; start = end + 1) {
        for (end = start; end < text.size && is_name_byte(text.data[end], is_name);)
            end++;
        struct span word = span_of(text.data + start, end - start);
        bool is_escaped = start > 0 && text.data[start - 1] == '%' && word.size > 2;
        bool has_value = end < text.size && strchr("=%:\"'\\[]", text.data[end]);
        if (word.size > 0 && (is_name || has_value) &&
            (is_configured_secret(config, word) ||
             (is_escaped && is_configured_secret(config, span_of(word.data + 2, word.size - 2)))))
            return true;
    }
    return false;
}

static bool is_number(struct span text)
{
    size_t at = 0;
    while (at < text.size && isdigit(text.data[at]))
        at++;
    return at == text.size;
}

// Cookies, the raw query and the raw body are never shown, because they have no telling name. Rules
// can copy any of them into TX.
static bool may_show_variable(const struct waf_excerpt *excerpt)
{
    static const char *const prefixes[] = {"ARGS",
                                           "FILES",
                                           "REQUEST_HEADERS",
                                           "REQUEST_METHOD",
                                           "REQUEST_PROTOCOL",
                                           "REQUEST_FILENAME",
                                           "REQUEST_BASENAME",
                                           "REMOTE_",
                                           "SERVER_",
                                           "UNIQUE_ID",
                                           "RULE",
                                           "MATCHED_VAR_NAME"};
    for (size_t i = 0; i < COUNT_OF(prefixes); i++) {
        if (strncmp(excerpt->variable, prefixes[i], strlen(prefixes[i])) == 0)
            return !has_word(excerpt->key, "referer");
    }
    return strcmp(excerpt->variable, "TX") == 0 && has_word(excerpt->key, "score") &&
           is_number(excerpt->value);
}

bool excerpt_has_secret_name(const struct config *config, const struct waf_excerpt *excerpt)
{
    bool is_document = span_has_text(excerpt->key, "=") || span_has_text(excerpt->key, ":");
    return embeds_secret(excerpt->key) ||
           (is_document && mentions_secret(config, excerpt->key, false));
}

// A rule can match a secret without its name, so the whole value counts.
bool excerpt_has_secret_data(const struct config *config, const struct waf_excerpt *excerpt)
{
    struct span key = excerpt->key;
    return !may_show_variable(excerpt) || key.size > SEARCHED_BYTES_MAX || suggests_secret(key) ||
           embeds_secret(excerpt->data) || embeds_secret(excerpt->value) ||
           (key.size > 0 && is_configured_secret(config, key)) ||
           mentions_secret(config, key, true) || mentions_secret(config, excerpt->value, false);
}
