"""Random sites of files, PHP, a backend and the cache, with guards on random resources. Each
resource sends a marker with its own path. No spelling of a URL may get the marker of a guarded
resource without the login, and `weirctl explain` must predict each response.

Other random sites have open routes and guards on endings, in front of servers that each read paths
in their own way. The opposite must hold too: guards change nothing for a client that passes them.

WEIR_GUARD_SEED repeats one site. WEIR_GUARD_SITES sets their number."""

import json
import os
import pathlib
import posixpath
import random
import re
import tempfile
import urllib.parse

import harness
import path_readings
from applications import start_php
from http_server import Handler, Server
from streams import HOST, SECURE, StreamTest, backend, configuration

ORIGIN = 9001
SITE = f"https://localhost:{SECURE}"
FILES = ["/a/index.html", "/a/page.html", "/b/page.html", "/b/note.txt", "/c/index.html"]
SCRIPTS = ["/a/tool.php", "/b/index.php", "/c/tool.php"]
PAGES = ["/pages/one", "/pages/two"]  # of the front controller
ITEMS = ["/app/one", "/app/two"]  # of the backend
RESOURCES = FILES + SCRIPTS + PAGES + ITEMS
CACHEABLE = "<?php header('Cache-Control: public, max-age=600'); "
FRONT_CONTROLLER = CACHEABLE + """
$path = $_SERVER['PATH_INFO'] ?? rawurldecode(strtok($_SERVER['REQUEST_URI'], '?'));
$path = strtolower(preg_replace('#/+#', '/', $path));
echo str_starts_with($path, '/pages/') ? "[[$path]]" : '[[/index.php]]';"""
EXPLAINED = 20  # requests of each site


class LenientOrigin(Handler):
    """Reads a path as the most lenient servers do."""
    wbufsize = -1

    def do_GET(self):  # noqa: N802
        path = re.sub(";[^/]*", "", self.path.partition("?")[0])
        path = re.sub(r"[/\\]+", "/", urllib.parse.unquote(path)).lower()
        self.respond(200, {"Cache-Control": "public, max-age=600"}, f"[[{path}]]".encode())


# What a server may do to a path, in this order.
HABITS = [lambda path: urllib.parse.urlsplit(path).path or "/",
          lambda path: re.sub(";[^/]*", "", path),
          urllib.parse.unquote,
          lambda path: path.replace("\\", "/"),
          lambda path: posixpath.normpath(re.sub("/+", "/", path)) + "/" * path.endswith("/"),
          lambda path: path.rstrip("/"),
          str.lower]


class EveryOrigin(Handler):
    """Sends the markers of what servers with any combination of the habits would serve."""
    wbufsize = -1

    def do_GET(self):  # noqa: N802
        paths = {self.requestline.split()[1].partition("?")[0]}
        for habit in HABITS:
            paths |= set(map(habit, paths))
        self.respond(200, {}, "".join(f"[[{path}]]" for path in paths).encode())


class EchoOrigin(Handler):
    """Sends its port and the target as a marker."""
    wbufsize = -1

    def do_GET(self):  # noqa: N802
        port = self.connection.getsockname()[1]
        self.respond(200, {}, f"[[{port} {self.requestline}]]".encode())


def aliases(path):
    """The URLs from which the site derives a resource."""
    directory, _, name = path.rpartition("/")
    found = [path, path + "/", path + "/x", path + "/x.php", path + ".gz", "/index.php" + path,
             "/static" + path, "/static" + path[1:], "/old" + path, path.removesuffix(".html"),
             "/v1" + path.removeprefix("/app")]
    return found + [directory + "/"] * name.startswith("index.")


def respell(chance, path):
    at = chance.choice([index for index, letter in enumerate(path) if letter.isalpha()])
    slash = chance.choice([index for index, letter in enumerate(path) if letter == "/"])
    separator = chance.choice(["//", "/./", "/x/../", "/%2e/", "/%2F", "/;a/", "/%5C"])
    return chance.choice([f"{path[:at]}%{ord(path[at]):02x}{path[at + 1:]}",
                          path[:at] + path[at].upper() + path[at + 1:],
                          path[:slash] + separator + path[slash + 1:], path + ";a"])


