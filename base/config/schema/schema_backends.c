// `backends`: servers behind the stream plane, and what happens when they fail.
#include "base/config/schema/schema_table_priv.h"

#define TEXT_MAX 255

static const char *const words_reset[] = {"never", "down", "down-or-removed",
                                          "down-removed-or-replaced", NULL};
static const char *const words_server_protocol[] = {"http1",   "http2", "auto",
                                                    "fastcgi", "uwsgi", NULL};
static const char *const words_hash_by[] = {"address", "header", "cookie", "path", NULL};

static const struct schema_field server_fields[] = {
    {.key = "name",
     .type = SCHEMA_NAME,
     AT(config_server, name),
     .absent = "the `address`",
     .help = "The name of the server, unique within its backend."},
    {.key = "address",
     .type = SCHEMA_ENDPOINT,
     AT(config_server, address),
     .required = true,
     .help = "The address of the server. A host name is resolved again when its TTL expires; each "
             "of its addresses is balanced as a separate server."},
    {.key = "weight",
     .type = SCHEMA_COUNT,
     AT(config_server, weight),
     .most = 65535,
     .initial = "1",
     .help =
         "The share of requests, relative to the other servers. 0: the server gets no requests."},
    {.key = "priority",
     .type = SCHEMA_COUNT,
     AT(config_server, priority),
     .most = CONFIG_PRIORITY_MAX,
     .initial = "0",
     .help = "The priority group. The lowest number gets all traffic while enough of its servers "
             "are healthy; the rest overflows to the next group. Use it for backup servers."},
    {.key = "state",
     .type = SCHEMA_WORD,
     AT(config_server, state),
     .words = schema_words_member_state,
     .initial = "active",
     .help = "`drain`: requests in flight finish, and new ones go to other servers, except for "
             "clients that `sticky-cookie` binds to this server. `maintenance`: those clients move "
             "too, and health checks stop."},
    {.key = "health-port",
     .type = SCHEMA_COUNT,
     AT(config_server, health_port),
     .least = 1,
     .most = 65535,
     .absent = "`health.port`",
     .help = "The port at which this server is checked."},
    {.key = "elected-by",
     .type = SCHEMA_REFERENCE,
     AT(config_server, elected_by),
     .of = "backends",
     .absent = "none",
     .help =
         "With `balancer: failover`, a backend whose health checks are votes for this server, "
         "as from Redis Sentinel. A server that is up and has a majority becomes the active one."},
};

static const struct schema_record server_record = {.name = "server",
                                                   .path = "backends[].servers[]",
                                                   RECORD(config_server, server_fields),
                                                   .named_by_address = true,
                                                   .help = "A server."};

// The first row belongs to the backend breaker only.
static const struct schema_field breaker_fields[] = {
    {.key = "max-pending",
     .alias = "pending",
     .type = SCHEMA_COUNT,
     AT(config_breaker, requests_pending),
     .most = 100000000,
     .initial = "0",
     .help = "The breaker opens when more requests than this await a response in one worker, "
             "including queued requests. 0: disabled."},
    {.key = "consecutive-errors",
     .alias = "errors-in-row",
     .type = SCHEMA_COUNT,
     AT(config_breaker, errors_in_row),
     .most = 1000000,
     .initial = "10",
     .help = "The breaker opens after this many consecutive failures. 0: disabled."},
    {.key = "error-percent",
     .alias = "error-share",
     .type = SCHEMA_COUNT,
     AT(config_breaker, error_share),
     .most = 100,
     .initial = "50",
     .help =
         "The breaker opens when this percentage of the requests in `window` fails. 0: disabled."},
    {.key = "slow-threshold",
     .alias = "slow",
     .type = SCHEMA_DURATION,
     AT(config_breaker, slow_ns),
     .least = MILLISECOND,
     .most = 3600 * SECOND,
     .absent = "no response is slow",
     .help = "A response is slow if its header arrives this long after the end of the request, or "
             "later."},
    {.key = "slow-percent",
     .alias = "slow-share",
     .type = SCHEMA_COUNT,
     AT(config_breaker, slow_share),
     .least = 1,
     .most = 100,
     .initial = "50",
     .help = "The breaker opens when this percentage of the responses in `window` is slow. Needs "
             "`slow-threshold`."},
    {.key = "min-requests",
     .alias = "requests-least",
     .type = SCHEMA_COUNT,
     AT(config_breaker, requests_least),
     .least = 1,
     .most = 1000000,
     .initial = "20",
     .help = "The minimum number of requests in `window` for `error-percent` and `slow-percent` to "
             "apply."},
    {.key = "window",
     .type = SCHEMA_DURATION,
     AT(config_breaker, window_ns),
     .least = SECOND,
     .most = 3600 * SECOND,
     .initial = "10s",
     .help = "The sliding window over which percentages are computed."},
    {.key = "open-duration",
     .alias = "open",
     .type = SCHEMA_DURATION,
     AT(config_breaker, open_ns),
     .least = 10 * MILLISECOND,
     .most = 3600 * SECOND,
     .initial = "1s",
     .help = "How long the breaker stays open before it admits trial requests. The time doubles "
             "with each failed trial, up to a limit."},
};

