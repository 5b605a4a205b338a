"""The scenes. run() raises one of FAILURES if its client learns of a failure, and AssertionError
if the client gets a wrong result."""

import contextlib
import http.client
import itertools
import json
import pathlib
import shutil
import socket
import ssl
import struct
import tempfile

import cluster
import kafka_wire
from faults.node import LARGE, ORIGIN, SECONDS, SMALL, TIMEOUT, Failed
from lab import run
from plane import TAP, device
from plane import node as packet_node
from privileges import own_user
from reload import kafka
from servers import wait_for_listener
from streams import HOST, PLAIN, SECURE, backend
from survivors import write_secret

FAILURES = Failed, OSError, http.client.HTTPException
SOCKETS, FILES = "^base/transport/socket", "^base/os/file|privileged_"
numbers = itertools.count(1)


def fetch(path, expected, body=None, port=PLAIN, tls=None):
    connection = (http.client.HTTPSConnection(HOST, port, timeout=TIMEOUT, context=tls) if tls
                  else http.client.HTTPConnection(HOST, port, TIMEOUT))
    with contextlib.closing(connection):
        connection.request("POST" if body else "GET", path, body)
        response = connection.getresponse()
        received = response.read()
    if response.status >= 500:
        raise Failed(f"{path}: {response.status}")
    assert (response.status, received) == (200, expected), (
        f"{path}: {response.status} with {len(received)} bytes")


class Scene:
    """The constructor adds to the node's configuration."""
    program = "dataplane"  # whose calls fail
    includes = ()  # the scenes that must work after this one
    shared = "^$"  # the sites that fail here although an earlier scene has them
    depth = 2  # so many calls of a site each fail once
    fault_seconds = 0.3  # a lasting fault ends after this time if run() waits for it

    def __init__(self, node):
        self.node, self.daemon = node, getattr(node, self.program)
        self.parts = [part(node) for part in self.includes]
        self.configure(node)

    def configure(self, node):
        pass

    def route(self, name, **keys):
        self.node.add("routes", {"name": name, "paths": [f"/{name}/*"], **keys})

    def start(self):
        for daemon in (self.node.dataplane, self.daemon):
            if not daemon.pid:
                daemon.start()

    def prepare(self):
        """Runs before each fault."""

    def run(self):
        raise NotImplementedError

    def recover(self):
        """Runs after the fault, until it succeeds."""
        self.run()
        self.run_parts()

    def run_parts(self):
        for part in self.parts:
            part.run()

    def verify(self):
        """Asserts that nothing acknowledged is lost. It also runs after a restart."""
        for part in self.parts:
            part.verify()


class Http(Scene):
    depth = 3

    def run(self):
        fetch("/small", SMALL)
        fetch("/echo", LARGE, LARGE)


class Tcp(Scene):
    shared = SOCKETS

    def configure(self, node):
        node.add("listeners", {"name": "tcp", "address": f"{HOST}:7000", "protocol": "tcp",
                               "backend": "app"},
                 {"name": "unix", "address": f"unix:{node.data}/web.sock", "backend": "app"})

    def run(self):
        fetch("/echo", LARGE, LARGE, 7000)


class Tls(Scene):
    shared = SOCKETS

    def configure(self, node):
        node.add("certificates", {"name": "web", **node.authority.issue("web", HOST, "localhost")})
        node.add("listeners", {"name": "secure", "address": f"{HOST}:{SECURE}", "backend": "app",
                               "tls": {"certificates": ["web"]}, "http3": "on"})
        self.context = ssl.create_default_context(cafile=node.authority.file)

    def run(self):
        fetch("/large", LARGE, port=SECURE, tls=self.context)


class Http2(Tls):
    def run(self):
        done = run(["curl", "--silent", "--show-error", "--fail", "--http2", "--cacert",
                    self.node.authority.file, f"https://{HOST}:{SECURE}/large"], SECONDS, False)
        if done.returncode:
            raise Failed(done.stderr)
        assert done.stdout.encode() == LARGE, "wrong bytes"


class Http3(Tls):
    shared = Scene.shared

    def run(self):
        with tempfile.TemporaryDirectory(dir=self.node.lab.folder) as folder:
            log = run(["gtlsclient", "--exit-on-all-streams-close", "--no-quic-dump",
                       "--no-http-dump", f"--download={folder}", HOST, str(SECURE),
                       "https://localhost/small"], SECONDS, False, errors="replace").stderr
            if "closed with error code 256" not in log or "[:status: 200]" not in log:
                raise Failed(log[-200:])
            assert pathlib.Path(folder, "small").read_bytes() == SMALL, "wrong bytes"


