"""weir-qualify on veth pairs. tests/hardware runs it on PCI NICs."""

import os
import pathlib
import re
import signal
import subprocess

import harness
from lab import pids_in, run
from pages import ROOT

QUALIFY = os.path.join(ROOT, "bench/qualify/weir-qualify")


class Qualify(harness.LabTest):
    def setUp(self):
        super().setUp()
        self.cpus = sorted(os.sched_getaffinity(0))[:2]
        if len(self.cpus) < 2:
            self.skipTest("needs two CPUs")
        self.host = self.lab.namespace("host")
        self.host.sysctl("net.ipv4.ip_forward=1")
        self.report = pathlib.Path(self.lab.path("report.md"))
        self.scratch = self.lab.path("tmp")
        os.mkdir(self.scratch)

    def cable(self):
        self.host.ip("link", "add", "one", "mtu", "1400", "type", "veth", "peer", "two")

    def relay(self, *faults):
        switch = self.lab.namespace("switch")
        for name in ("one", "two"):
            self.lab.wire(self.host, name, switch, name)
        # A packet socket receives frames without their tags.
        relay = switch.python("relay", "faulty_link.py", "one", "two", *faults)
        relay.wait_for_words("ready")
        harness.wait_until(lambda: self.host.ip("address").stdout.count("fe80") == 2, 10, "links")

    def state(self):
        links = re.findall(r"<.*> mtu \d+|inet6 \S+", self.host.ip("address").stdout)
        return (links, self.host.run("sysctl", "-ar", r"conf\.(one|two)\.").stdout,
                pids_in(self.host.name), os.listdir(self.scratch))

    def start(self, *options):
        self.before = self.state()
        return self.host.start(
            "qualify", "env", f"TMPDIR={self.scratch}", QUALIFY, "--build", harness.BUILD,
            "--output", self.report, "--cores", "{},{}".format(*self.cpus), "--rate", "500",
            "--seconds", "1", *options, "one", "two")

    def finish(self, process, status):
        """Returns the verdict of each check."""
        self.assertEqual(status, process.wait(200), process.said())
        self.assertEqual(self.before, self.state())
        text = self.report.read_text() if status != 2 else ""
        return dict(re.findall(r"^\| (.*?) \| (passed|failed|skipped) \|", text, re.MULTILINE))

    def test_a_veth_pair_passes(self):
        self.cable()
        passed = ("cable", "nat", "static-nat", "fullnat", "direct", "ipip", "gre", "gue", "order",
                  "segments", "spread", "flap", "vlan", "fragments", "jumbo",
                  "throughput, 1 worker")
        self.assertEqual(dict.fromkeys(passed, "passed") | {"steering": "skipped"},
                         self.finish(self.start(), 0))
        self.assertIn("| Kernel driver | veth | veth |", self.report.read_text())
        self.assertRegex(self.report.read_text(), "Passed with limits.*Not qualified for FullNAT")

    def test_a_link_that_loses_the_first_arp_messages_and_one_packet_passes(self):
        self.relay("late-arp", "one-loss")
        self.assertEqual({"cable": "passed", "direct": "passed"},
                         self.finish(self.start("--only", "direct"), 0))
        self.assertRegex(self.report.read_text(), r"lost 1 of \d+ packets, and was repeated")
        self.assertRegex(self.report.read_text(), "with limits.*`cable` lost packets.*Not run: nat")

    def test_each_check_fails_with_its_fault(self):
        symptoms = {"nat": "its IP address", "static-nat": "its TCP or UDP checksum",
                    "fullnat": "its MAC address", "direct": "its TCP or UDP content",
                    "ipip": "its IP checksum", "gre": "its tunnel header", "gue": "its port",
                    "spread": "packets per queue", "steering": "neighbour discovery",
                    "throughput": "its TCP or UDP checksum"}
        self.relay(*symptoms)
        self.finish(self.start("--only", ",".join(symptoms)), 1)
        for name, symptom in symptoms.items():
            self.assertRegex(self.report.read_text(), rf"\| {name}[^|]* \| failed \|.*{symptom}")

    def test_a_link_that_reorders_or_loses_segments_or_fragments_fails(self):
        self.relay("order", "segments", "fragments")
        self.assertEqual({"cable": "passed", "nat": "passed", "order": "failed",
                          "segments": "failed", "fragments": "failed"},
                         self.finish(self.start("--only", "nat,order,segments,fragments"), 1))
        for words in ("of one flow were reordered", "merges TCP segments", "drops IPv4 fragments"):
            self.assertIn(words, self.report.read_text())

    def test_a_link_that_duplicates_frames_fails(self):
        self.relay("cable")
        self.assertEqual({"cable": "failed", "nat": "skipped"},
                         self.finish(self.start("--only", "nat"), 1))

    def test_a_link_that_does_not_recover_fails(self):
        self.relay("flap")
        self.assertEqual("failed", self.finish(self.start("--only", "flap"), 1)["flap"])

    def test_a_missed_link_loss_is_in_the_verdict(self):
        self.relay()
        self.finish(self.start("--only", "flap"), 0)
        self.assertRegex(self.report.read_text(), "Passed with limits.*Not qualified for bonds")

    def test_a_link_that_drops_tags_and_jumbo_frames_fails(self):
        self.relay()
        self.assertEqual({"cable": "passed", "vlan": "failed", "jumbo": "failed"},
                         self.finish(self.start("--only", "vlan,jumbo"), 1))
        self.assertRegex(self.report.read_text(), "drops VLAN tags.*\n.*MTU is below 9000")

    def test_a_port_in_use_is_refused(self):
        self.host.ip("link", "add", "lan", "up", "type", "bridge")
        self.host.silence()
        self.host.silence("lan")
        for change, words in (
                ("address add 192.0.2.1/24 dev one", "one is in use: it has the address 192.0.2.1"),
                ("route add 192.0.2.0/24 dev two table 7", "two is in use: it has a route"),
                ("route add default nexthop dev lo nexthop dev two", "has a route to default"),
                ("link add top link one type macvlan", "carries the interface top"),
                ("link set one name three", "one is neither an interface nor"),
                ("link set one master lan", "is a member of lan")):
            self.cable()
            self.host.ip("link", "set", "two", "up")
            self.host.ip(*change.split())
            process = self.start("--only", "nat")
            self.assertEqual(2, process.wait(60), process.said())
            self.assertIn(words, process.said())
            self.assertFalse(self.report.exists())
            self.host.ip("link", "delete", "two")

    def test_a_port_of_another_weir_program_is_refused(self):
        self.cable()
        self.host.start("pktgen", os.path.join(harness.BUILD, "bench/pktgen/weir-pktgen"),
                        "--tx", "net_af_packet0,iface=two", "--from", "192.0.2.1",
                        "--to", "192.0.2.2", "--destination-mac", "02:00:00:00:00:01",
                        "--search").wait_for_words("trials")
        process = self.start("--only", "nat")
        self.finish(process, 2)
        self.assertIn("(weir-pktgen)", process.said())

    def test_ctrl_c_restores_the_machine(self):
        self.cable()
        process = self.start("--only", "jumbo,throughput")
        process.wait_for_words("jumbo: ", 60)
        harness.wait_until(lambda: "weir-pktgen" in run(
            ["ps", "-o", "comm=", "--ppid", str(process.pid)], check=False).stdout, 60, "traffic")
        self.assertIn("ipv4.conf.one.forwarding = 0", self.state()[1])
        # An impatient user keeps pressing.
        harness.wait_until(lambda: not process.running() or os.killpg(process.pid, signal.SIGINT),
                           60, "the end")
        self.assertEqual("passed", self.finish(process, 130)["cable"])
        self.assertIn("**Interrupted", self.report.read_text())

    def test_a_missing_interpreter_is_named(self):
        done = subprocess.run([QUALIFY], env={"PATH": self.scratch}, capture_output=True, text=True)
        self.assertEqual(2, done.returncode)
        self.assertIn("apt-get install python3", done.stderr)


if __name__ == "__main__":
    harness.main()
