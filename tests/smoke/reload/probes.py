"""What clients and an operator can observe."""

import contextlib
import pathlib
import re

from lab import wait_until
from reload import cases, guards, keep_alive
from reload.client import wait_for_close

FORM = {"Content-Type": "application/x-www-form-urlencoded"}
REQUESTS = [
    ("GET /alpha/page.alpha", {"Accept-Encoding": "gzip, br, zstd"}),
    ("GET /alpha/object", {}),
    ("GET /alpha/object", {"Cache-Control": "no-cache"}),
    ("GET /alpha/missing", {"Alpha": "bad-alpha", "Under_Score": "1", "Padding": "x" * 2000}),
    ("POST /alpha/%61;%2f", {"Origin": "https://other", "Content-Type": "text/html"}),
    ("OPTIONS /alpha/", {"Access-Control-Request-Method": "GET",
                         "Access-Control-Request-Headers": "alpha"})]
MORE = {  # for the keys that match
    r"\.files\.": [(f"GET /alpha/{name}", {}) for name in ("", ".hidden", "link", "list/")],
    r"\.cache\.": [("GET /alpha/object", {"Alpha": "other", "Cookie": "alpha=other"}),
                   ("GET /alpha/object?alpha=other&", {}), ("HEAD /alpha/head/object", {}),
                   ("GET /alpha/if/object", {"If-None-Match": '"1"'}), ("PURGE /alpha/object", {}),
                   ("GET /alpha/user/object", {"Authorization": "alpha"}),
                   *[("GET /alpha/plain", {}), ("GET /alpha/missing", {})] * 2],
    r"waf\.(?!ban)": [("GET /alpha/?alpha=bad-alpha&", {}),
                      ("GET /", {"Cookie": "alpha=bad-alpha"})],
    r"waf\..*body": [("POST /", FORM, "a=" + "x" * 2000),
                     ("POST /", {**FORM, "Content-Encoding": "gzip"}),
                     ("POST /", {"Content-Type": "multipart/form-data; boundary=x"})],
    r"^rate-limits\.(algorithm|dry-run|prefix)":
        [("GET /", {**guards.LIMITED, "X-Forwarded-For": address})
         for address in ("192.0.2.1", "192.0.2.2", "2001:db8::1", "2001:db8::2")],
    r"failure-limit": [("GET /", {"Authorization": "Bearer wrong"})] * 4,
    r"-escapes": [("GET /alpha/%0a", {})],
    r"check-script": [("GET /alpha/absent.alpha", {})],
    r"^x-|seed|\.(servers|members|discover|balancer|hash-|table-size|affinity)":
        [(f"GET /alpha/{n}", {"Alpha": n}) for n in range(6)]}
# What differs between two requests that are treated alike.
VOLATILE = re.compile(
    r"(?im)^(date|age|expires|last-modified|content-length|retry-after|.*request.id|traceparent"
    r"|.*remote_port|ratelimit-reset|.*authorization):.*\n|(?<=;t=)\d+|(?<=round=r)\d"
    r"|(?<=127\.\d\.)\d+\.\d+|(?<=ETag: .)[0-9a-f.]{12,}|(?<=timeout-ms: )\d+"
    r"|(?<=expires=)\d+"
    r"|[\w.-]{40,}|[0-9a-f-]{32,}")
SHOWS = {"listeners": "", "routes": "", "backends": "", "servers": "", "certificates": "^acme",
         "rate-limits": "^rate-limit-store", "waiting-rooms": "", "logins": "", "waf": "^waf",
         "forwarding": "", "delays": "", "status": "^node", "vrrp": "^vrrp", "bgp": "^bgp",
         "flow-sync": "^flow-sync", "ports": "^ports", "locals": "^ports", "vips": "", "pools": "",
         "balance": "", "access": "", "syn-proxy": ""}  # and the keys of the node that they show
SETTINGS = re.compile(r"(port|weight|priority|burst|servers|usable|share_percent|limit|rate"
                      r"|router_id|max_\w+|\w+_max|threshold|rules)$")  # among the numbers
HISTORY = re.compile(r"config$|refusals|offloads|mac$|.*error|why|last_.*(?<!port)$|.*_us$|since_s"
                     r"|top_|fetching|role$|warnings|old_generations")


def stable(text):
    return re.sub(r"(?<=ttl=)-?\d+", lambda ttl: str(round(int(ttl[0]) / 600)),
                  VOLATILE.sub("", text))


def stall(client, connection):
    """Returns how a timeout ends a request that nothing else can end."""
    with connection or client.connect() as connection, contextlib.suppress(TimeoutError):
        with contextlib.suppress(ConnectionError):
            connection.sendall(client.stalled.encode())
        if "hold" in client.stalled:
            return str(connection.recv(12))
        wait_for_close(connection)
        return "closed"
    return client.fail("the timeout does not expire")


def responses(client):
    more = [each for pattern, requests in MORE.items() if re.search(pattern, client.case.path)
            for each in requests]
    requests = more or REQUESTS[:1] if client.case.is_packet else REQUESTS + more
    seen = [client.send(*request, source_port=index) for index, request in enumerate(requests)]
    if path := client.config.get("stream", {}).get("access-log", {}).get("path"):
        log = pathlib.Path(path)
        # The other cases of the batch write to the same log.
        own = re.compile(rf".*/alpha/missing.*case={client.case.name}&round=r{client.round}.*")
        line = wait_until(lambda: own.search(log.read_text()), 10, "a line in the access log")
        seen.append(re.sub(r"[\d.]+", "", VOLATILE.sub("", line[0])))
    return seen


def probe(client, connection):
    """`connection` was opened before the reload, or is None. Returns {probe: result}, and whether
    the reload has closed that connection."""
    if client.stalled:
        return {"timeout": stall(client, connection)}, False
    seen, was_closed = {}, False
    if client.is_served and not client.case.is_packet:
        seen["next request"], was_closed = keep_alive.send_next(client, connection)
    special = cases.look_up("probes", *client.case.labels)
    texts = (responses(client) if client.is_served else []) + (
        getattr(guards, special)(client) if special else [])
    seen |= {f"response {number}": text for number, text in enumerate(texts)}
    return {name: stable(text) for name, text in seen.items()}, was_closed


def settings(value, name=""):
    """Removes from the result of a `show` command what depends on the past."""
    if isinstance(value, dict):
        return {key: settings(each, key) for key, each in value.items() if not HISTORY.match(key)}
    if isinstance(value, list):
        return sorted((settings(each, name) for each in value), key=str)
    return value if isinstance(value, (str, bool)) or SETTINGS.match(name) else None


def rows(call):
    """Yields the name of each `show` command with each row of its tables, and with the rest."""
    for command in SHOWS:
        with contextlib.suppress(KeyError):  # the node does not have that part
            for key, value in call(f"show.{command}").items():
                # The WAF lists the rules that have matched. A warning may appear with time.
                if (command, key) == ("waf", "rules") or HISTORY.match(key):
                    continue
                is_table = isinstance(value, list)
                yield from ((command, {key: row}) for row in (value if is_table else [value]))
