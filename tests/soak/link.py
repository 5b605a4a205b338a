"""A link with limited bandwidth, delay and loss, for kernels without netem.

wire() builds it, and connect() also gives its ends addresses. As a program, this file is the
forwarder in its middle, which drops every frame from SIGUSR1 until SIGUSR2:

    link.py ONE OTHER MBITS DELAY_MS LOSS_PERCENT QUEUE_MS
"""

import collections
import contextlib
import random
import select
import signal
import socket
import sys
import time

PYTHON = "/usr/bin/python3"
ETH_P_ALL = 3
SOL_PACKET = 263
PACKET_VNET_HDR = 15
PACKET_IGNORE_OUTGOING = 23
SO_RCVBUFFORCE = 33
TICK_SECONDS = 0.001


def wire(lab, one, one_name, other, other_name, mbits=200, delay_ms=10, loss_percent=0.1,
         offload=False, queues=1, queue_ms=100):
    """Like Lab.wire(), with the given properties in each direction. Returns the forwarder.

    A frame that would wait longer than `queue_ms` for the wire is dropped.

    With `offload`, frames of up to 16 KiB pass whole, which saves most of the CPU time. Both ends
    must then be kernels."""
    middle = lab.namespace(f"link{len(lab.namespaces)}")
    middle.silence()
    for end, name, inner in ((one, one_name, "one"), (other, other_name, "other")):
        lab.wire(end, name, middle, inner, queues)
        if offload:
            for namespace, interface in ((end, name), (middle, inner)):
                namespace.run("ethtool", "-K", interface, "tx", "on", "tso", "on", "gso", "on")
            end.ip("link", "set", name, "gso_max_size", "16384")
    forwarder = middle.start("link", PYTHON, "-B", __file__, "one", "other", str(mbits),
                             str(delay_ms), str(loss_percent), str(queue_ms))
    forwarder.wait_for_words("ready")
    return forwarder


def connect(lab, one, one_address, other, other_address, round_trip_ms, **shape):
    """Like wire(), between two hosts. An address may serve on several links.

    TCP uses CUBIC, as on most systems, and learns nothing from earlier connections."""
    forwarder = wire(lab, one, f"to-{other.short}"[:15], other, f"to-{one.short}"[:15],
                     delay_ms=round_trip_ms / 2, queue_ms=round_trip_ms, **shape)
    ends = (one, one_address, "02:00:00:00:00:01"), (other, other_address, "02:00:00:00:00:02")
    for (end, address, mac), (peer, peer_address, peer_mac) in (ends, reversed(ends)):
        name = f"to-{peer.short}"[:15]
        end.silence(name)
        end.sysctl("net.ipv4.tcp_no_metrics_save=1")
        end.ip("link", "set", name, "address", mac)
        end.address(name, f"{address}/32")
        end.ip("route", "add", peer_address, "dev", name, "congctl", "cubic")
        # A lost ARP request would cost a second.
        end.ip("neighbour", "add", peer_address, "lladdr", peer_mac, "dev", name)
    return forwarder


@contextlib.contextmanager
def outage(forwarder):
    """Neither end sees the link go down."""
    forwarder.signal(signal.SIGUSR1)
    try:
        yield
    finally:
        forwarder.signal(signal.SIGUSR2)


def open_interface(name):
    port = socket.socket(socket.AF_PACKET, socket.SOCK_RAW | socket.SOCK_NONBLOCK, 0)
    port.setsockopt(SOL_PACKET, PACKET_VNET_HDR, 1)  # carries the offload state with each frame
    port.setsockopt(SOL_PACKET, PACKET_IGNORE_OUTGOING, 1)
    port.setsockopt(socket.SOL_SOCKET, SO_RCVBUFFORCE, 32 << 20)
    port.bind((name, ETH_P_ALL))
    return port


class Direction:
    is_up = True

    def __init__(self, source, sink, mbits, delay_ms, loss_percent, queue_ms):
        self.source, self.sink, self.queue = source, sink, queue_ms / 1000
        self.byte_seconds, self.delay, self.loss = 8e-6 / mbits, delay_ms / 1000, loss_percent / 100
        self.chance = random.Random(source.fileno()).random
        self.frames = collections.deque()  # (arrival time, frame)
        self.busy_until = self.stepped = 0

    def step(self, now):
        frames = self.frames
        # Frames have come in since the last step. A late step must not make them a burst.
        self.busy_until, self.stepped = max(self.busy_until, self.stepped), now
        with contextlib.suppress(BlockingIOError):
            for _ in range(4096):
                frame = self.source.recv(66000)
                if self.is_up and self.chance() >= self.loss and self.busy_until < now + self.queue:
                    self.busy_until += len(frame) * self.byte_seconds
                    frames.append((max(self.busy_until, now) + self.delay, frame))
        while frames and frames[0][0] <= now:
            try:
                self.sink.send(frames.popleft()[1])
            except OSError:  # the far end is full or down: one more loss
                pass


def main():
    one, other = map(open_interface, sys.argv[1:3])
    shape = [float(word) for word in sys.argv[3:7]]
    directions = Direction(one, other, *shape), Direction(other, one, *shape)
    signal.signal(signal.SIGUSR1, lambda *_: setattr(Direction, "is_up", False))
    signal.signal(signal.SIGUSR2, lambda *_: setattr(Direction, "is_up", True))
    print("ready", flush=True)
    while True:
        if any(each.frames for each in directions):
            time.sleep(TICK_SECONDS)
        else:
            select.select([one, other], [], [])
        for each in directions:
            each.step(time.monotonic())


if __name__ == "__main__":
    main()
