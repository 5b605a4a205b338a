#include "base/ipc/purge_request.h"

#include <strings.h>

#include "base/ipc/arguments.h"
#include "base/ipc/json_get.h"

#define AUTHORITY_MAX 261U // a DNS name and a port

const char *const purge_kind_names[PURGE_KINDS] = {"url", "prefix", "host", "tag", "all", "regex"};

#define TEXT IPC_NAME, .min = 1, .max = PURGE_TEXT_MAX
static const struct ipc_argument *const rules = IPC_ARGUMENTS(
    IPC_OPTIONAL("url", TEXT), IPC_OPTIONAL("prefix", TEXT), IPC_OPTIONAL("host", TEXT),
    IPC_OPTIONAL("tag", TEXT), IPC_OPTIONAL("regex", TEXT), IPC_OPTIONAL("soft", IPC_FLAG));

static bool refuse(struct ipc_reply *reply, const char *message, const char *remedy)
{
    ipc_reply_error(reply, "invalid-arguments", remedy, "%s", message);
    return false;
}

// RFC 3986 section 3.2.2. Bytes above ASCII belong to an internationalized name.
static bool is_authority(struct span authority)
{
    for (size_t i = 0; i < authority.size; i++) {
        if (strchr(" \"*/<>?@\\^`{|}", authority.data[i]))
            return false;
    }
    return authority.size > 0 && authority.size <= AUTHORITY_MAX && authority.data[0] != ':';
}

// `text` is terminated.
static bool split_url(const char *text, struct url_parts *url, struct ipc_reply *reply)
{
    *url = (struct url_parts){.https = strncasecmp(text, "https://", 8) == 0};
    url->has_scheme = url->https || strncasecmp(text, "http://", 7) == 0;
    if (url->has_scheme)
        text = strstr(text, "://") + 3;
    size_t size = strcspn(text, "/?#");
    url->authority = span_of(text, size);
    url->target = span_of(text + size, strcspn(text + size, "#"));
    if (!url->has_scheme && size > 0 && strncmp(text + size - 1, "://", 3) == 0)
        return refuse(reply, "the scheme of the URL is neither http nor https", "");
    if ((url->has_scheme || text[0] != '/') && !is_authority(url->authority))
        return refuse(reply, "the host is not valid",
                      "write one host name or address, without wildcards or a user name");
    return true;
}

static bool read_url(const char *text, struct url_parts *url, struct ipc_reply *reply)
{
    if (!split_url(text, url, reply))
        return false;
    // A single word is more likely a host, a tag or a mistyped command than a site's front page.
    if (!url->has_scheme && url->target.size == 0)
        return refuse(reply, "the URL has neither a scheme nor a path",
                      "write it as https://example.com/page, example.com/page or /page");
    return true;
}

bool purge_request_read_url(const json_t *arguments, struct url_parts *url, struct ipc_reply *reply)
{
    return ipc_arguments_check(IPC_ARGUMENTS(IPC_REQUIRED("url", TEXT)), arguments, "", reply) &&
           read_url(get_text(arguments, "url"), url, reply);
}

static bool read_selector(const json_t *value, struct purge_request *request,
                          struct ipc_reply *reply)
{
    if (request->kind == PURGE_ALL)
        return json_is_true(value) || refuse(reply, "`all` must be true", "");
    const char *text = json_string_value(value), *start = text + (text[0] == '^');
    request->text = span_of_json(value);
    if (strspn(text, " ") == request->text.size)
        return refuse(reply, "the purge names nothing but spaces", "");
    if (request->kind == PURGE_REGEX && strncmp(start, "http", 4) == 0 && strstr(start, "://"))
        return refuse(reply, "a regular expression is matched against the path and query",
                      "leave out the scheme and the host");
    if (request->kind == PURGE_TAG || request->kind == PURGE_REGEX)
        return true;
    if (request->kind != PURGE_HOST)
        return read_url(text, &request->url, reply);
    if (!split_url(text, &request->url, reply))
        return false;
    if (request->url.authority.size == 0 || request->url.target.size > 1)
        return refuse(reply, "a host has no path", "to purge part of a site, purge a prefix");
    return true;
}

bool purge_request_read(const json_t *arguments, struct purge_request *request,
                        struct ipc_reply *reply)
{
    *request = (struct purge_request){.soft = get_flag(arguments, "soft")};
    if (!ipc_arguments_check(rules, arguments, "", reply))
        return false;
    unsigned count = 0;
    for (enum purge_kind kind = PURGE_URL; kind < PURGE_KINDS; kind++) {
        if (json_object_get(arguments, purge_kind_names[kind])) {
            request->kind = kind;
            count++;
        }
    }
    if (count != 1)
        return refuse(
            reply, "a purge takes exactly one of `url`, `prefix`, `host`, `tag`, `regex` and `all`",
            "");
    return read_selector(json_object_get(arguments, purge_kind_names[request->kind]), request,
                         reply);
}
