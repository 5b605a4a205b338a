// `stream`, `certificates`, `listeners`: the stream plane's workers and where they take
// connections.
#include "base/config/features/features.h"
#include "base/config/model/stream_cores.h"
#include "base/config/schema/schema_table_priv.h"

#define PATH_MAX_BYTES 1023

const char *const schema_words_switch[] = {"off", "on", NULL};
const char *const schema_words_stream_protocol[] = {"http", "tcp", "tls", "postgres", NULL};
static const char *const words_tls_version[] = {"1.2", "1.3", NULL};
static const char *const words_client_certificate[] = {"off", "optional", "required", NULL};

static const struct schema_field access_log_fields[] = {
    {.key = "path",
     .type = SCHEMA_PATH,
     AT(config_access_log, path),
     .most = PATH_MAX_BYTES,
     .absent = "see `topic`",
     .help = "A file to append to, or a Unix datagram socket. `weirctl reload` reopens it after "
             "log rotation."},
    {.key = "topic",
     .type = SCHEMA_NAME,
     AT(config_access_log, topic),
     .absent = "see `path`",
     .help = "A topic of the [log](#durable-log) to write to instead, which any Kafka client can "
             "read. It "
             "is created if it does not exist."},
    {.key = "format",
     .type = SCHEMA_TEXT,
     AT(config_access_log, format),
     .most = 511,
     .initial = "json",
     .help = "`json`: one object per line, with all fields. `common`: the combined log format of "
             "Apache and nginx. Or a template with the JSON field names in braces: `\"{client} "
             "{method} {path} {status} {whole_us}\"`."},
    {.key = "mask-params",
     .type = SCHEMA_TEXT,
     LIST_AT(config_access_log, masked_params, masked_param_count),
     .items_max = 64,
     .most = 255,
     .absent = "only those of `authentication`",
     .help = "Query parameters whose values are masked in the target and in `Referer`. Case and "
             "percent-encoding are ignored."},
};

static const struct schema_record access_log_record = {
    .name = "access-log",
    .path = "stream.access-log",
    RECORD(config_access_log, access_log_fields),
    .scalar = true,
    .help = "One line for each request, and for each connection without HTTP. Logging never delays "
            "a request: lines that cannot be written in time are dropped and counted."};

static const struct schema_field stream_fields[] = {
    {.key = "cores",
     .type = SCHEMA_CORES,
     LIST_AT(config_stream, cores, core_count),
     .not_empty = true,
     .absent = "the CPUs that the process may use, without `node.cores`",
     .items_max = CONFIG_STREAM_CORES_MAX,
     .most = 1023,
     .restart = true,
     .help = "The CPUs for stream workers, one worker on each, written as in `node.cores`. They "
             "may overlap with those. The default is 1 to 256 workers. It stays within the "
             "cgroup's CPU quota, less the packet workers, and without `memory` within one worker "
             "per 128 MiB. If one of these two lowers their number, the workers are not pinned."},
    {.key = "connections",
     .type = SCHEMA_COUNT,
     AT(config_stream, connections),
     .least = 16,
     .most = 1u << 24,
     .initial = CONFIG_STREAM_CONNECTIONS_DEFAULT,
     .restart = true,
     .help =
         "The maximum number of open connections per worker, to clients and servers together. "
         "Clients may use three quarters; further clients wait in the listen queue. "
         "Requests in progress may number half of it, mirrored ones a sixteenth, and unverified "
         "HTTP/3 handshakes an eighth or 256, all per worker."},
    {.key = "memory",
     .type = SCHEMA_SIZE,
     AT(config_stream, memory_bytes),
     .least = 4 * MEBI,
     .most = CONFIG_STREAM_BYTES_MAX,
     .absent = "a quarter of the machine's or the cgroup's memory, divided by the workers",
     .restart = true,
     .help = "The most memory per worker for requests and their data in transit. A worker takes "
             "only what its work needs. Near the limit, transfers slow down and new requests get "
             "503. The default is not divided below 32 MiB."},
    {.key = "compression-memory",
     .type = SCHEMA_SIZE,
     AT(config_stream, compression_bytes),
     .least = 8 * MEBI,
     .most = 64 * 1024 * MEBI,
     .absent = "256MiB",
     .help = "The most memory per worker for responses that are being compressed. Further "
             "responses are sent uncompressed. In a machine or cgroup with less than 1 GiB, the "
             "default is half of `memory`, within an eighth of that limit."},
    {.key = "temp-files",
     .type = SCHEMA_RECORD,
     AT(config_stream, temp_files),
     .absent = "the defaults of its keys",
     .record = &schema_temp_files,
     .help = "The place and the total size of buffered bodies."},
    {.key = "drain-timeout",
     .type = SCHEMA_DURATION,
     AT(config_stream, drain_timeout_ns),
     .least = 10 * MILLISECOND,
     .most = 7 * DAY,
     .absent = "no limit",
     .help = "How long the old process keeps its connections after `weirctl upgrade`. It then "
             "closes the idle ones, and gives the others `stop-timeout`. Keep it above the "
             "listeners' `idle-timeout`. It also limits a connection that a reload drains."},
    {.key = "decode-paths",
     .type = SCHEMA_WORD,
     AT(config_stream, decode_paths),
     .words = schema_words_switch,
     .absent = "off",
     .help = "Matches `path-regex`, conditions and maps only against the [decoded "
             "path](../topics/http.md#decoded-paths) with merged slashes, as nginx does."},
    {.key = "stop-timeout",
     .type = SCHEMA_DURATION,
     AT(config_stream, stop_timeout_ns),
     .least = 10 * MILLISECOND,
     .most = DAY,
     .initial = "5s",
     .help = "How long requests and tunnels may continue after SIGTERM. The listeners are closed "
             "during that time. A second signal ends the wait."},
    {.key = "access-log",
     .type = SCHEMA_RECORD,
     AT(config_stream, access_log),
     .absent = "none",
     .record = &access_log_record,
     .help = "Logs each request, and each connection without HTTP."},
    {.key = "tracing",
     .type = SCHEMA_RECORD,
     AT(config_stream, tracing),
     .absent = "none",
     .record = &schema_tracing,
     .help = "Sends traces of HTTP requests to an OpenTelemetry collector."},
};