#define BREAKER_FIELDS (sizeof(breaker_fields) / sizeof(breaker_fields[0]))

static const struct schema_record breaker_record = {
    .name = "breaker",
    .path = "backends[].breaker",
    .size = sizeof(struct config_breaker),
    .field_count = BREAKER_FIELDS - 1,
    .fields = breaker_fields + 1,
    .help = "The circuit breaker of each server. It counts the requests of all workers. While it "
            "is open, requests go to "
            "other servers if there are any. It stays open for at most 64 times `open-duration`."};

static const struct schema_record overall_breaker_record = {
    .name = "backend-breaker",
    .path = "backends[].backend-breaker",
    .size = sizeof(struct config_breaker),
    .field_count = BREAKER_FIELDS,
    .fields = breaker_fields,
    .help = "The circuit breaker of the whole backend, which counts the final result of each "
            "request on the node. While it is open, requests go to `fallback` or get 503. It stays "
            "open for at "
            "most 8 times `open-duration`."};

static const struct schema_field retry_fields[] = {
    {.key = "attempts",
     .alias = "tries",
     .type = SCHEMA_COUNT,
     AT(config_retry, tries),
     .least = 1,
     .most = 10,
     .initial = "3",
     .help = "The maximum number of servers that receive one request. Only idempotent requests are "
             "repeated (RFC 9110 section 9.2.2), and never on the same server. Failed connection "
             "attempts do not count. 1: no retries, not even after a failed connection attempt."},
    {.key = "budget",
     .type = SCHEMA_COUNT,
     AT(config_retry, budget),
     .most = 100,
     .initial = "20",
     .help = "The percentage of the node's requests that may be retried, plus 3 retries per "
             "second. Prevents "
             "retry storms. Failed connection attempts do not count."},
    {.key = "per-try-timeout",
     .alias = "per-try",
     .type = SCHEMA_DURATION,
     AT(config_retry, per_try_ns),
     .least = MILLISECOND,
     .most = 3600 * SECOND,
     .absent = "a timeout is not retried",
     .help = "The response timeout of one attempt. Setting it allows an idempotent request to be "
             "retried after a response timeout."},
    {.key = "backoff",
     .alias = "pause",
     .type = SCHEMA_DURATION,
     AT(config_retry, pause_ns),
     .least = MILLISECOND,
     .most = 60 * SECOND,
     .initial = "10ms",
     .help = "The longest delay before the first retry; the actual delay is random. The limit "
             "doubles with each further retry."},
    {.key = "statuses",
     .type = SCHEMA_STATUSES,
     LIST_AT(config_retry, statuses, status_count),
     .items_max = CONFIG_STATUSES_MAX,
     .least = 400,
     .most = 599,
     .absent = "none",
     .help = "Status codes, or ranges of them, after which an idempotent request goes to another "
             "server. If no retry is possible, the client gets the response."},
};

static const struct schema_record retry_record = {
    .name = "retry",
    .path = "backends[].retry",
    RECORD(config_retry, retry_fields),
    .help = "When a failed request is sent to another server."};