def seeds():
    seed = os.environ.get("WEIR_GUARD_SEED")
    for each in [int(seed)] if seed else range(int(os.environ.get("WEIR_GUARD_SITES", 6))):
        print(f"seed {each}", flush=True)
        yield each


def markers(body):
    return set(re.findall(r"\[\[(.*?)\]\]", body))


class Guards(StreamTest):
    @classmethod
    def build(cls):
        super().build()
        cls.root = cls.lab.path("www")
        for path, text in ({path: f"[[{path}]]" for path in FILES}
                           | {path + ".gz": f"[[{path}]]" for path in FILES}
                           | {path: f"{CACHEABLE}echo '[[{path}]]';" for path in SCRIPTS}
                           | {"/index.php": FRONT_CONTROLLER}).items():
            file = pathlib.Path(cls.root + path)
            file.parent.mkdir(parents=True, exist_ok=True)
            file.write_text(text, "ascii")
        start_php(cls.here, cls.lab.path("php.sock"))
        cls.enterClassContext(Server(cls.here, (HOST, ORIGIN), LenientOrigin))
        cls.enterClassContext(Server(cls.here, (HOST, ORIGIN + 1), EveryOrigin))
        for port in (ORIGIN + 2, ORIGIN + 3):
            cls.enterClassContext(Server(cls.here, (HOST, port), EchoOrigin))
        cls.certificate = {"name": "site", **cls.authority.issue("site", "localhost")}

    def action(self, path):
        if path in FILES:
            return {"files": {"root": self.root}}
        if path in SCRIPTS:
            return {"backend": "php", "cgi": {"root": self.root}}
        return {"reroute": "/index.php"} if path in PAGES else {"backend": "app"}

    def site(self, chance, inherits):
        """Returns the configuration, the paths with a login, and the denied ones. With `inherits`,
        the listener has the login, and the general routes turn it off."""
        chosen = chance.sample(RESOURCES, chance.randint(3, 7))
        denied = set(chosen[:chance.randint(0, 2)])
        login = {} if inherits else {"authentication": ["staff"]}
        guards = [{"name": f"guard{index}",
                   **chance.choice([{"paths": [path]}, {"path-regex": [f"^{re.escape(path)}$"]}]),
                   **({"respond": {"status": 403}} if path in denied
                      else {**self.action(path), **login})} for index, path in enumerate(chosen)]
        cache = chance.choice(["on", "on", "off"])
        files = {"root": self.root, "precompressed": ["gzip"], **chance.choice([
            {}, {"index": ["index.php", "index.html"]}, {"fallback": chance.choice(FILES)},
            {"try": ["{path}", "{path}.html", "{path}/"], "index": ["index.html", "index.php"]}])}
        general = [
            {"name": "old", "paths": ["/old/*"], "reroute": {"path": "/{1}", "route": "scripts"}},
            {"name": "v1", "paths": ["/v1/*"], "rewrite": {"path": "/app/"}, "backend": "app",
             "cache": cache},
            {"name": "scripts", "path-regex": [r"\.php($|/)", "^/b/$"], "backend": "php",
             "cgi": {"root": self.root}, "cache": cache},
            {"name": "static", "path-prefixes": ["/static"],
             "files": {"root": self.root, "strip-prefix": "on"}},
            {"name": "app", "paths": ["/app/*"], "backend": "app", "cache": cache},
            {"name": "site", "files": files, "reroute": "/index.php"}]
        config = configuration(
            certificates=[self.certificate], cache={"memory": "16MiB"},
            authentication=[{"name": "staff", "basic": {"users": [
                {"name": "alice", "password-hash": "{SHA}rXguzax3D8brmmLkT5CHP7l/sms="}]}}],
            backends=[backend("app", ORIGIN),
                      {"name": "php", "connections": {"protocol": "fastcgi"},
                       "servers": [{"name": "a", "address": self.lab.path("php.sock")}]}],
            listeners=[{"name": "web", "address": f"{HOST}:{SECURE}", "http3": "on",
                        "tls": {"certificates": ["site"]},
                        **({"authentication": ["staff"]} if inherits else {})}],
            routes=guards + [route | ({"authentication": "off"} if inherits else {})
                             for route in general])
        config["stream"]["cores"] = sorted(os.sched_getaffinity(0))[:2]
        return config, set(chosen) - denied, denied

    def bodies(self, directory, count):
        files = [pathlib.Path(directory, str(index)) for index in range(count)]
        return [file.read_text("latin-1") if file.exists() else "" for file in files]

    def fetch_all(self, urls, *options):
        """Returns the status and the body for each URL."""
        directory = tempfile.mkdtemp(dir=self.lab.folder)
        pairs = [word for index, url in enumerate(urls)
                 for word in ("--output", f"{directory}/{index}", url)]
        statuses = self.here.run(
            "curl", "--silent", "--show-error", "--globoff", "--path-as-is", "--ipv4", "--cacert",
            self.authority.file, "--write-out", "%{http_code} ", *options, *pairs,
            timeout=60).stdout
        return list(zip(map(int, statuses.split()), self.bodies(directory, len(urls))))

    def fetch_all_by_http3(self, urls):
        """gtlsclient names each file after the end of its URL, which is the URL's number."""
        directory = tempfile.mkdtemp(dir=self.lab.folder)
        self.here.run("gtlsclient", "--quiet", "--exit-on-all-streams-close", "--timeout=5m",
                      "--handshake-timeout=5m", f"--download={directory}", HOST, str(SECURE), *urls,
                      timeout=60)
        return self.bodies(directory, len(urls))

    def assert_explained(self, plane, url, visitor, alice, *file):
        said = json.loads(plane.ctl("explain", "--json", url, *file).stdout)
        has_login = any(guard["guard"] == "authentication" for guard in said["guards"])
        is_denied = any(guard["guard"] == "deny" for guard in said["guards"])
        if not is_denied:  # which of the two refuses first is not stated
            self.assertEqual(has_login, visitor[0] == 401, (url, said))
        self.assertEqual(said["status"] or 200, alice[0], (url, said))
        target = (said["target"] or "").removeprefix(self.root).removesuffix(".gz")
        if alice[0] == 200 and target in FILES + SCRIPTS:
            self.assertEqual(said["handler"] == "files" and target in SCRIPTS,
                             "<?php" in alice[1], (url, said))
            self.assertEqual({target}, markers(alice[1]), (url, said))

    def try_site(self, seed):
        chance = random.Random(seed)
        config, private, denied = self.site(chance, inherits=seed % 3 == 2)
        plane = self.new_plane(config).start(resolved=False)
        paths = [alias for path in RESOURCES for alias in aliases(path)]
        paths += [respell(chance, alias) for path in sorted(private | denied)
                  for alias in aliases(path) for _ in range(2)]
        urls = [f"{SITE}{path}?/{index}" for index, path in enumerate(paths)]
        alice = self.fetch_all(urls, "--user", "alice:two")  # first, to fill the cache
        visitor = self.fetch_all(urls, "--http1.1")
        clients = {"HTTP/1.1": [body for _, body in visitor],
                   "HTTP/2": [body for _, body in self.fetch_all(
                       urls, "--http2", "--header", "Accept-Encoding: gzip")],
                   "HTTP/3": self.fetch_all_by_http3(urls)}
        for url, (_, body) in zip(urls, alice):
            self.assertFalse(markers(body) & denied, url)
        self.assertLessEqual(private, markers("".join(body for _, body in alice)))
        for client, bodies in clients.items():
            for url, body in zip(urls, bodies):
                self.assertFalse(markers(body) & (private | denied), f"{client}: {url}")
            fallback = config["routes"][-1]["files"].get("fallback")
            self.assertLessEqual(set(RESOURCES) - private - denied - set(PAGES if fallback else []),
                                 markers("".join(bodies)), client)
        for index in chance.sample(range(len(urls)), EXPLAINED):
            self.assert_explained(plane, urls[index], visitor[index], alice[index],
                                  *[plane.file] * (index % 2))
        harness.assert_clean_end(plane)

    def test_no_spelling_gets_past_a_guard(self):
        for seed in seeds():
            self.try_site(seed)

    def test_no_server_reads_a_path_past_a_guard(self):
        for seed in seeds():
            path_readings.check_site(self, random.Random(seed), ORIGIN + 1)

    def test_guards_change_nothing_for_a_client_that_passes_them(self):
        for seed in seeds():
            path_readings.check_transparency(self, random.Random(seed), (ORIGIN + 2, ORIGIN + 3))

    def test_explain_prints_the_hops(self):
        plane = self.new_plane(configuration(
            backends=[backend("app", ORIGIN)],
            listeners=[{"name": "web", "address": ":80",
                        "error-pages": [{"status": 403, "reroute": "/page"}]}],
            routes=[{"name": "old", "paths": ["/old/*"], "reroute": "/v1/{1}"},
                    {"name": "v1", "paths": ["/v1/*"], "rewrite": {"path": "/"}, "backend": "app"},
                    {"name": "csv", "paths": ["/v1.csv", "/a.csv"], "respond": {"status": 403}},
                    {"name": "rest", "backend": "app"}]))
        for path, hops in (("/a.csv/", ["request rest", "reading csv", "error-page rest"]),
                           ("/old/a.csv", ["request old", "reroute v1", "derived csv",
                                           "error-page rest"])):
            steps = plane.ask("explain", path, plane.file)["steps"]
            self.assertEqual(hops, [f"{step['hop']} {step['route']}" for step in steps])
        self.assertEqual(["without-parameters", "any-case"],
                         plane.ask("explain", "/A.csv;b", plane.file)["steps"][1]["reading"])
        self.assertIn("also     /a.csv (reading)\n  read   without-final-slash\n  route  csv\n",
                      plane.ctl("explain", "/a.csv/", plane.file).stdout)

    def test_explain_says_why_earlier_routes_do_not_match(self):
        keys = {"hosts": ["other.test"], "paths": ["/other"], "methods": ["PUT"],
                "from": ["10.0.0.0/8"], "headers": [{"name": "A"}, {"name": "B"}],
                "query-params": [{"name": "q"}], "listeners": ["other"], "internal": "on"}
        plane = self.new_plane(configuration(
            backends=[backend("app", ORIGIN)],
            access=[{"name": "bad", "action": "deny", "from": ["203.0.113.0/24"]}],
            listeners=[{"name": "other", "address": ":81"}, {"name": "web", "address": ":80"}],
            routes=[{"name": key, key: value, "respond": {"status": 204}}
                    for key, value in keys.items()]
            + [{"name": "last", "backend": "app", "waf": "detect",
                "rewrite": {"path": "/x{path}"}}]))

        def explain(*options):
            return plane.ask("explain", "http://a.test/b/../c?d", plane.file, *options)

        said = explain()
        self.assertEqual([{"route": key, "key": key} for key in keys],
                         said["steps"][0]["not_matched"])
        self.assertEqual(("web", "last", "backend", "app", "/x/c?d"), tuple(
            said[key] for key in ("listener", "route", "handler", "backend", "target")))
        self.assertEqual([{"guard": "waf", "names": ["detect"], "route": "last"}], said["guards"])
        self.assertEqual("methods", explain("--method", "PUT")["route"])
        self.assertEqual("from", explain("--client", "10.0.0.1")["route"])
        self.assertEqual("headers", explain("--header", "A: 1", "--header", "B: 2")["route"])
        self.assertEqual("listeners", explain("--listener", "other")["route"])
        self.assertEqual("close", explain("--client", "203.0.113.1")["handler"])
        text = plane.ctl("explain", "a.test/c", plane.file).stdout
        self.assertIn("  not    from: `from` does not match\n", text)
        self.assertIn("  route  last\n  guard  waf: detect\nhandler  backend\n", text)
        refused = plane.ctl("explain", "https://a.test/", plane.file, check=False)
        self.assertEqual(1, refused.returncode)
        self.assertIn("no listener speaks the URL's scheme", refused.stderr)


if __name__ == "__main__":
    harness.main()
