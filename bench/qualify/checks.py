"""The checks. Each returns what it has seen, or raises Failure or Skipped."""

from collections.abc import Callable, Iterator
from functools import partial

from rig import MODES, SERVICES, VLAN, Json, Rig, Setup
from system import Failure, wait_for

NAMES = (*MODES, "order", "segments", "spread", "steering", "flap", "vlan", "fragments", "jumbo",
         "throughput")
CHECK_RATE = 2000  # packets per second, at which no loss is due to load
WIRE_BITS = (64 + 20) * 8  # of the smallest frame, with preamble and gap
FLAP_SECONDS = 5
JUMBO = Setup(workers=1, mtu=9000)
# The uses for which a NIC is not qualified if the check is skipped.
USES = {"spread": "more traffic than one worker can receive",
        "steering": "FullNAT at full speed on several workers",
        "flap": "bonds, or any failover that relies on the link state"}


class Skipped(Exception):
    """These ports cannot show the property."""


class Fault(Failure):
    def __init__(self, symptom: str, cause: str) -> None:
        super().__init__(symptom)
        self.cause = cause


class Checks:
    def __init__(self, rig: Rig, rate_max: int | None, seconds: int) -> None:
        self.rig, self.rate_max, self.seconds = rig, rate_max, seconds
        self.setup = Setup(workers=max(2, len(rig.cpus) - 1))
        self.losses: list[str] = []  # the repeated trials of the current check

    def plan(self, names: list[str]) -> Iterator[tuple[str, Callable[[], str]]]:
        yield "cable", self.cable
        checks: dict[str, Callable[[], str]] = {mode: partial(self.mode, mode) for mode in MODES}
        checks |= {"order": self.order, "segments": self.segments, "spread": self.spread,
                   "steering": self.steering, "flap": self.flap, "vlan": self.vlan,
                   "fragments": self.fragments, "jumbo": self.jumbo}
        yield from (each for each in checks.items() if each[0] in names)
        if "throughput" in names:
            most = min(self.setup.workers, len(self.rig.cpus) - 1)
            for workers in sorted({min(1 << shift, most) for shift in range(7)}):
                yield (f"throughput, {workers} worker{'s' * (workers > 1)}",
                       partial(self.throughput, workers))

    def generate(self, service: str, *options: object, seconds: int = 1) -> Json:
        """A stall can lose a frame, but not damage or reorder it. Those faults fail at once."""
        result = self.rig.generate(service, *options, seconds=seconds)
        if result["damaged"]:
            raise Fault(f"{result['damaged']} of {result['checked']} checked frames were damaged, "
                        f"the first in its {result['first_damage']}. It begins with "
                        f"{result['first_damaged_frame']}",
                        "A NIC, its driver or a device between the ports changes frames. Update "
                        "the firmware, and swap the ports to find the faulty one.")
        # Several queues may reorder the packets of different flows.
        if SERVICES[service].is_one_flow and result["reordered"]:
            raise Fault(f"{result['reordered']} of {result['received']} packets of one flow were "
                        "reordered", "A NIC spreads one flow over its queues, or a device between "
                        "the ports balances each packet. TCP takes that for loss, and slows down.")
        return result

    def carry(self, service: str, cause: str, *options: object) -> str:
        """Each packet must return once, and intact. `cause` is the likely reason if none does."""
        before = self.rig.drops()
        unit = "TCP handshakes" if SERVICES[service].profile == "handshakes" else "packets"
        options += "--rate", min(CHECK_RATE, self.rate_max or CHECK_RATE)
        try:
            result = self.generate(service, *options)
            # One stall of a CPU is no fault of the NIC.
            if result["lost"]:
                self.losses.append(f"a trial lost {result['lost']} of {result['sent']} {unit}, "
                                   "and was repeated")
                result = self.generate(service, *options)
        except Failure as error:
            if "no ARP or ND reply" in str(error):
                seen = "no reply to ARP or neighbour discovery"
            elif "has no link" in str(error):
                seen = "no link"
            else:
                raise
        else:
            seen = f"{result['received']} of {result['sent']} {unit}"
            if result["duplicates"]:
                raise Fault(f"{result['duplicates']} duplicates", "The link has a loop or mirror.")
            if result["sent"] and not result["lost"]:
                return seen
            if result["missed"]:
                cause = "The generator's receive queue overflowed: give it an idle CPU."
            # A NIC that merges segments or drops fragments usually lets some pass.
            elif result["received"] and service not in ("segments", "fragments"):
                cause = "Partial loss suggests a bad cable, busy CPUs or a stuck queue."
        for reason, count in (self.rig.drops() - before).most_common(3):
            cause += f" Weir counted {count} as {reason}"
        raise Fault(seen, cause)

    def cable(self) -> str:
        self.rig.start(self.setup)
        # Weir steers by RSS only if each worker has a queue.
        self.setup = Setup(workers=max(2, self.rig.port()["rx_queues"]))
        self.rig.start(self.setup)
        return self.carry("direct", "The ports are not cabled to each other, differ in speed or "
                          "FEC, or reject the transceivers.", "--size", 1518) + " of 1518 bytes"

    def mode(self, name: str) -> str:
        self.rig.start(self.setup)
        size = ("--size", 1400) if SERVICES[name].protocol == "udp" else ()
        return self.carry(name, "A filter or an offload of the NIC drops this mode's packets.",
                          *size)

    def order(self) -> str:
        self.rig.start(self.setup)
        return self.carry("order", "The NIC drops frames of some sizes.", "--size", "imix")

    def segments(self) -> str:
        self.rig.start(self.setup)
        return self.carry("segments", "The NIC merges TCP segments (LRO), or drops full-size ones.",
                          "--size", 1518) + " of 1518 bytes"

    def fragments(self) -> str:
        # The kernel reassembles fragments for packet sockets, but not for the libpcap of JUMBO.
        self.rig.start(self.setup if all(port.pci for port in self.rig.ports) else JUMBO)
        return self.carry("fragments", "A filter of the NIC drops IPv4 fragments.", "--size", 1518)

    def count(self, service: str, cause: str, *keys: str) -> list[list[int]]:
        """Carries traffic, and returns by how much each counter has risen on each worker."""
        self.rig.start(self.setup)
        before = self.rig.show("workers")
        self.carry(service, cause)
        pairs = list(zip(before, self.rig.show("workers")))
        return [[new[key] - old[key] for old, new in pairs] for key in keys]

    def spread(self) -> str:
        packets, = self.count("direct", "A queue of the NIC does not work.", "packets")
        if self.rig.port()["rx_queues"] == 1:
            raise Skipped("the device has one receive queue")
        seen = f"packets per queue: {', '.join(map(str, packets))}"
        if min(packets) < sum(packets) / len(packets) / 2:
            raise Fault(seen, "The NIC does not hash UDP ports (RSS). Update its firmware; ice "
                        "also needs its DDP package.")
        return seen

    def steering(self) -> str:
        seen = []
        for version, cause in ((4, "A queue of the NIC does not work."),
                               (6, "The NIC filters IPv6 multicast: trust a virtual function.")):
            counts = self.count(f"steering{version}", cause, "packets", "fullnat_handoffs")
            packets, handoffs = (sum(each) for each in counts)
            seen.append(f"IPv{version}: {handoffs} of {packets} packets handed off")
            port = self.rig.port()
            if port["steering"] == "rss" and handoffs > packets / 100:
                raise Fault(seen[-1], "The NIC accepts Weir's RSS key and table, but hashes "
                            "differently. FullNAT works, at a lower rate.")
        if port["steering"] != "rss":
            raise Skipped(f"FullNAT works, but by hand-off: {port['steering_why']}")
        return "; ".join(seen)

    def flap(self) -> str:
        rig, peer = self.rig, self.rig.ports[1]
        rig.start(self.setup)
        before = rig.port()["link_downs"]
        if not peer.pci:
            peer.set_link("down")
            try:
                wait_for(lambda: rig.port()["link"] == "down", FLAP_SECONDS)
            finally:
                peer.set_link("up")
        try:
            seen = self.carry("direct", "The link or the driver's queues do not recover. Check "
                              "autonegotiation and FEC, and update the firmware.",
                              *(("--flap", FLAP_SECONDS) if peer.pci else ()))
        except Failure as error:
            if "cannot flap" in str(error):
                raise Skipped(f"the driver of {peer.name} cannot take its link down") from error
            raise
        if rig.port()["link_downs"] == before:
            raise Skipped("Weir saw no loss of link: a switch, a hypervisor or a BMC keeps it up")
        return f"Weir saw the link fail, and then forwarded {seen}"

    def vlan(self) -> str:
        self.rig.start(self.setup._replace(tagged=True))
        tagged = self.carry("tagged", "The link drops VLAN tags, or tagged frames of 1522 bytes. "
                            f"Allow VLAN {VLAN} on any switch between the ports. A virtual "
                            "function must have no port VLAN.", "--size", 1518)
        untagged = self.carry("direct", "The NIC's VLAN filter blocks untagged frames.")
        return f"{tagged} in VLAN {VLAN}, {untagged} untagged"

    def jumbo(self) -> str:
        self.rig.start(JUMBO)
        return self.carry("direct", "The link's MTU is below 9000. Raise it on any switch between "
                          "the ports, and on the parent of a virtual function.",
                          "--size", 9018) + " of 9018 bytes"

    def throughput(self, workers: int) -> str:
        rig = self.rig
        rig.start(Setup(workers, poll="busy"))
        # A search that began at the rate of a fast link would be too coarse.
        ceiling = self.rate_max or self.generate("throughput", "--rate", "max")["sent_per_second"]
        generator = "the generator was the limit, so Weir may be faster"
        bound = "--rate was the limit" if self.rate_max else generator
        line_rate = rig.status.get("speed_mbps", 0) * 10**6 // WIRE_BITS
        if 0 < 0.99 * line_rate <= ceiling:
            ceiling, bound = min(ceiling, line_rate), "the link was the limit"
        result = self.generate("throughput", "--search", "--rate", max(ceiling, 1),
                               seconds=self.seconds)
        limit = {"rate": bound, "generator": generator,
                 "device": "Weir or its port was the limit"}[result["limit"]]
        rate = result["throughput_per_second"]
        if rate == 0:
            raise Fault(f"loss at every rate; {limit}", "Other work interrupts the CPUs, or the "
                        "cable is bad. Use isolated CPUs.")
        return (f"{rate:,} packets/s ({result['gigabits_per_second']} Gbit/s), p99 latency "
                f"{result['latency_us']['p99']:.0f} us; {limit}")
