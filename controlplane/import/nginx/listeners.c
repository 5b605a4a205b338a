// `listen`, and the settings that belong to a server in nginx but to a listener in Weir.
#include "base/config/model/model.h"
#include "controlplane/import/nginx/nginx_priv.h"

// The wildcard addresses of both IP versions become one listener.
static const char *address_of(struct nginx *nginx, const char *text)
{
    if (starts(text, "unix:"))
        return text + 5;
    if (!text[strspn(text, "0123456789")])
        return FORMAT(":%s", text);
    if (!strchr(text, ':') || ends(text, "]"))
        text = FORMAT("%s:80", text);
    if (starts(text, "*:") || starts(text, "0.0.0.0:") || starts(text, "[::]:"))
        return strrchr(text, ':');
    return nginx_replace(nginx, text, "localhost:", "127.0.0.1:");
}

static struct listener *find_listener(struct nginx *nginx, struct server *server,
                                      const char *address, bool has_tls)
{
    struct listener **link = &nginx->listeners;
    size_t count = 0;
    for (; *link; link = &(*link)->next, count++) {
        if (is((*link)->address, address))
            return *link;
    }
    if (count == CONFIG_LISTENERS_MAX)
        REPORT(server->block, ERROR, "Weir takes at most %d listeners", CONFIG_LISTENERS_MAX);
    const char *kind = nginx->is_stream ? "tcp" : has_tls ? "https" : "http";
    struct listener *listener = *link = import_allocate(nginx->import, sizeof(*listener));
    *listener =
        (struct listener){.output = import_add_map(nginx->import->output, "listeners"),
                          .name = import_name(nginx->import, "listeners",
                                              is(address, has_tls ? ":443" : ":80")
                                                  ? kind
                                                  : FORMAT("%s %s", kind, basename(address))),
                          .address = address,
                          .default_server = server,
                          .hosts = PACK("{}"),
                          .rivals = PACK("{}"),
                          .certificates = PACK("{}")};
    import_set(listener->output, "name", listener->name);
    import_set_place(listener->output, server->block->place);
    import_set(listener->output, "address",
               *address == ':' ? FORMAT("0.0.0.0%s", address) : address);
    import_set(listener->output, "mode", *address == '/' ? "0666" : NULL); // as in nginx
    return listener;
}

static void add_listener(struct nginx *nginx, struct server *server, const struct directive *line)
{
    bool has_tls = nginx_is_on(server->block, "ssl", false) || nginx_option(line, "ssl");
    struct listener *listener =
        find_listener(nginx, server, address_of(nginx, line ? line->args[0] : "80"), has_tls);
    if (line && starts(line->args[0], "[::]"))
        import_set(listener->output, "address", listener->address);
    listener->has_tls |= has_tls;
    listener->has_http2 |=
        nginx_is_on(server->block, "http2", false) || nginx_option(line, "http2");
    listener->has_proxy_protocol |= nginx_option(line, "proxy_protocol") != NULL;
    if (!listener->has_explicit_default &&
        (nginx_option(line, "default_server") || nginx_option(line, "default"))) {
        listener->default_server = server;
        listener->has_explicit_default = true;
    }
    for (size_t i = 0; i < server->listener_count; i++) {
        if (server->listeners[i] == listener)
            return;
    }
    server->listeners[server->listener_count++] = listener;
    json_array_append_new(server->names, json_string(listener->name));
}

void nginx_listen(struct nginx *nginx, struct server *server)
{
    struct directive *lines = nginx_own(server->block, "listen");
    size_t count = 1;
    FOR_EACH (line, lines)
        count++;
    server->listeners = (struct listener **)import_allocate(nginx->import, count * sizeof(void *));
    server->names = PACK("[]");
    if (!lines)
        add_listener(nginx, server, NULL);
    FOR_EACH (line, lines) {
        if (!nginx_option(line, "quic") && !nginx->import->failed)
            add_listener(nginx, server, line);
        for (size_t i = 1; i < line->count; i++) {
            if (!starts(line->args[i], "ipv6only=") &&
                !import_is_among(line->args[i],
                                 "ssl|http2|default|default_server|proxy_protocol|quic"))
                REPORT(line, HARMLESS, "`%s` is left out; Weir sets its own socket options",
                       line->args[i]);
        }
    }
}

const char *nginx_certificate(struct nginx *nginx, const char *chain, const char *key)
{
    char *name = FORMAT("%s", nginx_replace(nginx, chain, "/fullchain.", "."));
    char *dot = strrchr(name, '.');
    if (dot)
        *dot = '\0';
    return nginx_share(nginx, "certificates", basename(name),
                       PACK("{so so}", "chain",
                            json_string_nocheck(import_path(nginx->import, chain)), "key",
                            json_string_nocheck(import_path(nginx->import, key))));
}

