"""The loads of the stream plane's listeners and protocols."""

import collections
import contextlib
import http.client
import re
import socket
import ssl
import struct
import tempfile

from change.load import LOST, PLAIN, SECURE, TIMEOUT_SECONDS, WORKS, Load, add, exchange, request
from change.peers import DATABASE, SECURE_ORIGIN, SESSION, TEXT
from lab import run
from streams import HOST, backend

H3_REQUEST_REJECTED = 0x10b


def get_text(client):
    """Returns whether a connected socket leads to the origin."""
    connection = http.client.HTTPConnection(HOST)
    connection.sock = client
    return exchange(connection, "/text").body == TEXT


def connect(port):
    return socket.create_connection((HOST, port), TIMEOUT_SECONDS)


class KeepAlive(Load):
    """An old process ends the connection with `Connection: close`, and never cuts it."""
    pause, removal = 0.03, WORKS

    def __init__(self, scene):
        super().__init__(scene)
        self.connection = http.client.HTTPConnection(HOST, PLAIN, TIMEOUT_SECONDS)

    def step(self):
        try:
            return exchange(self.connection, "/text", body=b"once").body == TEXT
        except Exception:
            self.close()
            raise

    def close(self):
        self.connection.close()


class Accepts(Load):
    """New connections reach a listener at every moment of a change."""
    pause, removal = 0.03, WORKS

    def configure(self, config):
        add(config, "routes",
            {"name": "accepts", "paths": ["/accepts"], "respond": {"status": 204}})

    def step(self):
        return request("/accepts", body=b"").status == 204


class Unix(Load):
    removal = LOST

    def configure(self, config):
        self.path = f"{self.scene.data}/web.sock"
        if self.is_enabled:
            add(config, "listeners", {"name": "unix", "address": f"unix:{self.path}",
                                      "backend": "app"})

    def step(self):
        with socket.socket(socket.AF_UNIX) as client:
            client.settimeout(TIMEOUT_SECONDS)
            client.connect(self.path)
            return get_text(client)


class Tickets(Load):
    """The service `host` prepares the workers for TLS. A session ticket outlives its process."""
    covers = "service:host"
    removal = WORKS

    def prepare(self):
        self.context = ssl.create_default_context(cafile=self.scene.authority.file)
        self.sessions = collections.deque(maxlen=8)

    def step(self):
        """Python 3.13 invalidates the session of a connection that is cut. The next step then
        resumes an older one."""
        connection = connect(SECURE)
        session = self.sessions.pop() if self.sessions else None
        with self.context.wrap_socket(connection, server_hostname=HOST, session=session) as client:
            client.sendall(b"GET /accepts HTTP/1.0\r\n\r\n")
            if b" 204 " not in client.recv(1000):
                raise ConnectionError("no response")
            self.sessions.extend(filter(None, (session, client.session)))
            return not session or client.session_reused


class Http2(Load):
    covers = "codec:http2"

    def configure(self, config):
        config["listeners"][1]["http2"] = "on" if self.is_enabled else "off"

    def step(self):
        done = run(["curl", "--silent", "--show-error", "--http2", "--data", "once", "--cacert",
                    self.scene.authority.file, "--write-out", "\n%{http_version} %{http_code}\n",
                    f"https://{HOST}:{SECURE}/?[1-10]"], timeout=60, check=False)
        if done.stderr:
            raise ConnectionError(done.stderr)
        return done.stdout.count("\n2 200\n") == 10


class Http3(Load):
    covers = "codec:http3 filter:http3 filter-service:http3"

    def configure(self, config):
        config["listeners"][1]["http3"] = "on" if self.is_enabled else "off"

    def step(self):
        """A process that retires may reject a request, which the client then repeats."""
        context = ssl.create_default_context(cafile=self.scene.authority.file)
        with contextlib.closing(http.client.HTTPSConnection(HOST, SECURE, context=context,
                                                            timeout=TIMEOUT_SECONDS)) as connection:
            if "h3=" not in exchange(connection, "/").getheader("Alt-Svc", ""):
                return False
        for _ in range(3):
            with tempfile.TemporaryDirectory(dir=self.scene.lab.folder) as folder:
                # A connection to a closed socket ends only by a timeout.
                seconds = 3 if LOST in self.excused or not self.is_enabled else TIMEOUT_SECONDS
                log = run(["gtlsclient", "--exit-on-all-streams-close", "--no-quic-dump",
                           "--no-http-dump", f"--timeout={seconds}s",
                           f"--handshake-timeout={seconds}s", f"--download={folder}", HOST,
                           str(SECURE), "https://localhost/text"], timeout=70, check=False,
                          errors="replace").stderr
                if "closed with error code 256" in log:
                    with open(f"{folder}/text", "rb") as file:
                        return file.read() == TEXT
            if f"closed with error code {H3_REQUEST_REJECTED}" not in log:
                break
        if not self.is_enabled:  # the reload came after the header
            return False
        raise ConnectionError(re.findall(".*(?:CONNECTION_CLOSE|closed with|ERR_).*", log))


class Passthrough(Load):
    covers = "protocol:tls_passthrough"
    removal, port = LOST, 8443

    def configure(self, config):
        self.context = ssl.create_default_context(cafile=self.scene.authority.file)
        if self.is_enabled:
            add(config, "backends", backend("secure", SECURE_ORIGIN))
            add(config, "listeners", {"name": "passthrough", "address": f"{HOST}:{self.port}",
                                      "protocol": "tls"})
            add(config, "routes", {"name": "passthrough", "listeners": ["passthrough"],
                                   "hosts": ["issuer.test"], "backend": "secure"})

    def step(self):
        with self.context.wrap_socket(connect(self.port), server_hostname="issuer.test") as client:
            return get_text(client)


class Postgres(Load):
    """The start-up message selects a route. Its server admits the client, and is ready."""
    covers = "protocol:postgres"
    removal, port = LOST, 5432

    def configure(self, config):
        if self.is_enabled:
            add(config, "backends", backend("database", DATABASE))
            add(config, "listeners", {"name": "postgres", "address": f"{HOST}:{self.port}",
                                      "protocol": "postgres"})
            add(config, "routes", {"name": "postgres", "listeners": ["postgres"],
                                   "postgres": {"users": ["shop"]}, "backend": "database"})

    def step(self):
        body = b"user\0shop\0\0"
        with connect(self.port) as client, client.makefile("rb") as reply:
            client.sendall(struct.pack("!II", 8 + len(body), 3 << 16) + body)
            if len(received := reply.read(len(SESSION))) < len(SESSION):
                raise ConnectionError("the session was closed")
            return received == SESSION


LOADS = [KeepAlive, Accepts, Unix, Tickets, Http2, Http3, Passthrough, Postgres]
