"""A feature's headers are included only by the feature itself, and by the files listed here."""

from floors import FEATURE_TABLE, OUTSIDE, includes
from tree import Problem

FILTERS = "dataplane/stream/filter/"

# The directories of a feature: the files outside them that may include its headers.
FEATURES = {
    ("base/config/features/waiting_rooms/", FILTERS + "waiting_room/"): (),
    ("base/config/features/waf/", FILTERS + "waf/"): (),
    ("base/config/features/postgres/", "dataplane/stream/proxy/postgres/"): (),
    ("controlplane/health/postgres/", "controlplane/daemon/health/postgres_"): (
        "controlplane/health/targets.h",),
    ("base/config/features/http3/", "dataplane/stream/http3/",
     "dataplane/stream/proxy/downstream_http3"): (),
    ("dataplane/stream/body/esi/",): (),
    ("dataplane/stream/body/replace/",): (),
    # Logs and variables show the trace ID, and a fragment joins its page's trace.
    (FILTERS + "tracing/",): (FILTERS + "access_log.c", FILTERS + "variables.c",
                              "dataplane/stream/body/esi/fragment.c"),
    # Limits also apply to tunnels and to failed logins, and HTTP/1 prefetches their cells.
    (FILTERS + "rate_limit/",): (FILTERS + "auth/authentication.c",
                                 "dataplane/stream/proxy/tunnel.c",
                                 "dataplane/stream/proxy/downstream_http1.c"),
    # A client must not forge an identity, and the cache keeps identities apart.
    (FILTERS + "auth/",): (FILTERS + "forwarded.c", "dataplane/stream/exchange/request_body.c",
                           "dataplane/stream/cache/request.c"),
}

# The typed configuration has a member for each feature, and the second table lists its keys.
TABLES = ("base/config/model/model.h", "base/config/features/features.h", FEATURE_TABLE)


def check(tree):
    problems = []
    for path in tree.c_files():
        if path in TABLES or path.split("/", 1)[0] in OUTSIDE:
            continue
        for line, _, included in includes(tree.texts[path]):
            for directories, users in FEATURES.items():
                if (included.startswith(directories) and not path.startswith(directories)
                        and path not in users):
                    problems.append(Problem(path, line, f"{included} belongs to a feature: "
                                                        "call it through a hook of its table"))
    return problems
