"""The guest in its network, and the base class of the hardware tests.

    client .10 ---------- front 10.1.0.0/24 -- [guest] -- back 10.2.0.0/24 ---------- nat .11
    vlan-client .10 -- VLAN 5, 10.5.0.0/24       |        VLAN 6, 10.6.0.0/24 -- vlan-server .11
                          router .254 -----------|------- router .254 --------------- direct .12
                                                 +------- the guest's kernel .20

Every network also has IPv6 addresses, such as fd00:1::10. The guest has two NICs of each model, one
for the front bridge and one for the back bridge. Only the NICs under test are connected.
"""

import collections
import contextlib
import json
import os
import socket
import sys
import unittest

from guest import Guest
from lab import PATIENCE, Lab, LabError, make_bridge, wait_until
from networks import address, prefixes, vip
from servers import Nginx, sample_file, start_echo

IMAGE = os.path.join(os.path.dirname(os.path.abspath(__file__)), "../../build-deb/hardware")
CONFIG = "/etc/weir/dataplane.yaml"
FRONT, BACK = 1, 2
FRONT_VLAN, BACK_VLAN = 5, 6
ECHO_PORT = 7
JOURNAL_TAIL = "journalctl --sync; journalctl --output=cat --lines=30"
SAMPLE, SAMPLE_SHA256 = sample_file(300_000, seed=1)

# `nics` maps a name to a QEMU device model; `disks` lists the block sizes of NVMe disks. The NICs
# of a `dual_port` machine are two functions of one PCI device. CPUs and memory are divided in order
# among the `numa_nodes`, and the NICs are on the last one.
Machine = collections.namedtuple(
    "Machine", "nics disks cpus memory_mib iommu kernel_arguments dual_port numa_nodes",
    defaults=((), 3, 1536, True, "isolcpus=1-2 hugepages=256", False, 1))
Nic = collections.namedtuple("Nic", "name pci")