const struct schema_record schema_stream = {.name = "stream",
                                            .path = "stream",
                                            RECORD(config_stream, stream_fields),
                                            .help = "The workers of the stream plane."};

static const struct schema_field certificate_fields[] = {
    {.key = "name",
     .type = SCHEMA_NAME,
     AT(config_certificate, name),
     .required = true,
     .help = "The name by which listeners and metrics refer to the certificate."},
    {.key = "chain",
     .type = SCHEMA_PATH,
     AT(config_certificate, chain),
     .absent = "required without `acme`",
     .most = PATH_MAX_BYTES,
     .help = "A PEM file with the certificate, followed by its intermediates. It is read at "
             "startup and on every reload, even if the configuration has not changed."},
    {.key = "key",
     .type = SCHEMA_PATH,
     AT(config_certificate, key),
     .absent = "required without `acme`",
     .most = PATH_MAX_BYTES,
     .help = "A PEM file with the private key, without a passphrase."},
    {.key = "acme",
     .type = SCHEMA_RECORD,
     AT(config_certificate, acme),
     .absent = "the certificate comes from `chain` and `key`",
     .record = &schema_acme_order,
     .help = "Obtain and renew the certificate automatically."},
};

const struct schema_record schema_certificate = {
    .name = "certificate",
    .path = "certificates[]",
    RECORD(config_certificate, certificate_fields),
    .help = "A TLS certificate. It is served for the DNS names that it contains, including "
            "wildcards such as `*.example.com`."};

