"""Where an imported configuration differs from HAProxy, as the manual says."""

import re

from differential.nginx_differences import challenges
from differential.runner import admits

STATS_PORTS = range(7000, 8000)


def same(peer, weir):
    vars(weir).update(vars(peer))


def drop(names, *seen, servers=False):
    for each in seen:
        for headers in [at["headers"] for at in each.servers] if servers else [each.headers]:
            for name in names:
                headers.pop(name, None)


def rejections(_case, _request, peer, weir):
    """A rule closes an HTTP connection"""
    if peer.status == "closed" and weir.status == 403:
        same(peer, weir)


def own_pages(_case, _request, peer, weir):
    """Built-in pages"""
    if peer.is_built_in() and peer.headers.get("content-type", "text/html") == "text/html":
        drop(["content-type"], peer, weir)
    if not peer.servers and "location" not in peer.headers:
        drop(["cache-control", "retry-after", "ratelimit", "ratelimit-policy"], peer, weir)


def failed_connections(_case, _request, peer, weir):
    """No connection to a server"""
    if peer.status == 503 and weir.status == 502:
        same(peer, weir)


def statistics(_case, request, peer, weir):
    """The statistics page"""
    # No control plane runs here, so a request for the status page gets 502.
    if request.port.number in STATS_PORTS and not weir.servers and weir.status in (302, 502):
        weir.status = 200
        if peer.status == 200 and not peer.servers:
            same(peer, weir)


def logins(_case, _request, peer, weir):
    """After a login"""
    drop(["remote-user"], weir, servers=True)


def request_ids(_case, _request, peer, weir):
    """`unique-id`, `uuid`"""
    for server in peer.servers + weir.servers:
        server["headers"]["x-id"] = len(server["headers"].get("x-id", "")) > 0


def sticky_cookies(_case, _request, peer, weir):
    """The sticky cookie"""
    for seen in peer, weir:
        cookies = seen.headers.get("set-cookie", "").split("\n")
        seen.headers["set-cookie"] = sorted(
            sorted(set(re.sub("^x=[^;]*", "x=", each).lower().split("; ")))
            for each in cookies if not each.startswith("x-server="))
    if "private" in weir.headers.get("cache-control", ""):  # also where no cache would store it
        drop(["cache-control"], peer, weir)


def header_spellings(_case, request, peer, weir):
    """A rule that sets or removes `X-Tag`"""
    drop([name.lower() for name, _ in request.headers if "_" in name], peer, weir, servers=True)


def empty_queries(_case, _request, peer, weir):
    """`set-query a&%[query]` without a query"""
    for theirs, ours in zip(peer.servers, weir.servers):
        if theirs["target"] == ours["target"] + "&":
            theirs["target"] = ours["target"]
    if "location" in peer.headers and peer.headers["location"] != weir.headers.get("location"):
        peer.headers["location"] = re.sub("&(?=/?$)", "", peer.headers["location"])


def compression(case, _request, peer, weir):
    """Compression"""
    if "compression" in case.text:
        drop(["vary", "content-encoding"], peer, weir)


def caching(_case, _request, _peer, weir):
    """The cache"""
    drop(["cache-status"], weir)


def schemes(_case, _request, peer, weir):
    """`:scheme` for an HTTP/2 server"""
    drop([":scheme"], peer, weir, servers=True)


def repeated_cookies(_case, request, peer, weir):
    """`%[cook(NAME)]` for a repeated cookie"""
    if any(name.lower() == "cookie" and re.search("[;,]", text) for name, text in request.headers):
        drop(["x-seen"], peer, weir, servers=True)


def converted_hosts(case, request, peer, weir):
    """`hdr(host)` with a converter"""
    site = case.text.partition(f"bind :{request.port.number} ")[2].partition("default_backend")[0]
    if "host_only" in site and (request.host.isupper() or request.host.endswith(".")):
        same(peer, weir)


def path_spellings(_case, request, peer, weir):
    """Another spelling of a path"""
    is_plain = not re.search(r"//|%|\\|/\.", request.target.partition("?")[0])
    is_rewritten = [at["target"] for at in weir.servers] != [request.target.replace("\\", "%5C")]
    if not is_plain and (is_rewritten or admits(peer)):
        same(peer, weir)


DIFFERENCES = [sticky_cookies, request_ids, logins, own_pages, header_spellings, rejections,
               failed_connections, statistics, empty_queries, compression, caching, schemes,
               repeated_cookies, converted_hosts, path_spellings, challenges]