static void add_certificates(struct nginx *nginx, struct listener *listener,
                             const struct directive *block)
{
    const struct directive *key = nginx_find(block, "ssl_certificate_key");
    FOR_EACH (chain, nginx_find(block, "ssl_certificate")) {
        if (!key) {
            REPORT(chain, UNSUPPORTED, "a certificate needs a key");
            continue;
        }
        const char *name = nginx_certificate(nginx, chain->args[0], key->args[0]);
        if (!json_object_get(listener->certificates, name))
            import_add(import_map(listener->output, "tls"), "certificates", name);
        import_set(listener->certificates, name, "");
        key = key->next_same;
    }
}

// If only some servers verify clients, the listener asks for a certificate and their routes insist.
static void verify_clients(struct nginx *nginx, json_t *tls, struct directive *block,
                           bool is_default)
{
    const char *mode = nginx_value(block, "ssl_verify_client", "off");
    if (!is(mode, "on") && json_object_get(tls, "client-certificate"))
        import_set(tls, "client-certificate", "optional");
    if (is(mode, "off"))
        return;
    uint64_t depth = nginx_size(nginx, block, "ssl_verify_depth", 1);
    uint64_t other = (uint64_t)json_integer_value(json_object_get(tls, "client-verify-depth"));
    if (other && other != depth)
        REPORT(nginx_find(block, "ssl_verify_client"), TRANSLATED,
               "the listener has one `client-verify-depth`, the lowest");
    if (!other || depth < other)
        import_set_number(tls, "client-verify-depth", depth);
    const char *ca = nginx_value(block, "ssl_client_certificate", NULL),
               *crl = nginx_value(block, "ssl_crl", NULL);
    ca = ca ? import_path(nginx->import, ca) : NULL;
    crl = crl ? import_path(nginx->import, crl) : NULL;
    if (ca && !json_object_get(tls, "client-certificate")) {
        import_set(tls, "client-certificate",
                   is_default && is(mode, "on") ? "required" : "optional");
        import_set(tls, "client-ca-file", ca);
        import_set(tls, "client-crl-file", crl);
    } else if (!ca || !is(get_text(tls, "client-ca-file"), ca) ||
               (crl && !is(get_text(tls, "client-crl-file"), crl))) {
        REPORT(nginx_find(block, "ssl_verify_client"), DENIED,
               "all servers of a listener need the same CA file and CRL");
        block->denies = true;
    }
}

static void set_once(struct nginx *nginx, json_t *map, const char *key,
                     const struct directive *directive, const char *value)
{
    if (!json_object_get(map, key))
        import_set(map, key, value);
    else if (value && !is(get_text(map, key), value))
        REPORT(directive, TRANSLATED, "the listener keeps the value of another server");
}

static void configure_tls(struct nginx *nginx, struct listener *listener, struct directive *block)
{
    bool is_default = block == listener->default_server->block;
    json_t *tls = import_map(listener->output, "tls");
    add_certificates(nginx, listener, block);
    // nginx too takes the versions from the default server.
    const struct directive *versions = nginx_find(block, "ssl_protocols");
    if (is_default && nginx_option(versions, "TLSv1.3") && !nginx_option(versions, "TLSv1.2"))
        import_set(tls, "min-version", "1.3");
    if (nginx_option(versions, "TLSv1") || nginx_option(versions, "TLSv1.1"))
        REPORT(versions, TRANSLATED, "Weir offers only TLS 1.2 and 1.3");
    const struct directive *ciphers = nginx_find(block, "ssl_ciphers");
    if (ciphers && !json_object_get(tls, "min-version"))
        set_once(nginx, tls, "ciphers", ciphers, import_ciphers(nginx->import, ciphers->args[0]));
    const struct directive *curves = nginx_find(block, "ssl_ecdh_curve");
    if (curves && !is(curves->args[0], "auto"))
        set_once(nginx, tls, "groups", curves, curves->args[0]);
    verify_clients(nginx, tls, block, is_default);
}