class Files(Scene):
    """New names avoid the copies in memory."""

    def configure(self, node):
        self.folder = pathlib.Path(node.lab.path("www/files"))
        self.folder.mkdir(parents=True)
        self.route("files", files={"root": str(self.folder.parent)})

    def run(self):
        for content in (SMALL, 4 * LARGE):
            (file := self.folder / str(next(numbers))).write_bytes(content)
            fetch(f"/files/{file.name}", content)
            file.unlink()


class Buffering(Scene):
    def configure(self, node):
        node.config["stream"]["temp-files"] = {"directory": str(node.data)}
        self.route("buffered", backend="app", buffering={"request": "on", "response": "on"})

    def run(self):
        fetch("/buffered/", LARGE, LARGE)


class Cache(Scene):
    """An object goes to the disk after its second request."""
    shared, depth = "^storage/device|file_call_track", 1

    def configure(self, node):
        node.config["cache"] = {"memory": "16MiB",
                                "disk": {"path": f"{node.data}/cache", "size": "64MiB"}}
        self.route("cache", backend="app", cache="on")
        self.paths = []

    def written_bytes(self):
        return (self.node.call("cache.show").get("disk") or {}).get("written_bytes", 0)

    def run(self):
        def stores():
            self.paths.append(f"/cache/large{next(numbers)}")
            for _ in range(3):
                fetch(self.paths[-1], LARGE)
            return self.written_bytes() > before
        before = self.written_bytes()
        self.node.until(stores, "a write to the cache's disk", 3 * TIMEOUT)


class CacheRead(Cache):
    """After a restart, only the disk has the object."""
    shared, depth = "ring_read", 1

    def prepare(self):
        super().run()
        self.daemon.stop()
        self.start()
        self.daemon.process.wait_for_words("the disk tier is ready")

    def run(self):
        for path in self.paths[-3:]:
            fetch(path, LARGE)


class AccessLog(Scene):
    def configure(self, node):
        self.file = node.data / "access.log"
        node.config["stream"]["access-log"] = str(self.file)

    def run(self):
        path = f"/logged/{next(numbers)}/"
        self.node.until(lambda: fetch(path, SMALL) or path.encode() in self.file.read_bytes(),
                        "a line in the access log")


class Filters(Scene):
    """These filters have threads, connections or files of their own."""

    def configure(self, node):
        (rules := node.file.with_name("rules")).write_text(
            'SecRule ARGS "@rx ^ba+d$" "id:7,phase:2,deny"\n')
        wait_for_listener(node.here, node.here.start(
            "store", "redis-server", "--bind", HOST, "--save", "", "--dir", node.lab.folder), 6379)
        node.config.update({"waf": {"rule-set": [str(rules)]},
                            "rate-limit-store": {"address": f"{HOST}:6379"}})
        node.config["stream"]["tracing"] = {"endpoint": f"http://{HOST}:{ORIGIN}"}
        node.add("rate-limits", {"name": "all", "scope": "cluster", "rate": "9000/s"})
        node.add("waiting-rooms", {"name": "sale", "rate": "9000/s"})
        node.add("backends", {"name": "named", "servers": [
            {"name": "s1", "address": f"localhost:{ORIGIN}"}]})
        self.route("filters", backend="named", waf="on", **{"rate-limits": ["all"]})
        self.route("sale", backend="app", **{"waiting-room": "sale"})

    def run(self):
        fetch("/filters/?a=good", SMALL)