class Testbed:
    def __init__(self, machine):
        self.machine = machine
        self.lab = Lab(f"weir{os.getpid()}")
        self.switch = self.lab.namespace("switch")
        self.nics = {}
        self.guest = Guest(self.switch, os.path.normpath(IMAGE), self.hardware(),
                           machine.kernel_arguments +
                           (" intel_iommu=on iommu=pt" if machine.iommu else ""))
        try:
            self.make_network()
            self.guest.wait_for_boot()
        except (LabError, OSError) as error:
            console = self.guest.qemu.said()
            self.close()
            raise LabError(f"{error}\nThe guest's console:\n{console}") from error

    def close(self):
        self.guest.close()
        self.lab.close()

    def numa_topology(self):
        cpus, nodes = self.machine.cpus, self.machine.numa_nodes
        arguments = ["-smp", f"sockets={cpus}"]  # Linux expects a socket to be on one node
        for node in range(nodes):
            size = self.machine.memory_mib // nodes
            arguments += ["-object", f"memory-backend-ram,id=ram{node},size={size}M",
                          "-numa", f"node,nodeid={node},memdev=ram{node}"]
        for cpu in range(cpus):
            arguments += ["-numa", f"cpu,node-id={cpu * nodes // cpus},socket-id={cpu}"]
        return arguments

    def hardware(self):
        machine = self.machine
        arguments = ["-smp", str(machine.cpus), "-m", str(machine.memory_mib)]
        if machine.iommu:
            arguments += ["-device", "intel-iommu,intremap=on"]
        root, root_bus = "pcie.0", 0
        if machine.numa_nodes > 1:
            root, root_bus = "expander", 0x80
            arguments += self.numa_topology() + [
                "-device", f"pxb-pcie,id={root},bus=pcie.0,bus_nr={root_bus},"
                           f"numa_node={machine.numa_nodes - 1}"]
        for index, (name, model) in enumerate(machine.nics.items()):
            bus, function = (1, index) if machine.dual_port else (index + 1, 0)
            self.nics[name] = Nic(name, f"0000:{root_bus + bus:02x}:00.{function}")
            if function == 0:  # a root port gives the device its own IOMMU group
                arguments += ["-device", f"pcie-root-port,id=slot{bus},chassis={bus},bus={root}"]
            tap = f"tap,id={name}-tap,ifname={name},script=no,downscript=no"
            device = (f"{model},id={name},netdev={name}-tap,bus=slot{bus},addr=0.{function},"
                      f"multifunction={'on' if machine.dual_port else 'off'},romfile=,"
                      f"mac=52:54:00:00:00:{index + 1:02x}")
            if model == "virtio-net-pci":
                tap += ",queues=2"
                device += ",mq=on,vectors=6,disable-legacy=on"
                device += ",iommu_platform=on" if machine.iommu else ""
            arguments += ["-netdev", tap, "-device", device]
        for size in machine.disks:
            path = self.lab.path(f"disk{size}")
            with open(path, "wb") as file:
                file.truncate(256 << 20)
            arguments += ["-drive", f"id=disk{size},if=none,format=raw,file={path}", "-device",
                          f"nvme,drive=disk{size},serial=log{size},logical_block_size={size},"
                          f"physical_block_size={size},bus=pcie.0"]
        return arguments

    def make_network(self):
        switch = self.switch
        switch.sysctl("net.ipv4.ip_forward=1", "net.ipv6.conf.all.forwarding=1",
                      "net.ipv4.conf.all.rp_filter=0", "net.ipv4.conf.default.rp_filter=0")
        # With br_netfilter loaded, a bridge would drop packets with a bad checksum by itself.
        switch.run("sysctl", "-qew", "net.bridge.bridge-nf-call-iptables=0",
                   "net.bridge.bridge-nf-call-ip6tables=0")
        for network in (FRONT, BACK):
            bridge = f"bridge{network}"
            make_bridge(switch, bridge)
            switch.ip("link", "set", bridge, "address", f"02:00:00:00:0{network}:fe")
            switch.sysctl(f"net.ipv6.conf.{bridge}.disable_ipv6=0")
            switch.address(bridge, *prefixes(network, 254))
        switch.silence()
        self.client = self.host("client", FRONT, 10)
        self.vlan_client = self.host("vlan-client", FRONT, 10, FRONT_VLAN)
        self.back_host = self.server("nat", 11, gateway=1)
        self.server("vlan-server", 11, gateway=1, vlan=BACK_VLAN)
        direct = self.server("direct", 12, gateway=254,
                             vips=[SERVICES["direct"].vip(version) for version in (4, 6)])
        direct.sysctl("net.ipv4.conf.all.arp_ignore=1", "net.ipv4.conf.all.arp_announce=2",
                      "net.ipv4.conf.all.rp_filter=0", "net.ipv4.conf.eth0.rp_filter=0")

    def host(self, name, network, number, vlan=None):
        """Unlike Lab.wire(), this leaves the offloads on. A hypervisor then hands its guest packets
        with partial checksums, if the guest's driver accepts them."""
        host = self.lab.namespace(name.replace("-", "_"))
        self.switch.ip("link", "add", name, "type", "veth", "peer", "eth0", "netns", host.name)
        self.switch.ip("link", "set", name, "master", f"bridge{network}", "up")
        host.ip("link", "set", "eth0", "up")
        if vlan:
            host.join_vlan("eth0", vlan)
        host.address("eth0", *prefixes(vlan or network, number))
        return host

    def server(self, name, number, gateway, vlan=None, vips=()):
        host = self.host(name, BACK, number, vlan)
        host.gateway(address(vlan or BACK, gateway), address(vlan or BACK, gateway, 6))
        host.address("lo", *vips)
        Nginx(host, name, {"sample": SAMPLE})
        start_echo(host, name, "tcp", ECHO_PORT)
        for each in vips or ["::"]:  # a wildcard socket would not reply from the VIP
            start_echo(host, name, "udp", ECHO_PORT, each)
        return host

    def connect(self, nic, network):
        self.switch.silence(nic.name)
        self.switch.ip("link", "set", nic.name, "master", f"bridge{network}", "up")
        # Another NIC has had the same IP addresses.
        for namespace in self.lab.namespaces:
            namespace.ip("neighbour", "flush", "all")

    def disconnect(self, nic):
        self.switch.ip("link", "set", nic.name, "nomaster", "down")

    def bind(self, driver, *nics):
        self.guest.run(f"""
            modprobe {driver}
            for device in {" ".join(nic.pci for nic in nics)}; do
                cd /sys/bus/pci/devices/$device
                [ ! -e driver ] || echo $device >driver/unbind
                echo {driver} >driver_override
                echo $device >/sys/bus/pci/drivers_probe
            done""")

    def configure(self, config):
        self.guest.write(CONFIG, json.dumps(config, indent=2))

    def ask(self, command):
        return json.loads(self.guest.run(f"weirctl --json {command}").output)

    def ports(self):
        return {port["name"]: port for port in self.ask("show ports")["ports"]}

    def unit(self, name="weir-dataplane"):
        """Returns the state of a unit as systemd's properties."""
        output = self.guest.run(f"systemctl show {name} --property="
                                "ActiveState,Result,MainPID").output
        return dict(line.split("=", 1) for line in output.splitlines())

    def journal(self):
        """Returns what the data plane has logged since its last start."""
        # The journal may not know the unit of a process that has exited, but it has its PID.
        return self.guest.run("journalctl --sync; journalctl --output=cat _PID=$(systemctl show "
                              "weir-dataplane --value --property=ExecMainPID)").output


