// Which request headers identify a user. Cookie and Authorization always do. The route's lists
// decide about other headers, and after them `authentication` and the built-in lists.
#include "base/config/features/authentication/authentication.h"
#include "dataplane/stream/cache/rules/rules_priv.h"

// `word` ends with a lower-case letter, which rules out most positions: every miss runs this for
// each header and each word.
static bool contains(struct span text, struct span word)
{
    const size_t last = word.size - 1;
    for (size_t at = last; at < text.size; at++) {
        if ((text.data[at] | 0x20) == word.data[last] &&
            http_same_variable(span_of(text.data + at - last, word.size), word))
            return true;
    }
    return false;
}

#define WORD(text) {(const uint8_t *)(text), sizeof(text) - 1}

// A proxy in front that has authenticated the client passes on its name or its certificate.
bool cache_name_suggests_secret(struct span name)
{
    static const struct span words[] = {
        WORD("auth"),        WORD("token"),      WORD("session"),   WORD("-key"),  WORD("apikey"),
        WORD("jwt"),         WORD("secret"),     WORD("password"),  WORD("cert"),  WORD("email"),
        WORD("cookie"),      WORD("credential"), WORD("signature"), WORD("oidc"),  WORD("saml"),
        WORD("principal"),   WORD("identity"),   WORD("claim"),     WORD("group"), WORD("consumer"),
        WORD("remote-name"), WORD("ssl-client")};
    static const char *const harmless[] = {"cmcd-session",   "npm-auth-type",         "npm-session",
                                           "sec-fetch-user", "x-playback-session-id", NULL};
    bool found = contains(name, TEXT("user")) && !contains(name, TEXT("user-agent"));
    for (size_t i = 0; !found && i < COUNT_OF(words); i++)
        found = contains(name, words[i]);
    return found && !cache_text_is_any(name, harmless);
}

// Every entry counts, because an open route or a fragment may lead to the same application.
static bool is_read_by_login(const struct cache_login *login, struct span name)
{
    for (uint32_t i = 0; i < login->entry_count; i++) {
        const char *header;
        for (uint32_t at = 0; (header = config_auth_next_header(&login->entries[i], &at));) {
            if (http_same_variable(name, span_of_string(header)))
                return true;
        }
    }
    return false;
}

bool cache_name_is_credential(const struct cache_request *request, struct span name)
{
    const struct config_route_cache *config = &request->route->cache;
    if (http_same(name, TEXT("cookie")) || http_same(name, TEXT("authorization")))
        return true;
    return !cache_text_lists_header(config->harmless_headers, config->harmless_header_count,
                                    name) &&
           (cache_text_lists_header(config->credential_headers, config->credential_header_count,
                                    name) ||
            cache_name_suggests_secret(name) || is_read_by_login(&request->login, name));
}

bool cache_header_is_credential(const struct cache_request *request, struct span name)
{
    const struct config_route_cache *config = &request->route->cache;
    const struct config_edit *edit;
    if (cache_login_has_header(&request->login, name))
        return false;
    for (uint32_t i = 0; (edit = cache_edit_at(request, i)) != NULL; i++) {
        struct span copy = span_of_string(edit->name);
        if (cache_template_reads(edit->inputs, name) && cache_name_is_credential(request, copy) &&
            !cache_key_has_header(&config->key, copy))
            return true;
    }
    return cache_name_is_credential(request, name) && cache_header_reaches_server(request, name);
}

bool cache_has_credential_header(const struct cache_request *request)
{
    const struct http_message *message = request->message;
    for (uint32_t i = 0; i < message->field_count; i++) {
        struct span name = http_name(message, &message->fields[i]);
        uint8_t id = message->fields[i].id;
        if (id != HTTP_COOKIE && id != HTTP_AUTHORIZATION &&
            cache_header_is_credential(request, name) &&
            !cache_key_has_header(&request->route->cache.key, name))
            return true;
    }
    return false;
}

bool cache_request_shows_credential(const struct cache_request *request)
{
    const struct http_message *message = request->message;
    for (uint32_t i = 0; i < message->field_count; i++) {
        if (cache_name_is_credential(request, http_name(message, &message->fields[i])))
            return true;
    }
    return false;
}

bool cache_original_target_has_credential(const struct cache_request *request)
{
    const struct cache_login *login = &request->login;
    struct span query = request->original_target, name, value;
    cache_text_cut(&query, '?');
    while (http_pair_next(&query, '&', &name, &value)) {
        for (uint32_t i = 0; i < login->entry_count; i++) {
            if (config_auth_has_secret_parameter(&login->entries[i], name) &&
                !cache_login_has_parameter(request, name))
                return cache_key_filters_query(request);
        }
    }
    return false;
}

static bool is_unkeyed_credential(const struct cache_request *request, struct span name)
{
    return cache_name_is_credential(request, name) &&
           !cache_key_has_header(&request->route->cache.key, name);
}

bool cache_adds_credential(const struct cache_request *request)
{
    const struct config_edit *edit;
    for (uint32_t i = 0; (edit = cache_edit_at(request, i)) != NULL; i++) {
        if (edit->inputs &&
            (strstr(edit->inputs, "{client}") || strstr(edit->inputs, "{forwarded_for}")) &&
            is_unkeyed_credential(request, span_of_string(edit->name)))
            return true;
    }
    return is_unkeyed_credential(request, TEXT("x-forwarded-for")) ||
           is_unkeyed_credential(request, TEXT("forwarded"));
}
