"""Nodes on loopback addresses of one namespace, each a data plane and a control plane, operated
through weirctl as an operator would."""

import json
import os
import signal
import subprocess

import harness
from cluster import BaseNode, in_namespace
from lab import PATIENCE, wait_until
from streams import PLAIN, backend, configuration


def program(path):
    return os.path.join(harness.BUILD, path)


def run_with_input(command, text, env=None):
    return subprocess.run(command, input=text, capture_output=True, text=True, env=env,
                          timeout=30 * PATIENCE, check=False)


class Node(BaseNode):
    def __init__(self, namespace, name, number):
        super().__init__(harness.BUILD, in_namespace(namespace), namespace.lab.folder, name,
                         f"127.0.0.{number}", follows=True)
        self.namespace = namespace
        self.write_file(9001, 9002)

    def write_file(self, *ports):
        with open(self.file, "w", encoding="ascii") as file:
            json.dump(configuration(
                listeners=[{"name": "web", "address": f"{self.host}:{PLAIN}", "backend": "app"}],
                backends=[backend("app", *ports)]), file, indent=1)

    def failed_start(self, *more):
        """Returns the log of a control plane that does not start."""
        done = self.namespace.run(*self.command(*more), check=False)
        assert done.returncode == 1, done
        return done.stderr

    def join(self, other):
        voters = other.ask("cluster")["voters"] + 1
        self.start_control("--join", other.address, "--token", other.token())
        wait_until(lambda: self.ask("cluster")["voters"] == voters, 10, f"{voters} voters")

    def token(self):
        return self.ask("cluster", "token")["token"]

    def ctl(self, *words, check=True, variables=None, text=""):
        if variables is None:
            variables = {"WEIR_SOCKET": self.plane_socket, "WEIR_CONTROLPLANE": self.socket}
        home = {"XDG_CONFIG_HOME": self.folder, "XDG_STATE_HOME": self.folder}
        done = run_with_input([program("controlplane/cli/weirctl"), *words], text,
                              env={**os.environ, **home, **variables})
        assert not check or done.returncode == 0, done
        return done

    def ask(self, *words):
        return json.loads(self.ctl(*words, "--json").stdout)

    def http(self, path, *options):
        """Returns the status and the JSON body."""
        said = self.namespace.run("curl", "-sSm", "20", "-w", "\n%{http_code}", *options,
                                  f"http://{self.host}:9600{path}").stdout
        body, status = said.rsplit("\n", 1)
        return int(status), json.loads(body)

    def status_for(self, token):
        return self.http("/v1/key.list", "-H", f"Authorization: Bearer {token}", "--json", "{}")[0]

    def drained(self):
        return [server["name"] for server in self.ask("show", "servers")["servers"]
                if server["state"] == "drained"]


def form_cluster(first, *others):
    first.start_control()
    for node in others:
        node.join(first)


def site_of(nodes, route):
    """Returns a configuration with one route, and a listener for each node."""
    return configuration(
        node={}, routes=[route],
        nodes={node.name: {"listeners": [{"name": "web", "address": f"{node.host}:{PLAIN}"}]}
               for node in nodes})


def start_cluster(nodes, config):
    """Starts both planes of each node, and waits until the cluster knows all data planes."""
    for node in nodes:
        node.write(config)
        node.start_plane("--name", node.name)
    form_cluster(*nodes)
    wait_until(lambda: len(nodes[0].ask("config", "history")["nodes"]) == len(nodes), 10,
               "all nodes")


class OperationsTest(harness.LabTest):
    def setUp(self):
        super().setUp()
        self.machine = self.lab.namespace("machine")
        self.a, self.b, self.c = self.nodes = [
            Node(self.machine, name, number) for number, name in enumerate("abc", 1)]
        self.addCleanup(self.stop_all)

    def stop_all(self):
        for process in (each for node in self.nodes for each in (node.control, node.plane)):
            if process and process.running():
                process.signal(signal.SIGCONT)
                self.assertEqual(0, process.stop(), process.said())

    def assert_fails(self, node, code, message, *words, **options):
        done = node.ctl(*words, check=False, **options)
        self.assertEqual(code, done.returncode, done)
        self.assertIn(message, done.stderr)