class Produce(Scene):
    shared = SOCKETS + "|^storage/device|file_call_track"

    def configure(self, node):
        node.config["log"] = {"path": f"{node.data}/log", "size": "64MiB", "memory": "16MiB",
                              "address": f"{HOST}:9092"}
        self.acknowledged = []

    def call(self, request):
        with socket.create_connection(kafka.ADDRESS, TIMEOUT) as client, \
                client.makefile("rb") as stream:
            client.sendall(request)
            response = stream.read(size := int.from_bytes(stream.read(4), "big"))
        if not 0 < size == len(response):
            raise Failed("the broker has closed the connection")
        return response[4:]

    def run(self):
        self.call(kafka.metadata("t", create=True))
        batch = kafka_wire.batch(100 if len(self.acknowledged) > 1 else 100_000, next(numbers))
        error, offset = struct.unpack_from(
            ">hq", self.call(kafka_wire.produce_request("t", [batch])), 15)
        if error:
            raise Failed(f"Kafka error {error}")
        self.acknowledged.append((offset, batch))
        self.verify()

    def verify(self):
        response = b""
        for offset, batch in self.acknowledged:
            if (stored := struct.pack(">q", offset) + batch[8:]) not in response:
                response = self.call(kafka_wire.request(
                    1, 4, struct.pack(">iiiib", -1, 0, 1, 1 << 26, 0), "t",
                    [struct.pack(">qi", offset, 1 << 26)]))
            if error := struct.unpack_from(">h", response, 19)[0]:
                raise Failed(f"Kafka error {error}")
            assert stored in response, f"the record at offset {offset} is lost"


class Commands(Scene):
    shared = FILES

    def configure(self, node):
        node.add("backends", backend("spare", ORIGIN, ORIGIN + 1))
        (blocked := node.file.with_name("blocked")).write_text("192.0.2.1\n")
        node.config["bans"] = {"block-lists": [str(blocked)]}
        self.acknowledged = []

    def run(self):
        for method in ("undrain", "drain"):
            self.node.call(method, pool="spare", member="s2")
        address = socket.inet_ntoa(struct.pack(">HH", 0xc612, next(numbers)))
        self.node.call("ban.add", prefix=address, duration_ms=0)
        self.acknowledged.append(address)
        self.node.call("show.status")

    def verify(self):
        bans = {each["prefix"].partition("/")[0] for each in self.node.call("show.bans")["bans"]}
        assert bans >= set(self.acknowledged), "a ban is lost"


class Packets(Scene):
    """The kernel's end of a TAP port asks for the port's MAC address."""

    def configure(self, node):
        node.config["node"].update(packet_node())
        node.add("ports", {"name": "lan", "device": device(TAP, 0, "lan"),
                           "addresses": ["10.1.0.1/24"], "punt": {"interface": "punt0"}})
        node.add("pools", {"name": "far", "forward": "nat",
                           "members": [{"name": "s1", "address": "10.1.0.11"}]})
        node.add("vips", {"name": "web", "address": "10.1.0.100", "port": 80, "protocol": "tcp",
                          "pool": "far"})
        node.config["bgp"] = {"hold-down": "0s", "stop-delay": "0s"}
        node.here.address("lo", "10.9.0.1/32")
        node.config["flow-sync"] = {"peers": ["10.9.0.1:7470", "10.9.0.2:7470"],
                                    "secret-file": write_secret(node.lab)}

    def run(self):
        with socket.socket(socket.AF_PACKET, socket.SOCK_DGRAM) as wire:
            wire.bind(("lan-tap", 0x806))
            wire.settimeout(TIMEOUT)
            wire.sendto(bytes.fromhex("0001 0800 0604 0001 020000000009 0a010009 000000000000"
                                      "0a010001"), ("lan-tap", 0x806, 0, 0, 6 * b"\xff"))
            while wire.recv(100)[7] != 2:
                pass
        assert "port has no link" not in self.daemon.process.said(), "the link counts as lost"


class Vrrp(Scene):
    """Only an address of this machine can be bound."""

    def configure(self, node):
        node.lab.wire(node.here, "lan", node.here, "far")
        node.here.address("lan", "10.1.0.1/24")
        node.config["vrrp"] = {"interface": "lan", "router-id": 51, "interval": "100ms",
                               "addresses": ["10.1.0.254"]}

    def run(self):
        with socket.socket(type=socket.SOCK_DGRAM) as probe:
            probe.bind(("10.1.0.254", 0))


class Reload(Scene):
    """Each reload opens a listener."""
    includes = Tcp, Tls, Files, AccessLog, Filters, Commands
    shared, depth = FILES, 6

    def configure(self, node):
        self.listener = {"name": "moving", "address": f"{HOST}:10000", "backend": "app"}
        node.add("listeners", self.listener)

    def run(self):
        port = 10000 + next(numbers)
        self.listener["address"] = f"{HOST}:{port}"
        self.node.write()
        self.node.call("reload")
        fetch("/", SMALL, port=port)


