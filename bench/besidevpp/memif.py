"""Nanoseconds per packet through two memif devices, into a GRE tunnel, from weir-pktgen.

A generator on one core saturates neither subject, and VPP is slow with small vectors. So the
subject is stopped until its ring is full, and the figure is the speed at which it then forwards
that backlog. It includes the drivers and the main loop, and relies on no counter of the subject.
"""

import mmap
import os
import signal
import time
from contextlib import closing, suppress
from pathlib import Path
from statistics import median

from driverless import add_lb, check_table
from lab import LabError  # type: ignore[import]
from subjects import Rig, Weir  # type: ignore[import]
from vpp import FRONT_MAC, Installation, Vpp

FLOWS = 1024
RING_BITS = 14  # the most that memif allows
FULL = (1 << RING_BITS) - 256
HEADER_BYTES, DESCRIPTOR_BYTES = 128, 16
INPUT, OUTPUT = 0, HEADER_BYTES + (DESCRIPTOR_BYTES << RING_BITS)  # the rings' offsets in a region
WARM_UP_PACKETS = 1024
SAMPLE_NS = 250_000
MIN_SAMPLES = 10
SECONDS = 2


class LargeRings(Rig):  # type: ignore[misc]
    def __init__(self, rig: Rig) -> None:
        super().__init__(rig.build, (rig.generator_core, rig.subject_core), rig.folder)

    def device(self, number: int, role: str) -> str:
        return f"{super().device(number, role)},rsize={RING_BITS},bsize=128"


class Ring:
    """The header of a ring. The generator offers packets or empty buffers at its head, and the
    subject takes them at its tail."""

    HEAD, TAIL = 3, 32  # in 16-bit words, as in memif_ring_t

    def __init__(self, path: Path, offset: int) -> None:
        with path.open("rb") as file:
            region = mmap.mmap(file.fileno(), offset + HEADER_BYTES, prot=mmap.PROT_READ)
        self.words = memoryview(region)[offset:].cast("H")

    def backlog(self) -> int:
        return (self.words[self.HEAD] - self.words[self.TAIL]) & 0xffff

    def taken_since(self, tail: int) -> int:
        return (self.words[self.TAIL] - tail) & 0xffff

    def wait_for_more(self, tail: int, packets: int) -> tuple[int, int]:
        """Returns the packets taken and the time, just after a burst."""
        deadline = time.monotonic() + 0.01
        while (taken := self.taken_since(tail)) <= packets and time.monotonic() < deadline:
            pass
        return taken, time.monotonic_ns()


def find_ring(generator: int, offset: int) -> Ring | None:
    """Returns the ring that carries the load, once it does."""
    with suppress(FileNotFoundError, ValueError):  # the generator is still starting
        for path in Path(f"/proc/{generator}/fd").iterdir():
            if "memif_region" in os.readlink(path):
                if (ring := Ring(path, offset)).taken_since(0) > FLOWS:
                    return ring
    return None


def sample(source: Ring, ring: Ring, generator: int, subject: int) -> float | None:
    """Counts the packets in the output `ring`. Returns None unless the subject was busy."""
    os.kill(subject, signal.SIGSTOP)
    try:
        os.kill(generator, signal.SIGCONT)
        time.sleep(0.01)
        os.kill(generator, signal.SIGSTOP)  # this script needs its core
        time.sleep(0.0002)
        tail, backlog = ring.words[Ring.TAIL], min(source.backlog(), ring.backlog())
    finally:
        os.kill(subject, signal.SIGCONT)
    first, began = ring.wait_for_more(tail, WARM_UP_PACKETS)
    while time.monotonic_ns() < began + SAMPLE_NS:
        pass  # reading the ring would take its cache line from the subject
    last, ended = ring.wait_for_more(tail, ring.taken_since(tail))
    is_valid = WARM_UP_PACKETS < first < last < FULL <= backlog and ended - began < 2 * SAMPLE_NS
    return (ended - began) / (last - first) if is_valid else None


def measure(rig: Rig, name: str, subject: int, *options: str) -> float:
    generator = rig.start_generator("--flows", FLOWS, "--rate", "max", "--seconds", SECONDS,
                                    *options)
    source, ring, samples = None, None, []
    try:
        while generator.poll() is None and not (source and ring):
            time.sleep(0.01)
            source, ring = find_ring(generator.pid, INPUT), find_ring(generator.pid, OUTPUT)
        end = time.monotonic() + 0.9 * SECONDS
        time.sleep(0.1 * SECONDS)  # the subject warms up
        while source and ring and time.monotonic() < end:
            if value := sample(source, ring, generator.pid, subject):
                samples.append(value)
        generator.send_signal(signal.SIGCONT)
        report = rig.finish_generator(generator)
    finally:
        rig.stop_generator()
    # Packets are lost until both devices have connected, so loss alone is no failure.
    if len(samples) < MIN_SAMPLES or report["received"] < len(samples) * FULL / 4:
        raise LabError(f"{name} on memif gave {len(samples)} samples, and lost {report['lost']} of "
                       f"{report['sent']} packets: stop other work on this machine")
    return median(samples)


def measure_weir(rig: Rig) -> float:
    weir = Weir(LargeRings(rig), "gre")
    try:
        weir.start()
        weir.prepare(FLOWS)
        return measure(weir.rig, "Weir", weir.child.popen.pid)
    finally:
        weir.stop()


def measure_vpp(installation: Installation, rig: Rig) -> float:
    socket = Path(rig.path("memif.sock"))
    socket.unlink(missing_ok=True)
    with closing(Vpp(installation, rig, ["lb", "memif"])) as vpp:
        vpp.run(f"create memif socket id 1 filename {socket}",
                *(f"create interface memif id {number} socket-id 1 master" for number in (0, 1)))
        vpp.set_up_routes("memif1/0", "memif1/1")
        add_lb(vpp, "gre4", 2 * FLOWS)
        result = measure(LargeRings(rig), "VPP", vpp.process.pid, "--destination-mac", FRONT_MAC)
        check_table(r"usage: (\d+)", vpp.run("show lb"), FLOWS)
        return result