class Service(collections.namedtuple("Service", "forward network host server_network server")):
    """VIPs for HTTP and echo in both IP versions, which lead to one server."""

    def vip(self, version):
        return address(self.network, self.host, version)

    def add_to(self, config, name):
        for version in (4, 6):
            pool = f"{name}{version}"
            server = address(self.server_network, self.server, version)
            config["pools"].append({"name": pool, "forward": self.forward,
                                    "members": [{"address": server}]})
            for port, protocol in ((80, "tcp"), (ECHO_PORT, "tcp"), (ECHO_PORT, "udp")):
                config["vips"].append(vip(f"{pool}-{protocol}{port}", self.vip(version), port,
                                          protocol, pool))


SERVICES = {"nat": Service("nat", FRONT, 101, BACK, 11),
            "fullnat": Service("fullnat", FRONT, 102, BACK, 11),
            "direct": Service("direct", FRONT, 103, BACK, 12),
            "vlan": Service("nat", FRONT_VLAN, 101, BACK_VLAN, 11)}


def configuration(front, back, services=("nat",)):
    """Two workers on the isolated CPUs. They sleep when idle, because all emulated CPUs share one
    thread of the host."""
    config = {
        "node": {"user": "weir",
                 "cores": [1, 2], "poll": "adaptive", "sleep-max": "10ms", "memory": "192MiB",
                 "huge-pages": "on", "flows": {"per-worker": 16384}, "log": {"format": "json"}},
        "ports": [{"name": "front", "device": front.pci, "addresses": prefixes(FRONT, 1)},
                  {"name": "back", "device": back.pci, "addresses": prefixes(BACK, 1)}],
        "pools": [], "vips": []}
    for name in services:
        SERVICES[name].add_to(config, name)
    if "fullnat" in services:
        config["ports"][1]["local-addresses"] = [address(BACK, 200), address(BACK, 200, 6)]
    if "vlan" in services:
        for name, nic, vlan in (("front-vlan", front, FRONT_VLAN), ("back-vlan", back, BACK_VLAN)):
            config["ports"].append({"name": name, "device": nic.pci, "vlan": vlan,
                                    "addresses": prefixes(vlan, 1)})
    return config


def nic_pairs(*models):
    return {f"{model.split('-')[0]}-{side}": model for model in models for side in ("f", "b")}


# CPUs 0 to 2 are on node 0. CPUs 3 and 4 and the NICs are on node 1. Workers can use CPUs 1 to 4.
TWO_SOCKETS = Machine(nic_pairs("igb"), cpus=5, memory_mib=3072, numa_nodes=2,
                      kernel_arguments="isolcpus=1-4 hugepages=640")


