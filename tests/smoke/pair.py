"""An active/standby pair with real keepalived, between real clients and servers.

    client .10, DSR servers d1 .21, d2 .22
        front 10.1.0.0/24, fd00:1::/64
    lb1 .1, lb2 .2  ---- sync 10.9.0.0/24, a wire between the two
        back 10.2.0.0/24, fd00:2::/64
    s1 .11, s2 .12, whose gateway is the floating address .254
"""

import contextlib
import os
import signal

from lab import find_program, wait_until
from members import take_vip
from networks import BACK, FRONT, address, prefixes, vip
from plane import Plane, best_driver, device, node
from servers import start_echo

ECHO = 7
GATEWAY = {version: address(2, 254, version) for version in (4, 6)}
LOCAL = {version: address(2, 200, version) for version in (4, 6)}
# {service: host part of its VIPs}
SERVICES = {"nat": 100, "fullnat": 101, "syn-proxy": 102, "direct": 103}
SERVERS, DIRECT_SERVERS = {"s1": 11, "s2": 12}, {"d1": 21, "d2": 22}
# Longer than the default, so that an overloaded machine causes no failover of its own.
VRRP = {"router-id": 51, "interval": "500ms", "hang-timeout": "2s"}


def has_keepalived():
    return find_program("keepalived") is not None


def vip_of(service, version=4):
    return address(1, SERVICES[service], version)


def role(plane):
    return plane.ask("show", "vrrp")["role"]


def wait_for_role(plane, wanted):
    wait_until(lambda: role(plane) == wanted, 20, f"{plane.namespace.short} to be {wanted}")


def settle(planes):
    """Waits until one of two nodes is active and the other is the standby, and returns them."""
    def settled():
        by_role = {role(plane): plane for plane in planes}
        return set(by_role) == {"active", "standby"} and (by_role["active"], by_role["standby"])
    return wait_until(settled, 20, "one active and one standby node")


def kill(plane):
    plane.process.kill()


@contextlib.contextmanager
def stopped(pid):
    os.kill(pid, signal.SIGSTOP)
    try:
        yield
    finally:
        os.kill(pid, signal.SIGCONT)


@contextlib.contextmanager
def drained(plane):
    plane.ctl("node", "drain")
    try:
        yield
    finally:
        plane.ctl("node", "undrain")


class Pair:
    """The namespaces, with an echo server for TCP and UDP in each of `servers`."""

    def __init__(self, lab):
        self.front, self.back = lab.segment("front"), lab.segment("back")
        self.client = lab.namespace("client")
        lab.plug(self.front, self.client, "eth0")
        self.client.address("eth0", *prefixes(1, 10))
        self.nodes = {host: lab.namespace(f"lb{host}") for host in (1, 2)}
        for namespace in self.nodes.values():
            for segment, wire in ((self.front, FRONT), (self.back, BACK)):
                lab.plug(segment, namespace, wire)
                namespace.silence(wire)
        lab.wire(self.nodes[1], "sync", self.nodes[2], "sync")
        for host, namespace in self.nodes.items():
            namespace.address("sync", f"10.9.0.{host}/24")
        self.servers = {name: lab.namespace(name) for name in (*SERVERS, *DIRECT_SERVERS)}
        for name, server in self.servers.items():
            if name in SERVERS:
                lab.plug(self.back, server, "eth0")
                server.address("eth0", *prefixes(2, SERVERS[name]))
                server.gateway(*GATEWAY.values())
                start_echo(server, name, "udp", ECHO)
            else:
                lab.plug(self.front, server, "eth0")
                server.address("eth0", *prefixes(1, DIRECT_SERVERS[name]))
                take_vip(server, vip_of("direct", 4), vip_of("direct", 6))
                start_echo(server, name, "udp", ECHO, vip_of("direct"))
                start_echo(server, name, "udp", ECHO, vip_of("direct", 6))
            start_echo(server, name, "tcp", ECHO)

    @staticmethod
    def configuration(host, driver, ports=(ECHO,), **node_changes):
        """Every service in both IP versions. No other node could guess a round-robin choice."""
        config = {
            "node": node(name=f"lb{host}", **{"hash-seed": 51}, **node_changes),
            "vrrp": {**VRRP, "interface": "punt0", "addresses": list(GATEWAY.values())},
            "ports": [{"name": "front", "device": device(driver, 0, FRONT),
                       "addresses": list(prefixes(1, host)), "punt": {"interface": "punt0"}},
                      {"name": "back", "device": device(driver, 1, BACK),
                       "addresses": list(prefixes(2, host)), "punt": {"interface": "punt1"},
                       "local-addresses": list(LOCAL.values())}],
            "pools": [], "vips": []}
        for service in SERVICES:
            network, servers = (1, DIRECT_SERVERS) if service == "direct" else (2, SERVERS)
            for version in (4, 6):
                pool, at = f"{service}{version}", vip_of(service, version)
                forward = {"syn-proxy": "fullnat"}.get(service, service)
                config["pools"].append({
                    "name": pool, "forward": forward, "balancer": "round-robin",
                    "members": [{"name": name, "address": address(network, number, version)}
                                for name, number in servers.items()]})
                more = {"syn-proxy": "always"} if service == "syn-proxy" else {}
                config["vips"] += [{**vip(f"{pool}-{port}", at, port, "tcp", pool), **more}
                                   for port in ports]
                config["vips"].append(vip(f"{pool}-udp", at, ECHO, "udp", pool))
        return config

    def planes(self, build, configuration):
        """Both data planes, not yet started. `configuration` takes a node's number and driver."""
        driver = best_driver()
        return [Plane(namespace, build, configuration(host, driver), [FRONT, BACK], driver)
                for host, namespace in self.nodes.items()]

    @contextlib.contextmanager
    def isolated(self):
        """The two nodes do not hear each other on the front network. Clients reach both."""
        def isolate(word):
            for namespace in self.nodes.values():
                self.front.ip("link", "set", f"to-{namespace.short}", "type", "bridge_slave",
                              "isolated", word)
        isolate("on")
        try:
            yield
        finally:
            isolate("off")

    @contextlib.contextmanager
    def sync_link_split(self):
        """Both ends keep their link, as when a switch between them fails."""
        for namespace in self.nodes.values():
            namespace.run("nft", "add table inet split; add chain inet split in { type filter hook "
                          "input priority 0; }; add rule inet split in iifname sync drop")
        try:
            yield
        finally:
            for namespace in self.nodes.values():
                namespace.run("nft", "delete table inet split")
