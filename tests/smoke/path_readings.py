"""Random sites with open routes and guards on files and endings, in front of one server. The server
marks each resource that it serves as [[PATH]]."""

import http.client
import os
import re

import harness
from streams import HOST, PLAIN, backend, configuration

# Each private resource, with the conditions that can guard it.
PRIVATE = {"/export.csv": [{"paths": ["/export.csv"]}, {"path-regex": [r"\.csv$"]}],
           "/db/dump.sql": [{"path-regex": [r"\.sql$"]}, {"path-regex": [r"^/db/[^/]+$"]}],
           "/admin/users.html": [{"paths": ["/admin/*"]}, {"path-regex": ["^/admin/"]}]}
PUBLIC = {"/site.css": [{"path-regex": [r"\.(css|js)$"]}, {"path-regex": [r"^/[^/]+\.css$"]}],
          "/public/a.html": [{"paths": ["/public/*"]}, {"path-prefixes": ["/public/"]}]}
STARTS = ["", "", "", "/", "//x", "//public", "///public", "/public/..", "/public/..;", "/;a",
          "/.;", "/%2F", "/public%2F..", "/%5C"]
SEPARATORS = ["/", "/", "/", "//", "/./", "%2F", "%2f.%2F", ";a/", "/;a/", "\\", "%5C"]
ENDS = ["", "/", "/.", "//", "%2F", "%2F.", ";.css", ";/", "/;.css", ";a/.", "%5C", "/.css/..",
        ";.js", "%3B.css", "?.css"]
STAFF = [{"name": "staff", "basic": {"users": [
    {"name": "alice", "password-hash": "{SHA}rXguzax3D8brmmLkT5CHP7l/sms="}]}}]
ALICE = {"Authorization": "Basic YWxpY2U6dHdv"}
REQUESTS = 50  # random ones for each private resource


def spellings(chance, path):
    yield from (start + path for start in set(STARTS))
    yield from (path + end for end in ENDS)
    for _ in range(REQUESTS):
        segments = [chance.choice([name, name, name.upper()]) for name in path[1:].split("/")]
        yield (f"{chance.choice(STARTS)}/{chance.choice(SEPARATORS).join(segments)}"
               f"{chance.choice(ENDS)}")


def site(chance, port):
    """The listener has a login that open routes turn off, or each resource has a guard."""
    login = {"authentication": ["staff"]}
    inherits = chance.random() < 0.5
    routes = [{"name": f"open{index}", **chance.choice(conditions), "backend": "app",
               **({"authentication": "off"} if inherits else {})}
              for index, conditions in enumerate(PUBLIC.values())]
    if not inherits:
        routes += [{"name": f"guard{index}", **chance.choice(conditions),
                    **chance.choice([{**login, "backend": "app"}, {"respond": {"status": 403}}])}
                   for index, conditions in enumerate(PRIVATE.values())]
    chance.shuffle(routes)
    config = configuration(
        authentication=STAFF,
        backends=[backend("app", port)], routes=routes,
        listeners=[{"name": "web", "address": f"{HOST}:{PLAIN}", "backend": "app",
                    **(login if inherits else {})}])
    config["stream"]["cores"] = [min(os.sched_getaffinity(0))] * chance.choice([1, 1, 64])
    return config


def served(test, port, targets, headers=None):
    """Returns the marked resources that each target gets."""
    connection, found = http.client.HTTPConnection(HOST, port, timeout=60), {}
    with test.here.entered():
        for target in targets:
            connection.request("GET", target, headers=headers or {})
            body = connection.getresponse().read().decode("latin-1")
            found[target] = set(re.findall(r"\[\[(.*?)\]\]", body))
    connection.close()
    return found


def check_site(test, chance, port):
    targets = sorted({each for path in PRIVATE for each in spellings(chance, path)})
    # The test would prove nothing if the server took each spelling for another resource.
    test.assertTrue([target for target, found in served(test, port, targets).items()
                     if found & set(PRIVATE) and target not in PRIVATE])
    config = site(chance, port)
    plane = test.new_plane(config).start(resolved=False)
    test.assertEqual({}, {target: found for target, found in served(test, PLAIN, targets).items()
                          if found & set(PRIVATE)}, config["routes"])
    for path, found in served(test, PLAIN, PUBLIC).items():
        test.assertIn(path, found)
    harness.assert_clean_end(plane)


def check_transparency(test, chance, ports):
    """Each request of a client with a login reaches the same server with the same target as it does
    without guards. The servers mark both."""
    resources = PRIVATE | PUBLIC
    routes = []
    for index, conditions in enumerate(resources.values()):
        condition = chance.choice(conditions)
        capture = "{1}" if "path-regex" in condition else ""
        action = chance.choice([{}, {"preserve-target": "on"},
                                {"rewrite": {"path": "/new/" + capture}}])
        if capture:
            condition = {"path-regex": [f"({condition['path-regex'][0]}.*)"]}
        routes.append({"name": f"route{index}", **condition, **action,
                       "backend": chance.choice(["one", "two"])})
    chance.shuffle(routes)
    login = {"authentication": ["staff"]}
    guards = [login, login, {"origin-check": "on"}, {"rate-limits": ["wide"]},
              {"authentication": "off"}]
    # A path with both may have too many readings.
    targets = sorted({each for path in resources for each in spellings(chance, path)
                      if ";" not in each or not re.search(r"\\|%5C", each)})
    results = []
    for is_guarded in (False, True):
        config = configuration(
            authentication=STAFF, backends=[backend("one", ports[0]), backend("two", ports[1])],
            routes=[route | (chance.choice(guards) if is_guarded else {}) for route in routes],
            listeners=[{"name": "web", "address": f"{HOST}:{PLAIN}", "backend": "one",
                        **(chance.choice([{}, login]) if is_guarded else {})}])
        config["rate-limits"] = [{"name": "wide", "key": ["address"], "rate": "100000/s"}]
        config["stream"]["cores"] = [min(os.sched_getaffinity(0))] * chance.choice([1, 1, 1, 64])
        plane = test.new_plane(config).start(resolved=False)
        results.append(served(test, PLAIN, targets, ALICE))
        harness.assert_clean_end(plane)
    plain, guarded = results
    test.assertGreater(sum(map(bool, plain.values())), len(targets) / 2)
    test.assertEqual({}, {target: (plain[target], guarded[target]) for target in targets
                          if plain[target] != guarded[target]}, config["routes"])
