// `response-cookies` and `sticky-cookie-attributes`.
#include "base/config/schema/schema_table_priv.h"

static const char *const words_flag[] = {"auto", "off", "on", NULL};
static const char *const words_same_site[] = {"auto", "off", "strict", "lax", "none", NULL};

static const struct schema_field cookie_edit_fields[] = {
    {.key = "name",
     .type = SCHEMA_TEXT,
     AT(config_cookie_edit, name),
     .most = 255,
     .absent = "every cookie",
     .help = "The cookie's name, or a prefix that ends in `*`."},
    {.key = "secure",
     WORD_AT(config_cookie_edit, flags.secure, words_flag),
     .absent = "auto",
     .help = "Sets or removes `Secure`. `auto` keeps the server's choice."},
    {.key = "http-only",
     WORD_AT(config_cookie_edit, flags.http_only, words_flag),
     .absent = "auto",
     .help = "Sets or removes `HttpOnly`. `auto` keeps the server's choice."},
    {.key = "same-site",
     WORD_AT(config_cookie_edit, flags.same_site, words_same_site),
     .absent = "auto",
     .help = "Sets or removes `SameSite`. `auto` keeps the server's choice."},
    {.key = "path",
     RECORD_AT(config_cookie_edit, path, &schema_replacement),
     .absent = "unchanged",
     .help = "Replaces the prefix `from` of the `Path` attribute."},
    {.key = "domain",
     RECORD_AT(config_cookie_edit, domain, &schema_replacement),
     .absent = "unchanged",
     .help = "Replaces a `Domain` that equals `from`, apart from case and a leading dot. `*` "
             "matches any domain. An empty `to` removes the attribute."},
};

const struct schema_record schema_cookie_edit = {.name = "response-cookie",
                                                 .path = "routes[].response-cookies[]",
                                                 RECORD(config_cookie_edit, cookie_edit_fields),
                                                 .unnamed = true,
                                                 .help =
                                                     "A change to the cookies that a server sets."};

static const struct schema_field sticky_attributes_fields[] = {
    {.key = "secure",
     WORD_AT(config_sticky_attributes, flags.secure, words_flag),
     .absent = "auto",
     .help = "Sets `Secure`. `auto` sets it on TLS listeners, and with `same-site: none`."},
    {.key = "http-only",
     WORD_AT(config_sticky_attributes, flags.http_only, words_flag),
     .absent = "auto",
     .help = "Sets `HttpOnly`. `auto` means `on`."},
    {.key = "same-site",
     WORD_AT(config_sticky_attributes, flags.same_site, words_same_site),
     .absent = "auto",
     .help = "The `SameSite` attribute. `auto` means `lax`, and `off` omits it."},
    {.key = "path",
     .type = SCHEMA_TEXT,
     AT(config_sticky_attributes, path),
     .most = 255,
     .absent = "`/`",
     .help = "The `Path` attribute."},
    {.key = "domain",
     .type = SCHEMA_TEXT,
     AT(config_sticky_attributes, domain),
     .most = 255,
     .absent = "only the request's host",
     .help = "The `Domain` attribute."},
    {.key = "max-age",
     DURATION_AT(config_sticky_attributes, max_age_ns, SECOND, 3650 * DAY),
     .absent = "until the browser closes",
     .help = "How long the browser keeps the cookie."},
    {.key = "private",
     SWITCH_AT(config_sticky_attributes, is_private),
     .absent = "off",
     .help = "Adds `Cache-Control: private` to a response that sets the cookie, so that a shared "
             "cache does not give it to other clients."},
};

const struct schema_record schema_sticky_attributes = {
    .name = "sticky-cookie-attributes",
    .path = "backends[].sticky-cookie-attributes",
    RECORD(config_sticky_attributes, sticky_attributes_fields),
    .help = "The attributes of the sticky cookie."};
