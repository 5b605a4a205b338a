"""What decides the role in a pair with real keepalived: closed ports, unicast peers, priorities and
tracking. Also the notifications, and the machine's other interfaces."""

import json
import os
import pathlib
import pwd
import shlex
import socket
import unittest

import harness
from lab import own_processor, python_command, wait_until
from networks import address
from pair import GATEWAY, VRRP, Pair, drained, has_keepalived, role, settle, wait_for_role
from plane import Plane


def show(plane):
    return plane.ask("show", "vrrp")


def wait_for_reason(plane, words):
    wait_until(lambda: words in show(plane)["why"], 20, f"the reason {words!r}")


def change(plane, **keys):
    config = json.loads(pathlib.Path(plane.file).read_text(encoding="ascii"))
    plane.reload({**config, "vrrp": {**config["vrrp"], **keys}})


@unittest.skipUnless(has_keepalived(), "keepalived is not installed")
class Ports(harness.SharedLabTest):
    """The advertisements use unicast. lb1 is active, so lb2 would win a tie."""

    @classmethod
    def build(cls):
        def configuration(host, driver):
            config = Pair.configuration(host, driver)
            config["vrrp"]["peers"] = [address(1, 1), address(1, 2)]
            return config

        cls.pair = Pair(cls.lab)
        cls.pair.front.run("nft", "add table ip lan; add chain ip lan in { type filter hook "
                           "prerouting priority 0; }; add rule ip lan in ip daddr 224.0.0.18 drop")
        cls.active, cls.standby = cls.planes = cls.pair.planes(harness.BUILD, configuration)
        cls.real_binary = os.path.abspath(cls.standby.binary)
        cls.standby.binary = cls.lab.path("installed")
        os.symlink(cls.real_binary, cls.standby.binary)
        for plane, wanted in zip(cls.planes, ("active", "standby")):
            cls.addClassCleanup(harness.assert_clean_end, plane)
            wait_for_role(plane.start(), wanted)

    def setUp(self):
        self.addCleanup(self.tell)
        self.assertEqual((self.active, self.standby), settle(self.planes))
        self.since_ms = show(self.active)["since_ms"]

    def expect_same_roles(self):
        self.assertEqual((self.active, self.standby), settle(self.planes))
        self.assertEqual(self.since_ms, show(self.active)["since_ms"])

    def test_standby_leaves_the_election_while_its_ports_are_closed(self):
        installed, release = pathlib.Path(self.standby.binary), pathlib.Path(self.lab.path("fail"))
        takeovers, logged = show(self.standby)["takeovers"], len(self.standby.process.said())
        command = shlex.join([*python_command("stuck_successor.py"), str(release)])
        installed.unlink()
        installed.write_text(f"#!/bin/sh\nexec {command}\n", encoding="utf-8")
        installed.chmod(0o755)
        upgrade = self.standby.namespace.start("upgrade", self.standby.weirctl, "--socket",
                                               self.standby.socket, "upgrade")
        try:
            wait_until(lambda: "role=" in self.standby.process.said()[logged:], 20, "a new role")
        finally:
            release.touch()
        self.assertNotEqual(0, upgrade.wait(30))
        self.assertIn("role=fault", self.standby.process.said()[logged:])
        self.expect_same_roles()
        self.assertEqual(takeovers, show(self.standby)["takeovers"])

    def test_standby_that_heard_nothing_gives_the_role_back(self):
        wait_until(lambda: show(self.active)["priority"] >= 252, 20, "seniority")
        with self.pair.isolated():
            wait_for_role(self.standby, "active")
        self.expect_same_roles()

    def test_management_interface_does_not_answer_for_the_gateway(self):
        node, server = self.active.namespace, self.pair.servers["s1"]
        self.lab.wire(node, "mgmt0", server, "probe")
        self.addCleanup(node.ip, "link", "delete", "mgmt0")
        node.address("mgmt0", "10.7.0.1/24")
        server.address("probe", "10.7.0.2/24")
        server.ip("route", "add", GATEWAY[4], "dev", "probe")

        def answers(target):
            with server.entered(), socket.socket(type=socket.SOCK_DGRAM) as probe:
                probe.sendto(b"", (target, 9))
            return "lladdr" in server.ip("neighbour", "show", target, "dev", "probe").stdout

        answers(GATEWAY[4])
        wait_until(lambda: answers("10.7.0.1"), 10, "the answer to a later request")
        self.assertFalse(answers(GATEWAY[4]))
        self.assertEqual("2", node.run("sysctl", "-n", "net.ipv4.conf.all.arp_announce").stdout[0])
        self.assertRegex(self.active.ctl("doctor", check=False).stdout, r"ok +arp")
        node.sysctl("net.ipv4.conf.mgmt0.arp_ignore=3")
        self.assertRegex(self.active.ctl("doctor", check=False).stdout,
                         r"warning +arp +interface mgmt0 .*arp_ignore")
        self.active.reload()
        self.active.process.wait_for_words("interface mgmt0 answers ARP")