static const struct schema_field tls_fields[] = {
    {.key = "enabled",
     .type = SCHEMA_WORD,
     AT(config_listener_tls, enabled),
     .words = schema_words_switch,
     .initial = "on",
     .help = "Whether connections are encrypted."},
    {.key = "certificates",
     .type = SCHEMA_REFERENCE,
     LIST_AT(config_listener_tls, certificates, certificate_count),
     .of = "certificates",
     .not_empty = true,
     .absent = "all but the backends' client certificates",
     .items_max = CONFIG_CERTIFICATES_MAX,
     .help = "The certificates, selected by SNI. The first is the default. A name may have both an "
             "ECDSA and an RSA certificate."},
    {.key = "min-version",
     .alias = "least",
     .type = SCHEMA_WORD,
     AT(config_listener_tls, least),
     .words = words_tls_version,
     .initial = "1.2",
     .help = "The oldest TLS version that clients may use."},
    {.key = "ciphers",
     .type = SCHEMA_TEXT,
     AT(config_listener_tls, ciphers),
     .most = 2047,
     .absent = "ECDHE with AES or ChaCha20",
     .help = "The TLS 1.2 ciphers in order of preference, as an OpenSSL cipher list. The default "
             "has only forward-secret ciphers."},
    {.key = "ciphersuites",
     .type = SCHEMA_TEXT,
     AT(config_listener_tls, ciphersuites),
     .most = 255,
     .absent = "OpenSSL's default",
     .help = "The TLS 1.3 cipher suites in order of preference, separated by colons."},
    {.key = "groups",
     .type = SCHEMA_TEXT,
     AT(config_listener_tls, groups),
     .most = 255,
     .absent = "OpenSSL's default",
     .help = "The key exchange groups in order of preference, separated by colons, such as "
             "`X25519:P-256`."},
    {.key = "client-certificate",
     .type = SCHEMA_WORD,
     AT(config_listener_tls, client),
     .words = words_client_certificate,
     .initial = "off",
     .help = "Mutual TLS: whether a client certificate is requested (`optional`) or `required`. "
             "Servers get its subject in `X-Client-Certificate-Subject`."},
    {.key = "client-ca-file",
     .alias = "client-authorities",
     .type = SCHEMA_PATH,
     AT(config_listener_tls, client_authorities),
     .most = PATH_MAX_BYTES,
     .absent = "none",
     .help = "A PEM file with the CA certificates that verify client certificates."},
    {.key = "client-crl-file",
     .type = SCHEMA_PATH,
     AT(config_listener_tls, client_crl_file),
     .most = PATH_MAX_BYTES,
     .absent = "none",
     .help = "A PEM file of certificate revocation lists. It needs a current list from each CA in "
             "a client's chain."},
    {.key = "client-verify-depth",
     .type = SCHEMA_COUNT,
     AT(config_listener_tls, client_verify_depth),
     .least = 1,
     .most = 100,
     .absent = "100",
     .help = "The maximum number of intermediate certificates in a client's chain."},
};

const struct schema_record schema_tls = {.name = "tls",
                                         .path = "listeners[].tls",
                                         RECORD(config_listener_tls, tls_fields),
                                         .scalar = true,
                                         .help = "TLS termination."};

static const struct schema_field limits_fields[] = {
    {.key = "max-header-size",
     .alias = "head",
     .type = SCHEMA_SIZE,
     AT(config_client_limits, head_bytes),
     .least = 512,
     .most = 64 * KIBI,
     .initial = "16KiB",
     .help = "The maximum size of the request line and headers together. A longer URL gets 414, "
             "and larger headers get 431."},
    {.key = "max-body-size",
     .alias = "body",
     .type = SCHEMA_SIZE,
     AT(config_client_limits, body_bytes),
     .least = 1,
     .most = TEBI,
     .initial = "1GiB",
     .help = "The maximum size of a request body. A larger one gets 413."},
    {.key = "header-timeout",
     .alias = "head-timeout",
     .type = SCHEMA_DURATION,
     AT(config_client_limits, head_timeout_ns),
     .least = 10 * MILLISECOND,
     .most = 3600 * SECOND,
     .initial = "10s",
     .help = "The time from a request's first byte to the end of its headers. A TLS handshake has "
             "the same time, and so has the start-up of a PostgreSQL session."},
    {.key = "body-timeout",
     .type = SCHEMA_DURATION,
     AT(config_client_limits, body_timeout_ns),
     .least = 10 * MILLISECOND,
     .most = DAY,
     .initial = "60s",
     .help = "How long a client may pause while it sends a request body or reads a response."},
    {.key = "idle-timeout",
     .type = SCHEMA_DURATION,
     AT(config_client_limits, idle_timeout_ns),
     .least = 10 * MILLISECOND,
     .most = 7 * DAY,
     .initial = "60s",
     .help = "How long a keep-alive connection may be idle between requests. For `protocol: tcp`, "
             "`tls` and `postgres`: how long no data may flow in either direction. The default is "
             "then 1h, and 24h for `postgres`."},
    {.key = "upgrade-idle-timeout",
     .type = SCHEMA_DURATION,
     AT(config_client_limits, upgrade_idle_ns),
     .least = 10 * MILLISECOND,
     .most = 7 * DAY,
     .absent = "`idle-timeout`",
     .help = "How long no data may flow in either direction on a WebSocket or another upgraded "
             "connection, or after CONNECT."},
    {.key = "keepalive-time",
     .type = SCHEMA_DURATION,
     AT(config_client_limits, keepalive_ns),
     .least = 100 * MILLISECOND,
     .most = 8 * (3600 * SECOND),
     .initial = "30s",
     .help = "How long nothing may arrive from a client before Weir sends TCP keepalive probes. An "
             "HTTP/2 "
             "client with an open stream gets a PING after twice this time, and an HTTP/3 client "
             "after this time. Weir closes the "
             "connection if there is no reply."},
    {.key = "max-streams",
     .type = SCHEMA_COUNT,
     AT(config_client_limits, max_streams),
     .least = 1,
     .most = 1024,
     .initial = "128",
     .help =
         "The maximum number of concurrent requests on one HTTP/2 or HTTP/3 connection, besides "
         "WebSockets."},
};