static const struct schema_field connections_fields[] = {
    {.key = "protocol",
     .type = SCHEMA_WORD,
     AT(config_server_connections, protocol),
     .words = words_server_protocol,
     .initial = "http1",
     .help = "The protocol towards the servers. `http2` uses only HTTP/2: by ALPN with TLS, "
             "and by prior knowledge without. `auto` needs TLS, and lets each server choose "
             "between HTTP/2 and HTTP/1.1 by ALPN. `fastcgi` and `uwsgi` are for application "
             "servers such as PHP-FPM and uWSGI."},
    {.key = "fastcgi-keep-conn",
     .type = SCHEMA_WORD,
     AT(config_server_connections, fastcgi_keep_conn),
     .words = schema_words_switch,
     .absent = "off",
     .help = "Reuses FastCGI connections. Each open connection occupies a PHP-FPM process, so this "
             "needs `total-connections`."},
    {.key = "uwsgi-modifier1",
     .type = SCHEMA_COUNT,
     AT(config_server_connections, uwsgi_modifier1),
     .least = 1,
     .most = 255,
     .absent = "0, for Python",
     .help = "Selects the uWSGI plugin that handles the requests, such as 5 for Perl."},
    {.key = "max-idle",
     .alias = "idle",
     .alias_caveat = "is a number of connections; for a time, write `idle-timeout`",
     .type = SCHEMA_COUNT,
     AT(config_server_connections, idle),
     .most = 65536,
     .initial = "65536",
     .help = "The maximum number of idle keep-alive connections per server and worker. Below it, "
             "the node keeps as many as its recent load needed."},
    {.key = "min-idle",
     .alias = "warm",
     .type = SCHEMA_COUNT,
     AT(config_server_connections, warm),
     .most = 65536,
     .initial = "0",
     .help = "The number of idle connections per server and worker that are opened in advance, so "
             "that requests do not wait for a handshake. Failed attempts are repeated with "
             "exponential backoff."},
    {.key = "idle-timeout",
     .type = SCHEMA_DURATION,
     AT(config_server_connections, idle_ns),
     .least = 10 * MILLISECOND,
     .most = DAY,
     .initial = "30s",
     .help = "How long an idle connection is kept. A shorter `Keep-Alive: timeout` in the server's "
             "response takes precedence."},
    {.key = "connect-timeout",
     .type = SCHEMA_DURATION,
     AT(config_server_connections, connect_ns),
     .least = MILLISECOND,
     .most = 600 * SECOND,
     .initial = "3s",
     .help = "The time limit for establishing a connection, including the TLS handshake."},
    {.key = "keepalive-time",
     .type = SCHEMA_DURATION,
     AT(config_server_connections, keepalive_ns),
     .least = 100 * MILLISECOND,
     .most = 8 * (3600 * SECOND),
     .initial = "30s",
     .help = "How long nothing may arrive from a server before Weir sends TCP keepalive probes. An "
             "HTTP/2 "
             "server with an open stream gets a PING after twice this time. Weir closes the "
             "connection if there is no reply."},
    {.key = "tls",
     .type = SCHEMA_WORD,
     AT(config_server_connections, tls),
     .words = schema_words_switch,
     .initial = "off",
     .help = "Use TLS to the servers and verify their certificates."},
    {.key = "ca-file",
     .alias = "authorities",
     .type = SCHEMA_PATH,
     AT(config_server_connections, authorities),
     .most = 1023,
     .absent = "the system's CA certificates",
     .help = "A PEM file with the CA certificates that verify the servers' certificates."},
    {.key = "crl-file",
     .type = SCHEMA_PATH,
     AT(config_server_connections, crl_file),
     .most = 1023,
     .absent = "none",
     .help = "A PEM file of certificate revocation lists. It needs a current list from each CA in "
             "a server's chain."},
    {.key = "verify-depth",
     .type = SCHEMA_COUNT,
     AT(config_server_connections, verify_depth),
     .least = 1,
     .most = 100,
     .absent = "100",
     .help = "The maximum number of intermediate certificates in a server's chain."},
    {.key = "verify",
     .type = SCHEMA_WORD,
     AT(config_server_connections, verify),
     .words = schema_words_switch,
     .initial = "on",
     .help =
         "`off` accepts any certificate. Anyone on the network path can then pose as a server."},
    {.key = "certificate",
     .type = SCHEMA_REFERENCE,
     AT(config_server_connections, certificate),
     .of = "certificates",
     .absent = "none",
     .help = "The client certificate that Weir presents to the servers, also in health checks."},
    {.key = "sni",
     .alias = "host",
     .alias_caveat = "sets only the name in the TLS handshake; for the `Host` header, write "
                     "`rewrite.host` in a route",
     .type = SCHEMA_TEXT,
     AT(config_server_connections, host),
     .most = TEXT_MAX,
     .absent = "the host in each server's address",
     .help = "The name that is sent as SNI and that the servers' certificates must match."},
    {.key = "ciphers",
     .type = SCHEMA_TEXT,
     AT(config_server_connections, ciphers),
     .most = 2047,
     .absent = "ECDHE or DHE with AES or ChaCha20",
     .help = "The TLS 1.2 ciphers that are offered, as an OpenSSL cipher list. The default has "
             "only forward-secret ciphers."},
    {.key = "send-proxy-protocol",
     .alias = "proxy-header",
     .type = SCHEMA_WORD,
     AT(config_server_connections, proxy_header),
     .words = schema_words_switch,
     .initial = "off",
     .help = "Start each connection with a PROXY protocol version 2 header. The servers must "
             "expect it. Such connections are not shared between clients."},
};

