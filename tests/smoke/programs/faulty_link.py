"""faulty_link.py WEIR GENERATOR [FAULT...]: relays weir-qualify's frames between two interfaces.
It loses VLAN tags and jumbo frames. Each FAULT but `late-arp` and `one-loss` is named after the
check it fails."""

import contextlib
import fcntl
import select
import socket
import struct
import sys

ETH_P_ALL, SIOCGIFFLAGS, IFF_RUNNING = 3, 0x8913, 0x40
IPV4, IPV6, ARP, ARP_REQUEST = b"\x08\x00", b"\x86\xdd", b"\x08\x06", 1
SERVER = socket.inet_aton("198.18.0.20")
# The offset and number of the port that selects a frame, and the byte to damage.
DAMAGE = {"nat": (34, 900, 29),  # the source address of a reply
          "static-nat": (36, 901, 50), "fullnat": (36, 902, 5), "direct": (36, 903, 700),
          "ipip": (56, 904, 44), "gre": (60, 905, 35), "gue": (68, 906, 66),
          "throughput": (36, 909, 40)}
faults = set(sys.argv[3:])
held, trials = [], set()


def has_port(frame, offset, port):
    is_outer = offset < 38  # in a tunnel, the inner IP header is there
    return (frame[12:14] == IPV4 and frame[offset:offset + 2] == struct.pack("!H", port) and
            (not is_outer or frame[23] in (socket.IPPROTO_TCP, socket.IPPROTO_UDP)))


def has_carrier():
    request = fcntl.ioctl(ends[1], SIOCGIFFLAGS, struct.pack("16s24x", sys.argv[2].encode()))
    return request[16] & IFF_RUNNING


def is_in_first_trial(frame):
    """The generator sends probes, a warm-up and then the trial. Each has its own signature."""
    trials.add(bytes(frame[-14:-12]))
    return len(trials) == 3


def alter(frame, from_weir):
    """Returns the frames to send."""
    if "order" in faults and from_weir and has_port(frame, 36, 911):
        held.append(frame)
        return [] if len(frame) == 1514 else [held.pop() for _ in held[:]]
    if "segments" in faults and has_port(frame, 36, 912):
        return []
    if "fragments" in faults and frame[12:14] == IPV4 and frame[21]:  # all but the first
        return []
    if "one-loss" in faults and len(frame) == 1514 and is_in_first_trial(frame):
        faults.remove("one-loss")
        return []
    if len(frame) == 1514:  # of the first check, on which the others depend
        return [frame] * (2 if "cable" in faults else 1)
    if "steering" in faults and frame[12:14] == IPV6 and frame[0] & 1:
        return []
    if "spread" in faults and has_port(frame, 36, 903):
        # Weir sees a single source port. The way back undoes the swap.
        frame[34:36], frame[42:44] = frame[42:44], frame[34:36]
    for offset, port, byte in (DAMAGE[name] for name in faults & DAMAGE.keys()):
        if from_weir and has_port(frame, offset, port) and byte < len(frame):
            frame[byte] ^= 1
    return [frame]


ends = [socket.socket(socket.AF_PACKET, socket.SOCK_RAW) for _ in range(2)]
for end, name in zip(ends, sys.argv[1:3]):
    end.setsockopt(socket.SOL_SOCKET, 33, 8 << 20)  # SO_RCVBUFFORCE
    end.bind((name, ETH_P_ALL))
requests, in_use, is_dead = 0, False, False
print("ready", flush=True)
while True:
    is_dead |= "flap" in faults and in_use and not has_carrier()
    for end in select.select(ends, [], [], 0.1)[0]:
        received = bytearray(end.recv(2048))
        in_use |= received[12:14] == IPV4
        if ("late-arp" in faults and received[12:14] == ARP and received[28:32] == SERVER and
                requests < 2):
            requests += received[21] == ARP_REQUEST
        elif not is_dead:
            for each in alter(received, end is ends[0]):
                with contextlib.suppress(OSError):  # the link is down
                    ends[end is ends[0]].send(each)