@unittest.skipUnless(has_keepalived(), "keepalived is not installed")
class Settings(harness.SharedLabTest):
    """No ports. lb1 is preferred, and runs as `nobody`."""

    @classmethod
    def build(cls):
        lan = cls.lab.segment("lan")
        cls.shared = pathlib.Path(cls.lab.path("shared"))
        cls.shared.mkdir()
        cls.shared.chmod(0o777)
        cls.shared.parent.chmod(0o755)
        scripts = pathlib.Path(cls.lab.path("etc/weir/vrrp"))
        scripts.mkdir(parents=True)
        for name, line in (("check", f"cd {cls.shared}; echo >>runs; test ! -e failing"),
                           ("notify", f'echo "$3 $(id -u)" >>{cls.shared}/roles')):
            (scripts / name).write_text(f"#!/bin/sh\n{line}\n", encoding="utf-8")
            (scripts / name).chmod(0o755)
        cls.planes = []
        for host, priority in ((1, 110), (2, 100)):
            namespace = cls.lab.namespace(f"lb{host}")
            cls.lab.plug(lan, namespace, "eth0")
            namespace.address("eth0", f"{address(1, host)}/24")
            plane = Plane(namespace, harness.BUILD, {
                "node": {"user": "nobody"} if host == 1 else {"name": "lb2"},
                "stream": {"cores": [own_processor()]},
                "vrrp": {**VRRP, "interval": "300ms", "interface": "eth0", "priority": priority,
                         "addresses": [address(1, 100)], "peers": [address(1, 1), address(1, 2)]}},
                          [], None)
            plane.under = ["unshare", "--mount", "sh", "-c", "mount -t overlay -o lowerdir="
                           f'{cls.lab.path("etc")}:/etc overlay /etc && exec "$@"', "-"]
            cls.addClassCleanup(harness.assert_clean_end, plane)
            cls.planes.append(plane.start(resolved=False))
        cls.preferred, cls.other = cls.planes

    def setUp(self):
        self.addCleanup(self.tell)
        self.expect_active(self.preferred)
        self.addCleanup(self.preferred.reload,
                        pathlib.Path(self.preferred.file).read_text(encoding="ascii"))

    def expect_active(self, plane):
        wait_until(lambda: settle(self.planes)[0] is plane, 20, f"{plane.namespace.short} alone")

    def test_delay_holds_back_preemption_but_no_drain(self):
        change(self.preferred, **{"preempt-delay": "1h"})
        with drained(self.preferred):
            self.expect_active(self.other)
        wait_for_reason(self.preferred, "preempt-delay")
        self.assertEqual(16, show(self.preferred)["priority"])
        with drained(self.other):
            self.expect_active(self.preferred)

    def test_script_and_notifications(self):
        failing, script = self.shared / "failing", {"script": "/etc/weir/vrrp/check"}
        since_ms = show(self.preferred)["since_ms"]
        runs = self.shared / "runs"
        change(self.preferred, track=[script], notify="/etc/weir/vrrp/notify")
        wait_until(lambda: runs.exists() and runs.stat().st_size > 1, 20, "two runs")
        self.assertEqual([since_ms, ""], [show(self.preferred)[key] for key in ("since_ms", "why")])
        failing.touch()
        wait_for_role(self.preferred, "fault")
        wait_for_reason(self.preferred, "script /etc/weir/vrrp/check fails")
        wait_for_role(self.other, "active")
        change(self.preferred, track=[{**script, "weight": 20}])
        self.expect_active(self.other)
        self.assertEqual(90, show(self.preferred)["priority"])
        failing.unlink()
        self.expect_active(self.preferred)
        roles, uid = self.shared / "roles", pwd.getpwnam("nobody").pw_uid
        wait_until(lambda: {f"{each} {uid}" for each in ("FAULT", "BACKUP", "MASTER")}
                   == set(roles.read_text(encoding="ascii").splitlines()), 10, "notifications")

    def test_missing_script_fails(self):
        change(self.preferred, track=[{"script": "/etc/weir/vrrp/missing"}])
        wait_for_reason(self.preferred, "/etc/weir/vrrp/missing fails")
        wait_for_role(self.preferred, "fault")

    def test_interface(self):
        node = self.preferred.namespace
        self.lab.wire(node, "uplink", self.other.namespace, "uplink")
        change(self.preferred, track=[{"interface": "uplink"}])
        self.other.namespace.ip("link", "set", "uplink", "down")
        wait_for_reason(self.preferred, "interface uplink has no link")
        wait_for_role(self.other, "active")
        self.assertEqual("fault", role(self.preferred))
        self.other.namespace.ip("link", "set", "uplink", "up")
        self.expect_active(self.preferred)


if __name__ == "__main__":
    harness.main()
