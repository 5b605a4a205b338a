"""untagging_link.py ONE OTHER: relays frames between two interfaces, without their VLAN tags."""

import select
import socket
import sys

ETH_P_ALL = 3

ends = [socket.socket(socket.AF_PACKET, socket.SOCK_RAW) for _ in range(2)]
for end, name in zip(ends, sys.argv[1:]):
    end.setsockopt(socket.SOL_SOCKET, 33, 8 << 20)  # SO_RCVBUFFORCE
    end.bind((name, ETH_P_ALL))
print("ready", flush=True)
while True:
    for end in select.select(ends, [], [])[0]:
        ends[end is ends[0]].send(end.recv(2048))
