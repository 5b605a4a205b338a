"""The rows of the proxy's protocols and of its request handling."""

import time
from dataclasses import replace

from feature_rows import clients, origins
from feature_rows.application import EVENTS
from feature_rows.clients import SITE, Load, get, gets, uploads
from feature_rows.proxies import (DEBIAN_MODULES, baseline, haproxy, nginx, nginx_tcp, proxied,
                                  weir)
from feature_rows.rig import KIB, MIB, Rig, Row, counts, sizes, text

PLAIN = weir(), nginx(), haproxy()
TCP = weir(listener="protocol: tcp"), nginx_tcp(), haproxy(mode="tcp")
FILES = weir("files: {root: <folder>/www}"), nginx("tcp_nopush on;", "")
GZIP = ("Accept-Encoding: gzip",)
GRPC_PASS = """grpc_pass grpc://origin; grpc_buffer_size 64k;
    grpc_set_header X-Forwarded-For $remote_addr; grpc_set_header X-Forwarded-Proto $scheme;
    grpc_set_header X-Request-Id $connection-$connection_requests;"""
SECOND = f"127.0.0.2:{origins.APPLICATION_PORT}"  # the same application
MANY_FILES = 20000  # more than Weir keeps in memory
BROWSER = "User-Agent: Mozilla/5.0 (X11; Linux x86_64; rv:128.0) Gecko/20100101 Firefox/128.0"
JSON_LOG = """log_format json escape=json '{"time":"$time_iso8601","client":"$remote_addr",'
    '"host":"$host","method":"$request_method","path":"$request_uri","status":$status,'
    '"bytes":$bytes_sent,"server":"$upstream_addr","whole":$request_time}';"""


def write_many_files(rig: Rig) -> None:
    for number in range(MANY_FILES):
        rig.write(f"www/many/{number}", text(8 * KIB))
    time.sleep(2)  # Weir keeps no copy of a younger file


def cgi(protocol: str, parameters: str = "") -> str:
    return (f"include /etc/nginx/{protocol}_params; {parameters} {protocol}_buffer_size 64k; "
            f"{protocol}_buffers 8 64k; {protocol}_max_temp_file_size 0; "
            f"{protocol}_pass unix:<origin>;")


def expressions(label: str, count: int) -> list[Row]:
    """The request matches none of the expressions."""
    paths, hosts, agents = ([pattern.format(n) for n in range(count)] for pattern in (
        r"^/shop{}/[0-9]+$", r"^(www\.)?shop{}\.(com|net)$", r"(?i)\bcrawler{}bot\b"))

    def routes(key: str, patterns: list[str]) -> str:
        return ", ".join(f"{{name: r{number}, {key}: ['{each}'], respond: {{status: 403}}}}"
                         for number, each in enumerate(patterns))

    def load(**refused: object) -> dict[str, Load]:
        return {label: get(headers=(BROWSER,),
                           client=clients.refusing(clients.h2load, 403, **refused))}
    entries = ", ".join(f"{{regex: '{each}', value: bot}}" for each in agents)
    return [
        *proxied("Expressions for paths", load(path="/shop1/1"),
                 weir(routes=routes("path-regex", paths)),
                 nginx(server="".join(f"location ~ {each} {{ return 403; }}\n" for each in paths))),
        *proxied("Expressions for hosts", load(headers=("Host: shop1.com",)),
                 weir(routes=routes("host-regex", hosts)),
                 nginx(http="".join(f"server {{ listen 127.0.0.1:<port>; server_name ~{each}; "
                                    "return 403; }\n" for each in hosts))),
        *proxied("Expressions in a map", load(headers=("User-Agent: crawler1bot",)),
                 weir(routes="{when: [{variable: '{map:bot}'}], respond: {status: 403}}",
                      top=f"maps: [{{name: bot, from: '{{header:User-Agent}}', "
                          f"entries: [{entries}]}}]"),
                 nginx("if ($bot) { return 403; }", http="map $http_user_agent $bot {"
                       + "".join(f'"~{each}" 1;\n' for each in agents) + "}"))]


