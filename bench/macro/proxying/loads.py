"""The rows of bench/macro/http."""

import dataclasses

from proxying.credentials import BCRYPT_COST, PASSWORD, basic

# Every contestant and every load generator is limited to these.
GROUP = "X25519"
SUITE = "TLS_AES_128_GCM_SHA256"

SMALL = 36
GRPC_PATH = "/bench.Echo/call.grpc"
GRPC_MESSAGE = b"\0\0\0\0\x40" + b"m" * 64


@dataclasses.dataclass(frozen=True)
class Load:
    about: str
    generator: str  # a key of generators.GENERATORS
    service: str  # a key of Contestant.ports
    path: str = "/"
    connections: int = 64
    streams: int = 1  # in flight on each connection
    size: int = SMALL  # of a response body
    header: str | None = None  # TOKEN stands for the run's JWT


LOADS = {
    "small": Load("36 bytes, keep-alive", "wrk", "http"),
    "64k": Load("bodies of 64 KiB", "wrk", "http", "/64k", 32),
    "1m": Load("bodies of 1 MiB", "wrk", "http", "/1m", 16),
    "shop-json": Load("2 KB of JSON from a site: HTTP/2 with TLS, a browser's headers, 50 routes, "
                      "an access log, a rate limit and five added headers", "browser", "shop",
                      "/part49/data.json", 16, 4, 1990),
    "shop-2": Load("the same with two workers, which share both cores with the generator",
                   "browser", "shop-2", "/part49/data.json", 16, 4, 1990),
    "shop-gzip": Load("30 KB of HTML from that site, in gzip at the default level", "browser",
                      "shop", "/part49/page.html", 16, 4, 10000, "accept-encoding: gzip"),
    "connect": Load("small, one connection per request", "wrk", "http",
                    header="Connection: close"),
    "fixed": Load("local response, no origin", "wrk", "http", "/fixed"),
    "file-1k": Load("a static file of 1 KiB", "wrk", "site", "/1k"),
    "file-1m": Load("a static file of 1 MiB", "wrk", "site", "/1m", 16),
    "try-miss": Load("small, from the origin because no such file exists", "wrk", "site", "/page"),
    "fastcgi": Load("36 bytes from PHP-FPM, one FastCGI connection per request", "wrk", "site",
                    "/index.php", 16),
    "fastcgi-kept": Load("36 bytes from PHP-FPM, on kept FastCGI connections", "wrk", "site",
                         "/kept.php", 16),
    "tcp": Load("small, TCP proxying", "wrk", "tcp"),
    "allowed": Load("small, allowed by a rate limit per client", "wrk", "limited"),
    "refused": Load("429 from a rate limit per client", "wrk", "limited", "/refused"),
    "basic": Load("small, with the same Basic login each time; htpasswd's default hash", "login",
                  "basic", "/basic", header=f"Authorization: {basic(PASSWORD)}"),
    "jwt": Load("small, with the same RS256 token each time", "login", "jwt", "/jwt",
                header="Authorization: Bearer TOKEN"),
    "unchecked": Load("small, with that token on a route that does not check it", "wrk", "http",
                      header="Authorization: Bearer TOKEN"),
    "forward": Load("small, approved by the origin as the authentication server", "login",
                    "forward", "/forward", header="Cookie: session=bench"),
    "quiet": Load("small, 1000 requests per second on an open route", "paced", "bcrypt",
                  connections=4),
    "guesses": Load(f"4 wrong bcrypt passwords of cost {BCRYPT_COST} at a time; P50 and P99 are "
                    "those of the requests of `quiet` beside them", "guesses", "bcrypt", "/bcrypt",
                    4),
    "waf-off": Load("small, on a route without the firewall beside one with it", "wrk", "waf"),
    "waf-get": Load("a browser's GET through the Core Rule Set", "inspected", "waf", "/get", 16),
    "waf-json": Load("a JSON POST of 16 KiB with 588 values", "inspected", "waf", "/json", 1),
    "waf-long": Load("a JSON POST of 160 KiB with 588 values", "inspected", "waf", "/long", 1),
    "waf-text": Load("a JSON POST with one text of 100 KiB", "inspected", "waf", "/text", 1),
    "waf-many": Load("a JSON POST of 160 KiB with 5880 values", "inspected", "waf", "/many", 1),
    "waf-hold": Load("JSON POSTs of 2 to 256 KiB; latencies are those of 1000 requests per second "
                     "on a route without the firewall", "hold", "waf", "/mixed", 1),
    "handshake": Load("full TLS handshakes with ECDSA P-256, no requests", "full", "https",
                      connections=4),
    "rsa": Load("full TLS handshakes with RSA 2048, no requests", "full", "rsa", connections=4),
    "resumed": Load("TLS handshakes that resume by ticket, no requests", "resumed", "https",
                    connections=4),
    "burst": Load("64 RSA handshakes at a time; P50 and P99 are those of requests on established "
                  "connections", "burst", "rsa"),
    "https": Load("small, HTTP/1.1 with TLS", "http1", "https"),
    "https-1m": Load("bodies of 1 MiB, HTTP/1.1 with TLS", "http1", "https", "/1m", 16,
                     size=1 << 20),
    "h2": Load("small, HTTP/2 with TLS in, HTTP/1.1 out", "http2", "https", "/", 8, 8),
    "h2-h2": Load("small, HTTP/2 with TLS in, HTTP/2 out", "http2", "both", "/small", 8, 8),
    "grpc": Load("unary gRPC calls with messages of 64 bytes, without TLS", "grpc", "grpc",
                 GRPC_PATH, 8, 8, len(GRPC_MESSAGE)),
    "h2-hit": Load("cache hits of 1 KiB, HTTP/2 with TLS", "http2", "cached", "/hit", 8, 8, 1024),
    "h2-1m": Load("bodies of 1 MiB, HTTP/2 with TLS in, HTTP/1.1 out", "http2", "https", "/1m", 4,
                  4, 1 << 20),
    "h3": Load("small, HTTP/3 in, HTTP/1.1 out", "http3", "h3", "/", 8, 8),
    "h3-hit": Load("cache hits of 1 KiB, HTTP/3", "http3", "h3-cached", "/hit", 8, 8, 1024),
    "h3-1m": Load("bodies of 1 MiB, HTTP/3 in, HTTP/1.1 out", "http3", "h3", "/1m", 4, 4, 1 << 20),
    "h3-handshake": Load("full QUIC handshakes with ECDSA P-256, no requests", "quic", "h3",
                         connections=4),
}

# Rows that measure memory: name: (service, what the connections speak)
IDLE = {
    "idle": ("http", "HTTP/1.1"),
    "idle-h2c": ("h2c", "HTTP/2 without TLS"),
    "idle-h2": ("https", "HTTP/2 with TLS"),
    "idle-h3": ("h3", "HTTP/3"),
}

SETS = {
    "shop": ["shop-json", "shop-2", "shop-gzip"],
    "auth": ["small", "basic", "jwt", "unchecked", "forward", "quiet", "guesses"],
    "waf": ["small", "waf-off", "waf-get", "waf-json", "waf-long", "waf-text", "waf-many",
            "waf-hold"],
    "crowds": ["waiting", "downloads", "uploads"],
    "site": ["file-1k", "file-1m", "try-miss", "fastcgi", "fastcgi-kept"],
    "tls": ["handshake", "rsa", "resumed", "burst", "https", "https-1m"],
    "http2": ["h2", "h2-h2", "grpc", "h2-hit", "h2-1m", "idle-h2c", "idle-h2"],
    "http3": ["h3", "h3-hit", "h3-1m", "h3-handshake", "idle-h3"],
}
