"""Runs Weir on one port and weir-pktgen on the other.

The generator is both the client and the server, so Weir sends each packet back by the same cable.
`weirctl doctor` decides which driver and how many huge pages the programs need.
"""

import json
import os
import re
from collections import Counter
from pathlib import Path
from typing import Any, NamedTuple

from ports import WITHOUT_INTERFACE, Port, shared_group_driver
from system import COMMAND_SECONDS, Changes, Child, Failure, read, run, wait_for

Json = dict[str, Any]

MODES = ("nat", "static-nat", "fullnat", "direct", "ipip", "gre", "gue")
VLAN = 100
GENERATOR_MIB = 128
# Networks for benchmarks (RFC 2544 and RFC 5180), and the hosts on each.
IPV4, IPV6, TAGGED = "198.18.0.", "2001:2::", "198.18.1."
WEIR, CLIENT, SERVER, VIP, LOCAL = "1", "10", "20", "100", "200"
SOURCES = {"fullnat": LOCAL, "ipip": WEIR, "gre": WEIR, "gue": WEIR}
DOCTOR_REFUSALS = ("configuration", "driver", "iommu")
DOCTOR_NOTES = ("cores", "governor", "iommu", "isolation", "numa")
NIC_COUNTERS = {
    "rx_errors": "The NIC received damaged or oversized frames: check the cable and FEC.",
    "rx_missed": "A receive queue overflowed: use idle, isolated CPUs.",
    "rx_no_buffer": "The driver ran out of packet buffers.",
    "tx_errors": "The NIC refused to send: a virtual function may need `spoofchk off`.",
}


class Service(NamedTuple):
    forward: str
    protocol: str
    network: str = IPV4
    profile: str = ""  # of weir-pktgen
    is_one_flow: bool = False


SERVICES = {mode: Service(mode, "tcp", profile="handshakes") if mode.endswith("nat")
            else Service(mode, "udp") for mode in MODES} | {
    "steering4": Service("fullnat", "tcp", IPV4, "handshakes"),
    "steering6": Service("fullnat", "tcp", IPV6, "handshakes"),
    "throughput": Service("fullnat", "udp"),
    "tagged": Service("direct", "udp", TAGGED),
    "order": Service("direct", "udp", is_one_flow=True),
    "segments": Service("nat", "tcp", profile="segments", is_one_flow=True),
    "fragments": Service("nat", "udp", profile="fragments"),
}
# Below the ports of the generator's clients, so that a port identifies a service.
SERVICE_PORTS = {name: 900 + index for index, name in enumerate(SERVICES)}


class Setup(NamedTuple):
    workers: int
    mtu: int = 1500
    tagged: bool = False
    poll: str = "adaptive"


def advice(finding: Json) -> str:
    return ": ".join(finding[key] for key in ("message", "remedy", "command") if finding[key])


