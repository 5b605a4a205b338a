"""The stream plane as tests run it: on the loopback of one namespace, with its clients and servers
beside it."""

import contextlib
import http.client
import json
import os
import signal

import harness
from certificates import Authority
from lab import PATIENCE, own_processor, run, wait_until
from plane import Plane
from servers import wait_for_listener

HOST = "127.0.0.1"
PLAIN, SECURE = 8080, 8443
# curl's options for an upload of unknown length. Over HTTP/2, curl 8 needs the second header.
CHUNKED = ("--header", "Transfer-Encoding: chunked", "--header", "Content-Length:")


def configuration(**more):
    """A stream plane without listeners; `more` are sections."""
    return {"node": {"name": "smoke"}, "stream": {"cores": [own_processor()]}, **more}


def backend(name, *ports, **more):
    servers = [{"name": f"s{index}", "address": f"{HOST}:{port}"}
               for index, port in enumerate(ports, 1)]
    return {"name": name, "servers": servers, **more}


def request_once(path, headers=None, body=None, port=PLAIN):
    """Sends a GET, or a POST with `body`, on a new connection from this thread's namespace. Returns
    the response, which has its `body`."""
    with contextlib.closing(http.client.HTTPConnection(HOST, port, 30 * PATIENCE)) as connection:
        connection.request("GET" if body is None else "POST", path, body, headers or {})
        response = connection.getresponse()
        response.body = response.read()
        return response


def log_records(path, /, **wanted):
    """Returns the complete records of a JSON access log that have these values."""
    if not os.path.exists(path):
        return []
    with open(path, encoding="utf-8") as file:
        records = [json.loads(line) for line in file if line.endswith("\n")]
    return [record for record in records if wanted.items() <= record.items()]


def wait_for_records(path, count=1, /, **wanted):
    """Returns log_records(), once there are at least `count`."""
    wait_until(lambda: len(log_records(path, **wanted)) >= count, 30,
               f"{count} access log records with {wanted}")
    return log_records(path, **wanted)


def has_ended(pid):
    try:
        with open(f"/proc/{pid}/stat", encoding="utf-8") as stat:
            return stat.read().rpartition(")")[2].split()[0] == "Z"
    except (FileNotFoundError, ProcessLookupError):
        return True


@contextlib.contextmanager
def upgraded(plane, while_both_run=lambda: None):
    """Replaces the process, and ends the new one afterwards."""
    successor = plane.ask("upgrade", "--timeout", "3m")["pid"]
    try:
        while_both_run()
        assert plane.process.wait(60) == 0
        yield
    finally:
        os.kill(successor, signal.SIGTERM)
        wait_until(lambda: has_ended(successor), 60, "the end of the new process")


class StreamTest(harness.SharedLabTest):
    """One namespace, `here`, with an authority whose certificates are in `certificates`."""

    @classmethod
    def build(cls):
        cls.here = cls.lab.namespace("here")
        cls.authority = Authority(cls.lab.path("certificates"))

    @classmethod
    def new_plane(cls, config, name=None):
        return Plane(cls.here, harness.BUILD, config, name=name)

    def stream_plane(self, config, name=None):
        """One that ends with the test."""
        plane = self.new_plane(config, name)
        self.addCleanup(harness.assert_clean_end, plane)
        return plane.start(resolved=False)

    @classmethod
    def shared_stream_plane(cls, config):
        """One that serves all tests, for build()."""
        plane = cls.new_plane(config)
        cls.addClassCleanup(harness.assert_clean_end, plane)
        return plane.start(resolved=False)

    @classmethod
    def origin(cls, name, port):
        """programs/origin.py"""
        process = cls.here.python(f"origin-{name}", "origin.py", HOST, str(port), name)
        wait_for_listener(cls.here, process, port)
        return process

    def fetch(self, url, *options, check=True):
        """curl, which knows the authority, and the plane under any name of example.test."""
        return self.curl(self.here, url, "--cacert", self.authority.file, "--connect-to",
                         f"::{HOST}:", *options, check=check)

    def crl(self, name, *revoked, dates=("-crldays", "1")):
        index = self.file("index", b"")
        settings = self.file("ca.cnf", f"[own]\ndatabase = {index}\ndefault_md = sha256\n".encode())
        command = ["openssl", "ca", "-config", settings, "-name", "own",
                   "-cert", self.authority.file, "-keyfile", self.authority.key]
        for certificate in revoked:
            run([*command, "-revoke", certificate["chain"]])
        run([*command, "-gencrl", *dates, "-out", self.lab.path(name)])
        return self.lab.path(name)

    def file(self, name, content):
        path = self.lab.path(name)
        with open(path, "wb") as file:
            file.write(content)
        os.chmod(path, 0o644)
        return path