static const struct schema_record connections_record = {
    .name = "connections",
    .path = "backends[].connections",
    RECORD(config_server_connections, connections_fields),
    .help = "Connections to the servers."};

static const struct schema_field backend_fields[] = {
    {.key = "name",
     .type = SCHEMA_NAME,
     AT(config_backend, name),
     .required = true,
     .help = "The name by which routes and listeners refer to the backend. It must differ from all "
             "pool names."},
    {.key = "servers",
     .type = SCHEMA_RECORD,
     LIST_AT(config_backend, servers, server_count),
     .items_max = CONFIG_TOGETHER_MAX,
     .absent = "none",
     .ordered = true,
     .record = &server_record,
     .help = "The servers. All backends together can have at most 32000."},
    {.key = "discover",
     .type = SCHEMA_RECORD,
     AT(config_backend, discover),
     .absent = "none",
     .record = &schema_discover,
     .help = "Service discovery, which adds and removes servers at run time."},
    {.key = "discovered",
     .alias = "found",
     .type = SCHEMA_RECORD,
     LIST_AT(config_backend, servers, server_count),
     .shorthand = true,
     .brought_offset = offsetof(struct config_backend, found_count),
     .items_max = CONFIG_TOGETHER_MAX,
     .absent = "none",
     .record = &server_record,
     .help = "The servers that service discovery found. `weir-controlplane` writes this key in "
             "place of `discover` for its data plane."},
    {.key = "balancer",
     .type = SCHEMA_WORD,
     AT(config_backend, balancer),
     .words = schema_words_stream_balancer,
     .initial = "two-choices",
     .help = "The load balancing algorithm. `two-choices`: the better of two random servers, by "
             "recent latency and requests in flight. `least-requests`: the server with the fewest "
             "requests in flight. `round-robin`, `weighted-round-robin`: each server in turn. "
             "`maglev`, `ring`: consistent hashing of `hash-by`. `failover`: one server at a "
             "time, the first by priority and position that passes its health check."},
    {.key = "table-size",
     COUNT_AT(config_backend, table_size, TABLE_SIZE_MIN, TABLE_SIZE_MAX),
     .initial = "16381",
     .help = TABLE_SIZE_HELP},
    {.key = "priority-overflow",
     .type = SCHEMA_WORD,
     AT(config_backend, priority_overflow),
     .words = schema_words_switch,
     .initial = "on",
     .help = "Whether a priority group shares its traffic with the next one. `off`: a group stands "
             "by until all servers of the better groups are drained or fail their health checks."},
    {.key = "failback",
     .type = SCHEMA_WORD,
     AT(config_backend, failback),
     .words = schema_words_switch,
     .initial = "on",
     .help = "With `balancer: failover` or `priority-overflow: off`, whether a better server takes "
             "over when it returns. `off`: the active server or group stays active until it is "
             "down, drained or removed."},
    {.key = "reset-connections",
     .type = SCHEMA_WORD,
     AT(config_backend, reset_connections),
     .words = words_reset,
     .initial = "never",
     .help = "Ends a server's TCP connections, tunnels and requests. `down`: when it fails its "
             "health check, unless the backend panics. `down-or-removed`: also when it leaves the "
             "backend or enters maintenance. `down-removed-or-replaced`: also when another server "
             "or priority group becomes the active one. With a `postgres` check for the primary, "
             "the default is `down-or-removed`."},
    {.key = "require-health",
     .type = SCHEMA_WORD,
     AT(config_backend, require_health),
     .words = schema_words_switch,
     .initial = "off",
     .help = "Use only servers that have passed their health check, even if there is no other. "
             "After a start, the backend serves nothing until the control plane has checked it. "
             "With a `postgres` check for a role, the default is `on`."},
    {.key = "hash-by",
     .type = SCHEMA_WORD,
     AT(config_backend, hash_by),
     .words = words_hash_by,
     .initial = "address",
     .help = "The part of a request that `maglev` and `ring` hash."},
    {.key = "hash-name",
     .type = SCHEMA_TEXT,
     AT(config_backend, hash_name),
     .most = TEXT_MAX,
     .absent = "none",
     .help = "The name of the header or cookie for `hash-by`."},
    {.key = "hash-balance-factor",
     .type = SCHEMA_COUNT,
     AT(config_backend, hash_balance_factor),
     .least = 101,
     .most = 10000,
     .absent = "a client stays on its server",
     .help = "Bounded loads for `maglev` and `ring`: a server with more than this percentage of "
             "its fair share of the requests in flight is skipped. 125 suits caches. Do not set it "
             "for servers that keep sessions."},
    {.key = "sticky-cookie",
     .type = SCHEMA_TEXT,
     AT(config_backend, sticky_cookie),
     .most = TEXT_MAX,
     .absent = "none",
     .help = "The name of a cookie that keeps a client on its server, also while that server is "
             "drained. The value is a keyed hash of the server address; nodes with the same "
             "`node.hash-seed` accept the same cookies."},
    {.key = "sticky-cookie-attributes",
     .type = SCHEMA_RECORD,
     AT(config_backend, sticky_attributes),
     .record = &schema_sticky_attributes,
     .absent = "`Path=/; HttpOnly; SameSite=Lax`, and `Secure` with TLS",
     .help = "The attributes of `sticky-cookie`."},
    {.key = "slow-start",
     .type = SCHEMA_DURATION,
     AT(config_backend, slow_start_ns),
     .least = SECOND,
     .most = DAY,
     .absent = "none",
     .help = "The time over which a new, undrained or recovered server's share and its limits "
             "grow from one sixteenth to their full values."},
    {.key = "timeout",
     .type = SCHEMA_DURATION,
     AT(config_backend, response_ns),
     .least = MILLISECOND,
     .most = DAY,
     .initial = "60s",
     .help = "The time limit from the end of a request to the response header (then 504), and "
             "between two reads of the response body."},
    {.key = "grpc-idle-timeout",
     .type = SCHEMA_DURATION,
     AT(config_backend, grpc_idle_ns),
     .least = 10 * MILLISECOND,
     .most = 365 * DAY,
     .initial = "24h",
     .help = "How long a gRPC call may carry no data in either direction. For such calls it "
             "replaces `timeout`, and the listener's `body-timeout` between request messages."},
    {.key = "abort-on-close",
     .type = SCHEMA_WORD,
     AT(config_backend, abort_on_close),
     .words = (const char *const[]){"auto", "off", "on", NULL},
     .absent = "`auto`",
     .help = "`auto` ends a request when its client closes the connection, and a queued TCP "
             "connection when its client resets it. `on` also ends the latter at a FIN, and "
             "discards its data. `off` suits clients that half-close the connection and then wait "
             "for a slow response."},
    {.key = "total-requests",
     .type = SCHEMA_COUNT,
     AT(config_backend, total_requests),
     .most = 1000000,
     .initial = "0",
     .help = "The maximum number of requests that await a response header, per server and node. "
             "Further requests wait in the queue. Tunnels and streaming responses do not count. 0: "
             "unlimited."},
    {.key = "total-connections",
     .type = SCHEMA_COUNT,
     AT(config_backend, total_connections),
     .most = 1000000,
     .initial = "0",
     .help = "The maximum number of connections in use, per server and node, including tunnels "
             "and streaming responses. Further requests and TCP connections wait in the "
             "queue. Without `min-idle`, this also bounds the open connections. 0: unlimited."},
    {.key = "max-requests",
     .type = SCHEMA_COUNT,
     AT(config_backend, requests_max),
     .most = 1000000,
     .initial = "0",
     .help = "Like `total-requests`, but per server and worker. 0: unlimited."},
    {.key = "max-connections",
     .type = SCHEMA_COUNT,
     AT(config_backend, connections_max),
     .most = 1000000,
     .initial = "0",
     .help = "Like `total-connections`, but per server and worker. 0: unlimited."},
    {.key = "queue",
     .type = SCHEMA_COUNT,
     AT(config_backend, waiting),
     .most = 1000000,
     .initial = "1024",
     .help = "The number of requests and TCP connections that can wait while servers are at a "
             "limit. It counts per node for `total-requests` and `total-connections`, and per "
             "worker for `max-requests` and `max-connections`."},
    {.key = "queue-timeout",
     .type = SCHEMA_DURATION,
     AT(config_backend, waiting_ns),
     .least = MILLISECOND,
     .most = 3600 * SECOND,
     .initial = "1s",
     .help = "How long a request can wait in the queue before it gets 503."},
    {.key = "panic",
     .type = SCHEMA_COUNT,
     AT(config_backend, panic),
     .most = 100,
     .initial = "1",
     .help = "The panic threshold. If fewer than this percentage of the servers in every priority "
             "group are healthy, unhealthy servers get requests too. 1: only as a last resort, "
             "when no server is healthy. 0: never; requests get 503 instead."},
    {.key = "fallback",
     .type = SCHEMA_REFERENCE,
     AT(config_backend, fallback),
     .of = "backends",
     .absent = "none",
     .help = "The backend that gets the requests that no server of this backend can take."},
    {.key = "respond",
     .alias = "answer",
     .type = SCHEMA_RECORD,
     AT(config_backend, answer),
     .absent = "a plain text error",
     .record = &schema_answer,
     .help = "The response that replaces the 5xx errors that Weir generates for this backend, such "
             "as a maintenance page. A backend that has only this key can be the `fallback` of "
             "many others."},
    {.key = "breaker",
     .type = SCHEMA_RECORD,
     AT(config_backend, breaker),
     .record = &breaker_record,
     .help = "The circuit breaker of each server."},
    {.key = "backend-breaker",
     .alias = "overall-breaker",
     .type = SCHEMA_RECORD,
     AT(config_backend, overall_breaker),
     .record = &overall_breaker_record,
     .absent = "disabled",
     .help = "A circuit breaker for the whole backend. It sheds all load for a while, so enable it "
             "only for servers that cannot recover from overload otherwise."},
    {.key = "retry",
     .type = SCHEMA_RECORD,
     AT(config_backend, retry),
     .record = &retry_record,
     .help = "When a failed request is sent to another server."},
    {.key = "connections",
     .type = SCHEMA_RECORD,
     AT(config_backend, connections),
     .record = &connections_record,
     .help = "Connections to the servers."},
    {.key = "health",
     .type = SCHEMA_RECORD,
     AT(config_backend, health),
     .absent = "no health checks",
     .record = &schema_health,
     .help = "Active health checks of the servers."},
};

static const struct schema_move backend_moves[] = {{"breaker.pending", "max-requests", NULL},
                                                   {NULL, NULL, NULL}};

const struct schema_record schema_backend = {
    .name = "backend",
    .path = "backends[]",
    RECORD(config_backend, backend_fields),
    .moves = backend_moves,
    .help = "A group of servers behind the stream plane, to which Weir opens its own connections. "
            "The packet plane uses `pools` instead."};