static const struct schema_record limits_record = {
    .name = "limits",
    .path = "listeners[].limits",
    RECORD(config_client_limits, limits_fields),
    .help = "Size limits and timeouts, each for one request or connection."};

static const struct schema_field listener_fields[] = {
    {.key = "name",
     .type = SCHEMA_NAME,
     AT(config_listener, name),
     .absent = "the `address`",
     .help = "The name by which routes, commands and metrics refer to the listener."},
    {.key = "address",
     .type = SCHEMA_ENDPOINT,
     AT(config_listener, address),
     .required = true,
     .own = true,
     .help = "The address of the kernel socket. `:80` means all IPv4 and IPv6 addresses of this "
             "machine."},
    {.key = "mode",
     .type = SCHEMA_TEXT,
     AT(config_listener, mode),
     .least = 1,
     .most = 16,
     .absent = "0660 with `group`, otherwise by the umask",
     .help = "The octal permissions of a Unix socket. A client needs write permission."},
    {.key = "group",
     .type = SCHEMA_TEXT,
     AT(config_listener, group),
     .least = 1,
     .most = 63,
     .absent = "the data plane's",
     .help = "The group of a Unix socket, by name or number. `node.user` must be a member."},
    {.key = "protocol",
     .type = SCHEMA_WORD,
     AT(config_listener, protocol),
     .words = schema_words_stream_protocol,
     .initial = "http",
     .help = "`http`: each request is matched against `routes`. `tcp`: connections are relayed to "
             "`backend`. `tls`: TLS passthrough; the SNI name is matched against the `hosts` of "
             "routes. `postgres`: PostgreSQL sessions are routed by their start-up message."},
    {.key = "tls",
     .type = SCHEMA_RECORD,
     AT(config_listener, tls),
     .absent = "not encrypted",
     .record = &schema_tls,
     .help = "Terminates TLS. For `protocol: http`, `tcp` and `postgres`."},
    {.key = "http2",
     .type = SCHEMA_WORD,
     AT(config_listener, http2),
     .words = schema_words_switch,
     .initial = "on",
     .help = "Whether clients may use HTTP/2: by ALPN with `tls`, and by prior knowledge (h2c) "
             "without."},
    LISTENER_KEY_HTTP3,
    {.key = "trusted-proxies",
     .type = SCHEMA_NETWORK,
     LIST_AT(config_listener, trusted, trusted_count),
     .own = true,
     .items_max = 1024,
     .absent = "none",
     .help = "Networks of HTTP proxies in front of Weir, such as a CDN. Their `X-Forwarded-*` and "
             "`Forwarded` headers are kept, and `X-Forwarded-For` gives the client address for "
             "routes, hashing and the access log."},
    {.key = "real-ip-header",
     .type = SCHEMA_TEXT,
     AT(config_listener, real_ip_header),
     .most = 255,
     .absent = "`X-Forwarded-For`",
     .help = "The header in which `trusted-proxies` name the client, such as `X-Real-IP`, "
             "`CF-Connecting-IP` or `Forwarded`."},
    {.key = "trusted-hops",
     .type = SCHEMA_COUNT,
     AT(config_listener, trusted_hops),
     .least = 1,
     .most = 64,
     .initial = "64",
     .help = "How many `trusted-proxies` a request may have passed. With 1, the last forwarded "
             "address is the client, even if it is that of a trusted proxy."},
    {.key = "preserve-forwarding-headers",
     .type = SCHEMA_WORD,
     AT(config_listener, preserve_forwarding),
     .words = schema_words_switch,
     .absent = "off",
     .help = "Passes `Forwarded`, `X-Forwarded-*`, `X-Real-IP` and `X-Request-Id` on as any "
             "client sent them, and adds none. Set those that the servers trust in "
             "`request-headers`."},
    {.key = "strict-header-names",
     .type = SCHEMA_WORD,
     AT(config_listener, strict_header_names),
     .words = schema_words_switch,
     .absent = "off",
     .help =
         "Drops request headers whose names have other characters than letters, digits and `-`."},
    {.key = "allow-unsafe-escapes",
     .type = SCHEMA_WORD,
     AT(config_listener, allow_unsafe_escapes),
     .words = schema_words_switch,
     .absent = "off",
     .help = "Admits paths with a malformed escape or an encoded control character, which may "
             "[get past a guard](../topics/guards.md#unsafe-escapes)."},
    {.key = "allowed-escapes",
     .type = SCHEMA_TEXT,
     LIST_AT(config_listener, allowed_escapes, allowed_escape_count),
     .items_max = 33,
     .most = 16,
     .absent = "none",
     .help = "Admits only these encoded control characters in paths, as in `[\"%1F\"]`."},
    {.key = "other-protocols",
     .type = SCHEMA_WORD,
     AT(config_listener, other_protocols),
     .words = schema_words_switch,
     .absent = "off",
     .help = "With `protocol: tls`, also relays clients that do not start with TLS, or that send "
             "nothing until `limits.header-timeout`. They are routed like a client without SNI, "
             "and their `{protocol}` is `tcp` instead of `tls`."},
    {.key = "accept-proxy-protocol",
     .type = SCHEMA_NETWORK,
     LIST_AT(config_listener, proxy_senders, proxy_sender_count),
     .own = true,
     .items_max = 64,
     .absent = "none",
     .help =
         "Networks of load balancers whose connections must start with a PROXY protocol header, "
         "version 1 or 2, which gives the client address. Connections from elsewhere must not."},
    {.key = "proxy-from",
     .type = SCHEMA_NETWORK,
     LIST_AT(config_listener, proxies, proxy_count),
     .own = true,
     .items_max = 64,
     .absent = "none",
     .help = "The older form of `accept-proxy-protocol`. In addition, forwarding headers are kept "
             "if the client that the PROXY header names is itself in these networks."},
    {.key = "backend",
     .type = SCHEMA_REFERENCE,
     AT(config_listener, backend),
     .of = "backends",
     .absent = "none",
     .help = "The backend for everything that matches no route."},
    {.key = "limits",
     .type = SCHEMA_RECORD,
     AT(config_listener, limits),
     .record = &limits_record,
     .help = "Size limits and timeouts for clients."},
    {.key = "compression",
     .type = SCHEMA_RECORD,
     AT(config_listener, compression),
     .absent = "off",
     .record = &schema_compression,
     .help = "Compresses responses with zstd, brotli or gzip."},
    {.key = "error-pages",
     .type = SCHEMA_RECORD,
     LIST_AT(config_listener, error_pages, error_page_count),
     .items_max = CONFIG_ERROR_PAGES_MAX,
     .absent = "none",
     .record = &schema_error_page,
     .help = "Files that replace the bodies of error responses."},
    {.key = "request-headers",
     .type = SCHEMA_RECORD,
     LIST_AT(config_listener, request_edits, request_edit_count),
     .items_max = CONFIG_EDITS_MAX,
     .absent = "none",
     .ordered = true,
     .record = &schema_edit,
     .help = "Headers to set, add or remove in every request, before those of its route."},
    {.key = "response-headers",
     .type = SCHEMA_RECORD,
     LIST_AT(config_listener, response_edits, response_edit_count),
     .items_max = CONFIG_EDITS_MAX,
     .absent = "none",
     .ordered = true,
     .record = &schema_edit,
     .help = "Headers to set, add or remove in every response, also in redirects and errors that "
             "Weir generates, before those of the route."},
    FEATURE_LISTENER_KEYS,
    {.key = "origin-check",
     .type = SCHEMA_WORD,
     AT(config_listener, defaults.written.origin_check),
     .words = schema_words_override,
     .absent = "off",
     .help = "The check for every request, unless its route has its own `origin-check`."},
    {.key = "quic-lb",
     .type = SCHEMA_RECORD,
     AT(config_listener, quic_lb),
     .record = &schema_listener_quic_lb,
     .absent = "connection IDs do not name the node",
     .help = "Connection IDs for a balancer that routes QUIC by them (docs/topics/quic-lb.md)."},
};

const struct schema_record schema_listener = {
    .name = "listener",
    .path = "listeners[]",
    RECORD(config_listener, listener_fields),
    .named_by_address = true,
    .help = "A listening socket. A reload identifies it by its address and keeps it open, so no "
            "connection is refused meanwhile."};