def query(size: int) -> Load:
    return Load(f"select repeat('x', {size})", b"x" * size, client=clients.pgbench)


ROWS = [
    *proxied("Upload", uploads(KIB, 20 * KIB, 100 * KIB, 10 * MIB), *PLAIN,
             origin=origins.application),
    *proxied("Buffered upload", uploads(100 * KIB, 10 * MIB),
             weir("backend: origin, buffering: {request: on}"),
             nginx("proxy_request_buffering on;"), origin=origins.application),
    *proxied("Upload over HTTP/2 with TLS",
             uploads(20 * KIB, 10 * MIB, is_secure=True, is_http2=True),
             weir(), nginx(server="http2_body_preread_size 1m;"), haproxy(),
             origin=origins.application),
    *proxied("Response in chunks of 100 B", gets(2 * KIB, MIB, path="/chunks/{}"), *PLAIN,
             origin=origins.application),
    *proxied("Server-sent event",
             {label: Load(f"/events/{size}", text(size) * EVENTS, operations=EVENTS)
              for label, size in sizes(100, 16 * KIB).items()},
             weir(), nginx("proxy_buffering off;"), haproxy("option http-no-delay"),
             origin=origins.application),
    *proxied("WebSocket echo", gets(64, MIB, path="/socket/{}", client=clients.websocket),
             weir(), haproxy(), nginx("proxy_set_header Upgrade $http_upgrade; "
                                      "proxy_set_header Connection upgrade;"),
             origin=origins.application),
    *proxied("WebSocket echo over HTTP/2",
             gets(64, MIB, path="/socket/{}", client=clients.websocket, is_http2=True),
             weir(), haproxy(bind="proto h2"), origin=origins.application),
    *proxied("gRPC stream, echo", gets(64, MIB, client=clients.grpc),
             weir(connections="protocol: http2"), nginx(handler=GRPC_PASS, listen="http2"),
             haproxy(bind="proto h2", server="proto h2"), origin=origins.grpc),
    *proxied("HTTP/3", gets(KIB, MIB, client=clients.http3, is_secure=True),
             weir(listener="http3: on"),
             nginx(needs="http_v3", server="listen 127.0.0.1:<port> quic rcvbuf=4m sndbuf=4m; "
                                           "quic_gso on; http3_stream_buffer_size 1m;"),
             haproxy("bind quic4@127.0.0.1:<port> ssl crt <folder>/ecdsa.pem alpn h3",
                     needs="QUIC", top="limited-quic")),
    *proxied("Server with HTTP/2", gets(KIB, MIB), weir(connections="protocol: http2"),
             nginx(handler=GRPC_PASS), haproxy(server="proto h2"), origin=origins.http2),
    *proxied("Server with TLS", gets(KIB, MIB),
             weir(connections=f"tls: on, ca-file: <folder>/ecdsa.pem, sni: {SITE}"),
             nginx("proxy_ssl_protocols TLSv1.3;", "proxy_pass https://origin;"),
             haproxy(server="ssl ca-file <folder>/ecdsa.pem"), origin=origins.tls),
    *proxied("Server on a Unix socket", gets(KIB, MIB), *PLAIN, origin=origins.unix_socket),
    *proxied("FastCGI", gets(KIB, MIB, path="/file.php?size={}"),
             weir("backend: origin, cgi: {root: <folder>/www}", connections="protocol: fastcgi"),
             nginx(handler=cgi("fastcgi", "fastcgi_param SCRIPT_FILENAME $request_filename;")),
             origin=origins.php),
    *proxied("uWSGI", gets(KIB, MIB), weir(connections="protocol: uwsgi"),
             nginx(handler=cgi("uwsgi")), origin=origins.uwsgi),
    *proxied("TCP relay", gets(KIB, 10 * MIB), *TCP),
    *proxied("TCP relay that terminates TLS", gets(KIB, 10 * MIB, is_secure=True), *TCP),
    *proxied("Connection with the PROXY protocol on both sides",
             gets(KIB, MIB, client=clients.connecting),
             weir(listener="protocol: tcp, accept-proxy-protocol: [127.0.0.0/8]",
                  connections="send-proxy-protocol: on"),
             nginx_tcp(secure="proxy_protocol", server="proxy_protocol on;"),
             haproxy(mode="tcp", bind="accept-proxy", server="send-proxy-v2"),
             origin=origins.proxy_protocol),
    *proxied("PostgreSQL", {"connection": replace(query(1), client=clients.pgbench_connecting),
                            "row of 1 B": query(1), "row of 1 MiB": query(MIB)},
             weir(listener="protocol: postgres"), haproxy(mode="tcp"), origin=origins.database),
    *proxied("gzip", gets(2 * KIB, MIB, headers=GZIP), weir(listener="compression: on"),
             nginx("gzip on; gzip_types text/plain;"), haproxy("compression algo gzip")),
    *proxied("Brotli", gets(2 * KIB, MIB, headers=("Accept-Encoding: br",)),
             weir(listener="compression: on"),
             nginx("brotli on; brotli_types text/plain; brotli_comp_level 2;",
                   modules=DEBIAN_MODULES)),
    *proxied("zstd", gets(2 * KIB, MIB, headers=("Accept-Encoding: zstd, gzip",)),
             weir(listener="compression: {encodings: [zstd]}"),
             baseline("gzip", listener="compression: {encodings: [gzip]}")),
    *proxied("Cookie", {label: get(headers=(f"Cookie: id={'x' * size}",))
                        for label, size in sizes(100, 8 * KIB).items()}, *PLAIN),
    *(row for each in counts("expression", 5, 500).items() for row in expressions(*each)),
    *proxied("Static files", {
        f"one of {MANY_FILES:,} of 8 KiB": get(
            8 * KIB, client=clients.varied, prepare=write_many_files, variants=MANY_FILES,
            variant=lambda number: (f"/many/{number}", "")),
        "304 for 1 MiB": Load(f"/{MIB}", status=304,
                              headers=(f"If-Modified-Since: {origins.MODIFIED}",))}, *FILES),
    *proxied("Reroute by X-Accel-Redirect", gets(KIB, MIB, path="/accel/{}"),
             weir("files: {root: <folder>/www}",
                  routes="{paths: [/accel/*], backend: origin, accel-redirect: on},"),
             nginx("tcp_nopush on; open_file_cache max=16;", "",
                   server="location /accel/ { proxy_pass http://origin; }")),
    *proxied("Mirror", uploads(KIB, 100 * KIB), weir("backend: origin, mirror: {backend: copy}",
             backends="  - {name: copy, servers: ['<origin>'], connections: {max-idle: 1024}}"),
             nginx("mirror /copy; proxy_request_buffering on;", server="location = /copy { "
                   "internal; proxy_pass http://origin/upload; }"), origin=origins.application),
    *proxied("Retry of every other request, after a 404", gets(KIB, MIB, path="/retry/{}"),
             weir(servers=f"servers: ['<origin>', '{SECOND}']",
                  backend="retry: {statuses: [404], budget: 100, backoff: 1ms}"),
             nginx("proxy_next_upstream http_404;", upstream=f"server {SECOND};"),
             haproxy(f"retry-on 404\noption redispatch 1\nserver second {SECOND}"),
             origin=origins.application),
    *proxied("Access log in JSON",
             {label: get(path=f"/{KIB}?{'q' * size}") for label, size
              in {"short URL": 1, "URL of 2 KiB": 2 * KIB}.items()},
             weir(stream="access-log: {path: <folder>/<port>.log}"),
             nginx("access_log <folder>/<port>.log json buffer=64k;", formats=JSON_LOG)),
    *(row for label, one_in in (("1 % of requests", 100), ("every request", 1)) for row in proxied(
        "Tracing", {label: get()},
        weir(stream=f"tracing: {{endpoint: 'http://<origin>', sample-one-in: {one_in}}}"),
        baseline("no tracing"))),
]
