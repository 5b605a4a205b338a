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
        authentication=[{"name": "staff", "basic": {"users": [
            {"name": "alice", "password-hash": "{SHA}rXguzax3D8brmmLkT5CHP7l/sms="}]}}],
        backends=[backend("app", port)], routes=routes,
        listeners=[{"name": "web", "address": f"{HOST}:{PLAIN}", "backend": "app",
                    **(login if inherits else {})}])
    config["stream"]["cores"] = [min(os.sched_getaffinity(0))] * chance.choice([1, 1, 64])
    return config


def served(test, port, targets):
    """Returns the marked resources that each target gets."""
    connection, found = http.client.HTTPConnection(HOST, port, timeout=60), {}
    with test.here.entered():
        for target in targets:
            connection.request("GET", target)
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
