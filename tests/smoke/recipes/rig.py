"""Runs the recipes of docs/recipes as they are written, on a machine with the servers, clients and
files that they name.

A recipe is a section of a page. Its configuration is the first YAML block that does not begin with
"# PATH". The blocks before it run before Weir loads it, and those after it at follow(). A test's
name is a part of its recipe's title. A recipe whose configuration is marked "not run" has no test,
and is only checked.

    machine: Weir      eth0 10.2.0.1 ---- outside: the clients, and the servers in 10.0.0.0/24
                       eth1 (a port) ---- outside: 10.1.0.10 to 10.1.0.12
"""

import base64
import collections
import contextlib
import glob
import http.client
import pathlib
import re
import socket
import ssl
import threading
import types
import urllib.parse

import harness
import http_server
import pages
from certificates import Authority
from installed import machine
from lab import PATIENCE, wait_until
from plane import CONTROL_READY, READY

FILE, OUTPUT, ACCESS_LOG = "/etc/weir/dataplane.yaml", "/run/weir.out", "/var/log/weir/access.log"
WEIR, ONE, TWO = "10.2.0.1", "10.0.0.11", "10.0.0.12"
VISITOR, OFFICE, CDN = "198.51.100.9", "192.0.2.7", "203.0.113.5"
VISITORS = [f"198.51.100.{number}" for number in (7, 66, *range(100, 130))]
GRPC_PORT = 50051
SECONDS = 30 * PATIENCE
SITE = "https://example.com"
LOGIN = {"Authorization": "Basic " + base64.b64encode(b"ada:secret").decode()}
# Most recipes are loaded by a reload, which is cheap. These need a restart, or leave state behind.
NEEDS_OWN_NODE = re.compile(
    r"^(node|cache|log|vrrp|bgp|bans):|health:|retry:|ban-after|local-ca|weirctl (drain|show fail)",
    re.MULTILINE)
FILES = {
    "/etc/hosts": "127.0.0.1 localhost kafka kafka.example.com\n"
                  "10.0.0.12 app.example.net s3.example.net web\n",
    "/etc/weir/htpasswd": "ada:{SHA}5en6G6MezRroT3XKqkdPOmY/BfQ=\n",  # "secret"
    "/etc/weir/seed": "8172365401\n",
    "/etc/weir/jwt-secret": "s" * 32,
    "/etc/weir/cloudflare.txt": "203.0.113.0/24\n2400:cb00::/32\n",
    "/etc/weir/de.zone": "192.0.2.0/24\n",
    "/etc/weir/fr.zone": "203.0.113.0/24\n",
    "/etc/weir/orders.verifier": (  # of the password "pencil"
        "SCRAM-SHA-256$4096:MDEyMzQ1Njc4OWFiY2RlZg==$nQpbZ77WudtqufPwikHXGRt6g2QJ4zns8bZLw273DRM=:"
        "jn2amWP1q1h+jgjy0YTO14S6/F02SV7taipOeB7ef20=\n"),
    "/srv/downloads/large": "x" * 1536 * 1024,
    "/srv/php/index.php": '<?php echo "php ", $_SERVER["REQUEST_URI"];',
    **{f"/srv/{name}": name for name in (
        "www/index.html", "www/about.html", "www/404.html", "www/sorry.html", "www/docs/index.html",
        "www/assets/app.js", "www/assets/app.js.gz", "www/build.log", "www/429.json",
        "www/.git/config", "downloads/report.pdf", "php/style.css", "php/wp-content/uploads/a.php",
        "certbot/.well-known/acme-challenge/token")},
}

Recipe = collections.namedtuple("Recipe", "title text before config after")


def read_recipes():
    found = []
    for page in sorted(glob.glob("docs/recipes/[a-z]*.md", root_dir=pages.ROOT)):
        blocks = iter(pages.blocks(page))
        for section in pathlib.Path(pages.ROOT, page).read_text("utf-8").split("\n## ")[1:]:
            own = [next(blocks) for _ in pages.BLOCK.finditer(section)]
            at = [block.language == "yaml" and not block.text.startswith("# /")
                  for block in own].index(True)
            found.append(Recipe(section.partition("\n")[0], section, own[:at], own[at],
                                [block for block in own[at + 1:] if not is_skipped(block)]))
    return found


def is_skipped(block):
    return block.note.startswith("not run: ")


RECIPES = read_recipes()


def recipe_of(test_name):
    words = test_name.removeprefix("test") + "_"
    found = [recipe for recipe in RECIPES if words in re.sub(r"\W+", "_", recipe.title.lower())]
    assert len(found) == 1, f"{test_name} is in {len(found)} titles"
    return found[0]


def needs_own_node(recipe):
    return bool(NEEDS_OWN_NODE.search(recipe.text))