class Start(Scene):
    """A start may fail. The next one must then succeed with the files that it has left."""
    includes = Tcp, Http3, Files, Buffering, Cache, AccessLog, Filters, Produce, Commands
    depth, fault_seconds = 1, 3

    def prepare(self):
        self.daemon.stop()

    def run(self):
        self.daemon.start()

    def recover(self):
        self.start()
        self.run_parts()


class ProxyStart(Start):
    """Most sites need no more than this node, which starts quickly."""
    includes = (Http,)


class Restart(Start):
    includes = Cache, Produce, Commands
    shared = "file_read_own"


class FirstStart(Start):
    def prepare(self):
        super().prepare()
        self.node.erase()
        for part in self.parts:
            part.acknowledged = []


class EachCallStart(Start):
    """Many callers share these sites."""
    shared, depth = "thread_start|pages_map|file_read_own", 20


class Stop(Restart):
    def prepare(self):
        pass

    def run(self):
        self.daemon.stop(1)


class Upgrade(Scene):
    """Calls fail in both processes. One of them must serve afterwards, and the other must exit."""
    includes = Tls, Cache, AccessLog, Produce, Commands
    depth, fault_seconds = 1, 3
    shared, is_done = "daemon/main.c", False

    def run(self):
        self.is_done = False
        self.follow(self.node.call("upgrade", timeout_ms=1000 * TIMEOUT)["pid"])

    def follow(self, pid):
        if pid != self.daemon.pid:
            self.daemon.reap(0)
            self.daemon.pid, self.is_done = pid, True

    def recover(self):
        self.follow(self.node.call("show.status")["pid"])
        if not self.is_done:
            self.parts[0].run()
            self.run()
        self.run_parts()


class Unprivileged(Tls):
    """Only the monitor can read the key."""

    def configure(self, node):
        super().configure(node)
        node.config["node"]["user"] = own_user()


class UserReload(Reload):
    includes, shared, depth = (Unprivileged,), Scene.shared, 2


class UserStart(Start):
    includes = Unprivileged, Commands


class UserUpgrade(Upgrade):
    includes = UserStart.includes


class VrrpStart(Start):
    """The scene lasts until keepalived runs."""
    includes, fault_seconds = (Vrrp,), 0.5

    def run(self):
        super().run()
        self.node.until(lambda: "10.1.0.254" in self.node.here.ip("address").stdout, "the address")


class PacketStart(Start):
    includes = (Packets,)


class PacketUpgrade(Upgrade):
    includes = (Packets,)


class Control(Scene):
    program = "controlplane"

    def request(self, path, body=None):
        with contextlib.closing(cluster.Local(self.node.api, 0, TIMEOUT)) as connection:
            connection.request("POST" if body else "GET", path, body)
            response = connection.getresponse()
            if response.status != 200:
                self.node.replies.append(response.read().decode())
                raise Failed(self.node.replies[-1])
            return response.read()

    def ask(self, method, **arguments):
        return json.loads(self.request(f"/v1/{method}", json.dumps(arguments)))

    def ctl(self, *words):
        done = run([f"{self.node.build}/controlplane/cli/weirctl", "--controlplane", self.node.api,
                    *map(str, words)], 3 * SECONDS, False)
        self.node.replies.append(done.stdout + done.stderr)
        if done.returncode:
            raise Failed(done.stdout + done.stderr)
        return done.stdout


class Keys(Control):
    shared = SOCKETS + "|^base/(ring|transport)"

    def configure(self, node):
        self.acknowledged = []

    def run(self):
        self.ask("key.put", key=(key := f"k{next(numbers)}"), value="v")
        self.acknowledged.append(key)

    def verify(self):
        keys = {each["key"] for each in self.ask("key.list", prefix="k")["keys"]}
        assert keys >= set(self.acknowledged), "a key is lost"


class Replicate(Keys):
    """The majority needs the second node."""
    shared, second = " ring_(send|receive)$", None

    def start(self):
        super().start()
        if not self.second:
            node = self.node
            self.second = cluster.Member(node.build, node.lab.start, node.lab.folder, "127.0.0", 2)
            node.until(lambda: self.ask("member.list")["members"], "the cluster")
            self.second.start("--join", f"{HOST}:9601", "--token",
                              json.loads(self.ctl("--json", "cluster", "token"))["token"])
            node.until(lambda: (self.second.view() or {}).get("voters") == 2, "the second node")


