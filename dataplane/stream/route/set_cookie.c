#include "dataplane/stream/route/set_cookie.h"

#include "dataplane/stream/http/message.h"

struct pair {
    struct span whole, name, value;
};

static struct pair take_pair(struct span *header)
{
    struct span whole = span_cut(header, ';'), value = whole;
    struct span name = span_cut(&value, '=');
    return (struct pair){span_trim(whole), span_trim(name), span_trim(value)};
}

static bool is_named(const struct pair *pair, const char *name)
{
    return http_same(pair->name, span_of_string(name));
}

// Browsers use the last attribute of each name.
struct set_cookie set_cookie_parse(struct span header)
{
    struct set_cookie cookie = {.name = take_pair(&header).name};
    while (header.size > 0) {
        struct pair attribute = take_pair(&header);
        if (is_named(&attribute, "path"))
            cookie.path = attribute.value;
        else if (is_named(&attribute, "domain"))
            cookie.domain = attribute.value;
    }
    return cookie;
}

void set_cookie_put_flags(struct byte_writer *out, struct config_cookie_flags flags)
{
    static const char *const same_site[] = {
        [CONFIG_SAME_SITE_STRICT] = "; SameSite=Strict",
        [CONFIG_SAME_SITE_LAX] = "; SameSite=Lax",
        [CONFIG_SAME_SITE_NONE] = "; SameSite=None",
    };
    if (flags.secure == CONFIG_COOKIE_FLAG_ON)
        bytes_put_string(out, "; Secure");
    if (flags.http_only == CONFIG_COOKIE_FLAG_ON)
        bytes_put_string(out, "; HttpOnly");
    bytes_put_string(out, same_site[flags.same_site]);
}

void set_cookie_write(struct span header, const struct set_cookie_changes *changes,
                      struct byte_writer *out)
{
    const struct config_cookie_flags *flags = &changes->flags;
    struct config_cookie_flags missing = *flags;
    bytes_put(out, take_pair(&header).whole);
    while (header.size > 0) {
        struct pair attribute = take_pair(&header);
        bool is_path = changes->sets_path && is_named(&attribute, "path");
        bool is_domain = changes->sets_domain && is_named(&attribute, "domain");
        struct config_cookie_flags own = {0};
        if (is_named(&attribute, "secure")) {
            own.secure = flags->secure;
            missing.secure = CONFIG_COOKIE_FLAG_AUTO;
        } else if (is_named(&attribute, "httponly")) {
            own.http_only = flags->http_only;
            missing.http_only = CONFIG_COOKIE_FLAG_AUTO;
        } else if (is_named(&attribute, "samesite")) {
            own.same_site = flags->same_site;
            missing.same_site = CONFIG_SAME_SITE_AUTO;
        }
        set_cookie_put_flags(out, own);
        if (own.secure || own.http_only || own.same_site || attribute.whole.size == 0 ||
            (is_domain && changes->domain.size == 0))
            continue;
        bytes_put_string(out, "; ");
        bytes_put(out, is_path || is_domain ? attribute.name : attribute.whole);
        if (is_path || is_domain) {
            bytes_put_u8(out, '=');
            bytes_put(out, is_path ? changes->path : changes->domain);
        }
        if (is_path)
            bytes_put(out, changes->path_rest);
    }
    set_cookie_put_flags(out, missing);
}
