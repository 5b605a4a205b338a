"""Nodes, the clusters that they form, and clients of their API. operations.py has tests that
operate nodes through weirctl, and nodes.py has tests with a namespace for each node."""

import base64
import hashlib
import http.client
import json
import os
import shutil
import socket
import ssl
import threading
import time

from lab import PATIENCE, wait_until
from plane import CONTROL_READY, READY

API_PORT, MEMBER_PORT = 9600, 9601
KEY = "key"  # of every member here
AWAY = (OSError, http.client.HTTPException)  # who is asked is not there, or went meanwhile


def in_namespace(namespace):
    """Returns a node's `start` function."""
    return lambda name, command: namespace.start(name, *command)


def in_namespaces(places):
    """Like in_namespace(), with {node's name: namespace}."""
    return lambda name, command: places[name.rpartition("-")[0]].start(name, *command)


class Refused(Exception):
    """The cluster's answer is an error: `code` names it."""

    def __init__(self, answer):
        super().__init__(json.dumps(answer))
        self.code = answer["code"]


class Local(http.client.HTTPConnection):
    """To a Unix socket, whose path is the host."""

    def connect(self):
        self.sock = socket.socket(socket.AF_UNIX)
        self.sock.settimeout(self.timeout)
        self.sock.connect(self.host)


class Client:
    """A connection to one member, by its address or its socket's path, which is made anew when it
    broke."""

    def __init__(self, host, seconds=15):
        kind = Local if host.startswith("/") else http.client.HTTPConnection
        self.connection = kind(host, API_PORT, timeout=seconds)

    def request(self, method, path, body=None, headers=None):
        try:
            self.connection.request(method, path, body,
                                    {"Authorization": f"Bearer {KEY}", **(headers or {})})
            answer = json.loads(self.connection.getresponse().read())
        except AWAY:
            self.connection.close()
            raise
        if "code" in answer and "status" in answer:
            raise Refused(answer)
        return answer

    def ask(self, method, number=None, **arguments):
        """`number` is the request's own, however often it is asked for."""
        headers = {"Idempotency-Key": number} if number else {}
        return self.request("POST", f"/v1/{method}", json.dumps(arguments), headers)

    def view(self):
        return self.request("GET", "/v1/cluster")

    def close(self):
        self.connection.close()


class BaseNode:
    """A control plane and a data plane, and their files, which outlive the processes.
    `start(name, command)` starts a process, as Lab.start() does. If the node `follows`, the control
    plane writes the cluster's configuration to `file`."""

    def __init__(self, build, start, folder, name, host, follows):
        self.build, self.start_process = build, start
        self.name, self.host, self.follows = name, host, follows
        self.address = f"{host}:{MEMBER_PORT}"
        self.folder = os.path.join(folder, name)
        self.file, self.state, self.plane_socket, self.socket = (
            os.path.join(self.folder, each)
            for each in ("dataplane.yaml", "state", "plane.sock", "control.sock"))
        self.plane = self.control = None
        os.makedirs(self.folder, exist_ok=True)

    def write(self, config):
        """Replaces `file` with a text or a dictionary."""
        with open(self.file, "w", encoding="utf-8") as file:
            file.write(config if isinstance(config, str) else json.dumps(config))

    def start_plane(self, *more):
        self.plane = self.start_process(f"{self.name}-plane", [
            f"{self.build}/dataplane/daemon/weir-dataplane", "--config", self.file, "--socket",
            self.plane_socket, *more])
        self.plane.wait_for_words(READY, 60)
        return self

    def command(self, *more):
        return [f"{self.build}/controlplane/daemon/weir-controlplane", "--name", self.name,
                "--state", self.state, "--plane", self.plane_socket, "--socket", self.socket,
                "--listen", f"{self.host}:{API_PORT}",
                *(["--config", self.file] if self.follows else []),
                *(["--member", self.address] if self.address else []), *more]

    def launch_control(self, *more, under=()):
        """Does not wait for anything. `under` is a command that runs it."""
        self.control = self.start_process(f"{self.name}-control", [*under, *self.command(*more)])

    def start_control(self, *more, under=()):
        self.launch_control(*more, under=under)
        self.control.wait_for_words(CONTROL_READY)
        return self

    def end_control(self):
        """The latest control plane must stop cleanly."""
        self.control.assert_clean_end()