class Health(Control):
    shared, fault_seconds = "^controlplane/health", 0.6  # three failed checks would mark it down

    def configure(self, node):
        node.config["backends"][0]["health"] = {
            "check": "http", "path": "/health", "interval": "100ms"}

    def run(self):
        paths = self.node.origin.paths
        paths.clear()
        self.node.until(lambda: paths.count("/health") > 1, "two health checks")


class TcpHealth(Health):
    def configure(self, node):
        node.config["backends"][0]["health"] = {
            "check": "tcp", "send": "GET /health HTTP/1.0\r\n\r\n", "expect": "200",
            "interval": "100ms"}


class Metrics(Control):
    def run(self):
        if b"weir_backend_requests_total" not in self.request("/metrics"):
            raise Failed("the data plane's metrics are missing")


class Commit(Control):
    shared, audit = FILES + "|^base/ipc", b""

    def configure(self, node):
        self.response, self.acknowledged = {"status": 200, "body": "0"}, []
        self.route("revision", respond=self.response)
        (servers := node.file.with_name("servers")).write_text(f"- {HOST}:{ORIGIN}\n")
        node.add("backends", {"name": "found", "discover": {"file": str(servers)}})

    def run(self):
        self.response["body"] = str(next(numbers))
        (file := self.node.file.with_name("next.yaml")).write_text(
            json.dumps(self.node.config, indent=1))
        self.acknowledged = []  # a commit that fails may still replace the last one
        self.ctl("config", "commit", file, "--force")
        self.acknowledged = [self.response["body"].encode()]
        self.audit = self.audit or (self.node.state / "audit.log").read_bytes()

    def verify(self):
        for body in self.acknowledged:
            fetch("/revision/", body)
        audit = (self.node.state / "audit.log").read_bytes()
        assert audit.startswith(self.audit), "the audit log has lost lines"


class CommitOverEdit(Commit):
    """A commit keeps a copy of an edit, and the file keeps its permissions."""
    shared, depth, edit = "privileged_create|take_rights|planted|write_beside stat", 4, ""

    def prepare(self):
        self.edit = f"# edit {next(numbers)}\n"
        self.node.file.write_text(self.node.file.read_text() + self.edit)
        self.node.file.chmod(0o600)

    def verify(self):
        super().verify()
        file = self.node.file
        assert file.stat().st_mode & 0o777 == 0o600, "the permissions have changed"
        assert any(self.edit in each.read_text() for each in file.parent.glob(f"{file.name}.*")), (
            "the edit is lost")


class UserCommit(Commit):
    shared = Scene.shared

    def configure(self, node):
        super().configure(node)
        node.config["node"]["user"] = own_user()
        node.controlplane.command += ["--user", "daemon"]


class Store(Control):
    includes = (Commit,)

    def configure(self, node):
        self.acknowledged = []

    def run(self):
        if not self.parts[0].acknowledged:
            self.run_parts()
        (file := self.node.file.with_name("page")).write_text(text := f"page {next(numbers)}\n")
        self.acknowledged = []
        self.ctl("file", "put", file)
        self.acknowledged = [text]
        self.verify()

    def verify(self):
        super().verify()
        for text in self.acknowledged:
            assert self.ctl("file", "get", "page") == text, "a stored file is lost"


class ControlRestart(Start):
    program, includes = "controlplane", (Keys, Store, Metrics)
    shared, depth = "privileged_create", 8


class UserControlStart(Start):
    program, includes = "controlplane", (UserCommit,)


class ControlFirstStart(Start):
    program, includes = "controlplane", (Keys,)
    shared, depth = "file_take_place|cluster/.* (open|access|fsync)", 4

    def prepare(self):
        super().prepare()
        shutil.rmtree(self.node.state)
        self.parts[0].acknowledged = []


# A site belongs to the first scene that reaches it, so the quick scenes come first.
QUICK_SCENES = [Http, Tcp, Tls, Http2, Http3, Files, Buffering, Commands, Cache, AccessLog, Filters,
                Produce, Reload, UserReload, Keys, Health, TcpHealth, Metrics, Commit, ProxyStart]
SCENES = [*QUICK_SCENES, Replicate, CommitOverEdit, Store, UserCommit, CacheRead, Restart,
          FirstStart, EachCallStart, Stop, UserStart, Upgrade, UserUpgrade, ControlRestart,
          ControlFirstStart, UserControlStart, VrrpStart, PacketStart, PacketUpgrade]