class HardwareTest(unittest.TestCase):
    """Consecutive test classes with the same `machine` share one boot. run.py sets the default."""

    machine = None
    bed = None

    @classmethod
    def setUpClass(cls):
        if HardwareTest.bed is None or HardwareTest.bed.machine != cls.machine:
            cls.power_off()
            HardwareTest.bed = Testbed(cls.machine)
        cls.guest = cls.bed.guest

    @staticmethod
    def power_off():
        if HardwareTest.bed is not None:
            HardwareTest.bed.close()
            HardwareTest.bed = None

    @classmethod
    def use_nics(cls, model, driver="vfio-pci"):
        """Connects a pair of NICs until the class's tests end, binds it, and returns it."""
        pair = cls.bed.nics[f"{model}-f"], cls.bed.nics[f"{model}-b"]
        for nic, network in zip(pair, (FRONT, BACK)):
            cls.bed.connect(nic, network)
            cls.addClassCleanup(cls.bed.disconnect, nic)
        if driver:
            cls.bed.bind(driver, *pair)
        return pair

    @classmethod
    def use_kernel_nic(cls):
        """Connects the guest's kernel to the back bridge until the class's tests end. Returns the
        interface's name."""
        nic = cls.bed.nics["kernel"]
        cls.bed.connect(nic, BACK)
        cls.addClassCleanup(cls.bed.disconnect, nic)
        name = cls.guest.run(f"ls /sys/bus/pci/devices/{nic.pci}/virtio*/net").output.strip()
        cls.addClassCleanup(cls.guest.run, f"ip link set {name} down; ip address flush {name}")
        v4, v6 = prefixes(BACK, 20)
        cls.guest.run(f"ip link set {name} up; ip address add {v4} dev {name}; "
                      f"ip address add {v6} dev {name} nodad")
        return name

    @classmethod
    def start(cls, config=None):
        """Starts the data plane's unit. It must stop cleanly when the class's tests end."""
        if config:
            cls.bed.configure(config)
        cls.addClassCleanup(cls.stop)
        cls.guest.run("systemctl start weir-dataplane || "
                      f"{{ {JOURNAL_TAIL}; exit 1; }}")

    @classmethod
    def stop(cls, name="weir-dataplane"):
        cls.guest.run(f"systemctl stop {name}")
        unit = cls.bed.unit(name)
        if (unit["ActiveState"], unit["Result"]) != ("inactive", "success"):
            cls.guest.run("systemctl reset-failed")
            raise AssertionError(f"{name} did not stop cleanly: {unit}")

    def run(self, result=None):
        before = len(result.failures) + len(result.errors)
        super().run(result)
        if len(result.failures) + len(result.errors) > before:
            print(f"--- console:\n{self.guest.qemu.said()[-2000:]}", file=sys.stderr)
            print(self.guest.run(f"{JOURNAL_TAIL}; weirctl show ports; weirctl show drops",
                                 check=False).output, file=sys.stderr)

    def kill_and_wait_for_restart(self):
        killed = self.bed.unit()["MainPID"]
        self.guest.run(f"kill -KILL {killed}")

        def restarted():
            unit = self.bed.unit()
            return unit["ActiveState"] == "active" and unit["MainPID"] != killed
        wait_until(restarted, 120, "systemd to restart the data plane")

    def doctor(self, *checks):
        """Returns the findings of `weirctl doctor` for some checks. Each must have one."""
        result = self.guest.run("weirctl doctor --json", check=False)
        findings = json.loads(result.output)["findings"]
        errors = any(each["severity"] == "error" for each in findings)
        self.assertIn(result.code, (8,) if errors else (0, 7), findings)
        self.assertLessEqual(set(checks), {each["check"] for each in findings})
        return [each for each in findings if not checks or each["check"] in checks]

    def client(self, *arguments, namespace=None):
        """Runs tests/smoke/programs/client.py and returns its report."""
        done = (namespace or self.bed.client).run_python("client.py", *map(str, arguments))
        return json.loads(done.stdout)

    def wait_for_service(self, host, port=80, namespace=None):
        """Links and neighbours come up after the start, and packets are dropped until then."""
        url = f"http://[{host}]:{port}/" if ":" in host else f"http://{host}:{port}/"
        curl = "curl", "--silent", "--fail", "--noproxy", "*", "--max-time", "5", url
        return wait_until(lambda: (namespace or self.bed.client).run(*curl, check=False).stdout,
                          40, f"a response from {url}")

    def assert_carries(self, name, namespace=None):
        """Short connections, full-sized segments in both directions, and UDP."""
        def client(*arguments):
            return self.client(*arguments, namespace=namespace)

        for version in (4, 6):
            host = SERVICES[name].vip(version)
            self.wait_for_service(host, namespace=namespace)
            self.assertEqual([], client("connect", 16, host, 80)["failed"])
            report = client("downloads", 2, host, 80, "/files/sample")
            self.assertEqual((2, [SAMPLE_SHA256]), (report["ok"], report["sha256"]), report)
            self.assertEqual({"back": len(SAMPLE)}, client("upload", len(SAMPLE), host, ECHO_PORT))
            self.assert_udp_echoes(host, namespace)

    def assert_carries_fullnat(self, steering):
        before = self.bed.ask("show workers")["workers"]
        self.assert_carries("fullnat")
        if steering != "rss":
            return
        # The NIC gives each worker some of 44 flows, and their replies too. Only an ICMP error
        # would need a hand-off.
        for old, new in zip(before, self.bed.ask("show workers")["workers"]):
            packets = new["packets"] - old["packets"]
            self.assertGreater(packets, 30, new)
            self.assertLess(new["fullnat_handoffs"] - old["fullnat_handoffs"], packets / 10, new)

    def assert_udp_echoes(self, host, namespace=None):
        # The client counts a late reply as lost, so a busy host needs further attempts.
        def all_answered():
            report = self.client("udp", 4, host, ECHO_PORT, 1000, namespace=namespace)
            self.assertNotIn("corrupted", report["answered"])
            return report["lost"] == 0
        wait_until(all_answered, 40, f"UDP replies from {host}")

    def assert_echoes(self, host):
        """Sends full-sized segments to a plain echo server on `host`."""
        def connect():
            with self.bed.client.entered(), contextlib.suppress(OSError):
                return socket.create_connection((host, ECHO_PORT), timeout=5)

        with wait_until(connect, 40, f"a connection to {host}") as connection:
            connection.settimeout(PATIENCE * 40)
            with connection.makefile("rb") as replies:
                for start in range(0, 100_000, 20_000):
                    block = SAMPLE[start:start + 20_000]
                    connection.sendall(block)
                    self.assertEqual(block, replies.read(len(block)))