class Member(BaseNode):
    """A node that is asked through the API, with KEY. `under` runs its control plane."""

    def __init__(self, build, start, folder, network, number, follow=False, under=()):
        super().__init__(build, start, folder, f"m{number}", f"{network}.{10 + number}", follow)
        self.under = under

    def start(self, *options):
        os.makedirs(self.state, 0o700, exist_ok=True)
        with open(os.path.join(self.state, "api.key"), "w", encoding="ascii") as file:
            file.write(KEY)
        self.launch_control(*options, under=self.under)

    def kill(self):
        self.control.popen.kill()  # a benchmark starts its own kind of process
        self.control.popen.wait()

    def forget(self):
        """Ends it for good, and what it knew with it."""
        self.kill()
        shutil.rmtree(self.state)

    def ask(self, method, **arguments):
        """By a connection of its own."""
        client = Client(self.host)
        try:
            return client.ask(method, **arguments)
        finally:
            client.close()

    def keys(self, prefix):
        """All as it says."""
        found, more, after = {}, True, {}
        while more:
            said = self.ask("key.list", prefix=prefix, **after)
            found.update((key["key"], key["value"]) for key in said["keys"])
            more, after = said["more"], {"after": said["keys"][-1]["key"]} if said["keys"] else {}
        return found

    def view(self):
        """How it sees the cluster; None: it does not answer."""
        client = Client(self.host, 1)
        try:
            return client.view()
        except AWAY:
            return None
        finally:
            client.close()

    def ask_members(self):
        """Who belongs to the cluster, as all agree: nobody before the first has entered itself."""
        try:
            return self.ask("member.list")["members"]
        except (*AWAY, Refused):
            return None

    def token(self):
        """For one new member, as `weirctl cluster token` makes it."""
        secret = os.urandom(16)
        self.ask("member.token", secret=hashlib.sha256(secret).hexdigest())
        with open(os.path.join(self.state, "authority.pem"), encoding="ascii") as file:
            pem = file.read()
        begin = pem.index(ssl.PEM_HEADER)
        end = pem.index(ssl.PEM_FOOTER) + len(ssl.PEM_FOOTER)
        return base64.b64encode(secret + ssl.PEM_cert_to_DER_cert(pem[begin:end])).decode("ascii")


class Cluster:
    """The first founds it, the others join. `network`: the first three numbers of addresses."""

    def __init__(self, build, start, folder, count=3, network="127.0.0", **options):
        self.members = [Member(build, start, folder, network, number + 1, **options)
                        for number in range(count)]
        first = self.members[0]
        first.start()
        wait_until(first.ask_members, 10, "a cluster of one")
        for member in self.members[1:]:
            self.join(member, first)

    @staticmethod
    def join(member, inside):
        """By a token of one who is inside, and waits until it votes."""
        voters = inside.view()["voters"] + 1
        member.start("--join", inside.address, "--token", inside.token())
        wait_until(lambda: (inside.view() or {}).get("voters") == voters, 10, f"{voters} voters")

    def start_planes(self, config):
        """Starts every member's data plane, and waits until the cluster knows them all."""
        for member in self.members:
            member.write(config)
            member.start_plane("--name", member.name)
        wait_until(lambda: len(self.members[0].ask("config.show")["nodes"]) == len(self.members),
                   10, "all nodes")

    def leader(self, removed=None):
        """Who leads, as most members say. Whoever was removed and led must be no member by now."""
        members = [member for member in self.members if member is not removed]

        def find():
            views = [(member, member.view()) for member in members]
            said = [view["leader"] for _, view in views
                    if view and (not removed or view["voters"] == len(members))]
            for member, view in views:
                if view and 2 * said.count(view["member"]) > len(views):
                    return member
            return None
        return wait_until(find, 10, "a leader that most members know")

    def agree(self):
        """Waits until all say the same of who leads, in which term, and what is applied."""
        def views():
            said = [member.view() for member in self.members]
            same = all(said) and said[0]["leader"] != 0 and \
                len({(view["leader"], view["term"], view["applied"]) for view in said}) == 1
            return said if same else None
        return wait_until(views, 10, "all members to be of one mind")


class Repeater(threading.Thread):
    """Does a step again and again, until it is told to stop. `done`: what each has returned.
    `clients` are closed at its end. As a context manager, it is seen to work before and after the
    block, and then ends."""

    def __init__(self, step, pause, clients=()):
        super().__init__(daemon=True)
        self.step, self.pause, self.clients = step, pause, clients
        self.done, self.failure, self.stops = [], None, threading.Event()
        self.start()

    def run(self):
        try:
            while not self.stops.wait(self.pause):
                self.done.append(self.step())
        except Exception as failure:  # told by end()
            self.failure = failure
        for client in self.clients:
            client.close()

    def __enter__(self):
        self.goes_on(2, "the first steps")
        return self

    def __exit__(self, *_):
        self.goes_on(2, "the last steps")
        self.end()

    def goes_on(self, steps, what):
        count = len(self.done) + steps
        wait_until(lambda: len(self.done) >= count or self.failure, 30, what)

    def end(self):
        self.stops.set()
        self.join()
        if self.failure:
            raise self.failure


def persist(clients, method, number, seconds=30, **arguments):
    """Asks until the cluster has decided: the first client, and the next one when it fails, which
    is the first from then on."""
    deadline = time.monotonic() + PATIENCE * seconds
    while time.monotonic() < deadline:
        try:
            return clients[0].ask(method, number, **arguments)
        except Refused as refused:
            if refused.code not in ("undecided", "refused"):
                raise
        except AWAY:
            time.sleep(0.02)
        clients.append(clients.pop(0))
    raise TimeoutError(f"{method} {number} was not decided in {seconds} s")