class Rig:
    def __init__(self, ports: list[Port], cpus: list[int], directory: Path,
                 changes: Changes) -> None:
        self.ports, self.cpus, self.directory, self.changes = ports, cpus, directory, changes
        self.socket = directory / "socket"
        self.weir: Child | None = None
        self.setup: Setup | None = None
        self.status: Json = {}  # of Weir's port, when it first had a link
        self.notes: list[str] = []

    def write_config(self, name: str, config: Json) -> Path:
        path = self.directory / f"{name}.yaml"
        path.write_text(json.dumps(config, indent=1))
        return path

    def doctor(self, config: Json) -> list[Json]:
        """Returns the warnings and errors."""
        output = run("weirctl", "--json", "--socket", self.directory / "none", "doctor",
                     self.write_config("doctor", config), codes=(0, 7, 8))
        return [each for each in json.loads(output)["findings"]
                if each["severity"] in ("warning", "error")]

    def choose_drivers(self) -> list[str | None]:
        """Returns the driver to bind for each port, or refuses the ports. Changes nothing."""
        drivers: list[str | None] = [None, None]
        names = "weir", "generator"
        config = {"node": {"cores": self.cpus[1:], "poll": "busy"},
                  "ports": [{"name": names[index], "device": port.device(number=index),
                             "addresses": [f"198.18.{index}.1/24"]}
                            for index, port in enumerate(self.ports)]}
        for finding in self.doctor(config):
            command = finding["command"] or ""
            if wanted := re.search(r"echo (\S+) > driver_override", command):
                drivers[[f"/{port.pci} " in command for port in self.ports].index(True)] = wanted[1]
            elif finding["severity"] == "error" and finding["check"] in DOCTOR_REFUSALS:
                raise Failure(advice(finding))
            elif finding["check"] in DOCTOR_NOTES:
                self.notes.append(advice(finding))
        one, other = self.ports
        group = one.link_name("iommu_group")
        if (group and group == other.link_name("iommu_group") and
                (drivers[0] or one.first_driver) in WITHOUT_INTERFACE):
            drivers = [shared_group_driver(one, other)] * 2
            self.notes.append("The ports share an IOMMU group, so vfio-pci was not tested.")
        for port, driver in zip(self.ports, drivers):
            port.refuse_if_unfit(driver or port.first_driver)
        return drivers

    def reserve_huge_pages(self, config: Json) -> None:
        def shortages() -> list[Json]:
            return [each for each in self.doctor(config) if each["check"] == "huge-pages"]

        if not (found := shortages()):
            return
        for count, path in re.findall(r"echo (\d+) ?> ?(/sys/\S+/nr_hugepages)",
                                      " ".join(each["command"] or "" for each in found)):
            self.changes.set(Path(path), count)
        if found := shortages():
            raise Failure(f"cannot reserve huge pages: {advice(found[0])}")

    def configuration(self, setup: Setup) -> Json:
        shared = {"device": self.ports[0].device(setup.workers, setup.mtu), "mtu": setup.mtu,
                  "descriptors": 2048}
        ports: list[Json] = [{"name": "untagged", **shared,
                              "addresses": [f"{IPV4}{WEIR}/24", f"{IPV6}{WEIR}/64"],
                              "local-addresses": [IPV4 + LOCAL, IPV6 + LOCAL]}]
        if setup.tagged:
            ports.append({"name": "tagged", **shared, "vlan": VLAN,
                          "addresses": [f"{TAGGED}{WEIR}/24"]})
        services = [each for each in SERVICES.items() if setup.tagged or each[1].network != TAGGED]
        return {
            # On a machine with two CPUs, a second worker shares the generator's.
            "node": {"cores": (self.cpus[1:] + self.cpus[:1])[:setup.workers], "poll": setup.poll,
                     "sleep-max": "5ms", "socket": str(self.socket),
                     "huge-pages": "on" if self.ports[0].pci else "off"},
            "ports": ports,
            "pools": [{"name": name, "forward": each.forward,
                       "members": [{"address": each.network + SERVER}]} for name, each in services],
            "vips": [{"name": name, "address": each.network + VIP, "port": SERVICE_PORTS[name],
                      "protocol": each.protocol, "pool": name} for name, each in services]}

    def start(self, setup: Setup) -> None:
        """Starts Weir, unless it already runs with this setup."""
        if self.weir and not self.weir.ended() and setup == self.setup:
            return
        self.stop()
        config = self.configuration(setup)
        for port in self.ports:
            port.set_link("mtu", setup.mtu)
        if self.ports[0].pci:
            self.reserve_huge_pages(config)
        inherited = os.sched_getaffinity(0)
        weir = self.weir = Child(
            ["weir-dataplane", "--config", str(self.write_config("weir", config))],
            inherited - set(self.cpus) or inherited, self.directory / "weir.log")
        if not wait_for(lambda: weir.ended() or self.socket.exists() and self.responds(),
                        COMMAND_SECONDS) or weir.ended():
            raise weir.failure()
        if logged := re.search(r'firmware=("[^"]*"|\S+)', read(weir.log)):
            self.ports[0].firmware = self.ports[0].firmware or logged[1].strip('"')
        if self.ports[1].pci:  # now that Weir has taken its own pages
            self.reserve_huge_pages({
                "node": {"cores": self.cpus[:1], "memory": f"{GENERATOR_MIB}MiB"},
                "ports": [{"name": "generator", "device": self.ports[1].pci,
                           "addresses": [f"{IPV4}{CLIENT}/24"]}]})
        self.setup = setup

    def responds(self) -> bool:
        try:
            return bool(self.port())
        except Failure:
            return False

    def stop(self) -> None:
        if self.weir:
            self.weir.stop()
            if self.setup and self.weir.process.returncode != 0:
                self.notes.append(str(self.weir.failure()))
        self.weir = self.setup = None

    def show(self, view: str) -> list[Json]:
        if self.weir and self.weir.ended():
            raise self.weir.failure()
        return list(json.loads(run("weirctl", "--json", "--socket", self.socket, "show",
                                   view))[view])

    def port(self) -> Json:
        return self.show("ports")[0]

    def drops(self) -> Counter[str]:
        """Returns the packets that Weir and its NIC have dropped, by explanation."""
        port = self.port()
        return Counter({f"`{name}`. {text}": port[name] for name, text in NIC_COUNTERS.items()} |
                       {f"`{each['reason']}`: {each['help']}.": each["packets"]
                        for each in self.show("drops") if each["reason"] != "multicast-unjoined"})

    def generate(self, name: str, *options: object, seconds: int = 1) -> Json:
        """Runs the generator against a service, and returns its result."""
        assert self.setup
        forward, _, network, profile, is_one_flow = SERVICES[name]
        command = ["weir-pktgen", "--json", "--tx", self.ports[1].device(mtu=self.setup.mtu),
                   "--memory", GENERATOR_MIB, "--from", network + CLIENT, "--to", network + VIP,
                   "--gateway", network + WEIR, "--answer", network + SERVER,
                   "--port", SERVICE_PORTS[name], "--seconds", seconds, *options]
        command += ["--profile", profile] if profile else []
        command += [] if is_one_flow or profile == "handshakes" else ["--flows", 4096]
        command += ["--vlan", VLAN] if network == TAGGED else []
        command += ["--expect", forward.removeprefix("static-")]
        command += ["--expect-source", network + SOURCES[forward]] if forward in SOURCES else []
        generator = Child([str(word) for word in command], {self.cpus[0]},
                          self.directory / "generator.log")
        try:
            # Many NICs have a link, and so a speed, only while the generator runs.
            for _ in range(COMMAND_SECONDS + 10 * (seconds + 7)):
                if wait_for(generator.ended, 1):
                    break
                if not self.status and (port := self.port())["link"] == "up":
                    self.status = port
            for line in read(generator.log).splitlines():
                if line.startswith("{"):
                    return dict(json.loads(line))
            raise generator.failure()
        finally:
            generator.stop()
