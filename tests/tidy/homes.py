"""A library has one home: the folders that may name it. Tests may use what the room they mirror
may use (tests/unit/<room>), and nothing else."""

import re

from tree import CXX_ENDINGS, Problem, code_only, numbered
from floors import includes

PACKET = ("dataplane/packet", "tests/packet", "bench")
CREDENTIALS = "dataplane/stream/filter/auth/credentials"
WAF = "dataplane/stream/filter/waf/engine"
QUIC = ("dataplane/stream/http3", "bench/macro", "tests/stream", "tests/fuzz")

# (library, pattern of its headers, pattern of its identifiers or None, homes)
LIBRARIES = (
    ("DPDK", r"rte_", r"\b(?:rte|RTE)_\w+", PACKET),
    ("liburing", r"liburing", r"\bio_uring_\w+", ("base", "tests/smoke")),
    ("libseccomp", r"seccomp\.h", r"\bseccomp_\w+", ("base/monitor",)),
    ("ISA-L", r"isa-l", r"\b(?:isal|crc32)_\w+", ("base", "dataplane/stream/compress")),
    ("Nettle", r"nettle/", r"\baes128_\w+", ("base",)),
    ("libmnl", r"libmnl/", r"\b(?:mnl|MNL)_\w+", ("base/os",)),
    ("zlib, snappy, lz4, zstd", r"(?:zlib|snappy|lz4|zstd|zdict)", None,
     ("storage/record", "controlplane/api", "controlplane/commit", "dataplane/stream/compress",
      "tests/stream")),
    ("brotli", r"brotli/", r"\bBrotli\w+", ("dataplane/stream/compress", "tests/stream")),
    ("libblkid", r"blkid/", r"\b(?:blkid_|BLKID_)\w+", ("storage/device",)),
    ("librdkafka", r"librdkafka/", r"\b(?:rd_kafka|RD_KAFKA)_\w+",
     ("controlplane/cli", "storage/transfer")),
    ("libcurl", r"curl/", r"\b(?:curl_easy|CURL)_?\w*",
     ("controlplane/cli", "controlplane/health", CREDENTIALS,
      "dataplane/stream/filter/tracing/export", "controlplane/acme")),
    ("libedit", r"(?:histedit|editline)", None, ("controlplane/cli",)),
    ("jansson", r"jansson", r"\bjson_t\b",
     ("base/config", "base/ipc", "dataplane/daemon", "dataplane/stream/filter",
      "dataplane/stream/proxy/postgres", "dataplane/stream/worker", "dataplane/stream/cache",
      "dataplane/discovery",
      "dataplane/stream/http3",
      "controlplane", "tests/fuzz", "tests/controlplane", "tests/stream",
      "tests/unit/dataplane/stream/observe")),
    ("libfyaml", r"libfyaml", r"\bfy_(?:document|node|parser|event|token)\w*", ("base/config",)),
    ("jemalloc", r"jemalloc/", r"\bmallctl\w*", ("dataplane/stream/worker",)),
    ("Hyperscan", r"hs(?:/|\.h|_)", None, ("dataplane/regex",)),
    ("hiredis", r"hiredis", r"\bredis[A-Z]\w+", ("dataplane/stream/filter/rate_limit/limiter",)),
    ("libpq", r"libpq", r"\bPQ[a-z]\w+", ("controlplane/health",)),
    ("libmd", r"md5\.h", None, ("controlplane/health",)),
    ("Expat", r"expat", None, (WAF + "/decode",)),
    ("libidn2", r"idn2", r"\bidn2_\w+", ("dataplane/stream/route",)),
    ("nghttp2", r"nghttp2/", r"\bnghttp2_\w+",
     ("dataplane/stream/http2", "bench/macro", "tests/stream")),
    ("ngtcp2, nghttp3", r"(?:ngtcp2|nghttp3)/", r"\b(?:ngtcp2|nghttp3)_\w+", QUIC),
    ("PCRE2", r"pcre2", r"\bpcre2_\w+",
     ("base/regex", "controlplane/import", "dataplane/stream/route", WAF)),
    ("OpenSSL", r"openssl/", None,
     ("base", "controlplane/cluster", CREDENTIALS, "bench/macro",
      "controlplane/acme")),
    ("libcrypt", r"crypt\.h", None, (CREDENTIALS, "controlplane/import")),
    ("libraft", r"raft(?:/|\.h)", None, ("controlplane/cluster",)),
    ("GnuTLS", r"gnutls/", r"\bgnutls_\w+", ("controlplane/api",) + QUIC),
    ("libmicrohttpd", r"microhttpd", r"\bMHD_\w+", ("controlplane/api",)),
    ("cmocka", r"cmocka", None, ("tests",)),
    ("libbpf", r"(?:bpf|xdp)/", None, ()),
    ("c-ares", r"ares", r"\bares_\w+", ("base/resolver",)),
    ("Google Benchmark", r"benchmark/", None, ("bench/shim",)),
)
CXX_HOME = "bench/shim"


def at_home(path, homes):
    mirrored = path[len("tests/unit/"):] if path.startswith("tests/unit/") else path
    return any(place.startswith(home + "/") for home in homes for place in (path, mirrored))


def check(tree):
    problems = []
    for path, text in tree.texts.items():
        if path.endswith(CXX_ENDINGS) and not path.startswith(CXX_HOME + "/"):
            problems.append(Problem(path, 1, f"C++ is only for {CXX_HOME}"))
        if path.endswith((".c", ".h") + CXX_ENDINGS):
            problems += check_file(path, text)
    return problems


def check_file(path, text):
    problems = []
    code = code_only(text)
    included_files = list(includes(text))
    for library, header, identifier, homes in LIBRARIES:
        if at_home(path, homes):
            continue
        home = ", ".join(homes) or "nobody's"
        for line, kind, included in included_files:
            if kind == "<" and re.match(header, included):
                problems.append(Problem(path, line,
                                        f"{library} (<{included}>): allowed only in {home}"))
        if identifier is None or not re.search(identifier, code):
            continue
        for line, content in numbered(code):
            match = re.search(identifier, content)
            if match:
                problems.append(Problem(path, line,
                                        f"{library} ({match.group()}): allowed only in {home}"))
    return problems