def whole_file(text):
    """Adds the line that the recipes' introduction asks for."""
    return text if text.startswith("node:") else "node: {user: weir}\n" + text


class Origin(http_server.Handler):
    """Records each request in `seen`, and responds with its own address. `script` gets the request
    first, and returns False if it has not responded."""
    seen = []
    script = None

    def do_GET(self):
        self.address = self.connection.getsockname()[0]
        self.body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        self.seen.append(types.SimpleNamespace(**vars(self)))
        if not Origin.script or Origin.script(self) is False:
            self.respond(200, {}, self.address.encode())

    do_POST = do_PUT = do_GET


class RecipeTest(harness.SharedLabTest):
    """Each test begins with its recipe running, and its thread in the namespace `outside`."""

    has_own_node = None  # None while Weir does not run

    @property
    def recipe(self):
        return recipe_of(self._testMethodName)

    @classmethod
    def build(cls):
        cls.host, cls.outside = cls.lab.namespace("host"), cls.lab.namespace("outside")
        for interface in "eth0", "eth1":
            cls.lab.wire(cls.host, interface, cls.outside, interface)
        cls.host.address("eth0", f"{WEIR}/24")
        cls.host.address("lo", "192.0.2.100/32")
        cls.host.gateway("10.2.0.2")
        cls.outside.address("eth0", "10.2.0.2/24")
        cls.outside.address("eth1", "10.1.0.10/24", "10.1.0.11/24", "10.1.0.12/24")
        cls.outside.address("lo", ONE, TWO, VISITOR, OFFICE, CDN, *VISITORS)
        cls.outside.gateway(WEIR)
        # gRPC's usual port is an ephemeral one, so a client in TIME-WAIT could hold it.
        cls.outside.sysctl(f"net.ipv4.ip_local_reserved_ports={GRPC_PORT}")
        cls.terminal = machine(cls, "lb", cls.host)
        cls.terminal.expect("mount -t tmpfs tmpfs /srv && install -d -o weir /srv/assigned")
        cls.terminal.expect("rm -rf /var/log/weir && install -d -o weir /var/log/weir")
        cls.write("/usr/local/bin/assign-floating-ip", "#!/bin/sh\n: >/srv/assigned/yes", 0o755)
        cls.addClassCleanup(cls.stop)

        cls.authority = Authority(cls.lab.path("certificates"))
        cls.ada = cls.authority.issue("ada")
        server = cls.authority.issue("server", "nas.internal", "*.example.net")
        for name, *hosts in (("site", "example.com", "*.example.com"), ("shop", "shop.org"),
                             ("client",)):
            for path in map(pathlib.Path, cls.authority.issue(name, *hosts).values()):
                cls.write(f"/etc/weir/{path.name}", path.read_text("ascii"), 0o600)
        for path in "weir/clients.pem", "weir/nas.pem", "ssl/certs/ca-certificates.crt":
            cls.write(f"/etc/{path}", pathlib.Path(cls.authority.file).read_text("ascii"))
        for path, text in FILES.items():
            cls.write(path, text, 0o600 if path.startswith("/etc/weir") else 0o644)
        for namespace, port, certificate in (
                (cls.host, 3000, None), (cls.outside, 8080, None), (cls.outside, 9091, None),
                (cls.outside, 443, server), (cls.outside, 8443, server)):
            cls.enterClassContext(
                http_server.Server(namespace, ("0.0.0.0", port), Origin, certificate))

    @classmethod
    def path(cls, path):
        """Returns where this process finds a file of the machine."""
        return pathlib.Path(f"/proc/{cls.terminal.process.pid}/root{path}")

    @classmethod
    def write(cls, path, text, mode=0o644):
        cls.path(path).parent.mkdir(parents=True, exist_ok=True)
        cls.path(path).write_text(text, "utf-8")
        cls.path(path).chmod(mode)

    @classmethod
    def output(cls):
        return cls.path(OUTPUT).read_text("utf-8")

    @classmethod
    def stop(cls):
        if cls.has_own_node is not None:
            cls.has_own_node = None
            code, _ = cls.terminal.type("kill $WEIR; wait $WEIR")
            assert code == 0 and not re.search("Sanitizer|runtime error:", cls.output()), \
                cls.output()

    @classmethod
    def start(cls, has_own_node):
        cls.terminal.expect(f"""rm -rf /var/lib/weir /run/weir; : >{OUTPUT}
            weirctl run {FILE} --listen 127.0.0.1:9600 >>{OUTPUT} 2>&1 & WEIR=$!""")
        wait_until(lambda: READY in cls.output() and CONTROL_READY in cls.output() or
                   cls.terminal.type("kill -0 $WEIR")[0], 60, "both daemons")
        assert CONTROL_READY in cls.output(), cls.output()
        cls.has_own_node = has_own_node
        return cls.output()

    def shell(self, command):
        """Runs a command once on the machine, and returns its output."""
        code, output = self.terminal.type(command, 60)
        self.assertEqual(0, code, f"{command}\n{output}")
        return output

    def load(self, recipe):
        for block in recipe.before:
            if block.language == "yaml":
                self.write(block.text.split()[1], block.text)
            else:
                self.terminal.run_block(block)
        self.write(FILE, whole_file(recipe.config.text))
        if self.has_own_node is False and not needs_own_node(recipe):
            output = self.shell("weirctl reload")
        else:
            self.stop()
            output = self.start(needs_own_node(recipe))
        self.assertNotRegex(output, r"yaml:\d+:\d+: warning")

    def setUp(self):
        super().setUp()
        Origin.script = None
        self.write(ACCESS_LOG, "", 0o666)
        self.enterContext(self.outside.entered())
        self.blocks = collections.deque(self.recipe.after)
        self.load(self.recipe)
        Origin.seen.clear()

    def tearDown(self):
        self.assertFalse(self.blocks, "the test does not run these blocks")

    def follow(self):
        """Runs the recipe's next block."""
        self.terminal.run_block(self.blocks.popleft())

    def edit(self, old, new):
        """Reloads the recipe with one change."""
        self.assertIn(old, self.recipe.config.text)
        self.write(FILE, whole_file(self.recipe.config.text.replace(old, new)))
        self.shell("weirctl reload")

    def servers_respond(self, status, headers=(), body=b"", only=None):
        """Scripts the response of all servers, or of the one at the address `only`."""
        Origin.script = lambda request: only in (None, request.address) and request.respond(
            status, dict(headers), body)

    def servers_wait(self):
        """Servers respond only when the returned event is set."""
        release = threading.Event()
        self.addCleanup(release.set)
        Origin.script = lambda _: release.wait(SECONDS) and False
        return release

    def servers_stall(self):
        """Servers send one event, and end their responses when the test ends."""
        def stream(request):
            request.wfile.write(b"HTTP/1.1 200 OK\r\nContent-Type: text/event-stream\r\n"
                                b"Transfer-Encoding: chunked\r\n\r\n9\r\ndata: 1\n\n\r\n")
            release.wait(SECONDS)
            request.wfile.write(b"0\r\n\r\n")
        release = self.servers_wait()
        Origin.script = stream

    def listen(self, address, port):
        server = self.enterContext(socket.create_server((address, port)))
        server.settimeout(SECONDS)
        return server

    def accept(self, server):
        connection = self.enterContext(server.accept()[0])
        connection.settimeout(SECONDS)
        return connection

    def connect(self, port, source=VISITOR, to=WEIR):
        return self.enterContext(socket.create_connection((to, port), SECONDS, (source, 0)))

    def tls(self):
        return ssl.create_default_context(cafile=self.authority.file)

    def send(self, url, headers=(), method="GET", body=None, tls=None, **where):
        """Sends a request to Weir, whatever its host. Returns the connection."""
        parts = urllib.parse.urlsplit(url if "://" in url[:8] else f"http://example.com{url}")
        is_secure = parts.scheme == "https"
        client = self.enterContext(contextlib.closing(http.client.HTTPConnection(parts.netloc)))
        client.sock = self.connect(parts.port or (443 if is_secure else 80), **where)
        if is_secure:
            client.sock = (tls or self.tls()).wrap_socket(client.sock,
                                                          server_hostname=parts.hostname)
        client.request(method, parts.path + (parts.query and f"?{parts.query}"), body,
                       dict(headers))
        return client

    def get(self, url, *arguments, **options):
        """Returns the response with its `body`, and in `seen` the last request to a server."""
        count = len(Origin.seen)
        with contextlib.closing(self.send(url, *arguments, **options)) as client:
            response = client.getresponse()
            response.body = response.read()
        response.seen = Origin.seen[-1] if len(Origin.seen) > count else None
        return response

    def expect(self, wanted, url, *arguments, **options):
        """`wanted` is a status, or the body of a 200. A server's body is its address."""
        response = self.get(url, *arguments, **options)
        self.assertEqual((wanted, None) if isinstance(wanted, int) else (200, wanted),
                         (response.status, None if isinstance(wanted, int)
                          else response.body.decode()), url)
        return response

    def expect_redirect(self, url, status, location, **options):
        self.assertEqual(location, self.expect(status, url, **options).headers["Location"])

    def wait_for_server(self, address, url="/", **options):
        """Waits until ten requests in a row reach the server."""
        def is_served():
            with contextlib.suppress(OSError):
                return all(self.get(url, **options).body == address.encode() for _ in range(10))
        wait_until(is_served, 30, f"responses from {address}")

    def log_line(self, text):
        log = self.path(ACCESS_LOG)
        return wait_until(lambda: [line for line in log.read_text("utf-8").splitlines()
                                   if text in line], 30, f"{text} in the log")[0]
