"""Health checks with `via-vip` find the servers that cannot serve a VIP."""

import json
import os
import socket
import unittest

import harness
from http_server import Handler, Server
from lab import PATIENCE, LabError, wait_until
from members import start_decapsulator, start_weir_member, take_vip
from networks import OneArm, Routed, address, vip
from pair import ECHO, Pair, has_keepalived, settle, vip_of
from plane import TAP, Control, best_driver
from privileges import assert_unprivileged
from servers import Nginx, start_echo

HEALTH = {"via-vip": "on", "interval": "200ms", "timeout": "1s", "rise": 1, "fall": 1}
ECHOED = {**HEALTH, "check": "tcp", "send": "x", "expect": " x"}
TCP_REPAIR = 19
PUNT = {"punt": {"interface": "punt0"}}


class ViaVip(harness.LabTest):
    def start(self, network, config, driver):
        network.plane.sysctl("net.ipv4.conf.all.rp_filter=1")
        self.node = self.plane(network, config, driver)
        self.control = self.control_plane(network.plane, self.node)

    def expect(self, **wanted):
        """Waits until each named server, in all pools, is "up" or has these words in its reason."""
        found = {}

        def matches():
            shown = self.node.namespace.run(self.node.weirctl, "--controlplane",
                                            self.control.socket, "show", "health", "--json")
            found.clear()
            for each in json.loads(shown.stdout)["servers"]:
                found[each["pool"], each["member"]] = each[
                    "reason" if each["state"] == "down" else "state"]
            return {name for _, name in found} == set(wanted) and all(
                wanted[name] in state for (_, name), state in found.items())
        try:
            wait_until(matches, 20, str(wanted))
        except LabError:
            self.fail(f"expected {wanted}, found {found}")
        return found

    def test_dsr(self):
        network = OneArm(self.lab, members=3)
        config = network.configuration(TAP, {**PUNT, "queues": 2}, cores=[0, 1])
        for protocol in "tcp", "udp":
            network.serve(config, protocol, ECHO, protocol, forward="direct",
                          health={**ECHOED, "check": protocol})
        for name, member in network.members.items():
            if name != "s2":
                take_vip(member, *network.vip.values())
            for version, host in network.vip.items():
                for protocol in "tcp", "udp":
                    start_echo(member, name, protocol, ECHO,
                               host if name == "s1" else network.member_address(name, version))
        self.start(network, config, TAP)
        reasons = self.expect(s1="up", s2="check the server's VIP on lo",
                              s3="that the service listens")
        self.assertIn("bind the service to the VIP", reasons["udp4", "s2"])
        self.assertNotIn("bind", reasons["tcp4", "s2"])
        self.assertEqual([], self.node.ask("show", "flows")["flows"])
        wait_until(lambda: [each["state"] for each in self.node.members("udp4").values()] ==
                   ["active", "down", "down"], 10, "the data plane to have the results")
        report = self.client(network.client, "udp", 20, network.vip[4], ECHO)
        self.assertEqual((0, {"s1"}), (report["lost"], set(report["answered"])))

        # From the network, a check's TTL and source port choose no server.
        for server_id in self.node.call("show.checked")["via_vip_ids"]["udp4"].values():
            with network.client.entered(), socket.socket(type=socket.SOCK_DGRAM) as end:
                end.settimeout(10 * PATIENCE)
                end.setsockopt(socket.IPPROTO_IP, socket.IP_TTL, 255)
                end.bind(("", 61440 + server_id))
                end.sendto(b"x", (network.vip[4], ECHO))
                self.assertEqual(b"s1 x", end.recv(16))

        for pool in config["pools"]:
            pool["health"].pop("via-vip", None)
        self.node.reload(config)
        self.expect(s1="refused", s2="up", s3="up")

    def test_two_arms_and_a_vip_that_is_added_too_early(self):
        """Replies arrive at the back port, which has no punt interface."""
        network, driver = Routed(self.lab), best_driver()
        old, new = address(7, 1), address(7, 2)
        config = network.configuration(driver, {**PUNT, "gateway": [address(1, 10)]})
        config.update(bgp={"table": 87, "hold-down": "1s", "stop-delay": "0s"},
                      vips=[vip("old", old, ECHO, "tcp", "p")],
                      pools=[{"name": "p", "forward": "direct", "health": ECHOED,
                              "members": network.pool_members()}])
        for name, member in network.members.items():
            take_vip(member, old)
            start_echo(member, name, "tcp", ECHO)

        def announced():
            routes = network.plane.run("ip", "route", "show", "table", "87", check=False).stdout
            return {old, new} & set(routes.split())

        def states():
            return [each["state"] for each in self.node.members("p").values()]
        self.start(network, config, driver)
        wait_until(lambda: announced() == {old}, 20, "the first address")
        config["vips"].insert(0, vip("new", new, ECHO, "tcp", "p"))
        self.node.reload(config)
        wait_until(lambda: self.assertEqual({old}, announced()) or states() == ["down"] * 2, 20,
                   "the verdicts")
        self.expect(s1=new, s2=new)
        take_vip(network.members["s1"], new)
        wait_until(lambda: announced() == {old, new}, 20, "both addresses")
        network.members["s1"].ip("address", "delete", f"{new}/32", "dev", "lo")
        wait_until(lambda: announced() == {old}, 20, "the withdrawal")

        self.control.process.stop()
        harness.upgrade(self, self.node)
        wait_until(lambda: announced() == {old}, 20, "the saved verdicts")
        self.assertEqual(["down"] * 2, states())

    def test_a_server_is_not_blamed_for_replies_that_the_node_drops(self):
        network, driver = OneArm(self.lab, members=1), best_driver()
        config = network.configuration(driver, PUNT)
        config["pools"] = [{"name": "p", "forward": "direct", "members": network.pool_members(),
                            "health": {**ECHOED, "check": "udp", "timeout": "3s"}}]
        config["vips"] = [vip("v", network.vip[4], ECHO, "udp", "p")]
        take_vip(network.members["s1"], network.vip[4])
        with network.members["s1"].entered():
            server = self.enterContext(socket.socket(type=socket.SOCK_DGRAM))
        server.bind((network.vip[4], ECHO))
        server.settimeout(20 * PATIENCE)
        self.start(network, config, driver)
        _, checker = server.recvfrom(16)
        network.plane.ip("link", "set", "punt0", "down")
        server.sendto(b" x", checker)
        self.control.process.wait_for_words("this node dropped the reply")

    def test_a_node_does_not_check_itself(self):
        network, driver = OneArm(self.lab, members=1), best_driver()
        config = network.serve(network.configuration(driver, PUNT), "echo", ECHO, forward="direct",
                               health=ECHOED)
        for namespace in network.members["s1"], network.plane:
            take_vip(namespace, *network.vip.values())
            start_echo(namespace, "s1", "tcp", ECHO)
        self.start(network, config, driver)
        self.expect(s1="remove it from this node")
        for prefix in f"{network.vip[4]}/32", f"{network.vip[6]}/128":
            network.plane.ip("address", "delete", prefix, "dev", "lo")
        self.expect(s1="up")

    def test_a_check_reads_only_what_it_needs_of_a_page(self):
        class Unfinished(Handler):
            def do_GET(self):
                self.wfile.write(b"HTTP/1.1 200 OK\r\nContent-Length: 60000\r\n\r\n" +
                                 b"x" * 30000 + b"ready")

        network, driver = OneArm(self.lab, members=1), best_driver()
        config, health = network.configuration(driver, PUNT), {**HEALTH, "check": "http"}
        config["pools"] = [{"name": "web", "forward": "direct", "health": health,
                            "members": network.pool_members()}]
        config["vips"] = [vip("web", network.vip[4], 80, "tcp", "web")]
        take_vip(network.members["s1"], network.vip[4])
        self.enterContext(Server(network.members["s1"], (network.vip[4], 80), Unfinished))
        self.start(network, config, driver)
        self.expect(s1="up")
        for body, state in ("absent", "timed out"), ("ready", "up"):
            health["body"] = body
            self.node.reload(config)
            self.expect(s1=state)

    def test_only_checks_and_their_resets_are_forwarded(self):
        network, driver = OneArm(self.lab, members=1), best_driver()
        config = network.serve(network.configuration(driver, PUNT), "echo", ECHO, forward="direct",
                               health=ECHOED)
        member, target = network.members["s1"], (network.vip[4], ECHO)
        take_vip(member, network.vip[4])
        start_echo(member, "s1", "tcp", ECHO)
        start_echo(member, "s1", "udp", ECHO, network.vip[4])
        node = self.plane(network, config, driver)

        def check_socket(kind, server_id=1):
            with network.plane.entered():
                end = socket.socket(type=kind)
            end.settimeout(10 * PATIENCE)
            end.setsockopt(socket.IPPROTO_IP, socket.IP_TTL, 255)
            end.bind((address(3, 1), 61440 + server_id))
            end.connect(target)
            return end

        for _ in range(2):  # the server still has the first connection
            with check_socket(socket.SOCK_STREAM) as end:
                end.send(b"x")
                self.assertEqual(b"s1 x", end.recv(16))
                end.setsockopt(socket.IPPROTO_TCP, TCP_REPAIR, 1)  # closes without a packet
        with check_socket(socket.SOCK_DGRAM) as end:
            for ttl in 254, 255:
                end.setsockopt(socket.IPPROTO_IP, socket.IP_TTL, ttl)
                end.send(b"%d" % ttl)
            self.assertEqual(b"s1 255", end.recv(16))
        with check_socket(socket.SOCK_DGRAM, 4095) as end:
            end.send(b"x")
        wait_until(lambda: node.drops().get("no-service") == 1, 10, "the unknown ID's drop")

    def check_tunnel(self, forward, add_endpoint, **pool):
        """The VIPs are behind a gateway, and a request is larger than the MTU."""
        network, driver = OneArm(self.lab, members=3), best_driver()
        network.vip = {version: address(7, 100, version) for version in (4, 6)}
        config = network.configuration(
            driver, {**PUNT, "gateway": [address(3, 10, version) for version in (4, 6)]})
        headers = [{"name": name, "value": "x" * 1000} for name in "AB"]
        network.serve(config, "web", 80, forward=forward, **pool,
                      health={**HEALTH, "check": "http", "request-headers": headers})
        for name, member in network.members.items():
            Nginx(member, name)
            take_vip(member, *(network.vip.values() if name != "s2" else ()))
            if name != "s3":
                add_endpoint(network, name)
        self.start(network, config, driver)
        advice = f"check the server's {forward} endpoint, VIP on lo"
        self.expect(s1="up", s2=advice, s3=advice)
        neighbours = {each["address"] for each in self.node.ask("show", "neighbours")["neighbours"]}
        self.assertFalse(neighbours & {address(3, 1, version) for version in (4, 6)})
        take_vip(network.members["s2"], *network.vip.values())
        add_endpoint(network, "s3")
        self.expect(s1="up", s2="up", s3="up")

    def check_ip_tunnel(self, kind):
        self.check_tunnel(kind, lambda network, name: start_decapsulator(
            network.members[name], network.member_address(name), network.member_address(name, 6),
            kind))

    def test_ipip(self):
        self.check_ip_tunnel("ipip")

    def test_gre(self):
        self.check_ip_tunnel("gre")

    def test_gue(self):
        self.check_tunnel(
            "gue", lambda network, name: start_weir_member(network.members[name], harness.BUILD),
            balancer="ring", **{"second-chance": 1})

    def test_two_vips_without_root_over_a_reload_and_an_upgrade(self):
        network, driver = OneArm(self.lab, members=3), best_driver()
        config = network.configuration(driver, PUNT, user="nobody")
        config["pools"] = [{"name": "echo", "forward": "gue", "health": ECHOED,
                            "members": network.pool_members()}]
        config["vips"] = [vip(f"v{version}", host, ECHO, "tcp", "echo")
                          for version, host in network.vip.items()]
        for name, member in network.members.items():
            take_vip(member, network.vip[4], *([network.vip[6]] if name != "s2" else []))
            start_weir_member(member, harness.BUILD)
            start_echo(member, name, "tcp", ECHO)
        os.chmod(self.lab.folder, 0o755)
        self.node = self.plane(network, config, driver)
        self.control = Control(self.node.socket, harness.BUILD)
        self.control.command += ["--user", "nobody"]
        self.addCleanup(harness.assert_clean_end, self.control.start(network.plane))
        lacks_v6 = f"only VIP {network.vip[6]} fails"
        self.expect(s1="up", s2=lacks_v6, s3="up")
        for daemon in self.node, self.control:
            assert_unprivileged(self, daemon.process.pid, "nobody")

        config["pools"][0]["members"] = network.pool_members(names=("s3", "s2"))
        self.node.reload(config)
        self.assertEqual({"echo": {"s2": 2, "s3": 3}},
                         self.node.call("show.checked")["via_vip_ids"])
        self.expect(s2=lacks_v6, s3="up")
        harness.upgrade(self, self.node)  # which gives s3 another ID
        network.members["s3"].ip("address", "delete", f"{network.vip[6]}/128", "dev", "lo")
        take_vip(network.members["s2"], network.vip[6])
        self.expect(s2="up", s3=lacks_v6)

    @unittest.skipUnless(has_keepalived(), "keepalived is not installed")
    def test_standby(self):
        """d2 lacks the VIPs, and routes their packets to the active node, which prefers d1."""
        def configuration(host, driver):
            config = Pair.configuration(host, driver)
            for pool in config["pools"]:
                if pool["forward"] == "direct":
                    pool.update(balancer="failover", health=ECHOED)
            return config

        pair = Pair(self.lab)
        planes = pair.planes(harness.BUILD, configuration)
        for plane in planes:
            self.addCleanup(harness.assert_clean_end, plane)
            plane.start()
        _, self.node = settle(planes)
        pair.servers["d2"].sysctl("net.ipv4.ip_forward=1", "net.ipv6.conf.all.forwarding=1")
        for prefix in f"{vip_of('direct')}/32", f"{vip_of('direct', 6)}/128":
            pair.servers["d2"].ip("address", "delete", prefix, "dev", "lo")
        self.control = self.control_plane(self.node.namespace, self.node)
        self.expect(d1="up", d2="VIP on lo")


if __name__ == "__main__":
    harness.main()