// A listener gets the longest timeout of its servers and locations.
static void read_block(struct nginx *nginx, struct listener *listener,
                       const struct directive *block)
{
    static const struct {
        const char *directive, *key;
        size_t slot;
        uint64_t preset_s, max_s;
    } timeouts[] = {{"client_header_timeout", "header-timeout", 0, 60, 3600},
                    {"client_body_timeout", "body-timeout", 1, 60, 86400},
                    {"send_timeout", "body-timeout", 1, 60, 86400},
                    {"keepalive_timeout", "idle-timeout", 2, 75, 604800}};
    for (size_t i = 0; !nginx->is_stream && i < COUNT_OF(timeouts); i++) {
        const struct directive *line = nginx_find(block, timeouts[i].directive);
        uint64_t ms = nginx_timeout_ms(nginx, block, timeouts[i].directive, timeouts[i].preset_s,
                                       timeouts[i].max_s);
        uint64_t longest_ms = listener->timeouts_ms[timeouts[i].slot];
        if (line && longest_ms && ms != longest_ms)
            REPORT(line, TRANSLATED, "the listener has one `%s`, the longest", timeouts[i].key);
        if (ms <= longest_ms)
            continue;
        listener->timeouts_ms[timeouts[i].slot] = ms;
        import_set_duration(import_map(listener->output, "limits"), timeouts[i].key, ms);
    }
    nginx_trust_proxies(nginx, listener, block);
    FOR_EACH (location, nginx_own(block, "location"))
        read_block(nginx, listener, location);
}

static void add_server(struct nginx *nginx, struct listener *listener, struct directive *block)
{
    if (listener->has_tls)
        configure_tls(nginx, listener, block);
    read_block(nginx, listener, block);
}

static void finish_listener(struct nginx *nginx, struct listener *listener)
{
    const struct directive *block = listener->default_server->block;
    json_t *output = listener->output;
    if (listener->has_tls && json_object_size(listener->certificates) == 0) {
        REPORT(block, UNSUPPORTED,
               "TLS needs `ssl_certificate`; the output names /etc/weir/site.pem");
        import_add(import_map(output, "tls"), "certificates",
                   nginx_certificate(nginx, "/etc/weir/site.pem", "/etc/weir/site.key"));
    }
    if (listener->has_proxy_protocol && !json_object_get(output, "accept-proxy-protocol")) {
        REPORT(block, UNSUPPORTED,
               "Weir believes a PROXY header, so name its senders in `accept-proxy-protocol`");
        import_add(output, "accept-proxy-protocol", "127.0.0.1/32");
    }
    if (nginx->is_stream)
        return;
    if (listener->has_tls && !listener->has_http2)
        json_object_set(output, "http2", json_false());
    json_object_set(output, "preserve-forwarding-headers", json_true());
    if (!nginx_is_on(block, "underscores_in_headers", false) &&
        nginx_is_on(block, "ignore_invalid_headers", true))
        json_object_set(output, "strict-header-names", json_true());
    import_set_size(import_map(output, "limits"), "max-body-size", nginx_body_limit(nginx, block));
    const struct directive *buffers = nginx_find(block, "large_client_header_buffers");
    if (buffers) {
        uint64_t bytes = nginx_parse_size(nginx, buffers, buffers->args[0]) *
                         nginx_parse_size(nginx, buffers, buffers->args[1]);
        import_set_size(import_map(output, "limits"), "max-header-size", MIN(bytes, 65536));
    }
    json_t *compression = nginx_compression(nginx, block);
    if (json_is_object(compression))
        json_object_set(output, "compression", compression);
}

// Returns the server's TLS listener that has the address of a `listen ... quic`, or NULL.
static struct listener *find_quic_listener(struct nginx *nginx, const struct server *server,
                                           const struct directive *line)
{
    const char *address = address_of(nginx, line->args[0]);
    for (size_t i = 0; !nginx->is_stream && i < server->listener_count; i++) {
        struct listener *listener = server->listeners[i];
        const char *bound = starts(line->args[0], "[::]") ? get_text(listener->output, "address")
                                                          : listener->address;
        if (listener->has_tls && *address != '/' && is(bound, address))
            return listener;
    }
    return NULL;
}

static void enable_http3(struct nginx *nginx, const struct server *server)
{
    bool is_on = nginx_is_on(server->block, "http3", true);
    FOR_EACH (line, nginx_own(server->block, "listen")) {
        if (!nginx_option(line, "quic"))
            continue;
        struct listener *listener = find_quic_listener(nginx, server, line);
        if (!is_on)
            REPORT(line, HARMLESS, "`http3` is off");
        else if (listener)
            json_object_set(listener->output, "http3", json_true());
        else
            REPORT(line, UNSUPPORTED,
                   "HTTP/3 needs a `listen ... ssl` with the same address in this server");
    }
}

void nginx_configure_listeners(struct nginx *nginx, struct server *servers, size_t count)
{
    for (struct listener *listener = nginx->listeners; listener; listener = listener->next)
        add_server(nginx, listener, listener->default_server->block);
    for (struct server *server = servers; server < servers + count; server++) {
        enable_http3(nginx, server);
        for (size_t i = 0; i < server->listener_count; i++) {
            if (server->listeners[i]->default_server != server)
                add_server(nginx, server->listeners[i], server->block);
        }
    }
    for (struct listener *listener = nginx->listeners; listener; listener = listener->next)
        finish_listener(nginx, listener);
}
